import {ok, ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Values} from '../../../domain/entry/kind.js'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Change, ResourceId} from '../../../domain/resource/resource.js'
import {splitList, type Settings} from '../../../domain/resource/settings.js'
import type {Prose} from '../../../domain/text/advice.js'
import {jobFrom} from '../../../repositories/cluster/jobs.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {PlannedChanges} from '../../storage/backup-losses.js'
import type {Assessment, PlanContext, Reference} from '../kind.js'

/** Helpers that the resource kinds use to assess changes. */

/** @param key the API key that cannot be changed. Without it, the whole change is refused */
export function refuse(message: string, hint: Prose, key?: string): Assessment {
  return {refusals: [defined({failure: failure('refused', message, {hint}), key})]}
}

/** Merges assessments. `false` stands for a check that does not apply. */
export function combined(parts: readonly (Assessment | false)[]): Assessment {
  const all = parts.filter((part) => part !== false)
  return {
    refusals: all.flatMap(({refusals = []}) => refusals),
    notes: all.flatMap(({notes = []}) => notes),
    warnings: all.flatMap(({warnings = []}) => warnings),
    irreversible: all.flatMap(({irreversible = []}) => irreversible),
    destructive: all.some(({destructive}) => destructive === true),
    canLockOut: all.some(({canLockOut}) => canLockOut === true),
  }
}

/** @param losses warnings about the backups that a change deletes later */
export function deletesBackups(losses: readonly string[]): Assessment {
  return {warnings: losses, destructive: losses.length > 0}
}

/** The changes of a run that decide together which backups are kept. */
export function pruningChanges({changes}: PlanContext): PlannedChanges {
  const jobs = changes.filter(({kind}) => kind === 'backup-job')
  const storages = changes.filter(({kind}) => kind === 'storage')
  const guests = changes.filter((change) => isGuest(change) && change.keys.includes('pool'))
  const jobAfter = ({action, id, settings}: Change) => (action === 'delete' ? undefined : jobFrom({...settings, id}))
  return {
    jobs: new Map(jobs.map((change) => [change.id, jobAfter(change)])),
    storages: new Map(storages.map(({id, settings}) => [id, settings])),
    pools: new Map(guests.map(({id, settings}) => [Number(id), splitList(settings['pool'])[0]])),
  }
}

export function refuseDeletion({action}: Change): Assessment {
  return action === 'delete' ? refuse('is built in and cannot be deleted', 'Remove "absent" from the file') : {}
}

/** The resources that a setting lists. */
export function named(kind: string, settings: Settings, key: string, isLoose = false): Reference[] {
  return splitList(settings[key]).map((id) => ({kind, id, key, isLoose}))
}

export function plannedFor({changes}: PlanContext, kind: string, id: string): Change | undefined {
  return changes.find((change) => change.kind === kind && change.id === id)
}

/** True if another resource still has `value` in its setting `key` after the run, given that it has it now. */
export function stillUses(other: Change | undefined, key: string, value: string): boolean {
  if (other?.action === 'delete') return false
  return other?.keys.includes(key) !== true || splitList(other.settings[key]).includes(value)
}

/** Refuses a deletion if other resources still use the resource. `users` holds their titles. */
export function refuseIfUsed(users: readonly string[]): Assessment {
  return users.length === 0 ? {} : refuse(`is still used by ${users.join(', ')}`, 'Change or delete them first')
}

export const isGuest = ({kind}: ResourceId): boolean => kind === 'vm' || kind === 'lxc'

export function plannedGuest({changes}: PlanContext, vmid: string): Change | undefined {
  return changes.find((change) => isGuest(change) && change.id === vmid)
}

/**
 * Returns the guest's row in the cluster's list, or undefined. Fails with `permission` if the guest could be hidden
 * from this login. Passes on the failures of API requests.
 */
export function guestRow(reader: ClusterReader, vmid: string): ResultAsync<Values | undefined, Failure> {
  return reader.rows('/cluster/resources', {type: 'vm'}).andThen((rows) => {
    const row = rows.find((guest) => String(guest['vmid']) === vmid)
    return row === undefined ? reader.requireAudit(`/vms/${vmid}`, ['VM.Audit']).map(() => undefined) : ok(row)
  })
}

/** The token ID or user name of the current login. Never fails. */
export function loginOf({pve}: ClusterReader): ResultAsync<string, Failure> {
  return ResultAsync.fromSafePromise(pve.connection.session()).map(({login}) => login?.name ?? '')
}

/** Deleting a guest also removes its permissions. With `purge`, it also removes the guest from HA and from jobs. */
export const GUEST_DELETION = ['DELETE /nodes/{node}/qemu/{vmid}', 'DELETE /nodes/{node}/lxc/{vmid}']
