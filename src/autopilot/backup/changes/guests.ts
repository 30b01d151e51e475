import {formatSize} from '../../../domain/text/size.js'
import type {Component} from '../../core/settings/component.js'
import type {FindingDraft, Receipt} from '../../core/state/catalog-records.js'
import {type BaselineHistory, continuedBaseline} from './baselines.js'
import type {ComponentContext} from './components.js'
import {holdOf, isOpen, restoreCommand, subjectSince, unchangedDraft} from './wording.js'

/**
 * A guest backup counts as shrunk if it is smaller than this fraction of an earlier one. Sizes normally vary by a few
 * percent.
 */
const NORMAL_SHARE = 0.96

interface GuestInput extends ComponentContext {
  readonly now: number
  readonly sizeBytes: number
  readonly history: BaselineHistory
  readonly earlier: readonly Receipt[]
}

/**
 * Detects that a guest was replaced by a different one with the same name or VMID. If this went unnoticed, the new
 * guest's backups would push the old guest's backups out of retention.
 */
export function inspectIdentity({components, findings, previous, service}: ComponentContext): FindingDraft[] {
  const open = findings
    .filter((finding) => finding.kind === 'guest-replaced' && isOpen(finding))
    .map((finding) => unchangedDraft(finding))
  const [before, after] = [identifiersOf(previous?.components ?? []), identifiersOf(components)]
  const isReplaced = before.length > 0 && after.length > 0 && !before.some((identifier) => after.includes(identifier))
  if (previous === undefined || !isReplaced) return open
  const subject = subjectSince(service, previous)
  const draft: FindingDraft = {
    kind: 'guest-replaced',
    subject,
    severity: 'notice',
    message: 'The guest has a different UUID or MAC address than in the previous backup, so it may be a new guest',
    nextStep: `If data is missing, run: ${restoreCommand(service, previous, true)}`,
    holds: [holdOf(previous)],
  }
  return [...open.filter((finding) => finding.subject !== subject), draft]
}

function identifiersOf(components: readonly Component[]): string[] {
  return components.flatMap(({identity}) => identity?.split(' ') ?? [])
}

/**
 * Detects data loss in a guest by a drop in its backup size, because guest backups have no file lists. The size is also
 * compared with an older reference backup, to detect gradual loss.
 */
export function inspectSize(input: GuestInput): {findings: FindingDraft[]; history: BaselineHistory} {
  const {earlier, findings, history, now, previous, service, sizeBytes} = input
  // A shrunken backup suggests data loss. Keep that alert open even if later backups are larger again, because the
  // growth could be unrelated new data.
  const open = findings
    .filter((finding) => finding.kind === 'size-dropped' && isOpen(finding))
    .map((finding) => unchangedDraft(finding))
  const baselines = history.baselines.flatMap(({run}) => earlier.find((receipt) => receipt.run === run) ?? [])
  const shrunk = [...baselines, ...(previous === undefined ? [] : [previous])].filter(
    (receipt) => sizeBytes < receipt.sizeBytes * NORMAL_SHARE,
  )
  const [largest] = shrunk.toSorted((a, b) => b.sizeBytes - a.sizeBytes)
  const released = {...history, baselines: [], progress: []}
  if (largest === undefined) return {findings: open, history: released}

  if (sizeBytes * 2 < largest.sizeBytes) {
    const draft: FindingDraft = {
      kind: 'size-dropped',
      subject: subjectSince(service, largest),
      severity: 'notice',
      message: `The backup shrank from ${formatSize(largest.sizeBytes)} to ${formatSize(sizeBytes)}`,
      nextStep: `If data is missing, run: ${restoreCommand(service, largest, true)}`,
      holds: [holdOf(largest)],
    }
    return {findings: [...open.filter(({subject}) => subject !== draft.subject), draft], history: released}
  }

  // A slightly smaller backup may be the start of gradual data loss, so keep an earlier, larger backup to compare with.
  // Skip this while a size alert is open, because the alert already protects such a backup.
  const candidates = open.length > 0 ? [] : shrunk
  const [kept] = candidates.flatMap((receipt) => {
    // Count the loss as growing only when the backup size reaches a new low. A size that merely goes up and down is not
    // ongoing data loss.
    const recorded = history.progress?.find(({run}) => run === receipt.run)?.lost ?? 0
    return continuedBaseline(history, receipt, Math.max(recorded, receipt.sizeBytes - sizeBytes), now) ?? []
  })
  if (kept === undefined) return {findings: open, history: released}
  const {grewAt, lost, run} = kept
  return {findings: open, history: {...history, baselines: [holdOf(kept)], progress: [{run, lost, grewAt}]}}
}
