import {isDeepStrictEqual} from 'node:util'
import {ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
/** Looks at a service's host just before its restore, when the guests have been restored and started. */
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {isNewer} from '../../backup/catalog/selection.js'
import {outermost} from '../../core/programs/paths.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {Journal} from '../../platforms/files/in-place/journal.js'
import {locateMounts} from '../../platforms/files/usual-disk.js'
import {inPlaceRestoreCommand} from './backups.js'
import type {Note} from './cluster/types.js'
import {hasIntactGuest, sharePaths, surveyHost, type HostSurvey} from './hosts.js'
import {hasFolders, judgeSurvivors, keepFiles} from './kept.js'
import {isStillUnused, recoveredHost, type ServiceWork} from './ownership.js'
import {storedPaths, writtenPaths} from './paths.js'
import {restoredWithGuest, resultOf, splitOf} from './records.js'
import {isOnSameHost} from './shared.js'
import {mountPointsOf, needsRestore, selectionOf, splitPaths} from './split.js'
import {restoreStep, type Split, type StepResult} from './types.js'

/** How long to wait for a newly started guest to accept SSH connections. */
const BOOT_MS = 120_000
const BOOT_PAUSE_MS = 5000

export const KEPT_GUEST: StepResult = {
  message: 'the guest exists, and was kept as it is; its disks were not checked or restored',
  isKept: true,
}

interface Decision {
  /** Set if no restore is needed, because the data survived or was restored with its guest. */
  readonly result?: StepResult
  /** What to restore, if the service consists of folders. */
  readonly split?: Split | undefined
  readonly notes?: readonly Note[]
}

/**
 * Decides what to restore of a service. Fails with `refused` rather than overwrite data that this recovery did not
 * write. Also passes on the failures of `surveyHost`, `splitPaths` and `keepFiles`.
 * @param begun the run ID of an earlier attempt at this restore, if any
 */
export function checkHost(work: ServiceWork, backup: Backup, begun?: string): ResultAsync<Decision, Failure> {
  const {autopilot, planned, service} = work
  const command = inPlaceRestoreCommand(service.name, backup.id)
  return safeTry(async function* () {
    const {conflict, hostname} = yield* awaitHost(work, backup).mapErr((failed) => ({
      ...failed,
      hint: prose`Once the host is reachable, run this recovery again, or run: ${command}`,
    }))
    const host = recoveredHost(work, service, hostname)
    if (begun !== undefined && (conflict === undefined || host?.isOwn !== false)) return resume(work, backup, begun)
    if (conflict === undefined || planned.split?.survivors.length) return decide(work, backup)
    if (host?.isOwn === true) return decideInGuest(work, backup, host.guest)

    const result = restoredWithGuest(autopilot.state, service.name)
    if (result !== undefined) return ok({result})
    if (await hasIntactGuest(autopilot, service, backup)) return ok({result: KEPT_GUEST})
    if (host === undefined && hasFolders(autopilot, service)) return decide(work, backup)

    const hint = prose`To restore it anyway: ${command}`
    return fail('refused', `${conflict}, and a recovery never overwrites data`, {hint})
  })
}

function decide(work: ServiceWork, backup: Backup, outdated: readonly string[] = []): ResultAsync<Decision, Failure> {
  const subject = {...work, backup}
  return safeTry(async function* () {
    if (!hasFolders(work.autopilot, work.service)) return ok<Decision>({})

    const found = yield* splitPaths(subject, {earlier: earlierSplits(work), outdated})
    const split = await judgeSurvivors(subject, found)
    return ok<Decision>(needsRestore(split) ? {split} : {result: yield* keepFiles(subject, split, work.run)})
  })
}

/**
 * Decides again after an interruption, because the user may have mounted or copied surviving data in the meantime.
 * Half-restored folders look like survivors too, so those that the restore may have written to do not count.
 */
function resume(work: ServiceWork, backup: Backup, begun: string): ResultAsync<Decision, Failure> {
  const {autopilot, run, service} = work
  const split = splitOf(autopilot.state, service.name, begun)
  return safeTry(async function* () {
    if (split === undefined) return ok<Decision>({})

    const mountPoints = yield* mountPointsOf({...work, backup}, split)
    const onSameDisk = split.restored.filter((_, index) => mountPoints[index] === split.mountPoints[index])
    const attempts = yield* new Journal(autopilot, service).latest()
    const hasWritten = attempts.length > 0
    if (hasWritten && onSameDisk.length === split.restored.length) return ok<Decision>({split})

    const outdated = onSameDisk.filter((path) => hasWritten || split.overwritten.includes(path))
    const decision = yield* decide(work, backup, outdated)
    const selection = decision.split && selectionOf(decision.split, work.planned)
    if (!isDeepStrictEqual(selection, selectionOf(split, work.planned))) {
      autopilot.state.closeRestores(service.name, run, (step) => step.run === begun)
    }

    return ok(decision)
  })
}

/** Files in a guest that was just restored are as old as the guest's backup, so the newer of the two backups wins. */
function decideInGuest(work: ServiceWork, backup: Backup, guest: string): ResultAsync<Decision, Failure> {
  const {autopilot, plan, service} = work
  const ofGuest = plan.services.find(({name}) => name === guest)?.backup
  return safeTry(async function* () {
    const paths = storedPaths({service, backup})
    const outside = hasFolders(autopilot, service) ? yield* pathsOutsideBackup(work, paths, ofGuest) : []
    if (ofGuest === undefined || !isNewer(ofGuest, backup)) {
      const outdated = paths.filter((path) => !outside.includes(path))
      const decision = yield* decide(work, backup, outdated)
      const kept = outermost((decision.split ?? decision.result?.split)?.survivors ?? [])
      const message = `kept ${kept.join(', ')}, which the backup of the guest ${guest} seems to leave out. If it came back with that backup, the backup of ${service.name} has newer files`
      return ok({
        ...decision,
        notes: kept.length === 0 ? [] : [{subject: service.name, message, kind: 'warning'} as const],
      })
    }

    if (outside.length > 0) return decide(work, backup)

    const message = `the service's files were restored as part of the guest ${guest}, whose backup is newer than the service's`
    const hint = prose`To restore it anyway: ${inPlaceRestoreCommand(service.name, backup.id)}`
    const note = {subject: service.name, message, hint, kind: 'warning'} as const
    return ok<Decision>({result: {message, backupTime: ofGuest.time, manual: [note]}})
  })
}

/**
 * Returns the paths in a guest that its backup may not hold: those on network shares and, if the backup leaves out a
 * disk, those outside the root filesystem. Proxmox VE does not know where a VM mounts its disks.
 */
function pathsOutsideBackup(
  {autopilot, service}: ServiceWork,
  paths: readonly string[],
  ofGuest: Backup | undefined,
): ResultAsync<string[], Failure> {
  const hasAllDisks = ofGuest?.components?.every(({leftOut}) => leftOut === undefined) === true
  return safeTry(async function* () {
    const shares = yield* sharePaths(autopilot, service, paths)
    if (hasAllDisks) return ok(shares)

    const locations = yield* locateMounts(paths, service.host, autopilot.programs)
    return ok(paths.filter((path) => shares.includes(path) || locations.get(path)?.mountPoint !== undefined))
  })
}

/**
 * Returns the other services on the same host that have just been restored. `fresh` has the paths that hold nothing but
 * what the current run has put there.
 */
function ownRestores(work: ServiceWork): {name: string; fresh: string[]; split: Split | undefined}[] {
  const {autopilot, plan, run, service} = work
  const {settings, state} = autopilot
  const restores = []
  for (const {backup, kind, name, restoreRun: resumed} of plan.services) {
    const other = settings.services.find((candidate) => candidate.name === name)
    if (kind !== 'files' || other === undefined || other === service || !isOnSameHost(other, service)) continue

    const {restoreRun, split} = resultOf(state, run, restoreStep(name))
    const restore = restoreRun === undefined ? undefined : state.step(restoreRun, name)
    if (restore?.outcome === 'ok' && isStillUnused(work, restore.endedAt)) {
      const isFresh = resumed === undefined && !split?.survivors.length
      restores.push({name, split, fresh: isFresh ? writtenPaths(other, backup) : []})
    }
  }

  return restores
}

function earlierSplits(work: ServiceWork): Map<string, Split> {
  const splits = new Map<string, Split>()
  for (const {name, split} of ownRestores(work)) if (split !== undefined) splits.set(name, split)
  return splits
}

function awaitHost(work: ServiceWork, backup: Backup): ResultAsync<HostSurvey, Failure> {
  const {autopilot, plan, planned, service} = work
  const {signal, timing} = autopilot
  const mayBoot = planned.isLate === true && plan.services.some(({guest}) => guest?.wasRunning === true)
  const own = ownRestores(work).flatMap(({fresh}) => fresh)
  let last: Result<HostSurvey, Failure>
  const survey = async (): Promise<typeof last | undefined> => {
    last = await surveyHost(autopilot, service, backup, own)
    return last.isErr() && last.error.kind === 'unreachable' ? undefined : last
  }

  const deadline = awakeTime(timing) + (mayBoot ? BOOT_MS : 0)
  return new ResultAsync(until(survey, {clock: timing, deadline, late: () => last, pauseMs: BOOT_PAUSE_MS, signal}))
}
