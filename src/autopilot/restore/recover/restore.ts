import path from 'node:path'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {differenceText} from '../../../domain/backup/differences.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {reasonOf} from '../../../domain/restore-test/rules.js'
import {prose, runOn} from '../../../domain/text/advice.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {findBypassed} from '../../backup/bypassed.js'
import {isNewer, shortBackupId} from '../../backup/catalog/selection.js'
import {RestoreRuns, type RestoreJob} from '../../backup/restore.js'
import type {RestoreTarget} from '../../core/drivers/restorer.js'
import {isWithin} from '../../core/programs/paths.js'
import {sshOptions} from '../../core/programs/program.js'
import type {ProgressOf} from '../../core/runs/step-data.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {isReplicaAtFault} from '../../platforms/files/unpack.js'
import {kindOf} from '../../platforms/service-kinds.js'
import {optionsOf, type Choice, type Question} from '../choice.js'
import {findBackups, otherBackupNotes, restoreCommand, unattendedChoice} from './backups.js'
import type {Note} from './cluster/types.js'
import {placeArchivedGuest} from './guests.js'
import {hasIntactGuest, surveyHost, writtenPaths, type HostSurvey} from './hosts.js'
import {hasFolders, keepFiles} from './kept.js'
import {isStillUnused, recoveredHost, type RecoveryAttempt} from './ownership.js'
import {restoredWithGuest, resultOf} from './records.js'
import {lackingVolumes} from './survivors.js'
import {restoreStep, type Attempt, type PlannedService, type RecoveryPlan, type StepResult} from './types.js'

/** How long to wait for a newly started guest to accept SSH connections. */
const BOOT_MS = 120_000
const BOOT_PAUSE_MS = 5000
const KEPT: StepResult = {
  message: 'the guest exists, and was kept as it is; its disks were not checked or restored',
  isKept: true,
}

/** The context that a recovery step needs to work on one service. */
export interface ServiceWork extends RecoveryAttempt {
  readonly run: string
  readonly plan: RecoveryPlan
  readonly planned: PlannedService
  readonly service: ServiceSettings
}

/**
 * Restores one service during a recovery, as a separate run, or resumes that run. A finished restore is never repeated.
 * If the backup cannot be read, tries its copies, then older backups. Fails with `refused` if the service cannot be restored or existing data would be overwritten. Also passes on the
 * failures of `findBackups` and of the restore.
 */
export function restoreService(work: ServiceWork): ResultAsync<StepResult, Failure> {
  const {autopilot, planned, run, service} = work
  const {action, name, reason} = planned
  return safeTry(async function* () {
    if (reason !== undefined) return fail('refused', String(reason.message), defined({hint: reason.hint}))

    const guest = work.bundle.guests.find((bundled) => bundled.service === name)
    if (action === 'keep' && planned.keptFiles === undefined) {
      const manual = guest && planned.guest ? yield* lackingVolumes(autopilot, guest, planned.guest.node) : []
      return ok({...KEPT, manual})
    }

    const recorded = resultOf(autopilot.state, run, restoreStep(name))
    const asPlanned = planned.backup && {backup: planned.backup, bypassed: planned.bypassed, problem: planned.problem}
    const notes: Note[] = []
    let attempt: Attempt =
      recorded.substitute ?? asPlanned ?? attemptOf(service, yield* findBackups(autopilot, service, {guest, notes}))
    const {backup} = attempt
    const begun = recorded.restoreRun ?? planned.restoreRun
    const isDone = begun !== undefined && autopilot.state.step(begun, name)?.outcome === 'ok'
    if (planned.kind === 'files' && !isDone) {
      const newer = yield* checkHost(work, backup, begun !== undefined)
      if (newer !== undefined) return ok(newer)
    }

    const unreadable: Backup[] = []
    let restored = await restoreFrom(work, attempt, begun)
    while (restored.isErr() && isReplicaAtFault(restored.error) && !autopilot.signal.aborted) {
      unreadable.push(attempt.backup)
      const next = await findBackups(autopilot, service, {guest, unreadable})
      if (next.isErr()) break

      const {backup: selected} = optionsOf(next.value).at(-1)!
      // The doubts about a copy were settled with its original.
      const substitute: Attempt = isNewer(attempt.backup, selected)
        ? attemptOf(service, next.value)
        : {backup: selected}
      const note = unreadableNote(name, attempt.backup, restored.error, substitute.backup)
      attempt = {
        backup: substitute.backup,
        bypassed: attempt.bypassed ?? substitute.bypassed,
        problem: substitute.problem ?? attempt.problem,
        skipped: [...(attempt.skipped ?? []), note, ...(substitute.skipped ?? [])],
      }
      // An older backup may have folders that the check of the first one did not cover.
      const checked = planned.kind === 'files' ? writtenPaths(service, backup) : undefined
      if (checked && writtenPaths(service, attempt.backup).some((folder) => !checked.includes(folder))) {
        const newer = yield* checkHost(work, attempt.backup, false)
        if (newer !== undefined) return ok(newer)
      }

      restored = await restoreFrom(work, attempt, undefined)
    }

    const {problem, skipped = []} = attempt
    // A backup that could not be read may still be repaired, or be readable in part.
    const bypassed = attempt.bypassed ?? findBypassed(planned.backup ?? backup, attempt.backup)
    return restored.map((result) => ({
      ...result,
      ...defined({bypassed: bypassed && {...bypassed, restored: attempt.backup.run}, problem}),
      manual: [...notes, ...skipped, ...(result.manual ?? [])],
    }))
  })
}

function attemptOf(service: ServiceSettings, verdict: Choice | Question): Attempt {
  const {backup, problem} = unattendedChoice(verdict)
  if (!('offers' in verdict)) return {backup, problem}

  const bypassed = findBypassed(verdict.selected.backup, backup)
  return {backup, bypassed, problem, skipped: otherBackupNotes(service, verdict, backup)}
}

function unreadableNote(subject: string, failed: Backup, cause: Failure, next: Backup): Note {
  const label = ({id, place}: Backup): string => `${shortBackupId(id)}${place === undefined ? '' : ` in ${place}`}`
  const kind = isNewer(failed, next) ? 'older backup' : 'copy'
  const message = `cannot read ${label(failed)}: ${reasonOf(cause)}. Used the ${kind} ${label(next)} instead`
  return {subject, message, kind: 'warning'}
}

/**
 * Checks a service's host for existing data before a restore. Returns undefined to proceed, or a result if no restore
 * is needed (the files survived, or were restored with their VM). Fails with `refused` rather than overwrite data that this
 * recovery did not write.
 * @param hasBegun true when resuming an interrupted restore
 */
function checkHost(work: ServiceWork, backup: Backup, hasBegun: boolean): ResultAsync<StepResult | undefined, Failure> {
  const {autopilot, plan, service} = work
  const {name} = service
  const command = restoreCommand(name, backup.id)
  return safeTry(async function* () {
    const {
      conflict,
      empty = [],
      hostname,
    } = yield* awaitHost(work, backup).mapErr((failed) => ({
      ...failed,
      hint: prose`Once the host is reachable, run this recovery again, or run: ${command}`,
    }))
    if (conflict === undefined) return ok(undefined)
    if (work.planned.keptFiles !== undefined) return keepFiles(work, backup, empty)

    const hint = prose`To restore it anyway: ${command}`
    const host = recoveredHost(work, service, hostname)
    if (hasBegun && host?.isOwn !== false) return ok(undefined)
    if (host?.isOwn !== true) {
      const earlier = restoredWithGuest(autopilot.state, name)
      if (earlier !== undefined) return ok(earlier)
      if (await hasIntactGuest(autopilot, service, backup)) return ok(KEPT)
      if (host === undefined && hasFolders(autopilot, service)) return keepFiles(work, backup, empty)
      return fail('refused', `${conflict}, and a recovery never overwrites data`, {hint})
    }

    const {guest} = host
    const ofGuest = plan.services.find((other) => other.name === guest)?.backup
    if (ofGuest === undefined || !isNewer(ofGuest, backup)) return ok(undefined)

    const message = `the service's files were restored as part of the guest ${guest}, whose backup is newer than the service's`
    return ok<StepResult>({
      message,
      backupTime: ofGuest.time,
      manual: [{subject: name, message, hint, kind: 'warning'}],
    })
  })
}

/** Returns the other services on the same host that the current recovery run has just restored. */
function ownRestores(work: ServiceWork): {name: string; backup: Backup | undefined; paths: string[]}[] {
  const {autopilot, plan, run, service} = work
  const {settings, state} = autopilot
  const restores = []
  for (const {backup, kind, name, restoreRun} of plan.services) {
    const other = settings.services.find((candidate) => candidate.name === name)
    if (other === undefined || other === service || other.host?.destination !== service.host?.destination) continue

    const isWritten = restoreRun === undefined && resultOf(state, run, restoreStep(name)).restoreRun !== undefined
    const isOwn = isWritten && isStillUnused(work, state.step(run, restoreStep(name))?.endedAt)
    if (kind === 'files' && isOwn) restores.push({name, backup, paths: writtenPaths(other, backup)})
  }

  return restores
}

/**
 * Two services may share a folder, so restoring one can overwrite the other's files with older versions. Returns a note
 * for each service that this restore affects in that way.
 */
function outdatedNotes(work: ServiceWork, backup: Backup): Note[] {
  const written = writtenPaths(work.service, backup)
  const notes: Note[] = []
  for (const {backup: newer, name, paths} of ownRestores(work)) {
    const isShared = paths.some((path) => written.some((other) => isWithin(path, other) || isWithin(other, path)))
    if (!isShared || newer === undefined || !isNewer(newer, backup)) continue

    const message = `restoring ${work.service.name} overwrote shared files of ${name} with older versions`
    notes.push({
      subject: name,
      message,
      hint: prose`To get the newer files back: ${restoreCommand(name, newer.id)}`,
      kind: 'failure',
    })
  }

  return notes
}

function awaitHost(work: ServiceWork, backup: Backup): ResultAsync<HostSurvey, Failure> {
  const {autopilot, plan, planned, service} = work
  const {signal, timing} = autopilot
  const mayBoot = planned.isLate === true && plan.services.some(({guest}) => guest?.wasRunning === true)
  const own = ownRestores(work).flatMap(({paths}) => paths)
  let last: Result<HostSurvey, Failure>
  const survey = async (): Promise<typeof last | undefined> => {
    last = await surveyHost(autopilot, service, backup, own)
    return last.isErr() && last.error.kind === 'unreachable' ? undefined : last
  }

  const deadline = awakeTime(timing) + (mayBoot ? BOOT_MS : 0)
  return new ResultAsync(until(survey, {clock: timing, deadline, late: () => last, pauseMs: BOOT_PAUSE_MS, signal}))
}

/**
 * Restores a service from a backup.
 * @param begun the run ID of an earlier attempt at this restore, if any
 */
async function restoreFrom(
  work: ServiceWork,
  current: Attempt,
  begun: string | undefined,
): Promise<Result<StepResult, Failure>> {
  const {autopilot, planned, run, service} = work
  const {signal, state} = autopilot
  const {backup, skipped} = current
  const {name} = service
  const restores = autopilot.part(RestoreRuns)
  const order: RestoreJob = {...targetOf(work), from: backup, skipsHealthCheck: true}
  const restoreRun = state.transaction(() => {
    const isUsable = begun !== undefined && state.step(begun, name)?.outcome !== 'failed'
    // When resuming an interrupted restore, submit its request again. The recovery plan may now name a different node,
    // storage or bridge.
    const id = isUsable && restores.begun(service, order) !== begun ? begun : restores.order(service, order)
    const progress: ProgressOf<'recover'> = {restoreRun: id, ...(skipped && {substitute: current})}
    state.setProgress(run, restoreStep(name), progress)
    return id
  })
  const replanned: Note[] = []
  const placeGuest = (savedConfig: string) => placeArchivedGuest(work, savedConfig, replanned)
  const resumed = await restores.resume(restoreRun, {parallel: 1, signal, placeGuest})
  if (resumed.isErr()) return err(resumed.error)

  const [attempt] = resumed.value.results
  if (attempt?.ok === false) return err(attempt.error)

  const {outcome, result: restored} = state.step(restoreRun, name, 'restore') ?? {}
  if (outcome !== 'ok' || restored?.summary === undefined) {
    return fail('interrupted', `the restore of ${name} was interrupted`)
  }

  const time = restored.time ?? restored.source?.time
  // The plan already has a note for each setting that it leaves out.
  const differences = (restored.differences ?? []).filter(({key}) => planned.guest?.without.includes(key) !== true)
  const warnings = (restored.warnings ?? []).filter((text) => !work.plan.warnings.some(({message}) => message === text))
  const messages = [...differences.map(differenceText), ...warnings]
  const manual = [...replanned, ...messages.map((message): Note => ({subject: name, message, kind: 'warning'}))]
  if (planned.kind === 'files') manual.push(...outdatedNotes(work, backup))
  if (planned.kind === 'system') manual.push(systemNote(service, restored.target ?? ''))

  // If an earlier recovery attempt already started this restore, it may have used an older backup than the one now
  // planned. Report the time of the backup that was actually restored.
  const isSameBackup = planned.restoreRun === undefined || time === undefined
  return ok({restoreRun, message: restored.summary, backupTime: isSameBackup ? backup.time : Date.parse(time), manual})
}

function targetOf({autopilot, plan, planned, run}: ServiceWork): RestoreTarget {
  const {guest, kind, name} = planned
  if (kind === 'system') {
    return {inPlace: false, target: path.join(autopilot.installation.stateFolder ?? '', 'recovered', run, name)}
  }

  // A replacement machine has other disks, and the user has confirmed the folders in the plan.
  if (guest === undefined) return {inPlace: true, allowsOtherDisk: true}

  const {bridges, node, storages, vmid, without} = guest
  return {
    inPlace: false,
    recovery: {vmid, node, storages, bridges, without},
    ...defined({overcommit: plan.request.overcommit}),
  }
}

function systemNote(service: ServiceSettings, folder: string): Note {
  const {host, name} = service
  const saved = path.join(folder, 'etc/fstab')
  const ssh = host === undefined ? [] : ['ssh', ...sshOptions(host), host.destination]
  return {
    subject: name,
    message: `the saved system files are in ${folder}, and were not applied`,
    hint:
      kindOf(service).system?.recoveryHint ??
      prose`Compare each file before you copy it, for example: ${runOn('this-computer')`${ssh} cat /etc/fstab | diff - ${saved}`}`,
  }
}
