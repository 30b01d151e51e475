/** Turns the notices that several comparisons have found for one loss of files into a single notice. */

import {compact} from '../../../domain/compact.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FindingDraft, Hold, StoredFinding} from '../../core/state/catalog-records.js'
import {contains, type Comparison} from './compare.js'
import type {InspectionContext} from './context.js'
import {SAME_DAY_MS, type ReportedLoss} from './day-references.js'
import {MIN_FILES} from './trees.js'
import {holdOf, pathOfSubject} from './wording.js'

/** An older backup describes a loss better if it shows this many times the files, so that daily cleanup does not count. */
const LARGER_LOSS = 1.02

/** A notice, and the comparison that has led to it. */
export interface Sighting {
  readonly notice: FindingDraft
  readonly changes: Comparison
}

/** True if a reference has only found a loss again that was reported after it. */
export function wasReported({changes, notice}: Sighting, reported: readonly ReportedLoss[]): boolean {
  return reported.some((loss) => loss.at > changes.earlier.time && covers(loss, notice))
}

/**
 * Adds a reference's notice to those of the later backups. It replaces them if it shows that the loss began earlier.
 * @param candidates the notices from the comparisons with later backups
 */
export function withCandidate(candidates: Sighting[], added: Sighting, context: InspectionContext): Sighting[] {
  const others = candidates.filter(({notice}) => notice.code === 'files-lost')
  const countOf = ({notice}: Sighting): number => notice.loss?.files ?? 1
  const wider = others.find(({notice}) => covers(asLoss(notice), added.notice))
  if (wider !== undefined && countOf(added) <= countOf(wider) * LARGER_LOSS + 2) return candidates

  const replaced = others.filter(({notice}) => isWithin(pathOf(notice), pathOf(added.notice)))
  const isCritical = [added, ...replaced].some(({notice}) => notice.isCritical)
  const later = replaced.flatMap(({notice}) => notice.holds ?? [])
  const notice = withLaterHolds({...added.notice, ...(isCritical && {isCritical})}, later, context)
  return [...candidates.filter((candidate) => !replaced.includes(candidate)), {...added, notice}]
}

/** Also holds those of some later backups that have deleted files which the notice's own backups lack. */
export function withLaterHolds(notice: FindingDraft, later: readonly Hold[], context: InspectionContext): FindingDraft {
  const holds = [...(notice.holds ?? [])]
  if (holds.length === 0) return notice

  for (const backup of later.filter(({time}) => time > holds[0]!.time)) {
    const changes = context.comparisonWith(backup)
    const isNeeded = changes && unheldLosses({notice, changes}, holds, context).some(({kind}) => kind === 'deleted')
    if (isNeeded) holds.push(holdOf(backup))
  }

  return {...notice, holds}
}

/** Returns the open notice of today whose loss a new one continues: it is about that folder, and holds the files. */
export function continuedNotice(
  candidate: Sighting,
  open: readonly StoredFinding[],
  context: InspectionContext,
): StoredFinding | undefined {
  if (candidate.notice.code !== 'files-lost') return undefined

  return open.find((notice) => {
    const isToday = notice.code === 'files-lost' && Math.abs(context.now - notice.openedAt) < SAME_DAY_MS
    if (!isToday || !covers(asLoss(notice), candidate.notice)) return false

    const unheld = unheldLosses(candidate, notice.holds ?? [], context).length
    return unheld < MIN_FILES && unheld * 3 < unheldLosses(candidate, [], context).length
  })
}

export function asLoss(notice: FindingDraft): Omit<ReportedLoss, 'at'> {
  return {path: pathOf(notice), ...(notice.isCritical && {isCritical: true})}
}

/** A loss that has grown to half of the service is news, even in a folder that has a notice. */
function covers({isCritical, path}: Omit<ReportedLoss, 'at'>, notice: FindingDraft): boolean {
  return path.startsWith('/') && isWithin(pathOf(notice), path) && (isCritical === true || !notice.isCritical)
}

function unheldLosses({changes, notice}: Sighting, holds: readonly Hold[], {comparisonWith}: InspectionContext) {
  const held = compact(holds.map((hold) => comparisonWith(hold)?.earlier))
  const path = pathOf(notice)
  return changes.losses.filter(({file}) => isWithin(file.path, path) && !held.some((backup) => contains(backup, file)))
}

function pathOf({subject}: FindingDraft): string {
  return pathOfSubject(subject)
}
