import {ok, ResultAsync, safeTry} from 'neverthrow'
import type {EntryKind} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import type {Pve} from '../../../repositories/pve.js'
import {EntryService} from '../../../services/entry/entries.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'

/** Users, groups, roles, tokens and pools are cluster-wide, so their API paths need no node or guest. */
export const CLUSTER_WIDE = {base: '', values: {}}

/** Creates a user, group, role, token or pool unless it exists. Returns the secret if an API token was created. */
export function ensureEntry(
  pve: Pve,
  kind: EntryKind,
  id: string,
  parameters: Readonly<Record<string, string>>,
  options: WaitOptions,
): ResultAsync<string | undefined, Failure> {
  return safeTry(async function* () {
    const plan = await pve.service(EntryService).planCreate(kind, CLUSTER_WIDE, id, {parameters})
    if (plan.isErr() && plan.error.kind === 'already-exists') return ok(undefined)
    return (yield* plan).apply(options).map(({secret}) => secret)
  })
}

export function changeEntry(
  pve: Pve,
  kind: EntryKind,
  id: string,
  parameters: Readonly<Record<string, string>>,
  options: WaitOptions,
): ResultAsync<unknown, Failure> {
  const planned = new ResultAsync(pve.service(EntryService).planSet(kind, CLUSTER_WIDE, id, {parameters}))
  return planned.andThen((plan) => plan.apply(options))
}

/** Deletes a user, group, role, token or pool if it exists. */
export function removeEntry(pve: Pve, kind: EntryKind, id: string, options: WaitOptions): ResultAsync<void, Failure> {
  const entries = pve.service(EntryService)
  return safeTry(async function* () {
    if (!(yield* entries.list(kind, CLUSTER_WIDE)).some((entry) => entry.id === id)) return ok()

    yield* (yield* entries.planDelete(kind, CLUSTER_WIDE, id)).apply(options)
    return ok()
  })
}
