import {defined} from '../../../domain/defined.js'
import {homelab} from '../../../domain/text/advice.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {copyTargets, isActive, isInCluster, primaryTarget, type BackupTarget} from '../../core/settings/target.js'
import type {TransferStatus} from '../../core/settings/transfer.js'
import type {StoredFinding, Receipt, Condition} from '../../core/state/catalog-records.js'
import type {ServiceStep} from '../../core/state/state.js'
import {auditedGuest, makesBackups, type AuditedGuest} from './audited.js'
import {ALL_SERVICES, isOmission} from './findings.js'
import {targetStatus, type CatalogView, type TargetStatus} from './target-status.js'
import type {TestView} from './test-outcome.js'

/** One piece of evidence for the status of a backup: what was observed, at which destination, and when. */
export interface Evidence {
  readonly what: string
  readonly where?: string
  readonly at: string
}

/** The status of a service's newest backup copy at one destination. */
export interface CopyStatus {
  readonly place: string
  /** `paused` if the destination has `enabled: false`. Its copy is then not checked, and is never a problem. */
  readonly state: Condition | 'paused'
  /** Time of the backup that was copied. */
  readonly createdAt?: string
  readonly ageSeconds?: number
  /** Set if the copy counts as ok while its destination is offline as planned, such as an unplugged USB disk. */
  readonly offline?: true
  /** Set while a copy to this destination is being uploaded or read back. */
  readonly progress?: TransferStatus
  readonly problem?: string
}

/** What is known about the backups and copies of one service. */
export interface BackupFacts {
  readonly backup: Condition | 'gone' | 'off'
  /** False if a Proxmox job makes the backups, and the autopilot only watches them. */
  readonly isOwn: boolean
  /** Time of the newest usable backup, in ms since 1970. */
  readonly savedAt: number | undefined
  /** The status at the primary destination. */
  readonly stored: TargetStatus
  readonly audited: AuditedGuest
  readonly copies: readonly CopyStatus[]
  readonly findings: readonly StoredFinding[]
  /** The paths that were added to the config file after the newest backup. */
  readonly unsaved: readonly Component[]
  readonly evidence: readonly Evidence[]
}

const iso = (time: number): string => new Date(time).toISOString()

/** Collects the facts from recorded data, without judging the service. */
export function readBackupFacts(
  view: TestView,
  service: ServiceSettings,
  openFindings: readonly StoredFinding[],
  now: number,
): BackupFacts {
  const primary = primaryTarget(view.settings, service)
  const stored = targetStatus(view, primary, now)
  const targets = service.backup ? copyTargets(view.settings, [service]) : []
  const copied = targets.map((target) => ({target, status: targetStatus(view, target, now)}))
  const observed = service.backup || service.isGone ? [{target: primary, status: stored}, ...copied] : copied

  const findings = findingsAbout(openFindings, service, targets)
  const audited = auditedGuest(view, service)
  const isOwn = !service.backup || makesBackups(view, service)
  const newestOfAll = Math.max(stored.newest?.time ?? 0, audited.savedAt ?? 0) || undefined
  return {
    backup: isOwn ? backupState(service, stored) : auditedState(audited, stored, findings),
    isOwn,
    savedAt: isOwn ? stored.newest?.time : newestOfAll,
    stored,
    audited,
    copies: copied.map(({status, target}) => copyStatus(view, target, status)),
    findings,
    unsaved: service.backup ? addedPaths(service, stored.newest) : [],
    evidence: observed.flatMap(({status, target}) => evidenceOf(view, target, status)),
  }
}

/** Says why a step failed, or that it has not finished. */
export function stepProblem(step: ServiceStep | undefined): string | undefined {
  if (step === undefined) return undefined
  return step.state === 'done' ? String(step.result?.message) : `run ${step.run} has not finished`
}

function backupState({backup, isGone}: ServiceSettings, {state}: TargetStatus): BackupFacts['backup'] {
  if (!isGone) return backup ? state : 'off'
  // The guest was deleted, so do not report its backups as overdue or missing. It cannot be backed up any more, and the
  // user may have removed its backups on purpose.
  return state === 'ok' || state === 'stale' || state === 'missing' ? 'gone' : state
}

/** The backup state of a guest that the autopilot only watches. Its scans add damage, which shows only on reading. */
function auditedState(audited: AuditedGuest, stored: TargetStatus, findings: readonly StoredFinding[]): Condition {
  if (stored.state === 'damaged') return 'damaged'

  const isFailing = findings.some((finding) => finding.severity === 'problem' && !isOmission(finding))
  if (stored.state === 'stale' && isFailing) return 'stale'
  if (audited.doubt !== undefined) return 'unverified'
  return audited.savedAt === undefined ? 'missing' : 'ok'
}

function copyStatus(view: TestView, {destination, name}: BackupTarget, status: TargetStatus): CopyStatus {
  const {ageSeconds, newest, state} = status
  const place = destination.name
  const createdAt = newest && iso(newest.time)
  if (destination.isPaused) return {place, state: 'paused', ...defined({createdAt, ageSeconds})}

  const last = view.state.lastStep(name, 'copy')
  const failed = last !== undefined && last.state === 'done' && last.outcome !== 'ok' ? stepProblem(last) : undefined
  const running = view.state.busy().has(name) ? {name, action: 'copying'} : undefined
  const progress = view.transfers?.find((transfer) => transfer.name === name) ?? running
  const attempt = running === undefined ? failed : 'a copy is running'
  const reason = status.reason ?? (destination.isSynced ? 'check the sync job on its backup server' : attempt)
  const summaries = {
    damaged: `${place} has a damaged copy`,
    missing: `${place} has no copy`,
    stale: `${place} has only an old copy of the backup`,
    unverified: status.usesUnreadData
      ? `the copy in ${place} is unverified`
      : `the state and age of the backup copies in ${place} are unknown`,
  }
  const problem = state === 'ok' ? undefined : [summaries[state], reason].filter(Boolean).join(': ')
  const isOffline = state === 'ok' && status.evidence.some(({kind}) => kind === 'scan-failed')
  return {place, state, ...defined({createdAt, ageSeconds, problem, progress}), ...(isOffline && {offline: true})}
}

/** Returns the findings that concern a service or one of its destinations. */
export function findingsAbout(
  findings: readonly StoredFinding[],
  service: ServiceSettings,
  copies: readonly BackupTarget[],
): StoredFinding[] {
  return findings.flatMap((finding): StoredFinding[] => {
    if (finding.guestDisk !== undefined) return finding.guestDisk.service === service.name ? [finding] : []
    if (!service.backup) return []
    if (finding.audit === undefined) return concernsService(finding, service, copies) ? [finding] : []

    // A failed job is only a warning for a guest that has been backed up since.
    const faults = finding.audit.faults.filter((fault) => fault.service === service.name)
    const severity = faults.some((fault) => fault.severity === 'problem') ? 'problem' : 'warning'
    return faults.length === 0 ? [] : [{...finding, severity}]
  })
}

function concernsService(
  {destination, code, service, subject}: StoredFinding,
  settings: ServiceSettings,
  copies: readonly BackupTarget[],
): boolean {
  const {name} = settings
  // Proxmox guests are not stored in the backup folder.
  if ((code === 'low-space' || code === 'slow-read-back') && destination === undefined) return !isInCluster(settings)
  // A permission problem lists the affected services in `subject`, one per line. An empty list means that all services
  // are affected.
  if (code === 'not-restorable' || (code === 'access-missing' && subject !== '')) {
    return subject.split('\n').includes(name)
  }

  // Ignore problems with a destination that is paused, or has been removed from the config file.
  const isWatched =
    destination === undefined || copies.some((target) => isActive(target) && target.destination.name === destination)
  return isWatched && (service === name || service === ALL_SERVICES)
}

/** Returns the paths that were added to the config file after the newest backup. */
function addedPaths({name, paths}: ServiceSettings, newest: Receipt | undefined): Component[] {
  const components = newest?.components ?? []
  if (components.every(({leftOut}) => leftOut !== undefined)) return []
  return paths
    .filter((path) => !components.some((component) => isWithin(path, component.name)))
    .map((path) => ({
      name: path,
      leftOut: 'the path was added after the last backup',
      remedy: homelab`autopilot backup run ${name}`,
    }))
}

/**
 * Returns the evidence for the status of a service's latest backup at one destination, such as when it was last listed
 * and verified.
 */
function evidenceOf({catalog}: CatalogView, target: BackupTarget, {evidence, newest}: TargetStatus): Evidence[] {
  const {address, seenAt} = catalog.scan(target) ?? {}
  const noun = target.destination.isPrimary ? 'backup' : 'copy'
  const where = defined({where: address})
  if (evidence.length === 0) return seenAt === undefined ? [] : [{what: `no ${noun}`, ...where, at: iso(seenAt)}]

  return evidence
    .filter(({kind}) => kind !== 'scan-failed')
    .map((observation) => {
      const at = iso(observation.at)
      if (observation.kind === 'scanned') {
        return {what: newest ? `${noun} ${newest.id}` : `no intact ${noun}`, ...where, at}
      }

      if (observation.kind === 'damaged') return {what: `read failed: ${observation.message}`, ...where, at}
      return {what: `${noun} was ${observation.kind}`, ...where, at}
    })
}
