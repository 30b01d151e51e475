/** A new `exclude` pattern is a declared change, so the files that it matches are not lost. */

import {prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {patternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FindingDraft, Hold} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {holdOf, heldRestoreCommand, subjectSince} from './wording.js'

/** Takes the place of the path in the subject of the notice. A folder there would hide the other losses in it. */
export const EXCLUDED_FILES = 'excluded files'

/** Returns a predicate for the paths that match one of the patterns, and are not in the new backup. */
export function exclusionTest(
  patterns: readonly string[],
  {files, roots}: Pick<InspectionContext, 'files' | 'roots'>,
): (path: string) => boolean {
  const matches = patternTest(patterns, roots)
  return (path) => matches(path) && files?.has(path) === false && !isWithin(path, METADATA_FOLDER)
}

/** Counts the matching files of an earlier backup. Returns 0 if its file list is unreadable. */
export function countFiles(backup: Hold, matches: (path: string) => boolean, context: InspectionContext): number {
  const files = context.comparisonWith(backup)?.earlier.files
  return files?.filter(({path, type}) => type !== 'directory' && matches(path)).length ?? 0
}

/** Returns the notice for new patterns. It holds the first of `backups` that has files which they match. */
export function exclusionNotice(
  patterns: readonly string[],
  backups: readonly Hold[],
  context: InspectionContext,
): FindingDraft | undefined {
  if (patterns.length === 0) return undefined

  const isExcluded = exclusionTest(patterns, context)
  for (const backup of backups) {
    const count = countFiles(backup, isExcluded, context)
    const subject = subjectSince(EXCLUDED_FILES, backup)
    if (count === 0 || context.open.some((finding) => finding.subject === subject)) continue
    return {
      code: 'component-missing',
      subject,
      severity: 'notice',
      message: `the exclude setting now leaves out ${counted(count, 'file')} that earlier backups contain`,
      advice: prose`To restore the missing data, run: ${heldRestoreCommand(context, backup)}`,
      holds: [holdOf(backup)],
    }
  }

  return undefined
}

/** True if the new backup has all files of the held one again. Some may have been deleted while they were excluded. */
export function isIncludedAgain(hold: Hold, context: InspectionContext): boolean {
  const isComplete = context.comparisonWith(hold)?.losses.every(({kind}) => kind !== 'deleted') === true
  return isComplete && countFiles(hold, context.isExcluded, context) === 0
}
