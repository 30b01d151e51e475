import {shareToMount} from '../../core/backup-folder.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {destinationsOf, localFolder} from '../../core/settings/target.js'

/** Returns a note for each backup folder on a network share. A new machine does not know what was mounted there. */
export function shareNotes(settings: AutopilotSettings): string[] {
  const notes: string[] = []
  for (const {backup} of destinationsOf(settings)) {
    const folder = localFolder(backup)
    const share = folder === undefined ? undefined : shareToMount(folder)
    if (share === undefined) continue

    const {point, source, type} = share
    notes.push(
      `The backups in ${folder} are on the share ${source} (${type}). Before a recovery, mount it at ${point}.`,
    )
  }

  return notes
}
