import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {
  differenceText,
  settingDifferences,
  type RequestedSettings,
  type SettingDifference,
} from '../../domain/create/differences.js'
import {checkUserDataResumable, finishHint, otherSource} from '../../domain/create/unfinished.js'
import {defined} from '../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {readConfigValue, sameConfigValue} from '../../domain/guest-config/config.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {rootOptionsIn} from '../../domain/guest-config/root-options.js'
import {findGuestsByName, guestLabel, commandTopic, type Guest, type GuestType} from '../../domain/guest.js'
import {ambiguousGuest} from '../../domain/guest/ambiguous.js'
import {checkNotNameless, isBeingCreated} from '../../domain/guest/nameless.js'
import {readOrigin, type Unfinished} from '../../domain/guest/origin.js'
import {pollDelay} from '../../domain/task/task.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {Visibility} from '../access/visibility.js'
import {checkAsRoot, rootKeys, rootNote} from '../guest-config/as-root.js'
import {PowerService} from '../guest/power.js'
import {ProgramWatch} from '../guest/program-watch.js'
import {WaitService, type StartedGuest} from '../guest/wait.js'
import {RunningCreations} from '../lookup/creations.js'
import {locateGuest} from '../lookup/follow-guest.js'
import {guestChange} from '../lookup/guests.js'
import {NameConflicts} from '../lookup/namesakes.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {GuestFinishService, type Finish, type FinishStep, type SetupSteps} from './finish.js'
import {remainingCloneSteps} from './from-template.js'
import type {GuestKind, UnfinishedGuest} from './kind.js'
import type {GuestCreateRequest} from './request.js'
import {untrustedSource} from './root-options.js'
import {checkScriptRoute} from './setup-script.js'

const MAX_CREATIONS = 3

type Config = Readonly<Record<string, unknown>>

/** What a command with `--if-not-exists` expects of an existing guest. */
export interface Expected extends Pick<
  GuestCreateRequest,
  'allowDuplicate' | 'firstBoot' | 'handover' | 'name' | 'setupScript' | 'ssh' | 'start' | 'waitFor'
> {
  /** The requested VMID. It tells whether a nameless guest of an offline node can be the expected one. */
  readonly vmid?: number | undefined
  /** True if a template with the name can be the guest, converted after an earlier run. Default: it cannot. */
  readonly acceptsTemplate?: (template: Guest, resources: ClusterResources) => boolean
  /** Returns the reason why an unfinished guest must not get these root-only options, if there is one. */
  readonly refuseRoot?: (keys: readonly string[]) => Failure | undefined
  /** Absent: the settings are not compared. */
  readonly settings?: RequestedSettings | undefined
  /** Returns the steps that complete an unfinished guest. Absent if the command cannot resume a creation. */
  readonly resume?: (unfinished: UnfinishedGuest) => Result<SetupSteps, Failure>
}

/** The JSON output of `--if-not-exists` for a guest that exists, also with `--dry-run`. */
export interface ExistingGuest extends StartedGuest {
  /** IP address without a prefix length, if it is static or the guest has reported it. */
  readonly address?: string
  /** True if an earlier command left the guest unfinished, and this one completes it. */
  readonly resumed?: true
  /** In a preview: the defaults that an unfinished guest gets. */
  readonly notes?: readonly string[]
  /** The steps that completed the guest. */
  readonly steps?: readonly FinishStep[]
  /** Settings that are not as requested, and were not changed. */
  readonly differences?: readonly SettingDifference[]
  readonly warnings?: readonly Prose[]
}

export type ExistingPlan = Plan<ExistingGuest, ExistingGuest>

/** What the request of `vm create` or `lxc create` expects of a guest that already has its name. */
export function expectedBy<R extends GuestCreateRequest>(kind: GuestKind<R>, request: R): Expected {
  const {allowDuplicate = false, firstBoot, handover, layers, name, node, ssh, start, vmid, waitFor} = request
  // Compare without the defaults, which only apply to new guests. Also skip the disk size and storage of a machine
  // class, which do not apply to every source.
  const {diskBytes: _size, storage: _storage, ...ofClass} = layers.machineClass ?? {}
  const settings = {options: {}, ...kind.settings?.(request), node, vmid, creation: {...ofClass, ...layers.requested}}

  const resume = (unfinished: UnfinishedGuest): Result<SetupSteps, Failure> => {
    const template = kind.templateToClone?.(request, unfinished.resources)
    if (template !== undefined) return remainingCloneSteps(request, template, unfinished)

    const {guest, mark} = unfinished
    return mark.template.length > 0
      ? err(otherSource(guest, mark))
      : ok(kind.remainingSteps?.(request, unfinished) ?? {})
  }

  const acceptsTemplate = (template: Guest, resources: ClusterResources): boolean => {
    const source = kind.templateToClone?.(request, resources)?.template
    const isSource = source !== undefined && findGuestsByName([template], source).length > 0
    return !start && !isSource && handover === undefined && template.vmid === (vmid ?? template.vmid)
  }

  const refuseRoot = (keys: readonly string[]) => untrustedSource(request, keys)
  return {
    acceptsTemplate,
    refuseRoot,
    allowDuplicate,
    firstBoot,
    setupScript: request.setupScript,
    handover,
    name,
    vmid,
    start,
    waitFor,
    settings,
    resume,
    ssh,
  }
}

/** Finds the existing guests of commands with `--if-not-exists`, and completes or starts them if necessary. */
export class ExistingGuests extends Service {
  private readonly finisher = this.pve.service(GuestFinishService)
  private readonly power = this.pve.service(PowerService)
  private readonly waits = this.pve.service(WaitService)

  /**
   * Plans the remaining steps of an unfinished guest. For a finished one, lists the differences and plans only the requested start
   * and wait. Undefined if no guest has this type and name.
   * @returns `locked` if the task that created the guest was interrupted; `conflict` if this command cannot complete the guest;
   * `node-offline` if a nameless guest of an offline node may be the expected one
   */
  plan(
    type: GuestType,
    expected: Expected,
    options: WaitOptions,
    {isContested = false} = {},
  ): ResultAsync<ExistingPlan | undefined, Failure> {
    return this.steps<ExistingPlan | undefined>(async function* () {
      const listed = yield* await this.find(type, expected, options, isContested)
      if (listed === undefined) return ok(undefined)

      // A clone moves to its node and joins its pool when its task ends, which may have been after the list was read.
      const mayBeOutdated =
        listed.lock !== undefined || listed.pool !== (expected.settings?.creation.pool ?? listed.pool)
      const located = mayBeOutdated ? yield* locateGuest(this.cluster, listed) : listed
      const status = yield* this.checkUnlocked(located)
      const guest = {...located, status}

      const config = yield* this.guests.config(guest)
      const mark = readOrigin(config['description'], guest.vmid)?.unfinished
      if (mark !== undefined) return this.resume(guest, mark, expected, config)

      // A hidden pool is no known difference.
      const pool = guest.pool === undefined ? expected.settings?.creation.pool : undefined
      const hiddenPools = yield* this.pve.service(Visibility).hiddenPools(compact([pool]))
      return this.keep(hiddenPools.size > 0 ? {...guest, ...defined({pool})} : guest, config, expected)
    })
  }

  /** Runs a creation. If another client has just created the same guest, uses that guest instead. */
  orExisting<Created>(
    create: () => ResultAsync<Created, Failure>,
    type: GuestType,
    expected: Expected,
    options: WaitOptions,
  ): ResultAsync<Created | ExistingGuest, Failure> {
    return this.steps<Created | ExistingGuest>(async function* () {
      for (let attempt = 1; ; attempt++) {
        const created = await create()
        if (created.isOk()) return created

        const {kind} = created.error
        if (kind !== 'already-exists' && kind !== 'vmid-conflict') return created

        const plan = yield* this.plan(type, expected, options, {isContested: true})
        if (plan !== undefined) {
          for (const warning of plan.warnings) options.onWarning?.(warning)
          return plan.apply(options)
        }

        // Slow clients can each give up the name for the other.
        if (kind === 'vmid-conflict' || attempt === MAX_CREATIONS) return created
      }
    })
  }

  private keep(guest: Guest, config: Config, {settings, start, waitFor}: Expected): ResultAsync<ExistingPlan, Failure> {
    const compared = compare(guest, config, settings)
    const {warnings = []} = compared
    const found = {...guestChange(guest, guest.status, false), ...compared}
    if (!start) return okAsync(makePlan({preview: found, changes: false, warnings, apply: () => okAsync(found)}))

    const possible = waitFor.length === 0 ? okAsync() : this.waits.check(guest, {conditions: waitFor, any: false})
    return possible
      .andThen(() => this.power.plan('start', guest, {}))
      .map((plan) => this.waits.afterStart({...plan, preview: {...found, ...plan.preview}}, guest, waitFor))
      .map((plan) => this.pve.service(ProgramWatch).afterStart(plan, guest))
      .map((plan) => ({
        ...plan,
        warnings: [...plan.warnings, ...warnings],
        apply: (options) => plan.apply(options).map((started) => ({...started, ...compared})),
      }))
  }

  /**
   * Plans the steps that an interrupted command has left undone.
   * @param current the guest's configuration, to find the defaults and root-only options that it still needs
   */
  resume(guest: Guest, mark: Unfinished, expected: Expected, current: Config = {}): ResultAsync<ExistingPlan, Failure> {
    const {firstBoot, resume, setupScript, ssh} = expected
    if (resume === undefined) {
      return failAsync('conflict', `${guestLabel(guest)} on ${guest.node} exists, but its creation has not finished`, {
        hint: finishHint(guest),
        details: {reason: 'unfinished', vmid: guest.vmid, node: guest.node},
      })
    }

    return this.steps<ExistingPlan>(async function* () {
      yield* checkUserDataResumable(guest, mark, (firstBoot ?? setupScript) !== undefined)
      yield* checkScriptRoute(setupScript, guest.node)

      const resources = yield* this.cluster.resources()
      const setup = yield* resume({guest, mark, resources})
      const finish = planFinish(guest, setup, expected)

      const set = rootOptionsIn(guest.type, finish.configure?.(current).unwrapOr({}) ?? {}, current)
      const change = {guest: onFinalNode(guest, setup), set}
      const refusal = expected.refuseRoot?.(rootKeys(change))
      if (refusal !== undefined) return err(refusal)

      const notes = [...(setup.defaults?.(current).notes ?? [])]
      if (ssh !== undefined && rootKeys(change).length > 0) {
        yield* checkAsRoot(this.pve, ssh, change)
        notes.push(rootNote(change))
      }

      const preview: ExistingGuest = {
        ...guestChange(change.guest, guest.status, true),
        resumed: true,
        ...(notes.length > 0 && {notes}),
      }
      const apply = (options: ApplyOptions) => new ResultAsync(this.complete(guest, mark, finish, expected, options))
      return ok(makePlan({preview, apply}))
    })
  }

  private async complete(
    found: Guest,
    mark: Unfinished,
    finish: Finish,
    {name, settings}: Expected,
    options: ApplyOptions,
  ): Promise<Result<ExistingGuest, Failure>> {
    const guest = onFinalNode(found, finish)
    const label = guestLabel(guest)
    if (options.detach === true) {
      return fail('usage', `--no-wait cannot finish the creation of ${label}`, {hint: 'Omit --no-wait'})
    }

    const made = mark.template.length > 0 ? 'clone' : 'create'
    const finished = await this.finisher.finish({...found, name, made}, finish, options)
    if (finished.isErr()) return err(finished.error)

    const config = await this.guests.config(guest)
    if (config.isErr()) return err(config.error)

    const {status, steps} = finished.value
    // The request may have changed since the first attempt, in settings that only apply at creation.
    const compared = compare(guest, config.value, settings)
    const warnings = [...finished.value.warnings.map((text) => prose`${name}: ${text}`), ...(compared.warnings ?? [])]
    if (finish.isRunning === true && steps.some(({step}) => step === 'configure')) {
      const reboot = homelab`proxmox ${commandTopic(guest.type)} reboot ${guest.vmid}`
      warnings.push(prose`${label} was already running, so some settings may need a restart: ${reboot}`)
    }

    if (guest.node === mark.migration?.from && settings?.node === undefined) {
      warnings.push(`${label} was already started, so it was not migrated to ${mark.migration.to}`)
    }

    for (const warning of warnings) options.onWarning?.(warning)
    return ok({
      ...guestChange(guest, status, true),
      resumed: true,
      steps,
      ...compared,
      ...(warnings.length > 0 && {warnings}),
    })
  }

  /** @param isContested true if another client has just taken the name, so that more of them may be at work */
  private async find(
    type: GuestType,
    expected: Expected,
    options: WaitOptions,
    isContested: boolean,
  ): Promise<Result<Guest | undefined, Failure>> {
    const {allowDuplicate, name, vmid} = expected
    const creations = this.pve.service(RunningCreations)
    const isWanted = (guest: Guest) => guest.type === type && guest.name === name
    let contestedSinceMs: number | undefined

    const poll = () =>
      this.steps<{readonly guest: Guest | undefined} | undefined>(async function* () {
        let resources = yield* this.cluster.current({type})
        const [listed, another] = candidates(type, expected, resources)
        if (listed === undefined || listed.lock !== undefined || another !== undefined || isContested) {
          resources = yield* await creations.guestsAfter(type, isWanted, options)
        }

        const found = candidates(type, expected, resources)
        const [guest] = found
        if (found.length > 1) {
          // The clients that have lost a race for the name are about to remove their guests.
          contestedSinceMs ??= awakeTime(this.clock)
          const patienceMs = await this.pve.service(NameConflicts).patienceFor(found)
          const isOver = awakeTime(this.clock) - contestedSinceMs >= patienceMs
          return isOver ? err(ambiguousGuest(name, found, type)) : ok(undefined)
        }

        if (guest !== undefined) return ok((await this.isMoving(guest)) ? undefined : {guest})
        if (allowDuplicate === true) return ok({guest})

        const guests = resources.guests.filter(({template}) => !template)
        return checkNotNameless({name, type, vmid}, guests, 'add --vmid or --allow-duplicate').map(() => ({guest}))
      })

    const what = 'a guest that is being created'
    return until<Result<Guest | undefined, Failure>>(
      async () => {
        const polled = await poll()
        if (polled.isErr() || polled.value !== undefined) return polled.map((found) => found?.guest)

        options.onStep?.({text: `waiting for ${what}`})
        return undefined
      },
      pollingOptions(options, this.clock, pollDelay, what),
    )
  }

  /** True if a new clone is being migrated to its node. The task continues even if its command was killed. */
  private async isMoving({lock, status, vmid}: Guest): Promise<boolean> {
    if (lock !== 'migrate' || status === 'running') return false

    const tasks = await this.taskList.recent().unwrapOr([])
    return tasks.some((task) => task.state === 'running' && /^(?:q|vz)migrate$/.test(task.type) && task.vmid === vmid)
  }

  /** Status of the guest. Fails if it is still locked by its creation. */
  private checkUnlocked(guest: Guest): ResultAsync<Guest['status'], Failure> {
    return this.guests.current(guest).andThen(({lock, status}) => {
      if (!isBeingCreated({lock})) return ok(status as Guest['status'])

      const topic = commandTopic(guest.type)
      return fail('locked', `${guestLabel(guest)} on ${guest.node} exists, but its creation has not finished`, {
        hint: prose`Run the command again when the creation task has ended: ${homelab`proxmox task list --node ${guest.node}`}. If no task is running: ${homelab`proxmox ${topic} unlock ${guest.vmid}`}, then ${homelab`proxmox ${topic} delete ${guest.vmid}`}`,
        details: {vmid: guest.vmid, node: guest.node, lock},
      })
    })
  }
}

/** The guests with the expected name, or else the template that such a guest has become. */
function candidates(type: GuestType, {acceptsTemplate, name}: Expected, resources: ClusterResources): Guest[] {
  const named = resources.guests.filter((guest) => guest.type === type && guest.name === name)
  const guests = named.filter(({template}) => !template)
  return guests.length > 0 ? guests : compact([named.find((template) => acceptsTemplate?.(template, resources))])
}

/** All steps that complete an unfinished guest. Options that it already has are not set again. */
function planFinish(guest: Guest, setup: SetupSteps, expected: Expected): Finish {
  const {firstBoot, handover, setupScript, ssh, start, waitFor} = expected
  return {
    ...setup,
    configure: (config) => setup.configure?.(config).map((all) => changedOptions(guest, all, config)) ?? ok({}),
    ssh,
    start,
    firstBoot,
    setupScript,
    waitFor,
    isMarked: handover === undefined,
    isHandedOver: handover !== undefined,
    isRunning: guest.status === 'running',
    // The guest may have been used since the first attempt, so it is never removed.
    removeOnFailure: false,
  }
}

function onFinalNode(guest: Guest, {migration}: SetupSteps): Guest {
  return {...guest, node: migration?.to ?? guest.node}
}

function compare(
  guest: Guest,
  config: Config,
  settings: RequestedSettings | undefined,
): Pick<ExistingGuest, 'differences' | 'warnings'> {
  const differences = settings === undefined ? [] : settingDifferences(settings, guest, config)
  if (differences.length === 0) return {}

  const list = differences.map((difference) => differenceText(difference)).join('; ')
  const show = homelab`proxmox ${commandTopic(guest.type)} show ${guest.vmid}`
  return {differences, warnings: [prose`${guestLabel(guest)} differs from the request: ${list}. See: ${show}`]}
}

/** Omits the options that already have their value. A password cannot be compared, so it is always kept. */
function changedOptions({type}: Guest, options: GuestOptions, config: Config): GuestOptions {
  return Object.fromEntries(
    Object.entries(options).filter(([key, value]) => {
      const requested = readConfigValue(type, key, value)
      return requested === undefined || !sameConfigValue(key, requested, readConfigValue(type, key, config[key]))
    }),
  )
}
