import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {defaultsCommand, type AccessDefaults} from '../../domain/create/access-defaults.js'
import {allocatesVolume, finishHint, recreateHint} from '../../domain/create/unfinished.js'
import {withInheritedVariables} from '../../domain/create/variables.js'
import {volumesToDelete} from '../../domain/device/deletion.js'
import {bootDisk, proxmoxSize, readDisk} from '../../domain/device/disks.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {rootOptionsIn, withoutRootOptions} from '../../domain/guest-config/root-options.js'
import {commandTopic, guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {configuredName} from '../../domain/guest/identity.js'
import {readOrigin, withOrigin, withoutOrigin, type CloneMigration} from '../../domain/guest/origin.js'
import type {WaitCondition} from '../../domain/guest/wait-condition.js'
import {hasFilledPool} from '../../domain/storage/pool-watch.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {isAlreadyRunning, isGuestNotOnNode} from '../../repositories/failure.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {setAsRoot} from '../guest-config/as-root.js'
import {DeletionQueue} from '../guest/deletion-queue.js'
import {ProgramWatch} from '../guest/program-watch.js'
import {SeedImages} from '../guest/seed-images.js'
import {startDeletion} from '../guest/start-deletion.js'
import {WaitService} from '../guest/wait.js'
import {locateGuest} from '../lookup/follow-guest.js'
import {orUnknown} from '../lookup/guests.js'
import type {NodeShell} from '../node/node-shell.js'
import {retryIfLocked, retryIfLost} from '../operation/repeat.js'
import {isTaskStillRunning, uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {importWrites, PoolGuard, type TaskWrites} from '../storage/pool-guard.js'
import {TaskService} from '../task/tasks.js'
import type {FirstBoot} from './cloud-init-wait.js'
import {attachSeed, completeFirstBoot} from './first-boot.js'
import {migrateClone} from './migrate-clone.js'
import {runSetupScript, withSavedLog, type SetupScript} from './setup-script.js'

/** A new guest that already exists on the server. */
export interface FreshGuest extends GuestOnNode {
  readonly name: string
  /** How the guest was created; default: `clone`. */
  readonly made?: 'clone' | 'create'
  /** The VM's `smbios1` option. A VM with another value is never removed. */
  readonly smbios?: string
}

/** The steps between the creation of a guest and its start. Each can be repeated after a failure. */
export interface SetupSteps {
  /** Comes first, because the other steps use the storages and bridges of the final node. */
  readonly migration?: CloneMigration | undefined
  /** Returns the options to set, calculated from the guest's configuration. */
  readonly configure?: (config: Readonly<Record<string, unknown>>) => Result<GuestOptions, Failure>
  /** Returns the defaults to set after `configure`. A missing privilege for them is only a warning. */
  readonly defaults?: (config: Readonly<Record<string, unknown>>) => AccessDefaults
  /** Keys that the configuration must contain after a successful creation. */
  readonly expected?: readonly string[]
  /** Size of the boot disk, which can only grow. */
  readonly diskBytes?: number
  /** True if `diskBytes` is only a default, so that a larger disk needs no warning. */
  readonly allowsLargerDisk?: boolean
  /** Key of the boot disk, if `configure` may have changed the boot order. */
  readonly bootDisk?: string | undefined
  /** The last step, before the guest is started. */
  readonly last?: {
    readonly step: 'clean' | 'template' | 'verify'
    readonly run: (guest: FreshGuest, waitOptions: WaitOptions) => Promise<Result<TaskReport | undefined, Failure>>
  }
}

export interface Finish extends SetupSteps {
  /** Sets those options of `configure` that are reserved for root@pam. Without it, all go to the API. */
  readonly ssh?: NodeShell | undefined
  /** True if the guest is marked as unfinished. The marker is removed after the last step. */
  readonly isMarked?: boolean
  /** True if the caller says how to continue after a failure. */
  readonly isHandedOver?: boolean
  /** True if other guests have the same name, so that `--if-not-exists` cannot find this one. */
  readonly sharesName?: boolean
  /** True if the guest is already running, so that it need not be started before the wait. */
  readonly isRunning?: boolean
  readonly start: boolean
  readonly firstBoot?: FirstBoot | undefined
  readonly setupScript?: SetupScript | undefined
  readonly waitFor?: readonly WaitCondition[]
  readonly removeOnFailure: boolean
  /** Remove the guest if the server rejects its settings, because it would block the corrected command. */
  readonly removeIfRejected?: boolean
}

export interface FinishStep {
  readonly step:
    | 'clean'
    | 'cloud-init'
    | 'configure'
    | 'download'
    | 'fetch'
    | 'finish'
    | 'migrate'
    | 'resize'
    | 'seed'
    | 'start'
    | 'template'
    | 'user-data'
    | 'verify'
    | 'wait'
  readonly task?: TaskReport
}

interface Finished {
  readonly status: string
  readonly steps: readonly FinishStep[]
  readonly warnings: readonly Prose[]
}

/** True if the configuration of a new guest must be read, to check or to change it. */
export function hasSteps({configure, defaults, diskBytes, expected = []}: SetupSteps): boolean {
  return configure !== undefined || defaults !== undefined || diskBytes !== undefined || expected.length > 0
}

/** Maximum attempts for a change that the server refuses because the configuration was modified concurrently. */
const MAX_ATTEMPTS = 3

/** A new guest that is being completed, with the record of its completed steps and their warnings. */
export interface Setup {
  readonly guest: FreshGuest
  readonly finish: Finish
  readonly options: WaitOptions
  readonly steps: FinishStep[]
  readonly warnings: Prose[]
}

/** The failure of a step. Its name decides the message and the cleanup. */
interface FailedStep {
  readonly setup: Setup
  readonly at: FinishStep['step']
  readonly cause: Failure
}

/**
 * Completes new guests after they were cloned or created: sets the configuration, enlarges the disk and starts the guest. If a
 * step fails, the guest is kept, and the failure describes its state.
 */
export class GuestFinishService extends Service {
  private readonly devices = this.pve.repository(ConfigRepository)
  private readonly tasks = this.pve.service(TaskService)
  private readonly waits = this.pve.service(WaitService)

  /** Configures the guest, and then starts it if that was requested. */
  finish(guest: FreshGuest, finish: Finish, options: WaitOptions): ResultAsync<Finished, Failure> {
    return this.configure(guest, finish, options).andThen((setup) => this.start(setup))
  }

  /** Runs the steps between the creation and the start. */
  configure(guest: FreshGuest, finish: Finish, options: WaitOptions): ResultAsync<Setup, Failure> {
    const setup: Setup = {guest, finish, options, steps: [], warnings: []}
    return this.guarded(setup, () => this.migrate(setup).andThrough((migrated) => this.prepare(migrated)))
  }

  /** Starts the guest and waits for its conditions, if that was requested. Then removes its marker. */
  start(setup: Setup): ResultAsync<Finished, Failure> {
    const {finish, guest, steps, warnings} = setup
    const idle = finish.isRunning === true ? 'running' : 'stopped'
    const unmark = () =>
      during(
        setup,
        'finish',
        this.removeMark(guest, (text) => warnings.push(text)),
      )
    const finished = this.guarded(setup, () =>
      (finish.start ? this.boot(setup) : okAsync(idle)).andThrough(() => (finish.isMarked ? unmark() : okAsync())),
    )
    return finished.map((status) => ({status, steps, warnings}))
  }

  /** Runs steps. If one fails, the failure describes the state of the guest, or the guest is removed if requested. */
  private guarded<T>({finish, guest, options}: Setup, run: () => ResultAsync<T, FailedStep>): ResultAsync<T, Failure> {
    const leave = finish.removeOnFailure
      ? options.onCritical?.(prose`${guestLabel(guest)} remains on ${guest.node}. To remove it: ${removal(guest)}`)
      : undefined
    return run()
      .mapErr((failed) => this.settle(failed))
      .andTee(() => leave?.())
      .orTee(() => leave?.())
  }

  /** Returns the setup with the guest on its final node. */
  private migrate(setup: Setup): ResultAsync<Setup, FailedStep> {
    const {finish, guest, options} = setup
    const {migration} = finish
    if (migration === undefined) return okAsync(setup)

    return during(setup, 'migrate', migrateClone(this.pve, guest, migration, options))
      .andTee((task) => completeStep(setup, 'migrate', task))
      .map(() => ({...setup, guest: {...guest, node: migration.to}}))
  }

  private prepare(setup: Setup): ResultAsync<void, FailedStep> {
    const {finish, guest, options} = setup
    const {configure, defaults, diskBytes, last} = finish
    return this.steps<void, FailedStep>(async function* () {
      const config = yield* during(setup, 'configure', this.checkedConfig(setup))
      if (configure !== undefined) yield* during(setup, 'configure', this.setRequested(setup, configure, config))
      if (defaults !== undefined) yield* during(setup, 'configure', this.setDefaults(setup, defaults(config)))

      if (diskBytes !== undefined) {
        const disk = guest.type === 'lxc' ? 'rootfs' : (finish.bootDisk ?? bootDisk(config))
        yield* during(setup, 'resize', this.resize(setup, config, disk, diskBytes))
      }

      if (last !== undefined) completeStep(setup, last.step, yield* during(setup, last.step, last.run(guest, options)))
      return ok()
    })
  }

  /** Reads the configuration if a step needs it. Fails if the creation has left out an expected key. */
  private checkedConfig({finish, guest}: Setup): ResultAsync<Readonly<Record<string, unknown>>, Failure> {
    if (!hasSteps(finish)) return okAsync({})
    return this.guests.config(guest).andThrough((config) => {
      const missing = (finish.expected ?? []).filter((key) => config[key] === undefined)
      if (missing.length === 0) return ok()
      return fail(
        'unexpected',
        `the task succeeded, but ${missing.join(', ')} ${missing.length > 1 ? 'are' : 'is'} missing`,
      )
    })
  }

  /** Sets root's options over SSH, and then the others through the API. */
  private async setRequested(
    setup: Setup,
    configure: NonNullable<Finish['configure']>,
    config: Readonly<Record<string, unknown>>,
  ): Promise<Result<void, Failure>> {
    const {finish, guest} = setup
    const set = rootOptionsIn(guest.type, configure(config).unwrapOr({}), config)
    if (finish.ssh === undefined || Object.keys(set).length === 0) return this.setOptions(setup, configure, config)

    const changed = await setAsRoot(this.pve, finish.ssh, {guest, set}).andThen(() => this.guests.config(guest))
    if (changed.isErr()) return err(changed.error)

    completeStep(setup, 'configure')
    return this.setOptions(setup, (now) => configure(now).map((all) => withoutRootOptions(all, set)), changed.value)
  }

  /** Uses a request of its own, so that a refusal does not affect the requested options. */
  private async setDefaults(setup: Setup, defaults: AccessDefaults): Promise<Result<void, Failure>> {
    setup.warnings.push(...defaults.warnings)
    const set = await this.setOptions(setup, () => ok(defaults.options), {})
    if (set.isOk() || set.error.kind !== 'permission') return set

    const options = Object.keys(defaults.options).join(' and ')
    const command = defaultsCommand(setup.guest.vmid, defaults)
    setup.warnings.push(
      prose`${options} could not be set, so the VM may be unreachable. Grant VM.Config.Cloudinit, and run: ${command}`,
    )
    return ok(undefined)
  }

  /** Sets the options. With the digest, the server refuses to allocate disks that a lost request or another client has added. */
  private async setOptions(
    setup: Setup,
    optionsFor: NonNullable<Finish['configure']>,
    firstConfig: Readonly<Record<string, unknown>>,
  ): Promise<Result<void, Failure>> {
    const {guest, options} = setup
    const label = guestLabel(guest)
    let config = firstConfig
    for (let attempt = 1; ; attempt++) {
      const values = optionsFor(config).map((requested) => withInheritedVariables(requested, config))
      if (values.isErr()) return err(values.error)
      if (Object.keys(values.value).length === 0) return ok(undefined)

      const guard = allocatesVolume(guest.type, values.value) || 'env' in values.value ? digestGuard(config) : {}
      const done = await this.follow(
        () => this.devices.change(guest, `configure ${label}`, {...values.value, ...guard}),
        `configuration of ${label}`,
        options,
        importWrites(guest, values.value),
      )
      if (done.isOk()) return ok(completeStep(setup, 'configure', done.value))
      if (!('digest' in guard) || !mayBeOutdated(done.error) || attempt === MAX_ATTEMPTS) return err(done.error)

      const read = await this.guests.config(guest)
      if (read.isErr()) return err(done.error)

      config = read.value
    }
  }

  /** Marks the guest as finished. The notes are read again, because they may have changed during a long wait. */
  async removeMark(guest: GuestOnNode, warn: (text: string) => void): Promise<Result<void, Failure>> {
    const what = `mark ${guestLabel(guest)} as finished`
    for (let attempt = 1; ; attempt++) {
      const removed = await this.guests.config(guest).andThen((config) => {
        const origin = readOrigin(config['description'], guest.vmid)
        if (origin?.unfinished === undefined) return okAsync(undefined)

        // Templates and guests rebuilt from an export get their exact notes, unless they need the marker of a file set.
        const {build, isBlank} = origin.unfinished
        const description =
          (isBlank === true || build !== undefined) && origin.set === undefined
            ? withoutOrigin(config['description'])
            : withOrigin(config['description'], guest.vmid, {...origin, unfinished: undefined})
        const notes = description === '' ? {delete: 'description'} : {description}
        return this.devices.change(guest, what, {...notes, ...digestGuard(config)}, {inTask: false})
      })
      if (removed.isOk()) return ok(undefined)
      // The guest is complete. A role that allows all requested steps must not fail the command just because it cannot
      // remove the marker.
      if (removed.error.kind === 'permission') {
        warn('the guest is complete, but stays marked as unfinished: grant VM.Audit and VM.Config.Options on it')
        return ok(undefined)
      }

      if (!mayBeOutdated(removed.error) || attempt === MAX_ATTEMPTS) return err(removed.error)
    }
  }

  private async resize(
    setup: Setup,
    config: Readonly<Record<string, unknown>>,
    disk: string | undefined,
    bytes: number,
  ): Promise<Result<void, Failure>> {
    const {guest, options, warnings} = setup
    const label = guestLabel(guest)
    if (disk === undefined) return fail('refused', `the boot disk of ${label} is unknown`)

    const {sizeBytes} = readDisk(guest.type, disk, String(config[disk]))
    if (sizeBytes === bytes) return ok(undefined)
    if (sizeBytes !== undefined && sizeBytes > bytes) {
      if (setup.finish.allowsLargerDisk === true) return ok(undefined)

      warnings.push(
        `${disk} is already larger (${formatSize(sizeBytes)}) than ${formatSize(bytes)}, and disks cannot shrink`,
      )
      return ok(undefined)
    }

    const send = () => this.devices.resize(guest, disk, proxmoxSize(bytes), undefined)
    return (await this.follow(send, `resize of ${disk} of ${label}`, options)).map((task) =>
      completeStep(setup, 'resize', task),
    )
  }

  /** Starts the guest, runs its first boot or script, and returns its status. */
  private boot(setup: Setup): ResultAsync<string, FailedStep> {
    const {finish, guest, options} = setup
    const {firstBoot, isRunning = false, setupScript} = finish
    const booted = this.steps<string, FailedStep>(async function* () {
      if (firstBoot !== undefined && !isRunning) {
        yield* during(setup, 'seed', attachSeed(this.pve, guest, firstBoot, options))
        completeStep(setup, 'seed')
      }

      if (!isRunning) completeStep(setup, 'start', yield* during(setup, 'start', this.powerOn(setup)))

      if ((firstBoot ?? setupScript) !== undefined) options.onFirstBoot?.()

      let {waitFor: conditions = []} = finish
      if (firstBoot !== undefined) {
        const warnings = yield* during(setup, 'cloud-init', completeFirstBoot(this.pve, guest, firstBoot, options))
        setup.warnings.push(...warnings)
        completeStep(setup, 'cloud-init')
        // Without a warning, the end of cloud-init was seen. A restricted agent could not confirm it again.
        if (warnings.length === 0) conditions = conditions.filter(({kind}) => kind !== 'cloud-init')
      }

      if (setupScript !== undefined) {
        yield* during(setup, 'user-data', runSetupScript(this.pve, guest, setupScript, options))
        completeStep(setup, 'user-data')
      }

      if (conditions.length === 0) return during(setup, 'start', this.statusAfterStart(guest))

      const wanted = {conditions, any: false, startedByUs: true}
      const {status} = yield* during(setup, 'wait', this.waits.wait(guest, wanted, options))
      completeStep(setup, 'wait')
      return ok(status)
    })
    return new ResultAsync(Promise.resolve(booted).then((result) => this.confirmProgram(setup, result)))
  }

  /** The program of an application container may exit right after the start, which also explains a failed step. */
  private async confirmProgram(setup: Setup, booted: Result<string, FailedStep>): Promise<Result<string, FailedStep>> {
    const lastStep = setup.steps.at(-1)?.step === 'wait' ? 'wait' : 'start'
    const started = booted.mapErr(({cause}) => cause)
    const confirmed = this.pve.service(ProgramWatch).confirm(setup.guest, started, setup.options)
    return during(setup, booted.isErr() ? booted.error.at : lastStep, confirmed)
  }

  /** A successful task does not prove that the guest runs (docs/proxmox/tasks.md, "Results"). */
  private statusAfterStart(guest: FreshGuest): ResultAsync<string, Failure> {
    return this.guests
      .status(guest)
      .orElse(orUnknown)
      .andThen((status) => {
        if (status !== 'stopped') return ok(status)
        return fail('task-failed', 'it was started, but has stopped again', {details: {reason: 'wrong-status', status}})
      })
  }

  private async powerOn({guest, options}: Setup): Promise<Result<TaskReport | undefined, Failure>> {
    const started = await this.follow(() => this.guests.start(guest), `start of ${guestLabel(guest)}`, options)
    if (started.isOk()) return started

    const isOpen = started.error.kind === 'outcome-unknown' || isAlreadyRunning(started.error)
    const runs = isOpen && (await this.guests.status(guest)).unwrapOr('') === 'running'
    return runs ? ok(undefined) : started
  }

  /** Runs a step, and retries it if the response was lost or the guest was locked. Every step is idempotent. */
  private async follow(
    send: () => ResultAsync<string | undefined, Failure>,
    what: string,
    waitOptions: WaitOptions,
    writes?: TaskWrites,
  ): Promise<Result<TaskReport | undefined, Failure>> {
    return retryIfLocked(() =>
      retryIfLost(send).andThen((upid): ResultAsync<TaskReport | undefined, Failure> => {
        if (upid === undefined) return okAsync(undefined)

        waitOptions.onStep?.({text: what})
        if (writes !== undefined) return new PoolGuard(this.pve, writes, waitOptions).waitOk(upid, what)
        return this.tasks.waitOk(upid, what, waitOptions)
      }),
    )
  }

  private async settle({at, cause, setup}: FailedStep): Promise<Failure> {
    const {finish, guest, options, steps} = setup
    const label = guestLabel(guest)
    const {made = 'clone'} = guest
    const done = [made, ...steps.map(({step}) => step)]
    const isRejected = at === 'configure' && cause.kind === 'invalid-parameter'
    if (finish.removeOnFailure || (isRejected && finish.removeIfRejected === true)) {
      const {setupScript} = finish
      const hasLog = setupScript !== undefined && (done.includes('user-data') || cause.details?.logFile !== undefined)
      return this.undo(
        guest,
        {at, done, cause: hasLog ? await withSavedLog(guest, setupScript, cause) : cause},
        options,
      )
    }

    const hasSeed = at === 'cloud-init' && isTaskStillRunning(cause)
    const seedNote = hasSeed
      ? 'Its seed image, with your user data, stays on the storage until you finish or remove the VM'
      : ''
    return {
      ...cause,
      message: `${label} exists on ${guest.node}, but the step "${at}" did not finish: ${cause.message}`,
      hint: sentences(cause.hint, seedNote, nextStep(guest, finish, at, cause)),
      details: failureDetails(guest, {at, done, cause}),
    }
  }

  /** Removes a guest whose creation has failed, or that the command no longer waits for. */
  async undo(guest: FreshGuest, broken: BrokenCreation, waitOptions: WaitOptions): Promise<Failure> {
    const {at, cause} = broken
    const label = guestLabel(guest)
    const removed = await this.remove(guest, broken, uninterruptible(waitOptions, this.clock))
    // If the user has interrupted the command, its exit code is kept.
    const kindOr = (kind: Failure['kind']) => (cause.kind === 'interrupted' ? cause.kind : kind)
    const details = {...failureDetails(guest, broken), cause: cause.kind}
    const {hint: _, upid: __, ...stopped} = cause
    if (removed.isOk()) {
      const message = `${label} was removed because the step "${at}" failed: ${cause.message}`
      // A hint about the stopped task, or about the guest's log, no longer works.
      const isAboutLog = cause.details?.logFile !== undefined || cause.details?.reason === 'program-exited'
      const isHintStale = (isTaskStillRunning(cause) && at !== 'cloud-init') || isAboutLog
      return {...(isHintStale ? stopped : cause), kind: kindOr('rolled-back'), message, details}
    }

    return {
      ...cause,
      kind: kindOr('rollback-failed'),
      message: `${label} remains on ${guest.node}: the step "${at}" failed (${cause.message}), and so did the removal (${removed.error.message})`,
      hint: prose`Remove it with: ${removal(guest)}`,
      details,
    }
  }

  /** Removes a guest, after stopping its running task and the guest itself. */
  private async remove(
    fresh: FreshGuest,
    {at, cause, done}: BrokenCreation,
    waitOptions: WaitOptions,
  ): Promise<Result<unknown, Failure>> {
    const label = guestLabel(fresh)
    const stopped =
      (isTaskStillRunning(cause) || hasFilledPool(cause)) && cause.upid !== undefined
        ? await this.tasks.planStop(cause.upid).andThen((plan) => plan.apply(waitOptions))
        : undefined

    // A migration that failed or was stopped may have moved the guest already.
    const located =
      at === 'migrate'
        ? await locateGuest(this.cluster, {...fresh, status: 'stopped', template: false, tags: []})
        : ok(fresh)
    if (located.isErr()) return err(located.error)

    const guest = {...fresh, node: located.value.node}
    const status = await this.guests.status(guest)
    if (status.isErr() && isGuestNotOnNode(status.error)) return ok(undefined)

    // Proxmox VE removes the guest of a failed creation itself, so the VMID may now belong to another client's guest.
    const isOurs = done.length > 0 || (stopped?.isOk() === true && /^(?:ok|warnings)$/.test(stopped.value.state))
    const config = await this.guests.config(guest).unwrapOr<Record<string, unknown>>({})
    // While this machine was asleep, another client may have removed an expired template build and reused its VMID.
    const isReplaced = guest.smbios !== undefined && (config['smbios1'] ?? guest.smbios) !== guest.smbios
    if (!isOurs || isReplaced) return fail('conflict', `VMID ${guest.vmid} is in use, maybe by another guest`)
    if (status.isOk() && status.value !== 'stopped') {
      const stoppedFailure = await this.follow(() => this.guests.stop(guest), `stop of ${label}`, waitOptions)
      if (stoppedFailure.isErr()) return stoppedFailure
    }

    const seeds = this.pve.service(SeedImages)
    const deleted = await seeds.delete(guest.node, await seeds.find(guest, config), waitOptions)
    if (deleted.isErr()) return deleted

    // After a rejected setting, backup jobs that list this VMID must still cover the corrected guest.
    const purge = cause.kind !== 'invalid-parameter'
    const named = {
      ...guest,
      name: configuredName(config) ?? guest.name,
      status: 'stopped' as const,
      template: false,
      tags: [],
    }
    const destroy = () =>
      new ResultAsync(startDeletion(this.pve, named, {purge}, waitOptions)).andThen((upid) => {
        waitOptions.onStep?.({text: `removal of ${label}`})
        return this.tasks.waitOk(upid, `removal of ${label}`, waitOptions)
      })
    return this.pve
      .service(DeletionQueue)
      .run(volumesToDelete(guest, config), waitOptions, () => retryIfLocked(destroy))
  }
}

/** A creation that did not finish. */
interface BrokenCreation {
  /** The step that failed. */
  readonly at: FinishStep['step'] | 'clone' | 'create'
  /** The completed steps. If the list is empty, the guest itself may not exist. */
  readonly done: readonly string[]
  readonly cause: Failure
}

function nextStep(guest: FreshGuest, finish: Finish, at: FinishStep['step'], cause: Failure): Prose {
  if (cause.details?.reason === 'first-boot-failed') return recreateHint(guest)
  if (finish.isHandedOver === true) return ''

  const status = ['cloud-init', 'user-data', 'wait'].includes(at) ? 'running' : 'stopped'
  if (finish.isMarked === true && finish.sharesName !== true) return finishHint({...guest, status})
  return prose`Finish the remaining steps yourself, or remove it: ${removal(guest)}`
}

/** Names the step in which an operation fails. */
function during<T>(
  setup: Setup,
  at: FinishStep['step'],
  operation: PromiseLike<Result<T, Failure>>,
): ResultAsync<T, FailedStep> {
  return new ResultAsync(Promise.resolve(operation)).mapErr((cause) => ({setup, at, cause}))
}

function completeStep({steps}: Setup, step: FinishStep['step'], task?: TaskReport): void {
  steps.push({step, ...(task !== undefined && {task})})
}

function digestGuard({digest}: Readonly<Record<string, unknown>>): GuestOptions {
  return typeof digest === 'string' ? {digest} : {}
}

/** True for failures after which the configuration must be read again to know what is left to do. */
function mayBeOutdated({kind}: Failure): boolean {
  return kind === 'digest-changed' || kind === 'outcome-unknown'
}

function removal({type, vmid}: FreshGuest): Prose {
  return homelab`proxmox ${commandTopic(type)} delete ${vmid}`
}

function failureDetails({name, node, vmid}: FreshGuest, {at, cause, done}: BrokenCreation): FailureDetails {
  return {...cause.details, vmid, name, node, failedStep: at, done}
}
