/**
 * The gate of `restore`, `recover` and the dashboard: selects a backup, and returns a question in its place if it is in
 * doubt. Restore tests and rollbacks do not use this. The rules are in docs/reference/findings.md.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {isInFuture} from '../../domain/time/clock.js'
import {isNewer, shortBackupId, type BackupChoice} from '../backup/catalog/selection.js'
import {isExternalBackup} from '../backup/external.js'
import {gapWarning, heldBackups, listBackups, searchBackups} from '../backup/lookup.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {copyTargets, isInCluster} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {findPath} from './browse/listing.js'
import {evidenceFor} from './evidence.js'
import {
  doubtsAbout,
  findingText,
  lacksData,
  predates,
  recordedProblems,
  type Evidence,
  type Problem,
  type ProblemScope,
} from './problems.js'

export interface Choice {
  readonly backup: Backup
  readonly doubts: readonly Problem[]
  /** Names the skipped backups, the doubts, and the other problems and notices. */
  readonly warnings: readonly string[]
  /** Why the restore must not count as a success: data is missing, or nobody has settled a doubt. */
  readonly problem?: string | undefined
}

/** A doubt that the user must settle. It has no `backup`, so that a caller cannot overlook it. */
export interface Question {
  readonly selected: Choice
  /** The last backup from before each doubt, oldest first. Never empty. */
  readonly offers: readonly Choice[]
  /** Names the newer backups that were passed over. */
  readonly skipped: readonly string[]
}

export interface ChoiceRequest extends BackupChoice, ProblemScope {
  /** The name of the only destination to search. */
  readonly from?: string
  /** True if `paths` are full paths in the backup. Otherwise they may be relative to a source folder. */
  readonly isExact?: boolean
}

interface RestoreSearch {
  readonly verdict: Choice | Question
  readonly found: readonly Backup[]
  /** Warnings about the places that could not be searched for a newer backup. */
  readonly gaps: readonly string[]
  /** Judges another backup for the same request, whose paths must be exact. */
  readonly isInDoubt: (id: string) => boolean
}

/** Returns the absolute form of the requested paths that a backup has. */
type PathFinder = (backup: Backup) => Promise<readonly string[]>

/** Searches the destinations for the backup to restore. Returns the failures of `searchBackups`. */
export function chooseForRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  request: ChoiceRequest,
): ResultAsync<RestoreSearch, Failure> {
  const {before = Infinity, from, id, isMissingOnly} = request
  const find = pathFinder(autopilot, service, request)
  return safeTry(async function* () {
    const {found: listed, newest, unsearched} = yield* searchBackups(autopilot, service, {...request, isNamed: true})
    const gaps = unsearched.map(gapWarning)
    // Findings and tests say nothing about a snapshot that the autopilot did not make.
    if (isExternalBackup(newest)) {
      return ok({verdict: {backup: newest, doubts: [], warnings: []}, found: [], gaps: [], isInDoubt: () => false})
    }

    const found = listed.filter((backup) => !isExternalBackup(backup))
    const evidence = evidenceFor(autopilot, service, found, newest)
    const scope = {isMissingOnly, paths: find && request.paths}
    const isInDoubt = (other: string): boolean =>
      evidence.history.some((backup) => backup.id === other && doubtsAbout(backup, evidence, scope).length > 0)
    if (id !== undefined) {
      const named = describe(newest, [], evidence, {isMissingOnly, paths: await find?.(newest)})
      return ok({verdict: {...named, problem: undefined}, found, gaps, isInDoubt})
    }

    const backups = [...found]
    // Only a destination for copies may still have a held backup.
    if (from === undefined) backups.push(...heldBackups(autopilot, service).map(({backup}) => backup))

    const choose = () => {
      const fitting = backups.filter(({time}) => time <= before)
      return chooseAmong(fitting, newest, evidenceFor(autopilot, service, backups, newest), {find, isMissingOnly})
    }

    const verdict = await choose()
    if (from !== undefined || 'offers' in verdict) return ok({verdict, found, gaps, isInDoubt})

    const lacksPath = (await find?.(verdict.backup))?.length === 0
    if (!lacksPath && verdict.problem === undefined) return ok({verdict, found, gaps, isInDoubt})

    // A destination for copies may keep its backups for longer.
    for (const target of copyTargets(autopilot.settings, [service])) {
      backups.push(...(await listBackups(autopilot, target).unwrapOr([])))
    }

    return ok({verdict: await choose(), found, gaps, isInDoubt})
  })
}

/**
 * Selects the newest readable backup that has a requested path, or else `newest`. Returns a question if that backup is
 * in doubt and there is an older one to offer.
 * @param backups ordered by destination, closest first
 * @param newest the result of `selectBackup`; a backup of another origin or of less trust never replaces it
 */
export async function chooseAmong(
  backups: readonly Backup[],
  newest: Backup,
  evidence: Evidence,
  {find, isMissingOnly}: Pick<ProblemScope, 'isMissingOnly'> & {readonly find?: PathFinder | undefined} = {},
): Promise<Choice | Question> {
  const future = backups.filter(({time}) => isInFuture(time, evidence.now))
  const skipped = new Map(future.map((backup) => [backup, "its date is in the future; check this machine's clock"]))
  for (const backup of backups) if (backup.state === 'damaged') skipped.set(backup, 'it is damaged')

  const firstFitting = async (candidates: readonly Backup[]): Promise<Backup | undefined> => {
    for (const candidate of candidates) {
      const test = evidence.failedTest(candidate)
      if (test?.isUnreadable) skipped.set(candidate, test.reason)
      else if ((await find?.(candidate))?.length === 0) skipped.set(candidate, 'it does not contain the requested path')
      else return candidate
    }

    return undefined
  }

  const backup = (await firstFitting([newest, ...olderThan(newest, backups)])) ?? newest
  const scope = {isMissingOnly, paths: await find?.(backup)}
  const older = olderThan(backup, backups)
  const selected = describe(backup, older, evidence, scope)
  const passedOver = skippedWarnings(skipped, backup)
  const offered = new Set<Backup | undefined>()
  for (const doubt of selected.doubts) {
    offered.add(await firstFitting(older.filter((other) => predates(other, doubt, evidence))))
  }

  const offers = older.filter((other) => offered.has(other)).map((other) => describe(other, older, evidence, scope))
  if (offers.length > 0) return {selected, offers: offers.toReversed(), skipped: passedOver}

  const noOffer = `; no readable backup from before the loss ${find ? 'has the requested path' : 'was found'}`
  const {doubts, problem, warnings} = describe(backup, older, evidence, scope, noOffer)
  const unsettled = doubts[0] && problemText(backup, doubts[0], noOffer)
  return {backup, doubts, warnings: [...passedOver, ...warnings], problem: problem ?? unsettled}
}

/** Returns the backups that a verdict names, oldest first. The last is the selected one. */
export function optionsOf(verdict: Choice | Question): Choice[] {
  return 'offers' in verdict ? [...verdict.offers, verdict.selected] : [verdict]
}

/** @param older the backups that a warning may name, newest first */
function describe(
  backup: Backup,
  older: readonly Backup[],
  evidence: Evidence,
  scope: ProblemScope,
  lossSuffix = '',
): Choice {
  const doubts = doubtsAbout(backup, evidence, scope)
  const recorded = recordedProblems(backup, evidence.history, scope)
  const warnings = [...new Set([...doubts, ...recorded].map((problem) => problemText(backup, problem, lossSuffix)))]
  const notices: string[] = []
  for (const finding of evidence.findings) {
    const [hold] = finding.holds ?? []
    if (finding.severity !== 'notice' || hold === undefined || !isNewer(backup, hold)) continue

    const held = older.find((other) => !isNewer(other, hold))
    if (held !== undefined && !doubts.some(({key}) => key === finding.id)) {
      notices.push(
        `${findingText(finding)}. For the backup from before that, restore with --backup ${shellWord(shortBackupId(held.id))}`,
      )
    }
  }

  if (notices.length > 0) warnings.push(notices.join('\n'))

  const missing = recorded.find((problem) => lacksData(problem, scope))
  return {backup, doubts, warnings, problem: missing && problemText(backup, missing)}
}

function problemText({id}: Backup, {kind, message}: Problem, lossSuffix = ''): string {
  const text = kind === 'loss' ? `was made after a loss: ${message}${lossSuffix}` : `has a problem: ${message}`
  return `backup ${shortBackupId(id)} ${text}`
}

/** Returns the usable backups before `newest` that have the same origin, one for each run, newest first. */
function olderThan(newest: Backup, backups: readonly Backup[]): Backup[] {
  const byRun = new Map<string, Backup>()
  for (const backup of backups) {
    const isAsTrusted = backup.from === newest.from && backup.isUnauthenticated === newest.isUnauthenticated
    if (isAsTrusted && backup.state !== 'damaged' && isNewer(newest, backup) && !byRun.has(backup.run)) {
      byRun.set(backup.run, backup)
    }
  }

  return [...byRun.values()].sort((a, b) => b.time - a.time)
}

function skippedWarnings(reasons: ReadonlyMap<Backup, string>, chosen: Backup): string[] {
  const newer = [...reasons].filter(([backup]) => isNewer(backup, chosen)).sort(([a], [b]) => b.time - a.time)
  if (newer[0] === undefined) return []

  const [{id}, reason] = newer[0]
  const others = new Set(newer.map(([{run}]) => run)).size - 1
  const more = others > 0 ? ` and ${others} more` : ''
  return [`skipped the newer backup ${shortBackupId(id)}${more}: ${reason}`]
}

function pathFinder(autopilot: Autopilot, service: ServiceSettings, request: ChoiceRequest): PathFinder | undefined {
  const {id, isExact = false, paths} = request
  // The backups of a container have no file list, so a search would read every archive in full.
  if (paths === undefined || paths.includes('/') || isInCluster(service)) return undefined
  if (isExact && id !== undefined) return async () => paths

  const byRun = new Map<string, string[]>()
  return async (backup) => {
    if (byRun.has(backup.run)) return byRun.get(backup.run)!

    const present: string[] = []
    for (const wanted of paths) {
      const found = await findPath(autopilot, service, backup, {wanted, isExact})
      if (found.isOk() && found.value.files.length > 0) present.push(found.value.path)
      // An unreadable backup may still have the path. The restore then tries its copies, or reports the failure.
      if (found.isErr() && !found.error.isDefinite) present.push('/')
    }

    byRun.set(backup.run, present)
    return present
  }
}
