import {hasUploadMark} from './upload-mark.js'

const MARK = /\(homelab (\d{8}-\d{6}-(?:[0-9a-z]{4}|pve)) ([\w.-]+)\)/

/**
 * Returns the mark for the notes of a backup. Only marked backups are deleted automatically. The mark contains the service,
 * because Proxmox VE reuses the VMIDs of deleted guests.
 */
export function markOf(run: string, service: string): string {
  return `(homelab ${run} ${service})`
}

/** Returns the run that made a backup of this service; undefined if the backup belongs to another service, or has no mark. */
export function runIn(notes: string | undefined, service: string): string | undefined {
  const [, run, marked] = markIn(notes) ?? []
  return marked === service ? run : undefined
}

/** Returns the service in the mark of a backup; undefined if it has no mark. */
export function serviceIn(notes: string | undefined): string | undefined {
  return markIn(notes)?.[2]
}

/** True if the autopilot created the backup, for any service. */
export function isByAutopilot(notes: string | undefined): boolean {
  return markIn(notes) !== null
}

/** Returns the notes of a backup without the autopilot's mark. */
export function withoutMark(notes: string): string {
  return notes.replace(MARK, '')
}

/** An upload keeps its notes, but a mark in them is from the autopilot of another server. */
function markIn(notes = ''): RegExpExecArray | null {
  return hasUploadMark(notes) ? null : MARK.exec(notes)
}
