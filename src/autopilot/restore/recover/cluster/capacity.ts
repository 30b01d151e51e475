import {ok, safeTry, type ResultAsync} from 'neverthrow'

import type {Failure} from '../../../../domain/failure.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {ClusterReader} from '../../../../repositories/resource/reader.js'
import type {StorageState} from '../../../../repositories/storage/node-storages.js'
import type {PlannedGuest} from './guests.js'
import {settingsOf} from './saved.js'
import type {TargetCluster} from './target.js'
import type {Note} from './types.js'

interface CheckNotes {
  readonly problems: Note[]
  readonly warnings: Note[]
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)

/**
 * Checks that each storage has enough free space, and each node enough memory, for the guests that will be restored
 * there.
 */
export function checkCapacity(guests: readonly PlannedGuest[], {nodes, present}: TargetCluster): CheckNotes {
  const findings: CheckNotes = {problems: [], warnings: []}
  for (const node of nodes) {
    const own = guests.filter(({plan}) => plan.node === node.name)
    const memoryBytes = sum(own.map((guest) => guest.memoryBytes))
    if (memoryBytes > node.memoryBytes) {
      const message = `the node has ${formatSize(node.memoryBytes)} of memory, but its guests can use ${formatSize(memoryBytes)}`
      findings.warnings.push({subject: `node ${node.name}`, message})
    }

    for (const state of node.storages) {
      const {freeBytes = Infinity, shared, storage} = state
      const isSparse = settingsOf(present, 'storage', storage)?.['sparse'] === '1'
      const needs = (shared ? guests : own).map((guest) => spaceNeededBy(guest, state, isSparse))
      const [required, maximum] = [sum(needs.map((need) => need.required)), sum(needs.map((need) => need.maximum))]
      const subject = shared ? `storage ${storage}` : `storage ${storage} on ${node.name}`
      if (required > freeBytes) {
        const hint = 'Choose another storage with --map storage:OLD=NEW, or fewer services with --only'
        findings.problems.push({
          subject,
          message: `the storage has ${formatSize(freeBytes)} free, but the guests need ${formatSize(required)}`,
          hint,
        })
      } else if (maximum > freeBytes)
        findings.warnings.push({
          subject,
          message: `the storage has ${formatSize(freeBytes)} free, but the disks can grow to ${formatSize(maximum)}`,
        })
    }
  }

  return findings
}

/**
 * Estimates the space that a guest's disks need on a storage. A thin-provisioned disk needs only space for its data.
 * Only the guest's total data size is known, so it is split among the disks by their size.
 */
function spaceNeededBy({guest, volumes}: PlannedGuest, {storage, type}: StorageState, isSparse: boolean) {
  const total = sum(volumes.map(({sizeBytes}) => sizeBytes))
  const maximum = sum(volumes.filter((volume) => volume.storage === storage).map(({sizeBytes}) => sizeBytes))
  const isThick = type === 'lvm' || (type === 'zfspool' && guest.type === 'qemu' && !isSparse)
  const data = total === 0 ? 0 : Math.round((Math.min(guest.bytes ?? 0, total) * maximum) / total)
  return {maximum, required: isThick ? maximum : data}
}

const TO_RESTORE: readonly (readonly [string, string])[] = [
  ['/', 'Sys.Audit'],
  ['/vms', 'VM.Audit VM.Allocate VM.Backup VM.Config.Disk VM.Config.Network VM.PowerMgmt'],
  ['/storage', 'Datastore.Audit Datastore.AllocateSpace'],
]

const TO_CONFIGURE: readonly (readonly [string, string])[] = [
  ['/', 'Sys.Modify Permissions.Modify'],
  ['/access', 'User.Modify Group.Allocate'],
  ['/storage', 'Datastore.Allocate'],
  ['/pool', 'Pool.Allocate'],
]

/**
 * Checks the privileges of the Proxmox user or token. Missing privileges for restoring guests block the recovery. Other
 * missing privileges only cause a warning that some settings will not be restored. Fails if the permissions request
 * fails.
 */
export function checkPrivileges(reader: ClusterReader, login: string): ResultAsync<CheckNotes, Failure> {
  const missing = (needs: typeof TO_RESTORE, effect: string) =>
    safeTry(async function* () {
      const lacking: string[] = []
      for (const [path, privileges] of needs) {
        const [granted = {}] = Object.values(yield* reader.object('/access/permissions', {path}))
        const absent = privileges.split(' ').filter((privilege) => !Object.hasOwn(granted as object, privilege))
        if (absent.length > 0) lacking.push(`${absent.join(', ')} on ${path}`)
      }

      const hint = 'Log in as root@pam, or give the user and its token the role Administrator on /'
      const note = {subject: `login ${login}`, message: `lacks ${lacking.join('; ')}, so ${effect}`, hint}
      return ok(lacking.length === 0 ? [] : [note])
    })
  return missing(TO_RESTORE, 'guests cannot be restored').andThen((problems) =>
    missing(TO_CONFIGURE, 'some settings will not be restored').map((warnings) => ({problems, warnings})),
  )
}
