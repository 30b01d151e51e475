import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Backup} from '../../../domain/backup/backup.js'
import {asSavedValues} from '../../../domain/backup/root-settings.js'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {volumeFates} from '../../../domain/backup/volume-fates.js'
import {volumesToDelete} from '../../../domain/device/deletion.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {commandTopic, type Guest} from '../../../domain/guest.js'
import {isSameGuest} from '../../../domain/guest/identity.js'
import {keyOf, type Change} from '../../../domain/resource/resource.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {formatTimeWithZone} from '../../../domain/time/format.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../backup/find.js'
import {firstOwnBackup, type OwnBackup} from '../../backup/owners.js'
import {DeleteService, type GuestJobs} from '../../guest/delete.js'
import {StorageServers} from '../../storage/servers.js'
import type {Assessment, PlanContext, WriteContext} from '../kind.js'
import {readState} from './read.js'
import {isUntouched} from './untouched.js'

type Config = Readonly<Record<string, unknown>>

const MAX_BACKUP_AGE_MS = 24 * 3_600_000

const jobsOf = ({pve}: ClusterReader) => pve.service(DeleteService).guestJobs()

/**
 * Checks the deletion of a guest. Fails with `conflict` if the VMID belongs to a guest with another name, `refused` if
 * data without a recent backup would be lost, or like `DeleteService.plan`, e.g. with `protected`.
 */
export function assessDeletion(guest: Guest, change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {reader} = context
  return safeTry(async function* () {
    const config = yield* reader.pve.repository(GuestRepository).config(guest)
    yield* requireSameName(config, change, context)
    const planned = await planDeletion(guest, await reader.once(jobsOf), context)
    if (planned.isErr() && !isDeletedWithClones(planned.error, context)) return err(planned.error)

    const backup = yield* requireBackup(guest, config, context)

    const volumes = volumesToDelete(guest, config).map(({volume}) => volume)
    const {backupJobs = [], haState, replicationJobs = []} = planned.isOk() ? planned.value.preview : {}
    const references = [
      ...(haState === undefined ? [] : ['high availability']),
      ...replicationJobs.map((id) => `replication job ${id}`),
    ]
    const jobNames = backupJobs.map((id) => `backup job ${id}`)
    // The plan's warning about backup jobs names --purge, which `apply` does not have.
    const planWarnings = planned.isOk()
      ? planned.value.warnings.filter((text) => !String(text).includes('--purge'))
      : []
    const leftJobs =
      references.length > 0
        ? [`it will be removed from ${[...references, ...jobNames].join(', ')}`]
        : jobNames.map((job) => `its VMID stays in ${job}`)
    const pruning =
      backup === undefined && jobNames.length === 0
        ? []
        : ['backup jobs will prune the backups of the old guest in time']
    const warnings = [
      ...planWarnings,
      ...(guest.status === 'stopped' ? [] : [`it is ${guest.status}, and will be stopped`]),
      ...(change.action === 'replace' ? pruning : leftJobs),
    ]
    const disks = volumes.length === 0 ? '' : ` with ${volumes.join(', ')}`
    const backupNote = backup === undefined ? 'no backup was found' : `its newest backup is ${backup.volume}`
    return ok({destructive: true, warnings, irreversible: [`the guest is deleted${disks}; ${backupNote}`]})
  })
}

/**
 * Deletes a guest after repeating the checks. Fails with `conflict` if the VMID now belongs to another guest, like
 * `assessDeletion`, or with the failure of the deletion task.
 */
export function deleteGuest(guest: Guest, change: Change, context: WriteContext): ResultAsync<void, Failure> {
  const {changes, reader, wait} = context
  return safeTry(async function* () {
    const planned = changes.find((other) => keyOf(other) === keyOf(change))?.present?.settings ?? {}
    const now = change.present?.settings ?? {}
    if (JSON.stringify(planned) !== JSON.stringify(now) && !isSameGuest(guest.type, planned, now)) {
      return fail('conflict', `VMID ${guest.vmid} belongs to a different guest than when the plan was made`, {
        hint: 'Run the command again to see the new plan',
      })
    }

    yield* assessDeletion(guest, change, context)
    const plan = yield* planDeletion(guest, await reader.once(jobsOf), context)
    yield* plan.apply(wait)
    return ok(undefined)
  })
}

/**
 * The newest backup of a guest, as `firstOwnBackup` chooses it.
 * @returns undefined also if the storages cannot be listed
 */
export async function newestBackup(
  pve: Pve,
  {type, vmid}: Pick<Guest, 'type' | 'vmid'>,
  config: Config,
): Promise<OwnBackup | undefined> {
  const {backups} = await pve.service(BackupInventoryService).list({}, [{type, vmid}]).unwrapOr({backups: []})
  return firstOwnBackup(pve, {type, config}, backups)
}

/** Plans the deletion. Purges only if Proxmox VE requires it, because purging also edits backup jobs. */
function planDeletion(guest: Guest, jobs: GuestJobs, {allowNoBackup = false, reader}: PlanContext) {
  const isReplicated = jobs.replications?.some(({vmids}) => vmids.includes(guest.vmid)) === true
  const purge = isReplicated || guest.haState !== undefined
  // Whoever gives up the data of the disks need not wait for a node that is switched off.
  const options = {stopFirst: true, purge, unreferencedDisks: false, needsAllNodes: !allowNoBackup}
  return reader.pve.service(DeleteService).plan(guest, options, jobs)
}

/**
 * Checks that the guest has the name in its file. A file with `absent: true` can stay for years, while Proxmox VE
 * reuses its VMID.
 */
function requireSameName(config: Config, {desired, id}: Change, {undoOf}: PlanContext) {
  const expected = desired.document['name']
  const name = config['name'] ?? config['hostname']
  if (undoOf !== undefined || expected === undefined || String(expected) === String(name)) return ok(undefined)
  return fail(
    'conflict',
    `VMID ${id} belongs to ${String(name ?? 'a guest without a name')}, not to ${String(expected)}`,
    {
      hint: `If ${String(expected)} is already deleted, remove it from the files. Otherwise correct the name`,
    },
  )
}

/** True if only linked clones prevent the deletion of a template, and the same run deletes them first. */
function isDeletedWithClones({details}: Failure, {changes}: PlanContext): boolean {
  const clones = details?.linkedClones
  const isDeleted = (vmid: number) =>
    changes.some(({action, id, kind}) => action === 'delete' && ['lxc', 'vm'].includes(kind) && id === String(vmid))
  return clones?.every(({vmid}) => isDeleted(vmid)) === true
}

function requireBackup(guest: Guest, config: Config, context: PlanContext): ResultAsync<Backup | undefined, Failure> {
  const {allowNoBackup = false, reader, undoOf} = context
  return safeTry(async function* () {
    const newest = await newestBackup(reader.pve, guest, config)
    const backup = newest?.unverified === undefined ? newest?.backup : undefined
    const gap = yield* backupGap(guest, newest, reader)
    if (gap === undefined || allowNoBackup) return ok(backup)
    if (undoOf === undefined) {
      const hint = prose`Back it up: ${homelab`proxmox backup run ${guest.vmid}`}, or add --allow-no-backup to delete it anyway`
      return fail('refused', gap, {hint})
    }

    const hint = prose`To delete it anyway: ${homelab`proxmox ${commandTopic(guest.type)} delete ${guest.vmid}`}`
    const refusal = failure('refused', `it may hold data, and ${gap}`, {hint})
    return (yield* isUntouched(guest, config, undoOf, reader).mapErr(() => refusal)) ? ok(backup) : err(refusal)
  })
}

/** Why a deletion could lose data; undefined if a recent backup contains all disks. */
function backupGap(
  guest: Guest,
  newest: OwnBackup | undefined,
  reader: ClusterReader,
): ResultAsync<string | undefined, Failure> {
  return safeTry(async function* () {
    if (newest === undefined) return ok('no backup of this guest was found')

    const {backup, unverified} = newest
    if (unverified !== undefined) return ok(`its newest backup cannot be read (${unverified.message})`)
    if (reader.pve.serverClock.now() - Date.parse(backup.time) > MAX_BACKUP_AGE_MS) {
      return ok(`its newest backup is older than 24 hours (${formatTimeWithZone(backup.time)})`)
    }

    const {config, running} = yield* readState(reader, guest)
    if ((await reader.pve.service(StorageServers).firstServed(guest, [config], [backup.storage])) !== undefined) {
      return ok(`its newest backup is on storage "${backup.storage}", which it serves itself`)
    }

    // Read the disks from the backup itself, because a disk may have been added or included since it was made.
    const {values} = parseSavedConfig(yield* reader.pve.repository(BackupRepository).config(backup.node, backup.volume))
    // A disk whose removal is pending is missing from the configuration.
    const current = {now: asSavedValues(running), next: asSavedValues(config)}
    const fates = volumeFates({operation: 'delete', type: guest.type, vmid: guest.vmid, current, target: values})
    const lost = fates.filter(({unsaved}) => unsaved).map(({key}) => key)
    return ok(lost.length === 0 ? undefined : `its newest backup does not contain ${[...new Set(lost)].join(', ')}`)
  })
}
