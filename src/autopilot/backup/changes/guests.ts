import {compact} from '../../../domain/compact.js'
import {prose} from '../../../domain/text/advice.js'
import {formatSize} from '../../../domain/text/size.js'
import type {Component} from '../../core/settings/component.js'
import type {FindingDraft, StoredHistory} from '../../core/state/catalog-records.js'
import type {InspectionContext} from './context.js'
import {SAME_DAY_MS, type ContentInspection} from './day-references.js'
import {MAX_BASELINE_AGE_MS, MAX_PAUSE_MS} from './small-losses.js'
import {holdOf, heldRestoreCommand, subjectSince} from './wording.js'

/**
 * A guest backup counts as shrunk if it is smaller than this fraction of an earlier one. Sizes normally vary by a few
 * percent.
 */
const NORMAL_SHARE = 0.96

export interface GuestHistory extends StoredHistory {
  /** The size of the smallest backup since the baseline, and its time in ms since 1970. */
  readonly lowest?: {readonly sizeBytes: number; readonly at: number}
}

/**
 * Detects that a guest was replaced by a different one with the same name or VMID. If this went unnoticed, the new
 * guest's backups would push the old guest's backups out of retention.
 */
export function inspectIdentity({components, previous, service}: InspectionContext): FindingDraft[] {
  if (previous === undefined) return []

  const earlier = previous.components ?? []
  const isOtherUid = areDisjoint(uidsOf(earlier), uidsOf(components))
  if ((isOtherUid ?? areDisjoint(identifiersOf(earlier), identifiersOf(components))) !== true) return []

  const draft: FindingDraft = {
    code: 'guest-replaced',
    subject: subjectSince(service, previous),
    severity: 'notice',
    message: `The guest has a different ${isOtherUid ? 'uid' : 'UUID or MAC address'} than in the previous backup, so it may be a new guest`,
    advice: prose`If data is missing, run: ${heldRestoreCommand({earlier: [previous], service}, previous, false)}`,
    holds: [holdOf(previous)],
  }
  return [draft]
}

/** Returns undefined if a list is empty, because that proves nothing. */
function areDisjoint(before: readonly string[], after: readonly string[]): boolean | undefined {
  return before.length === 0 || after.length === 0 ? undefined : !before.some((value) => after.includes(value))
}

function uidsOf(components: readonly Component[]): string[] {
  return compact(components.map(({uid}) => uid))
}

function identifiersOf(components: readonly Component[]): string[] {
  return components.flatMap(({identity}) => identity?.split(' ') ?? [])
}

/**
 * Detects data loss in a guest by a drop in its backup size, because guest backups have no file lists. The size is also
 * compared with an older reference backup, to detect gradual loss.
 */
export function inspectSize(
  {earlier, now, open, previous, references, service}: InspectionContext,
  history: GuestHistory,
  sizeBytes: number,
): ContentInspection<GuestHistory> {
  const nothing = {findings: [], history: {baselines: []}, reported: [], startsAfresh: false}
  const baselines = compact(history.baselines.map(({run}) => earlier.find((receipt) => receipt.run === run)))
  const [largest] = compact([...baselines, previous, ...references])
    .filter((receipt) => sizeBytes < receipt.sizeBytes * NORMAL_SHARE)
    .sort((a, b) => b.sizeBytes - a.sizeBytes)
  if (largest === undefined) return nothing

  if (sizeBytes * 2 < largest.sizeBytes) {
    // The notice of today holds a larger backup, and this is the same loss.
    const isReported = open.some(({code, holds = [], openedAt}) => {
      const held = earlier.find(({run}) => run === holds[0]?.run)
      const isToday = code === 'size-dropped' && Math.abs(now - openedAt) < SAME_DAY_MS
      return isToday && (held?.sizeBytes ?? 0) > largest.sizeBytes
    })
    const draft: FindingDraft = {
      code: 'size-dropped',
      subject: subjectSince(service, largest),
      severity: 'notice',
      message: `The backup shrank from ${formatSize(largest.sizeBytes)} to ${formatSize(sizeBytes)}`,
      advice: prose`If data is missing, run: ${heldRestoreCommand({earlier, service}, largest, false)}`,
      holds: [holdOf(largest)],
    }
    return {...nothing, findings: isReported ? [] : [draft], startsAfresh: true}
  }

  // A slightly smaller backup may be the start of a slow loss, so hold the larger one while the size reaches new lows.
  const lowest =
    history.lowest !== undefined && history.lowest.sizeBytes <= sizeBytes ? history.lowest : {sizeBytes, at: now}
  const isOver = now - lowest.at > MAX_PAUSE_MS || now - largest.time > MAX_BASELINE_AGE_MS
  return isOver ? nothing : {...nothing, history: {baselines: [holdOf(largest)], lowest}}
}
