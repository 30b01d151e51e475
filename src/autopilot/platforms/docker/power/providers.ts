/**
 * A provider is a container whose network, processes or shared memory another one uses, such as a VPN client. Its users
 * start only while it runs, and are cut off when it restarts. They refer to it by ID, so they never start again once it
 * has been replaced.
 */

import {ok, type Result} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {labeledDependencies} from '../compose/dependencies.js'
import type {Container} from '../compose/types.js'

/** Returns the providers of a container that are among `containers`. */
function providersOf({providers = []}: Container, containers: readonly Container[]): Container[] {
  const find = (reference: string): Container | undefined =>
    containers.find(({name}) => name === reference) ?? containers.find(({id}) => id.startsWith(reference))
  return compact(providers.map((reference) => find(reference)))
}

/** True if all providers of a container run, so that Docker can start it. */
export function hasRunningProviders(container: Container, all: readonly Container[]): boolean {
  const running = all.filter(({status}) => status === 'running' || status === 'paused')
  return providersOf(container, running).length === (container.providers ?? []).length
}

/** Returns the chosen containers, their users, the users of those, and so on, in the order of `all`. */
export function withUsers(chosen: readonly Container[], all: readonly Container[]): Container[] {
  const found = new Set(chosen.map(({id}) => id))
  // A `Set` iterator also visits the IDs that are added during the loop.
  for (const id of found) {
    for (const user of all) if (providersOf(user, all).some((provider) => provider.id === id)) found.add(user.id)
  }

  return all.filter(({id}) => found.has(id))
}

/** Returns the users of `provider` that are not among `members`. Stopped users count too. */
export function outsideUsers(
  provider: Container,
  members: readonly Container[],
  all: readonly Container[],
): Container[] {
  return withUsers([provider], all).filter(({id}) => !members.some((member) => member.id === id))
}

/** Fails with `conflict` if one of the containers to replace has a user outside its application, `members`. */
export function checkReplaceable(
  replaced: readonly Container[],
  members: readonly Container[],
  all: readonly Container[],
): Result<void, Failure> {
  const provider = replaced.find((container) => outsideUsers(container, members, all).length > 0)
  if (provider === undefined) return ok()

  const {name, project, service} = provider
  const users = outsideUsers(provider, members, all)
    .map((user) => user.name)
    .join(', ')
  const removal = `${users}, try again, and then recreate ${users}`
  return fail('conflict', `refusing to recreate ${name}: ${users} would be cut off from its network`, {
    hint:
      service === undefined
        ? `Remove ${removal}`
        : `Move ${users} into the Compose project ${project}, with "network_mode: service:${service}". Or remove ${removal}`,
  })
}

/** Returns the running containers that one of `providers` has cut off, by starting after them. */
export function strandedUsers(providers: readonly Container[], all: readonly Container[]): Container[] {
  const restarted = providers.filter(({status}) => status === 'running').map(({id}) => id)
  const cutsOff = (provider: Container, user: Container): boolean =>
    restarted.includes(provider.id) && Date.parse(provider.startedAt) > Date.parse(user.startedAt)
  return all.filter(
    (user) => user.status === 'running' && providersOf(user, all).some((provider) => cutsOff(provider, user)),
  )
}

/**
 * Sorts containers into groups that start one after the other, and stop in reverse order. A container comes after its
 * providers and its `depends_on`.
 * @param containers newest first, as Docker lists them
 */
export function startOrder(containers: readonly Container[]): Container[][] {
  const groups: Container[][] = []
  let waiting = containers.toReversed()
  while (waiting.length > 0) {
    const others = waiting
    const provided = others.filter((container) => providersOf(container, others).length === 0)
    const ready = provided.filter((container) => !waitsForAny(container, others))
    // Labels can describe a cycle.
    const group = [ready, provided, others].find((candidates) => candidates.length > 0)!
    groups.push(group)
    waiting = others.filter((container) => !group.includes(container))
  }

  return groups
}

/** @param waiting oldest first */
function waitsForAny(container: Container, waiting: readonly Container[]): boolean {
  const {labels, project, service} = container
  if (project === undefined) return false

  const siblings = waiting.filter((other) => other.project === project)
  // A container that another one has created, as in Nextcloud AIO, usually depends on the older ones.
  if (service === undefined) return siblings[0] !== container

  const needed = Object.keys(labeledDependencies(labels))
  return siblings.some((other) => needed.includes(other.service ?? ''))
}
