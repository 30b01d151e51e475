/** A backup reads each file system snapshot as one more copy of the files, so `add` and `init` offer to exclude them. */

import type {BaseCommand} from '../../../cli/base-command.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {SNAPSHOT_FOLDERS} from '../../backup/changes/paths.js'
import {quotedPath} from '../../backup/changes/wording.js'
import {literalPattern, patternTest} from '../../core/programs/exclude-patterns.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {nameList} from '../../core/settings/notification.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {kindOf} from '../../platforms/service-kinds.js'

const NAME_TESTS = SNAPSHOT_FOLDERS.map((name) => `-name ${name}`).join(' -o ')
/** Searches only four levels deep, so that a large folder does not delay the command. */
const FIND = `find "$@" -mindepth 1 -maxdepth 4 -type d '(' ${NAME_TESTS} ')' -prune -print0 2>/dev/null; true`

/**
 * Returns the paths of the snapshot folders that a service's backups would contain. Returns none if its files cannot be
 * searched, which other checks report.
 */
export async function findSnapshotFolders(service: ServiceSettings, programs: Programs): Promise<string[]> {
  const {layout} = kindOf(service)
  if (!service.backup || layout === undefined || layout.hasDiskImages === true) return []

  const paths = (await layout.paths(service, programs)).unwrapOr([])
  if (paths.length === 0) return []

  const found = await query(FIND, ['sh', ...paths], service.host, programs).unwrapOr([])
  const isExcluded = patternTest(service.exclude, paths)
  return [...new Set(found)].filter((folder) => !isExcluded(folder)).sort()
}

/**
 * Asks whether to exclude snapshot folders, and returns the patterns to add to the `exclude` setting. Without a
 * terminal, or unless `mayAsk`, only names the folders.
 */
export async function offerSnapshotExclusion(
  command: BaseCommand,
  folders: readonly string[],
  mayAsk: boolean,
): Promise<string[]> {
  if (folders.length === 0) return []

  const names = nameList(folders.map((folder) => quotedPath(folder)))
  if (!mayAsk || !command.prompt.possible) {
    command.note(
      prose`the backups include the file system snapshots in ${names}. To leave them out, add each folder to the exclude setting of its service: ${homelab`autopilot edit`}`,
    )
    return []
  }

  const question = `Leave the file system snapshots in ${names} out of the backups?`
  const isAccepted = await command.unwrap(command.prompt.confirm(question, '--no-input', true))
  return isAccepted ? folders.map((folder) => literalPattern(folder)) : []
}
