const MARK = '(uploaded by homelab)'

/**
 * Returns the notes for an uploaded backup: the mark, followed by the original notes. The mark comes first, because
 * backup lists show only the first line. Notes that already have it are not marked twice.
 */
export function withUploadMark(notes: string | undefined): string {
  const original = withoutUploadMark(notes)
  return original === '' ? MARK : `${MARK} ${original}`
}

/** True for the notes of an uploaded backup, whose VMID is that of a guest on another server. */
export function hasUploadMark(notes: string | undefined): boolean {
  return notes?.startsWith(MARK) === true
}

/** Returns the original notes of a backup; empty if it has none. */
export function withoutUploadMark(notes = ''): string {
  return hasUploadMark(notes) ? notes.slice(MARK.length).replace(/^ /, '') : notes
}
