import {withoutMark} from '../../domain/backup/autopilot-mark.js'
import type {Backup} from '../../domain/backup/backup.js'
import {parseSavedConfig} from '../../domain/backup/saved-config.js'
import {defined} from '../../domain/defined.js'
import type {GuestType} from '../../domain/guest.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'

/** The guest that a backup belongs to, which may have been deleted. */
export interface Owner {
  readonly vmid: number
  readonly type?: GuestType
  /** The backups of other guests that had the same VMID. */
  readonly foreignVolumes?: readonly string[]
}

/** True if a backup has the guest's VMID and, where both are known, the same type, and is not known to be foreign. */
export function isBackupOf(backup: Backup, {foreignVolumes = [], type, vmid}: Owner): boolean {
  const isSameType = type === undefined || backup.type === undefined || backup.type === type
  return backup.vmid === vmid && isSameType && !foreignVolumes.includes(backup.volume)
}

/** The backups of any of these guests, in their original order. */
export function backupsOf(backups: readonly Backup[], owners: readonly Owner[]): Backup[] {
  return backups.filter((backup) => owners.some((owner) => isBackupOf(backup, owner)))
}

/** Finds deleted or nameless guests by the name in the notes of at least one of their backups. */
export async function ownersInNotes(pve: Pve, backups: readonly Backup[], name: string): Promise<Owner[]> {
  const owners: Owner[] = []
  for (const named of backups.filter((backup) => nameInNotes(backup) === name)) {
    const {type, vmid} = named
    if (vmid === undefined || owners.some((known) => isBackupOf(named, known))) continue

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
