/**
 * Chooses the backup for `restore`, `recover` and the dashboard. Restore tests and rollbacks do not use this. The rules
 * are in docs/guides/backup/findings.md.
 */
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {defined} from '../../domain/defined.js'
import type {RecordedTest} from '../../domain/restore-test/recorded.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, isInCluster} from '../core/settings/target.js'
import {fromRecord, type Backup, type StoredFinding} from '../core/state/catalog-records.js'
import {isNewer, shortBackupId, type BackupChoice} from '../backup/catalog/selection.js'
import {heldBackups, listBackups, searchBackups} from '../backup/lookup.js'
import {findPath} from './browse/listing.js'
import {
  concerns,
  findingText,
  isMajorLoss,
  lacksData,
  lossProblems,
  recordedProblems,
  repairedProblem,
  solves,
  testProblems,
  type Problem,
} from './problems.js'

/** How far a finding may send a restore back without the user's choice. */
const MAX_REWIND_MS = 3 * DAY_MS

export interface Choice {
  readonly backup: Backup
  /** Says which newer backups were skipped, and why. */
  readonly skipped?: string
  /** Says what is wrong with the chosen backup. */
  readonly problem?: string
  /** Set if the problem means that some of the requested data does not come back. */
  readonly isIncomplete?: true
}

/** An older backup that has data which a newer one lacks. It also lacks everything that was written since. */
export interface Offer extends Choice {
  /** The finding that argues for the older backup. */
  readonly reason: string
  /** Says which component the older backup lacks, although a newer one has it. */
  readonly tradeoff?: string
  /** The default answer. Absent if there must be none. */
  readonly isAdvised?: boolean
}

/** The best backup that needs no choice by the user. */
export interface Proposal extends Choice {
  /** The newest readable backup that has the requested path. */
  readonly latest: Backup
  /** Set if an older backup may be better, but only the user can tell which of the two losses matters more. */
  readonly dilemma?: Offer
}

interface SearchedProposal extends Proposal {
  /** The backups that the search found. */
  readonly found: readonly Backup[]
  /** Warnings about the places that could not be searched for a newer backup of a Proxmox guest. */
  readonly gaps: readonly string[]
}

/** A backup that is kept because it predates a suspected data loss, together with the report of that loss. */
export interface HeldBackup {
  readonly finding: StoredFinding
  readonly backup: Backup
}

interface RestoreRequest extends BackupChoice {
  /** The name of the only destination to search. */
  readonly from?: string
  /** The only file or folder to restore. */
  readonly path?: string
  /** True to prefer the backup from before a major loss that is still reported. */
  readonly avoidsLosses?: boolean
}

interface Evidence {
  /** Returns the absolute form of the requested path, or undefined if a backup has no files there. */
  readonly find?: ((backup: Backup) => Promise<string | undefined>) | undefined
  /** The recorded tests of Proxmox guests, latest first. */
  readonly tests?: readonly RecordedTest[] | undefined
  /** Open findings. Those about a major loss argue for the backup that they hold. */
  readonly findings?: readonly StoredFinding[]
}

/**
 * Searches the destinations for the backup to restore. A backup that is requested by its ID is used in any case. Returns
 * the failures of `searchBackups`.
 */
export function chooseForRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  {avoidsLosses = false, path, ...request}: RestoreRequest,
): ResultAsync<SearchedProposal, Failure> {
  // The backups of a container have no file list, so a search would read every archive in full.
  const find = path === undefined || isInCluster(service) ? undefined : pathFinder(autopilot, service, path)
  const tests = isInCluster(service) ? autopilot.testRecord?.list() : undefined
  return safeTry(async function* () {
    const {found, newest, unsearched} = yield* searchBackups(autopilot, service, {...request, isNamed: true})
    const gaps = isInCluster(service) ? unsearched.map((reason) => `a newer backup may exist: ${reason}`) : []
    if (request.id !== undefined) {
      const {problem} = await chooseAmong([newest], newest, {find, tests})
      return ok({backup: newest, latest: newest, found, gaps, ...defined({problem})})
    }

    const {before = Infinity, from} = request
    const held = avoidsLosses ? heldBackups(autopilot, service) : []
    const evidence = {find, tests, findings: held.map(({finding}) => finding)}
    // Only a destination for copies may still have a held backup.
    const heldCopies = from === undefined ? held.map(({backup}) => backup) : []
    const backups = [...found, ...heldCopies].filter(({time}) => time <= before)
    const proposal = await chooseAmong(backups, newest, evidence)
    const hasPath = find === undefined || (await find(proposal.backup)) !== undefined
    if (from !== undefined || (hasPath && proposal.isIncomplete !== true)) return ok({...proposal, found, gaps})

    // A destination for copies may keep its backups for longer.
    for (const target of copyTargets(autopilot.settings, [service])) {
      const copies = await listBackups(autopilot, target).unwrapOr([])
      backups.push(...copies.filter(({time}) => time <= before))
    }

    return ok({...(await chooseAmong(backups, newest, evidence)), found, gaps})
  })
}

/**
 * Proposes the newest backup that has the requested path and no problem. An older backup replaces one with a problem
 * only if it has the affected data. It is a dilemma if it `needsChoice`, or has a problem that was repaired since. If no
 * backup has the path, proposes `newest`.
 * @param backups ordered by destination, closest first
 * @param newest the result of `selectBackup`; a backup of another origin or of less trust never replaces it
 */
export async function chooseAmong(
  backups: readonly Backup[],
  newest: Backup,
  {find, findings = [], tests = []}: Evidence = {},
): Promise<Proposal> {
  const damaged = backups.filter((backup) => backup.state === 'damaged' && isNewer(backup, newest))
  const reasons = new Map(damaged.map((backup) => [backup, 'it is damaged']))
  // The damaged backup may be the one that ended a critical notice.
  const ended = damaged.length > 0 && find === undefined ? criticalNotices(newest) : []
  const losses = [...findings.filter((finding) => isMajorLoss(finding, backups)), ...ended]

  /** The readable backups so far that have the path, newest first. */
  const readable: Backup[] = []
  let automatic: Choice | undefined
  /** The problems of the best backup so far. */
  let unsolved: readonly Problem[] | undefined
  let dilemma: Offer | undefined
  for (const backup of [newest, ...olderThan(newest, backups)]) {
    const path = await find?.(backup)
    if (find !== undefined && path === undefined) {
      reasons.set(backup, 'it does not contain the requested path')
      continue
    }

    const recorded = recordedProblems(backup, backups).filter((own) => path === undefined || concerns(own, path))
    const all = [...recorded, ...testProblems(backup, tests), ...lossProblems(backup, losses)]
    const problems = all.filter(({kind}) => kind !== 'exclusion')
    if (problems[0] !== undefined) reasons.set(backup, problems[0].message)
    if (!problems.some(({kind}) => kind === 'unreadable')) readable.push(backup)
    const solved = unsolved?.find((problem) => solves(backup, problems, problem))
    if (unsolved !== undefined && solved === undefined) continue

    const choice = {...describe(backup, all, path), ...defined({skipped: skippedText(reasons, backup)})}
    const tradeoff = repairedProblem(problems, readable)?.message
    if (solved === undefined || (tradeoff === undefined && !needsChoice(backup, readable[0] ?? backup))) {
      automatic = choice
      dilemma = undefined
    } else {
      // The first reason is a problem of the automatic choice, which the user compares the offer with.
      const offer: Offer = {...choice, reason: dilemma?.reason ?? solved.message, ...defined({tradeoff})}
      if (dilemma === undefined || isFlawed(dilemma) || !isFlawed(offer)) dilemma = offer
    }

    unsolved = problems
    if (unsolved.length === 0) break
  }

  const choice = automatic ?? {backup: newest, ...defined({skipped: skippedText(reasons, newest)})}
  return {...choice, latest: readable[0] ?? choice.backup, ...defined({dilemma})}
}

/** True if only the user may decide to go back from the latest backup to an older one. */
export function needsChoice(older: Backup, latest: Backup): boolean {
  return isNewer(latest, older) && (latest.time - older.time > MAX_REWIND_MS || followsCriticalLoss(older))
}

/** True if a backup was made between a critical loss and its repair or acknowledgement, as after ransomware. */
export function followsCriticalLoss(backup: Backup): boolean {
  return criticalNotices(backup).length > 0
}

/** Offers a held backup in place of a proposed one. It is the default after a major loss, unless it is a dilemma. */
export function heldOffer({backup, finding}: HeldBackup, {latest}: Pick<Proposal, 'latest'>): Offer {
  const problems = recordedProblems(backup, [])
  const tradeoff = repairedProblem(problems, [latest])?.message
  const offer = {...describe(backup, problems), reason: findingText(finding), ...defined({tradeoff})}
  const isMajor = isMajorLoss(finding, [backup])
  const isDilemma = tradeoff !== undefined || needsChoice(backup, latest)
  return isMajor && isDilemma ? offer : {...offer, isAdvised: isMajor}
}

/** True if an offered backup lacks more than the later changes. */
function isFlawed({backup, tradeoff}: Offer): boolean {
  return tradeoff !== undefined || followsCriticalLoss(backup)
}

function criticalNotices({findings = []}: Backup): StoredFinding[] {
  return findings.filter(({isCritical}) => isCritical).map(fromRecord)
}

function describe(backup: Backup, problems: readonly Problem[], path?: string): Choice {
  const missing = problems.find((problem) => lacksData(problem, path))
  const problem = missing ?? problems.find(({kind}) => kind !== 'loss')
  return {
    backup,
    ...(problem && {problem: `backup ${shortBackupId(backup.id)} has a problem: ${problem.message}`}),
    ...(missing && {isIncomplete: true}),
  }
}

/** Returns the usable backups before `newest` that have the same origin, one for each run, newest first. */
function olderThan(newest: Backup, backups: readonly Backup[]): Backup[] {
  const byRun = new Map<string, Backup>()
  for (const backup of backups) {
    const isAsTrusted = backup.from === newest.from && backup.isUnauthenticated === newest.isUnauthenticated
    if (isAsTrusted && backup.state !== 'damaged' && isNewer(newest, backup) && !byRun.has(backup.run))
      byRun.set(backup.run, backup)
  }

  return [...byRun.values()].sort((a, b) => b.time - a.time)
}

function skippedText(reasons: ReadonlyMap<Backup, string>, chosen: Backup): string | undefined {
  const newer = [...reasons].filter(([backup]) => isNewer(backup, chosen)).sort(([a], [b]) => b.time - a.time)
  if (newer[0] === undefined) return undefined
  const [{id}, reason] = newer[0]
  const others = new Set(newer.map(([{run}]) => run)).size - 1
  return `skipped the newer backup ${shortBackupId(id)}${others > 0 ? ` and ${others} more` : ''}: ${reason}`
}

function pathFinder(autopilot: Autopilot, service: ServiceSettings, wanted: string): Evidence['find'] {
  const byRun = new Map<string, string | undefined>()
  return async (backup) => {
    if (byRun.has(backup.run)) return byRun.get(backup.run)
    const path = await findPath(autopilot, service, backup, {wanted}).match(
      (found) => (found.files.length > 0 ? found.path : undefined),
      // An unreadable backup may still have the path. The restore then tries its copies, or reports the failure.
      ({isDefinite}) => (isDefinite ? undefined : '/'),
    )
    byRun.set(backup.run, path)
    return path
  }
}
