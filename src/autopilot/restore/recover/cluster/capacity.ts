import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {amountText, dataNeed, type DataNeed} from '../../../../domain/backup/data-size.js'
import type {Failure} from '../../../../domain/failure.js'
import {POOL_RISK} from '../../../../domain/storage/pool-watch.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {Pve} from '../../../../repositories/pve.js'
import type {ClusterReader} from '../../../../repositories/resource/reader.js'
import type {StorageState} from '../../../../repositories/storage/node-storages.js'
import {readDataSize} from '../../../../services/backup/data-size.js'
import {isDeployedLogin} from '../../../platforms/proxmox/deployed.js'
import {RECOVERY_SPACE_HINT} from '../../../platforms/proxmox/recover-guest.js'
import {blockGuest, type PlannedGuest} from './guests.js'
import {savedSettingsOf} from './saved.js'
import type {TargetCluster} from './target.js'
import type {Note} from './types.js'

interface CheckNotes {
  readonly problems: Note[]
  readonly warnings: Note[]
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0)

/**
 * Checks that each thick storage has enough free space, and each node enough memory, for the guests that will be
 * restored there.
 */
export function checkCapacity(guests: readonly PlannedGuest[], target: TargetCluster): CheckNotes {
  const findings: CheckNotes = {problems: [], warnings: []}
  for (const node of target.nodes) {
    const own = guests.filter(({plan}) => plan.node === node.name)
    const memoryBytes = sum(own.map((guest) => guest.memoryBytes))
    if (memoryBytes > node.memoryBytes) {
      const message = `the node has ${formatSize(node.memoryBytes)} of memory, but its guests can use ${formatSize(memoryBytes)}`
      findings.warnings.push({subject: `node ${node.name}`, message})
    }

    for (const state of node.storages) {
      const {freeBytes = Infinity, shared, storage} = state
      const users = shared ? guests : own
      const thick = users.filter((guest) => reservesDisks(guest, state, target))
      const required = sum(thick.map((guest) => diskBytesOn(guest, storage)))
      const maximum = sum(users.map((guest) => diskBytesOn(guest, storage)))
      const subject = shared ? `storage ${storage}` : `storage ${storage} on ${node.name}`
      if (required > freeBytes) {
        const hint = 'Choose another storage with --map storage:OLD=NEW, or fewer services with --only'
        findings.problems.push({
          subject,
          message: `the storage has ${formatSize(freeBytes)} free, but the guests need ${formatSize(required)}`,
          hint,
        })
      } else if (maximum > freeBytes) {
        findings.warnings.push({
          subject,
          message: `the storage has ${formatSize(freeBytes)} free, but the disks can grow to ${formatSize(maximum)}`,
        })
      }
    }
  }

  return findings
}

/**
 * Blocks each guest whose data is known not to fit on a thin storage beside the guests before it. If that is only a
 * guess, or with `overcommit`, the guest gets a warning instead.
 */
export async function fitData(
  pve: Pve,
  guests: readonly PlannedGuest[],
  target: TargetCluster,
  overcommit: boolean,
): Promise<PlannedGuest[]> {
  const fitted = [...guests]
  for (const node of target.nodes) {
    for (const state of node.storages) {
      const {freeBytes = Infinity, shared, storage} = state
      const users = fitted.filter(
        (guest) => (shared || guest.plan.node === node.name) && diskBytesOn(guest, storage) > 0,
      )
      if (sum(users.map((guest) => diskBytesOn(guest, storage))) <= freeBytes) continue

      const earlier: DataNeed[] = []
      for (const guest of users.filter((user) => !reservesDisks(user, state, target))) {
        const need = await readNeed(pve, guest, state, target)
        if (need === undefined) continue

        const {subject, warnings} = guest
        const minBytes = sum([...earlier, need].map((data) => data.minBytes))
        const bytes = sum([...earlier, need].map((data) => data.bytes))
        const needs = earlier.length === 0 ? 'its data needs' : 'this guest and those before it need'
        const shortage = `storage ${storage} has ${formatSize(freeBytes)} free, but ${needs}`
        if (minBytes > freeBytes && !overcommit) {
          const message = `${shortage} at least ${formatSize(minBytes)}`
          fitted[fitted.indexOf(guest)] = blockGuest(guest, {subject, message, hint: RECOVERY_SPACE_HINT})
          continue
        }

        earlier.push(need)
        if (bytes > freeBytes) {
          const message = `${shortage} ${amountText(bytes, bytes === minBytes)}. ${POOL_RISK}`
          fitted[fitted.indexOf(guest)] = {...guest, warnings: [...warnings, {subject, message}]}
        }
      }
    }
  }

  return fitted
}

async function readNeed(
  pve: Pve,
  planned: PlannedGuest,
  state: StorageState,
  {nodes}: TargetCluster,
): Promise<DataNeed | undefined> {
  const {backup, type} = planned.guest
  if (backup === undefined) return undefined

  const archive = {volume: backup.id, sizeBytes: backup.sizeBytes, time: new Date(backup.time).toISOString()}
  const nodeNames = nodes.map(({name}) => name)
  const size = await readDataSize(pve, archive, nodeNames)

  const storages = new Set(planned.volumes.map(({storage}) => storage))
  const bytesPerStorage = [...storages].map((storage) => diskBytesOn(planned, storage))
  const diskBytes = diskBytesOn(planned, state.storage)
  const volumeBytes = volumeBytesOn(planned, state.storage)
  return size && dataNeed(size, {type, storageType: state.type, diskBytes, volumeBytes, bytesPerStorage})
}

function volumeBytesOn({volumes}: PlannedGuest, storage: string): number[] {
  return volumes.filter((volume) => volume.storage === storage).map(({sizeBytes}) => sizeBytes)
}

function diskBytesOn(guest: PlannedGuest, storage: string): number {
  return sum(volumeBytesOn(guest, storage))
}

/** True if a guest's disks take their full size on a storage. */
function reservesDisks({guest}: PlannedGuest, {storage, type}: StorageState, {present}: TargetCluster): boolean {
  const isSparse = savedSettingsOf(present, 'storage', storage)?.['sparse'] === '1'
  return type === 'lvm' || (type === 'zfspool' && guest.type === 'qemu' && !isSparse)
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
  // A drill in the autopilot's container has this token, but the owner recovers guests with another login.
  if (isDeployedLogin(login)) return okAsync({problems: [], warnings: []})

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
