import {parseBackupVolume} from './backup.js'

const NOTES = /^safety copy of .+ before restoring (\S+)$/

/**
 * Returns the notes that mark the backup taken before an in-place restore. They are a single line, because backup lists
 * show only the first line.
 */
export function safetyCopyNotes(guest: string, restored: string): string {
  return `safety copy of ${guest} before restoring ${restored}`
}

/** The backup whose restore a safety copy was made for, according to its notes. */
export function restoredVolume(notes: string | undefined): string | undefined {
  return NOTES.exec(notes?.split('\n')[0]?.trimEnd() ?? '')?.[1]
}

/** True for a safety copy, which is recognized by notes that name another backup of the same guest. */
export function isSafetyCopy(volume: string, notes: string | undefined): boolean {
  const restored = parseBackupVolume(restoredVolume(notes) ?? '')
  const own = parseBackupVolume(volume)
  return restored?.vmid !== undefined && restored.vmid === own?.vmid && restored.type === own.type
}
