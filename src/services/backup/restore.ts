import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {Backup} from '../../domain/backup/backup.js'
import type {Difference} from '../../domain/backup/differences.js'
import type {LeftOutMount, RestoreKind, RestorePlan} from '../../domain/backup/restore-plan.js'
import type {VolumeFate} from '../../domain/backup/volume-fates.js'
import {detachedNotes} from '../../domain/backup/volume-text.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, hasTaskEnded, isOutcomeUnknown, withDetails, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {commandTopic, guestLabel, type Guest, type GuestType, type GuestOnNode} from '../../domain/guest.js'
import {uidOf} from '../../domain/guest/identity.js'
import {hasFilledPool, isUnwatched} from '../../domain/storage/pool-watch.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {isAboutSkippedOptions, wasRestoreRefused} from '../../repositories/failure.js'
import {NewGuestRepository} from '../../repositories/guest/guests.js'
import {createTask, type CreationTask, type NewGuestRequest} from '../create/creation-task.js'
import {NameClaim} from '../create/name-claim.js'
import type {PlacementReport} from '../create/placement.js'
import {NewGuestService} from '../create/submit.js'
import {PowerService} from '../guest/power.js'
import {checkCanRestart} from '../guest/quorum.js'
import {makePlan, type Plan} from '../operation/plan.js'
import {knownTasks, startTask} from '../operation/repeat.js'
import {isTaskStillRunning, uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {PoolGuard} from '../storage/pool-guard.js'
import {RestoreCompletion} from './complete-restore.js'
import {allowingMismatch} from './in-place.js'
import {invalidRuleWarnings} from './invalid-rules.js'
import {RestorePreparation} from './plan-restore.js'
import {
  afterFilledPool,
  afterRollback,
  forcedExitHint,
  isLackingVolumes,
  lacksVolumes,
  recordDamage,
  withKeptCopy,
  withLeftovers,
  withRemainingSteps,
  withSafetyCopyHint,
  withStartHint,
} from './restore-failures.js'
import type {PreparedRestore, GuestRestoreRequest} from './restore-request.js'
import {restoreArgv} from './restore-route.js'
import {recheckSpace, restoreWrites} from './restore-space.js'
import {RestoreVolumes, unplannedDisks} from './restore-volumes.js'
import {startAsRoot} from './root-restore.js'
import {SafetyCopies} from './safety-copy.js'
import type {BackupMade} from './verify.js'

export interface RestoredGuest extends GuestOnNode {
  readonly name: string
  readonly status: string
  readonly kind: RestoreKind
  readonly source: {readonly volume: string; readonly time: string}
  readonly placement?: PlacementReport
  readonly task: TaskReport
  /** In place: the backup of the previous state. */
  readonly safetyCopy?: BackupMade
  /** The volume of the safety copy that the previous restore of this backup made. */
  readonly earlierSafetyCopy?: string
  readonly unpluggedNics?: readonly string[]
  readonly leftOutMounts?: readonly LeftOutMount[]
  readonly emptyVolumes?: readonly string[]
  /** What has happened to each volume that existed, or that the backup leaves out. */
  readonly volumes?: readonly VolumeFate[]
  /** How to attach the volumes that have lost their slots. */
  readonly notes?: readonly Prose[]
  /** The restored settings that differ from the backup. */
  readonly differences?: readonly Difference[]
  readonly warnings?: readonly Prose[]
}

/** A restore as `--dry-run` prints it. */
interface RestorePreview extends Pick<
  PreparedRestore,
  'kind' | 'node' | 'placement' | 'type' | 'volumes' | 'warnings'
> {
  readonly name: string
  readonly vmid?: number
  readonly source: RestoredGuest['source']
  /** The request to the server. */
  readonly parameters: RestorePlan['parameters']
  readonly unpluggedNics: readonly string[]
  readonly leftOutMounts: readonly LeftOutMount[]
  readonly emptyVolumes: readonly string[]
  /** Set if the restore runs as root over SSH. */
  readonly route?: PreparedRestore['route']
}

export type GuestRestorePlan = Plan<RestorePreview, RestoredGuest> & {readonly prepared: PreparedRestore}

/** Restores guests from backups: as a copy, as the deleted original, or in place. */
export class BackupRestoreService extends Service {
  private readonly preparation = this.pve.service(RestorePreparation)
  private readonly creations = this.pve.service(NewGuestService)
  private readonly newGuests = this.pve.repository(NewGuestRepository)
  private readonly names = this.pve.service(NameClaim)
  private readonly power = this.pve.service(PowerService)
  private readonly volumes = this.pve.service(RestoreVolumes)
  private readonly safetyCopies = this.pve.service(SafetyCopies)

  plan(request: GuestRestoreRequest): ResultAsync<GuestRestorePlan, Failure> {
    return this.preparation.prepare(request).map((prepared) => {
      const {backup, kind, node, placement, plan, route, target, type, warnings} = prepared
      const restore = makePlan<RestorePreview, RestoredGuest>({
        preview: {
          kind,
          name: plan.name,
          type,
          node,
          ...defined({vmid: target?.vmid ?? request.vmid}),
          source: {volume: backup.volume, time: backup.time},
          ...defined({placement}),
          parameters: plan.parameters,
          unpluggedNics: plan.unplugged,
          leftOutMounts: plan.leftOut,
          emptyVolumes: plan.emptied,
          volumes: prepared.volumes,
          ...(route.via === 'ssh' && {route}),
          warnings,
        },
        destructive: target !== undefined,
        warnings,
        apply: (options) => new ResultAsync(this.apply(prepared, hidingSkippedOptions(options))),
      })
      return {...restore, prepared}
    })
  }

  private async apply(prepared: PreparedRestore, options: WaitOptions): Promise<Result<RestoredGuest, Failure>> {
    const {done, start = false} = prepared.request
    if (done !== undefined) {
      const guard = new PoolGuard(this.pve, restoreWrites(prepared), options)
      const filled = await guard.checkAfter(`restore of ${guestLabel(done.guest)}`)
      if (filled !== undefined) return err({...filled, upid: done.task.upid})
      return this.finish(prepared, done.guest.vmid, done.task, start, options)
    }

    const freed = await this.volumes.freeCloudInit(prepared, options)
    if (freed.isErr()) return err(freed.error)

    return prepared.target === undefined
      ? this.restoreAsNew(prepared, options)
      : this.inPlace(prepared, prepared.target, options)
  }

  private async restoreAsNew(
    prepared: PreparedRestore,
    waitOptions: WaitOptions,
  ): Promise<Result<RestoredGuest, Failure>> {
    const {backup, node, placement, plan, request, type} = prepared
    const {vmid, vmidsOn} = request
    const newGuest: NewGuestRequest = {
      type,
      name: plan.name,
      ...defined({vmid, vmidsOn}),
      ownVmid: prepared.kind === 'return' ? backup.vmid : undefined,
      parameters: parametersOf(type, backup, plan),
      taskType: taskTypeOf(type),
      leavesRemains: true,
      ...(type === 'qemu' && {isUnsafeVmid: (free: number) => this.volumes.wouldAdopt(prepared, free)}),
      writes: restoreWrites(prepared),
    }
    if (placement === undefined) return fail('unexpected', 'no node was chosen')

    const overSsh: CreationTask = {
      ...newGuest,
      node,
      describe: (id) => `restore of ${guestLabel({type, vmid: id, name: plan.name})}`,
      send: (id) => new ResultAsync(this.send(prepared, id, waitOptions)),
      task: (id) => ({node, vmid: id, type: taskTypeOf(type)}),
    }
    const creation = prepared.route.via === 'ssh' ? overSsh : createTask(this.pve, newGuest, node)
    const made = await this.creations.submit(creation, waitOptions)
    if (made.isErr()) {
      recordDamage(this.pve, prepared, made.error, waitOptions)
      const pendingVmid = made.error.details?.vmid
      const isRunning = made.error.upid !== undefined && isTaskStillRunning(made.error)
      if (isRunning && typeof pendingVmid === 'number') {
        return err(withRemainingSteps(made.error, prepared, pendingVmid, request.start === true && canStart(prepared)))
      }

      return err(await withLeftovers(this.pve, made.error, prepared))
    }

    const {task, vmid: madeVmid} = made.value
    if (task === undefined) return fail('unexpected', 'the task of the restore is unknown')

    const fresh = {vmid: madeVmid, name: plan.name, type, node}
    // If another guest took the name, rename the restored guest instead of removing it: the restore may have taken
    // hours.
    const claimed =
      request.allowDuplicate === true ? ok(undefined) : await this.names.settle(fresh, waitOptions, {keep: true})
    if (claimed.isErr()) return err(withRemainingSteps(claimed.error, prepared, madeVmid, false))
    return this.finish(prepared, madeVmid, task, request.start === true, waitOptions)
  }

  private async inPlace(
    prepared: PreparedRestore,
    target: Guest,
    waitOptions: WaitOptions,
  ): Promise<Result<RestoredGuest, Failure>> {
    const {power} = this
    const {backup, request, running} = prepared
    // The quorum may have been lost while the user confirmed the plan.
    const restartable = running ? await checkCanRestart(this.pve, target) : ok()
    if (restartable.isErr()) return err(restartable.error)

    waitOptions.onCritical?.(forcedExitHint(prepared, target))
    if (running) {
      waitOptions.onStep?.({text: `stop ${guestLabel(target)}`})
      const stopped = await power.power('stop', target, {}, uninterruptible(waitOptions, this.clock))
      if (stopped.isErr()) return err(stopped.error)
    }

    const safety = request.safetyCopy
      ? await this.safetyCopies.make(target, backup, waitOptions, prepared.safetyStorage)
      : ok(undefined)
    if (safety.isErr()) return err(await this.restartAfterFailure(safety.error, target, running, waitOptions))

    const copy = safety.value
    const room = await recheckSpace(this.pve, prepared)
    if (waitOptions.signal?.aborted === true) {
      const failed = withKeptCopy(failure('interrupted', 'interrupted; nothing was restored'), copy)
      return err(await this.restartAfterFailure(failed, target, running, waitOptions))
    }

    if (room.isErr()) {
      return err(await this.restartAfterFailure(withKeptCopy(room.error, copy), target, running, waitOptions))
    }

    const sent = await this.send(await this.withLateUid(prepared, target), target.vmid, waitOptions)
    if (sent.isErr()) {
      if (sent.error.kind === 'outcome-unknown') {
        return err(withSafetyCopyHint(withRemainingSteps(sent.error, prepared, target.vmid, false), copy))
      }

      return err(await this.restartAfterFailure(withKeptCopy(sent.error, copy), target, running, waitOptions))
    }

    const what = `restore of ${guestLabel(target)}`
    waitOptions.onStep?.({text: what})
    const ended = await new PoolGuard(this.pve, restoreWrites(prepared), waitOptions).waitOk(sent.value, what)
    if (ended.isErr()) return err(await this.afterFailedTask(ended.error, prepared, target, copy, waitOptions))

    const start = request.start ?? running
    const finished = await this.finish(
      prepared,
      target.vmid,
      ended.value,
      start,
      uninterruptible(waitOptions, this.clock),
    )
    return finished
      .map((done) => ({...done, ...defined({safetyCopy: copy, earlierSafetyCopy: prepared.earlierCopies?.[0]})}))
      .mapErr((failed) => (isLackingVolumes(failed) ? withKeptCopy(failed, copy) : withSafetyCopyHint(failed, copy)))
  }

  /** Recovers the guest after a failed restore in place, if that is safe, and adds its state to the failure. */
  private async afterFailedTask(
    failed: Failure,
    prepared: PreparedRestore,
    target: Guest,
    copy: BackupMade | undefined,
    waitOptions: WaitOptions,
  ): Promise<Failure> {
    const {request, running} = prepared
    recordDamage(this.pve, prepared, failed, waitOptions)
    const start = request.start ?? running
    if (isUnwatched(failed) || isTaskStillRunning(failed)) {
      const pending = withRemainingSteps(failed, prepared, target.vmid, start)
      if (isUnwatched(failed)) return withSafetyCopyHint(pending, copy, running)
      return start ? withKeptCopy(pending, copy) : withSafetyCopyHint(pending, copy)
    }

    // A rollback into a full pool would lose data too.
    if (hasFilledPool(failed)) {
      return afterFilledPool(await withLeftovers(this.pve, failed, prepared), prepared, copy)
    }

    if (wasRestoreRefused(failed)) {
      return this.restartAfterFailure(withKeptCopy(failed, copy), target, running, waitOptions)
    }

    // A rollback would fail on the lock, or lack the space that the incomplete volume takes.
    if (copy !== undefined && failed.cleanup !== undefined) {
      const message = `${failed.message}; ${guestLabel(target)} is incomplete, and cannot be rolled back yet`
      return withSafetyCopyHint({...failed, kind: 'rollback-failed', message}, copy, running)
    }

    // Without an exit status, the task may still be writing to the disks.
    if (copy !== undefined && hasTaskEnded(failed)) {
      const undone = await this.rollBack(prepared, target, copy, uninterruptible(waitOptions, this.clock))
      return afterRollback(this.pve, failed, undone, target, copy, prepared)
    }

    return withSafetyCopyHint(await withLeftovers(this.pve, failed, prepared), copy)
  }

  /** A guest from before Proxmox VE 9.3 gets its uid from the safety copy, so the plan could not know about the mismatch. */
  private async withLateUid(prepared: PreparedRestore, target: Guest): Promise<PreparedRestore> {
    const {plan, targetUid} = prepared
    if (targetUid !== undefined || uidOf(plan.saved.values) === undefined) return prepared
    return {...prepared, plan: allowingMismatch(plan, await this.guests.config(target).unwrapOr({}))}
  }

  /** Returns a guest to its state before a failed restore task, and describes the outcome. */
  private async rollBack(
    {request, running, volumes}: PreparedRestore,
    target: Guest,
    copy: BackupMade,
    waitOptions: WaitOptions,
  ): Promise<Result<string, Failure>> {
    const {node, type, vmid} = target
    const again = running ? ' and is running again' : ''
    const left = await this.guests.config(target)
    // Proxmox VE deletes a container once it has touched its volumes. Overwriting one that survived would only cost
    // its snapshots.
    if (type === 'lxc' && left.isOk() && left.value['lock'] === undefined) {
      const started = running ? await this.power.power('start', target, {}, waitOptions) : ok()
      return started.map(() => `is unchanged${again}`).mapErr((failed) => withDetails(failed, {restored: true}))
    }

    const isGone = left.isErr() && left.error.kind === 'not-found'
    waitOptions.onStep?.({text: `restore the safety copy of ${guestLabel(target)}`})
    const restored = await this.plan({
      backup: copy.volume,
      places: {},
      settings: {storage: {from: new Map()}, options: {}},
      inPlace: !isGone,
      ...(isGone && {vmid, node, recovery: {without: []}}),
      allowDuplicate: true,
      isRollback: true,
      earlierVolumes: volumes,
      live: false,
      safetyCopy: false,
      ssh: request.ssh,
      testRecord: request.testRecord,
      start: running,
      stop: true,
    }).andThen((plan) => plan.apply(waitOptions))
    return restored.map(() => `was restored from its safety copy${again}`)
  }

  /** Restarts the guest if it was running. Used when the restore failed before it changed anything. */
  private async restartAfterFailure(
    failed: Failure,
    target: Guest,
    ran: boolean,
    waitOptions: WaitOptions,
  ): Promise<Failure> {
    if (!ran) return failed

    waitOptions.onStep?.({text: `start ${guestLabel(target)} again`})
    const started = await this.power.power('start', target, {}, uninterruptible(waitOptions, this.clock))
    if (started.isOk()) return {...failed, message: `${failed.message}; ${guestLabel(target)} is running again`}

    const message = `${failed.message}; ${guestLabel(target)} could not be started again (${started.error.message})`
    return withStartHint({...failed, message}, target)
  }

  private async send(prepared: PreparedRestore, vmid: number, options: WaitOptions): Promise<Result<string, Failure>> {
    const {backup, node, plan, request, route, target, type} = prepared
    const task = {node, type: taskTypeOf(type), vmid}
    if (route.via === 'ssh' && request.ssh !== undefined) {
      const parameters = {vmid: String(vmid), force: target === undefined ? '0' : '1'}
      const report = await request.ssh.beforeWrite?.({method: 'post', path: `/nodes/${node}/${type}`, parameters})
      const argv = restoreArgv(type, backup.volume, vmid, plan.parameters)
      const started = await startAsRoot(this.pve, request.ssh, argv, task)
      report?.(started.isOk() ? {upid: started.value} : 'unknown')
      return started
    }

    const known = await knownTasks(this.pve, task)
    const send = () => this.newGuests.create(type, node, vmid, target?.name ?? '', parametersOf(type, backup, plan))
    return startTask(this.pve, {...task, known}, send, options)
  }

  /** Checks the restored configuration before the guest is started: a copy must not share anything with the original. */
  private async finish(
    prepared: PreparedRestore,
    vmid: number,
    task: TaskReport,
    start: boolean,
    waitOptions: WaitOptions,
  ): Promise<Result<RestoredGuest, Failure>> {
    const {backup, kind, node, placement, plan, type} = prepared
    const guest: Guest = {vmid, name: plan.name, type, node, status: 'stopped', template: false, tags: []}
    const completion = this.pve.service(RestoreCompletion)
    const read = await completion.complete(prepared, guest, waitOptions)
    if (read.isErr()) {
      const failed = {...read.error, upid: task.upid}
      return err(withRemainingSteps(failed, prepared, vmid, start && canStart(prepared)))
    }

    const {config, unattached} = read.value
    const differences = await completion.differences(prepared, guest, config)
    const invalidRules = prepared.request.isIsolatedLater === true ? [] : await invalidRuleWarnings(this.pve, guest)
    const found = [...read.value.warnings, ...unplannedDisks(prepared, config), ...invalidRules]
    const warnings = [...prepared.warnings, ...found]
    for (const warning of found) waitOptions.onWarning?.(warning)

    const wrong = notAsPlanned(type, config, plan)
    if (wrong.length > 0) {
      return fail(
        'unexpected',
        `${guestLabel(guest)} was restored, but its configuration is not as expected: ${wrong.join('; ')}`,
        {
          hint: prose`The guest was not started. To check it: ${homelab`proxmox ${commandTopic(type)} config show ${vmid}`}`,
          upid: task.upid,
          details: {reason: 'not-as-planned', vmid, node, wrong},
        },
      )
    }

    if (unattached.length > 0) return err(lacksVolumes(prepared, guest, unattached, config))

    const shouldRun = (start || prepared.request.live) && Number(config['template'] ?? 0) !== 1
    if (shouldRun && !prepared.request.live) {
      waitOptions.onStep?.({text: `start ${guestLabel(guest)}`})
      const started = await this.power.power('start', guest, {}, waitOptions)
      if (started.isErr()) {
        return err({
          ...started.error,
          message: `${guestLabel(guest)} was restored, but ${isOutcomeUnknown(started.error) ? 'it is unknown whether it was started' : 'could not be started'}: ${started.error.message}`,
          details: {...started.error.details, vmid, node, restored: true, ...(differences.length > 0 && {differences})},
        })
      }
    }

    const status = await this.guests.status(guest)
    // A restore test judges its guest by itself, and may have shut it down.
    if (shouldRun && prepared.request.isIsolatedLater !== true && status.unwrapOr('unknown') === 'stopped') {
      return fail('task-failed', `${guestLabel(guest)} was restored and started, but has stopped again`, {
        hint: prose`To list its tasks: ${homelab`proxmox task list --guest ${vmid}`}`,
        details: {vmid, node, restored: true},
      })
    }

    return ok({
      vmid,
      name: plan.name,
      type,
      node,
      status: status.unwrapOr('unknown'),
      kind,
      source: {volume: backup.volume, time: backup.time},
      ...defined({placement}),
      task: settledTask(task, differences),
      ...defined({
        unpluggedNics: unlessEmpty(plan.unplugged),
        leftOutMounts: unlessEmpty(plan.leftOut),
        emptyVolumes: unlessEmpty(plan.emptied),
        volumes: unlessEmpty(prepared.volumes),
        notes: unlessEmpty(detachedNotes(guest, prepared.volumes, config)),
        differences: unlessEmpty(differences),
        warnings: unlessEmpty(warnings),
      }),
    })
  }
}

/** Hides the server's warning about raw options. Some are added afterwards, and the result names the others. */
function hidingSkippedOptions(options: WaitOptions): WaitOptions {
  const onWarning = (warning: Prose): void => {
    if (!isAboutSkippedOptions(String(warning))) options.onWarning?.(warning)
  }

  return {...options, onWarning}
}

/** A task counts as ok if it has only warned about raw options, and the container has them by now. */
function settledTask(task: TaskReport, differences: readonly Difference[]): TaskReport {
  const {warnings, ...report} = task
  const isSettled = differences.length === 0 && warnings?.every(isAboutSkippedOptions)
  return isSettled ? {...report, outcome: 'ok'} : task
}

/** False if the restore task starts the guest itself, or if a restore test must isolate it first. */
function canStart({request}: PreparedRestore): boolean {
  return !request.live && request.isIsolatedLater !== true
}

function unlessEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length > 0 ? items : undefined
}

function parametersOf(type: GuestType, {volume}: Backup, {parameters}: RestorePlan): GuestOptions {
  return type === 'qemu' ? {archive: volume, ...parameters} : {ostemplate: volume, restore: true, ...parameters}
}

function taskTypeOf(type: GuestType): string {
  return type === 'qemu' ? 'qmrestore' : 'vzrestore'
}

function notAsPlanned(type: GuestType, config: Readonly<Record<string, unknown>>, plan: RestorePlan): string[] {
  const wrong: string[] = []
  if (config['lock'] !== undefined) wrong.push(`locked (${String(config['lock'])})`)

  for (const key of plan.unplugged) {
    if (!/(?:^|,)link_down=1/.test(String(config[key] ?? ''))) wrong.push(`${key} is connected`)
  }

  for (const {key, source} of plan.leftOut) {
    if (String(config[key] ?? '').startsWith(source)) wrong.push(`${key} mounts ${source} of the node`)
  }

  for (const key of Object.keys(plan.parameters)) {
    if (type === 'lxc' && /^(?:rootfs|mp\d+)$/.test(key) && config[key] === undefined) wrong.push(`${key} is missing`)
  }

  return wrong
}
