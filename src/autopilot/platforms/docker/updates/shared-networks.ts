import {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import type {ComposeProject} from '../compose/project.js'
import type {Container} from '../compose/types.js'
import {inspectContainers} from '../containers.js'

interface SharedNetwork {
  /** A container of the project. */
  readonly owner: Container
  /** The containers outside the project that lose their network if `owner` is recreated. */
  readonly users: readonly Container[]
}

/**
 * Finds the containers of a project whose network is used from outside it. Stopped users count too, because they cannot
 * start once the owner's ID is gone. Fails like `inspectContainers`.
 */
export function sharedNetworks(
  {host, name}: ComposeProject,
  programs: Programs,
): ResultAsync<SharedNetwork[], Failure> {
  return new ResultAsync(inspectContainers([], host, programs)).map((containers) => {
    const members = containers.filter(({project, service}) => project === name && service !== undefined)
    const outsiders = containers.filter((container) => !members.includes(container))
    return members
      .map((owner) => ({owner, users: outsiders.filter((user) => networkOwners(user, containers).has(owner))}))
      .filter(({users}) => users.length > 0)
  })
}

/** Returns the container whose network `user` has joined, the one which that container has joined, and so on. */
function networkOwners(user: Container, containers: readonly Container[]): Set<Container> {
  const owners = new Set<Container>()
  let owner = directOwner(user, containers)
  while (owner !== undefined && !owners.has(owner)) {
    owners.add(owner)
    owner = directOwner(owner, containers)
  }

  return owners
}

function directOwner({networkOwner}: Container, containers: readonly Container[]): Container | undefined {
  if (networkOwner === undefined) return undefined
  return containers.find(({name}) => name === networkOwner) ?? containers.find(({id}) => id.startsWith(networkOwner))
}
