import {defined} from '../../../domain/defined.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {Autopilot} from '../../core/autopilot.js'
import {outermost} from '../../core/programs/paths.js'
import {inPlaceRestoreCommand} from './backups.js'
import type {LostPart, NameMapping, Note} from './cluster/types.js'
import {movedPath} from './moves.js'
import {currentPlan, resultOf} from './records.js'
import {needsRestore} from './split.js'
import {restoreStep, startStep, STEPS, type PlannedService} from './types.js'
import {isPartial} from './unsaved.js'

export interface ServiceReport {
  readonly service: string
  /**
   * The outcome of the recovery for the service.
   * - `unchecked`: restored, but not checked, because it has no health check or was not running before.
   * - `unhealthy`: restored, but not working.
   * - `incomplete`: restored from a backup that has a problem, or kept although its backup has more data.
   * - `partial`: restored, but without data that no backup contains. `lost` names it.
   * - `stopped`: restored, but not started, because its database and its other data are of different ages.
   * - `failed`: not restored.
   * - `open`: the recovery was interrupted before finishing this service.
   */
  readonly status: 'failed' | 'healthy' | 'incomplete' | 'open' | 'partial' | 'stopped' | 'unchecked' | 'unhealthy'
  /** The data that did not come back, including the intended. */
  readonly lost?: readonly LostPart[]
  /**
   * Set if the guest or the files still existed, and were not restored. For a guest, the `status` field then reflects
   * only its health checks.
   */
  readonly kept?: true
  readonly deleted?: 'probably' | 'yes'
  /** The folders that the files were restored to. */
  readonly folders?: readonly string[]
  /** The folders beside the restored ones that had survived, and were kept. */
  readonly keptFolders?: readonly string[]
  readonly vmid?: number
  readonly node?: string
  readonly backupTime?: string
  readonly ageSeconds?: number
  readonly message?: Prose
  readonly hint?: Prose
}

export interface RecoveryReport {
  /**
   * True if the recovery succeeded: every selected service was restored or still existed, none is unhealthy, all
   * other steps succeeded, and `failures` is empty.
   */
  readonly ok: boolean
  /** The settings and files that are not back, apart from whole services. */
  readonly failures: readonly Note[]
  readonly services: readonly ServiceReport[]
  /** The recovery steps that restore the cluster settings and install the autopilot's config file. */
  readonly steps: readonly {
    readonly step: string
    readonly status: 'failed' | 'ok' | 'open'
    readonly message?: Prose
  }[]
  /** The guests that were not restored, because they were deleted before the disaster. */
  readonly deleted: readonly Note[]
  /** The storages that may hold guests which the recovery could not find. */
  readonly unsearched: readonly Note[]
  readonly mapping: readonly NameMapping[]
  readonly warnings: readonly Note[]
  readonly manual: readonly Note[]
}

/** Describes a recovery from its recorded steps, so that the report is the same after any number of interruptions. */
export function recoveryReport(autopilot: Autopilot, run: string): RecoveryReport {
  const {state} = autopilot
  const plan = currentPlan(state, run)
  const {deleted = [], unsearched = []} = plan
  const recorded = state.steps(run)
  const services = plan.services.map((planned) => serviceReport(autopilot, run, planned))
  const steps = recorded
    .filter(({service}) => [STEPS.before, STEPS.after, STEPS.install].some((step) => step === service))
    .map(({outcome, service}) => ({
      step: service,
      status: outcome === 'ok' || outcome === 'failed' ? outcome : ('open' as const),
      ...defined({message: resultOf(state, run, service).message}),
    }))
  const notes = [...plan.manual, ...recorded.flatMap(({service}) => resultOf(state, run, service).manual ?? [])]
  const {failures, manual, warnings} = sortNotes(notes)
  const isBack = services.every(({status}) => status === 'healthy' || status === 'unchecked')
  return {
    ok: isBack && failures.length === 0 && unsearched.length === 0 && steps.every(({status}) => status === 'ok'),
    failures,
    services,
    steps,
    deleted,
    unsearched,
    mapping: plan.mapping,
    warnings: [...plan.warnings, ...warnings],
    manual,
  }
}

/** Returns the folders that are restored and those that are kept beside them, as `HOST:PATH` on other hosts. */
export function foldersOf({folders, host, split}: PlannedService): Pick<ServiceReport, 'folders' | 'keptFolders'> {
  const onHost = (path: string): string => (host === undefined ? path : `${host}:${path}`)
  if (split === undefined || !needsRestore(split)) return defined({folders: folders?.map(onHost)})

  const shown = (paths: readonly string[]): string[] =>
    outermost(paths).map((path) => onHost(movedPath(path, split.moves)))
  const keptFolders = shown([...split.survivors, ...split.unsaved])
  return {folders: shown(split.restored), ...(keptFolders.length > 0 && {keptFolders})}
}

/** Sorts notes by their kind, and removes repetitions. */
export function sortNotes(notes: readonly Note[]): Record<'failures' | 'manual' | 'warnings', Note[]> {
  const unique = [...new Map(notes.map((note) => [`${note.subject}: ${String(note.message)}`, note])).values()]
  const ofKind = (wanted: Note['kind']) => unique.filter(({kind}) => kind === wanted)
  return {failures: ofKind('failure'), warnings: ofKind('warning'), manual: ofKind(undefined)}
}

function serviceReport({state, timing}: Autopilot, run: string, planned: PlannedService): ServiceReport {
  const {backup, discovery, guest, kind, name} = planned
  const restore = state.step(run, restoreStep(name))?.outcome
  const restored = resultOf(state, run, restoreStep(name))
  if (restore === 'failed') {
    return {service: name, status: 'failed', ...defined({message: restored.message, hint: restored.hint})}
  }

  if (restore !== 'ok') return {service: name, status: 'open'}

  const {backupTime, lost = [], split} = restored
  const back = defined({
    lost: lost.length > 0 ? lost : undefined,
    deleted: discovery?.deleted,
    ...foldersOf({...planned, split}),
    vmid: guest?.vmid,
    node: guest?.node,
    backupTime: backupTime === undefined ? undefined : new Date(backupTime).toISOString(),
    ageSeconds: backupTime === undefined ? undefined : Math.max(0, Math.round((timing.now() - backupTime) / 1000)),
  })
  const incomplete =
    restored.problem && ({service: name, status: 'incomplete', ...back, message: restored.problem} as const)
  if (kind === 'system') {
    return incomplete || {service: name, status: 'unchecked', ...back, message: 'restored to a folder'}
  }

  const start = state.step(run, startStep(name))?.outcome
  if (start !== 'ok' && start !== 'failed') return {service: name, status: 'open', ...back}

  const {hint, isHealthy, message} = resultOf(state, run, startStep(name))
  const kept = defined({kept: restored.isKept})
  const advice = restored.hint ?? (hint && prose`Also, ${message}. ${hint}`)
  if (incomplete && start === 'ok') {
    return {...incomplete, ...kept, ...defined({hint: advice})}
  }

  if (split?.ageConflict !== undefined) {
    return {service: name, status: 'stopped', ...back, ...defined({message, hint})}
  }

  const statusIfStarted = isHealthy ? 'healthy' : 'unchecked'
  const statusIfWorking = isPartial(restored) ? 'partial' : statusIfStarted
  const status = start === 'failed' ? 'unhealthy' : statusIfWorking
  const text = backupTime === undefined ? prose`${restored.message}; ${message}` : message
  // Files were compared with their backup, so there is no reason to replace them.
  if (restored.isKept !== true || restored.isCompared === true) {
    return {service: name, status, ...kept, ...back, ...defined({message: text, hint})}
  }

  // A discovered guest may be in no config file, so the autopilot's restore command would not know it.
  const command =
    discovery === undefined || backup === undefined
      ? inPlaceRestoreCommand(name, backup?.id)
      : homelab`proxmox backup restore ${backup.id} --in-place`
  const restoreHint = prose`To replace it with its backup: ${command}`
  return {service: name, status, kept: true, ...back, ...defined({message: text}), hint: restoreHint}
}
