import {withoutMark} from '../../domain/backup/autopilot-mark.js'
import {copyKey, type Backup} from '../../domain/backup/backup.js'
import {parseSavedConfig} from '../../domain/backup/saved-config.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import {isBackupOf, predatesGuest} from '../../domain/guest/identity.js'
import {awakeTime} from '../../domain/time/clock.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {Inventory} from '../lookup/inventory.js'
import {within} from '../operation/within.js'

/** The guest that a backup belongs to, which may have been deleted. */
export interface Owner {
  readonly vmid: number
  readonly type?: GuestType
  /** The backups of other guests that had the same VMID. */
  readonly foreignVolumes?: readonly string[]
}

/**
 * True if a backup has the guest's VMID and, where both are known, the same type, and is not known to be foreign. This
 * does not prove whose it is: see `firstOwnBackup`.
 */
export function hasVmidOf(backup: Backup, {foreignVolumes = [], type, vmid}: Owner): boolean {
  const isSameType = type === undefined || backup.type === undefined || backup.type === type
  return backup.vmid === vmid && isSameType && !foreignVolumes.includes(backup.volume)
}

/** The backups of any of these guests, in their original order. */
export function backupsOf(backups: readonly Backup[], owners: readonly Owner[]): Backup[] {
  return backups.filter((backup) => owners.some((owner) => hasVmidOf(backup, owner)))
}

export interface OwnBackup {
  readonly backup: Backup
  /** Why it could not be checked that the backup belongs to the guest. */
  readonly unverified?: Failure
}

/**
 * Returns the first backup that belongs to the guest with this configuration; undefined if all are another guest's. It
 * stops at a backup that cannot be read, because skipping that would silently make an older one the newest.
 * @param backups backups with the guest's VMID, in the order of preference. Each one that is checked takes a request
 * @param timeoutMs the time limit for all requests together
 */
export async function firstOwnBackup(
  pve: Pve,
  {config, type}: {readonly config: Readonly<Record<string, unknown>>; readonly type: GuestType},
  backups: readonly Backup[],
  timeoutMs?: number,
): Promise<OwnBackup | undefined> {
  const startMs = awakeTime(pve.clock)
  const foreign = new Set<string>()
  for (const backup of backups) {
    if (predatesGuest(config, backup.time) || foreign.has(copyKey(backup))) continue

    const request = pve.repository(BackupRepository).config(backup.node, backup.volume)
    const elapsedMs = awakeTime(pve.clock) - startMs
    const saved = await (timeoutMs === undefined ? request : within(request, Math.max(1, timeoutMs - elapsedMs)))
    if (saved.isErr()) return {backup, unverified: saved.error}
    if (isBackupOf(type, config, parseSavedConfig(saved.value).values, backup.time)) return {backup}

    foreign.add(copyKey(backup))
  }

  return undefined
}

/** Like `firstOwnBackup`, but reads the guest's configuration. If that fails, the first backup is `unverified`. */
export async function firstBackupOfGuest(
  pve: Pve,
  guest: Guest,
  backups: readonly Backup[],
): Promise<OwnBackup | undefined> {
  const [first] = backups
  if (first === undefined) return undefined

  const config = await followingMigration(pve.repository(Inventory), guest, (located) =>
    pve.repository(GuestRepository).config(located),
  )
  if (config.isErr()) return {backup: first, unverified: config.error}
  return firstOwnBackup(pve, {type: guest.type, config: config.value}, backups)
}

/**
 * Takes a guest's name off the backups of an earlier guest with its VMID. Only notes with another name are a reason to
 * check, because that takes two requests for each such name.
 */
export async function withoutInheritedNames(pve: Pve, backups: readonly Backup[]): Promise<readonly Backup[]> {
  const doubtful = backups.filter((backup) => {
    const noted = nameInNotes(backup)
    return backup.guest !== undefined && noted !== backup.guest && /^[a-z][a-z\d.-]*$/i.test(noted)
  })
  if (doubtful.length === 0) return backups

  const guests = await pve
    .repository(Inventory)
    .resources()
    .map((resources) => resources.guests)
    .unwrapOr([])
  const groups = Map.groupBy(doubtful, (backup) => `${backup.vmid} ${nameInNotes(backup)}`)
  const foreign = await Promise.all(
    groups.values().map(async (group) => {
      // A request to an offline node takes up to 20 seconds to fail.
      const guest = guests.find(({status, vmid}) => vmid === group[0]?.vmid && status !== 'unknown')
      return guest !== undefined && (await firstBackupOfGuest(pve, guest, group.slice(0, 1))) === undefined ? group : []
    }),
  )
  const inherited = new Set(foreign.flat())
  return backups.map((backup) => (inherited.has(backup) ? defined({...backup, guest: undefined}) : backup))
}

/** Finds deleted or nameless guests by the name in the notes of at least one of their backups. */
export async function ownersInNotes(pve: Pve, backups: readonly Backup[], name: string): Promise<Owner[]> {
  const owners: Owner[] = []
  for (const named of backups.filter((backup) => nameInNotes(backup) === name)) {
    const {type, vmid} = named
    if (vmid === undefined || owners.some((known) => hasVmidOf(named, known))) continue

    const owner = defined({type, vmid})
    const foreignVolumes: string[] = []
    for (const backup of backupsOf(backups, [owner])) {
      if (await hasOtherName(pve, backup, name)) foreignVolumes.push(backup.volume)
    }

    owners.push({...owner, foreignVolumes})
  }

  return owners
}

/** VMIDs are reused, and notes can be any text. If the notes do not settle it, the saved configuration does. */
async function hasOtherName(pve: Pve, backup: Backup, name: string): Promise<boolean> {
  const noted = nameInNotes(backup)
  if (noted === name) return false
  if (noted === backup.guest) return true

  const saved = await pve.repository(BackupRepository).config(backup.node, backup.volume)
  // Leaving out an unreadable backup would silently make an older one the newest.
  if (saved.isErr()) return false

  const {values} = parseSavedConfig(saved.value)
  return (values['name'] ?? values['hostname']) !== name
}

/** By default, jobs, `backup run` and the autopilot write the guest's name into the first line. */
function nameInNotes({notes = ''}: Backup): string {
  const [firstLine = ''] = notes.split('\n')
  return withoutMark(firstLine).trim()
}
