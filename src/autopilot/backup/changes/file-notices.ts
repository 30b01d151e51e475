import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FindingDraft, Hold, IgnoreRule, StoredFinding} from '../../core/state/catalog-records.js'
import {type Comparison, contains} from './compare.js'
import type {InspectionContext} from './context.js'
import {SAME_DAY_MS} from './day-references.js'
import type {Loss} from './loss.js'
import {commonTree, isWithinAny, parentOf, withoutNumbers} from './paths.js'
import type {RowSelection} from './selection.js'
import type {SmallLoss} from './small-losses.js'
import {pathOf, type Tree} from './trees.js'
import type {VitalLoss} from './vital.js'
import {holdOf, pathOfSubject, quotedPath, heldRestoreCommand, subjectSince} from './wording.js'

/**
 * Limits the open notices about the same folder, or dated folders like it, that hold a backup for files that are not
 * old. Otherwise a service that rewrites its files every day would fill the destination with held backups. The limit
 * counts days, so that hourly backups do not use it up before nightly ones would.
 */
const MAX_HOLDS_FOR_NEW_FILES = {days: 3, perDay: 3}

/**
 * Returns the notice for a directory that has lost many files.
 * @param changes the comparison with the last backup that had the files
 * @param earlierLosses the directory's unreported losses of the last 30 days
 */
export function treeNotice(
  tree: Tree,
  changes: Comparison,
  earlierLosses: readonly SmallLoss[],
  context: InspectionContext,
): FindingDraft {
  const path = pathOf(tree)
  const before = changes.earlier
  const {changed, deleted, example, files, lost, lostEarlier} = tree
  const name = quotedPath(example!.file.path.slice(path.length).replace(/^\//, ''))
  const began = Math.min(before.time, ...earlierLosses.map((loss) => loss.before))
  // The backup from before the first loss may have been pruned since. The closest earlier one is held in its place.
  const first = context.earlier.find(({time}) => time <= began) ?? context.earlier.at(-1) ?? before

  if (first.time < before.time && lostEarlier * 10 >= changed) {
    const period = counted(Math.ceil((context.now - began) / DAY_MS), 'day')
    const message = `${quotedPath(path)} lost ${counted(changed + lostEarlier, 'file')} within ${period}, such as ${name}`
    const holds = [first, backupToHold(path, changes, context)]
    return {
      ...lossNotice(path, message, before, holds, context, deleted === changed),
      loss: {files: changed + lostEarlier, how: deleted === changed ? 'lost' : 'deleted or overwritten'},
    }
  }

  const share = `${changed} of ${counted(files, 'file')}`
  const change = deleted === 0 ? 'overwritten' : 'deleted or overwritten'
  const what =
    deleted === changed ? `${quotedPath(path)} lost ${share}` : `${share} in ${quotedPath(path)} were ${change}`
  const notice = lossNotice(
    path,
    `${what}, such as ${name}`,
    before,
    [backupToHold(path, changes, context)],
    context,
    deleted === changed,
  )
  const similar = context.open.filter(
    ({holds = [], subject}) => holds.length > 0 && withoutNumbers(pathOfSubject(subject)) === withoutNumbers(path),
  )
  const loss = {files: changed, how: deleted === changed ? 'lost' : change} as const
  return lost === 0 && !mayHoldNewFiles(similar, context.now) ? {...notice, loss, holds: []} : {...notice, loss}
}

/** @param similar the open notices about the same folder that hold a backup */
function mayHoldNewFiles(similar: readonly StoredFinding[], now: number): boolean {
  const times = similar.map(({openedAt}) => openedAt)
  const dayStarts: number[] = []
  for (const time of [...times, now].toSorted((a, b) => a - b)) {
    if (time - (dayStarts.at(-1) ?? -Infinity) >= SAME_DAY_MS) dayStarts.push(time)
  }

  const today = times.filter((time) => time >= dayStarts.at(-1)!)
  return dayStarts.length <= MAX_HOLDS_FOR_NEW_FILES.days && today.length < MAX_HOLDS_FOR_NEW_FILES.perDay
}

export function vitalNotice({loss, path, what}: VitalLoss, before: Hold, context: InspectionContext): FindingDraft {
  return {...lossNotice(path, `${quotedPath(path)} ${what}`, before, [before], context), ...defined({loss})}
}

/** Returns the notice for files whose contents changed, although their size and modification time did not. */
export function corruptionNotice(losses: RowSelection<Loss>, before: Hold, context: InspectionContext): FindingDraft {
  const example = quotedPath(losses.take(1)[0]!.file.path)
  const files = losses.length === 1 ? example : `${counted(losses.length, 'file')}, such as ${example},`
  const path = commonTree(losses.map(({file}) => file.path))
  return {
    code: 'files-corrupted',
    subject: subjectSince(path, before),
    severity: 'notice',
    message: `The contents of ${files} changed, but the size and modification time did not. The disk may be failing`,
    advice: prose`Check the disk. To restore the earlier contents, run: ${heldRestoreCommand(context, before)}`,
    holds: [holdOf(before)],
    ...defined({ignore: ignoreRule(path, context)}),
  }
}

/**
 * Returns the backup to hold for the lost files of a folder. A backup that is held already is preferred if it has all of
 * them, so that a camera which deletes old recordings every night does not hold every backup.
 */
function backupToHold(path: string, {earlier, losses}: Comparison, {comparisonWith, open}: InspectionContext): Hold {
  const lost = losses.filter(({file}) => isWithin(file.path, path))
  const held = open.flatMap(({holds = [], code}) => (code === 'files-lost' ? holds : []))
  const backups = new Set(compact(held.map((hold) => comparisonWith(hold)?.earlier)))
  return [...backups].findLast((backup) => lost.every(({file}) => contains(backup, file))) ?? earlier
}

function lossNotice(
  path: string,
  message: string,
  before: Hold,
  holds: readonly Hold[],
  context: InspectionContext,
  areAllDeleted = false,
): FindingDraft {
  return {
    code: 'files-lost',
    subject: subjectSince(path, before),
    severity: 'notice',
    message,
    advice: prose`To get the files back, run: ${heldRestoreCommand(context, holds[0]!, !areAllDeleted)}`,
    holds: [...new Map(holds.map((hold) => [hold.run, holdOf(hold)])).values()],
    ...defined({ignore: ignoreRule(path, context)}),
  }
}

/**
 * Returns the `volatile` entry for a path. A deleted folder is unlikely to return, so its nearest existing parent is
 * offered too, unless that would silence a whole source directory.
 */
function ignoreRule(path: string, {files, roots}: InspectionContext): IgnoreRule | undefined {
  if (!isWithinAny(path, roots)) return undefined

  let existing = roots.find((root) => isWithin(path, root))!
  for (const {path: other} of files ?? []) {
    if (!isWithin(other, existing) || other === existing) continue

    let shared = path
    while (shared.length > existing.length && !isWithin(other, shared)) shared = parentOf(shared)
    existing = shared
    if (existing === path) break
  }

  const parent = existing === path || roots.includes(existing) ? undefined : existing
  return {setting: 'volatile', subject: path, ...defined({parent})}
}
