import {Flags} from '@oclif/core'
import {defined} from '../../domain/defined.js'
import {startupGroups, type StartupDirection} from '../../domain/guest-config/startup-order.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {followsBoot, knownAddress} from '../../services/create/access.js'
import {PowerService, type PowerPreview, type PowerVerb} from '../../services/guest/power.js'
import {ProgramWatch} from '../../services/guest/program-watch.js'
import {WaitService, type StartedGuest} from '../../services/guest/wait.js'
import {guestChange} from '../../services/lookup/guests.js'
import type {Plan} from '../../services/operation/plan.js'
import type {ChangeStage} from '../change.js'
import {durationFlag, nativeFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {DEFAULT_TIMEOUT_MS} from '../terminal/wait-options.js'
import {
  GuestActionCommand,
  guestActionFlags,
  type AskWhen,
  type GuestActionFlags,
  type ReadWords,
  verbInProse,
} from './action-command.js'
import {startDetails, waitForFlag} from './wait-for-flag.js'

export const restartFlags = {...guestActionFlags, ...nativeFlag}

export const powerFlags = {
  ...restartFlags,
  order: Flags.boolean({
    allowNo: true,
    default: true,
    description: "Follow the guests' configured startup order and delays. Default: on.",
  }),
}

export const startFlags = {...powerFlags, ...waitForFlag}

export const shutdownFlags = {
  ...powerFlags,
  grace: durationFlag({
    description: "Time to wait for each guest to shut down. Default: the guest's configured shutdown timeout, or 60s.",
  }),
  force: Flags.boolean({description: 'Force-stop guests that do not shut down within the time set by --grace.'}),
}

export const vmSuspendFlags = {
  ...powerFlags,
  disk: Flags.boolean({
    description: `Hibernate: save the VM's memory to disk and stop the VM. Use "vm resume" or "vm start" to wake the VM.`,
  }),
}

export type PowerFlags = GuestActionFlags &
  Partial<FlagValues<typeof shutdownFlags & typeof startFlags & typeof vmSuspendFlags>>

/** Past participle, when to ask for confirmation, and the direction of the startup order, for each command. */
const VERBS: Readonly<Record<PowerVerb, readonly [past: string, ask: AskWhen, direction?: StartupDirection]>> = {
  reboot: ['rebooted', 'selection'],
  reset: ['reset', 'selection'],
  resume: ['resumed', 'never', 'start'],
  shutdown: ['shut down', 'selection', 'stop'],
  start: ['started', 'never', 'start'],
  stop: ['stopped', 'selection', 'stop'],
  suspend: ['suspended', 'selection', 'stop'],
}

/** How long a shutdown task may take in addition to the guest's time limit. */
const MARGIN_MS = 60_000

/** Base of `start`, `stop` and similar commands. If a guest is already in the requested state, this counts as success. */
export abstract class GuestPowerCommand extends GuestActionCommand<PowerFlags, StartedGuest, PowerPreview> {
  // oclif stops collecting inherited statics at the first class that does not define them.
  static override args = GuestActionCommand.args

  protected abstract override readonly verb: PowerVerb

  protected get past(): string {
    return VERBS[this.verb][0]
  }

  protected override get ask(): AskWhen {
    return VERBS[this.verb][1]
  }

  /** Waits long enough if a guest's own time limit exceeds the default timeout. */
  protected override async resolveArguments({flags, names}: ReadWords<PowerFlags>): Promise<ReadWords<PowerFlags>> {
    const {grace = 0, timeout = Math.max(DEFAULT_TIMEOUT_MS, grace + MARGIN_MS)} = flags
    return {names, flags: {...flags, timeout}}
  }

  /** Refuses conditions that cannot be met before any guest is started. */
  protected override async prepare(guests: readonly Guest[], flags: PowerFlags): Promise<void> {
    const conditions = flags['wait-for'] ?? []
    if (conditions.length === 0) return
    if (!flags.wait) this.fail('usage', '--no-wait contradicts --wait-for', {hint: 'leave one of them out'})

    const waits = await this.use(WaitService)
    await Promise.all(guests.map((guest) => this.unwrap(waits.check(guest, {conditions, any: false}))))
  }

  protected async plan(guest: Guest, flags: PowerFlags) {
    const {disk, force, grace} = flags
    const timeoutSeconds = grace === undefined ? undefined : Math.ceil(grace / 1000)
    const [power, waits] = [await this.use(PowerService), await this.use(WaitService)]
    const planned = await power.plan(this.verb, guest, defined({toDisk: disk, force, timeoutSeconds}))
    const programs = await this.use(ProgramWatch)
    const awaitsStart = flags.wait && (this.verb === 'start' || this.verb === 'reboot')
    return planned
      .map((plan) => waits.afterStart(plan, guest, flags['wait-for'] ?? []))
      .map((plan) => (awaitsStart ? this.withAddress(programs.afterStart(plan, guest), flags) : plan))
  }

  private withAddress(plan: Plan<PowerPreview, StartedGuest>, flags: PowerFlags): Plan<PowerPreview, StartedGuest> {
    const addAddress = async (started: StartedGuest): Promise<StartedGuest> => {
      const address =
        started.address ?? (await knownAddress(await this.pve(), started, followsBoot(flags['wait-for'] ?? [])))
      return {...started, ...defined({address})}
    }

    return {...plan, apply: (options) => plan.apply(options).map(addAddress)}
  }

  protected override planned(guest: Guest, {changed, status}: PowerPreview): Prose {
    return changed
      ? `would ${verbInProse(this.verb)} ${guestLabel(guest)} on ${guest.node} (${status})`
      : this.sentence(guestChange(guest, status, false))
  }

  protected override sentence(changed: StartedGuest): Prose {
    return prose`${super.sentence(changed)}${startDetails(changed)}`
  }

  /** Groups guests by startup order, like a node does at boot and shutdown. Each group waits for the previous one and its delay. */
  protected override async stages(
    guests: readonly Guest[],
    flags: PowerFlags,
  ): Promise<ChangeStage<Guest, StartedGuest>[]> {
    const direction = VERBS[this.verb][2]
    if (direction === undefined || flags.order === false || guests.length < 2) return [{targets: guests}]

    const service = await this.use(PowerService)
    const groups = startupGroups(await service.startups(guests, flags.parallel, this.signal), direction)
    return groups.map(({order, members}) => ({
      targets: members.map(({guest}) => guest),
      title: order === undefined ? 'without a startup order' : `startup order ${order}`,
      pauseMs: (done) => {
        if (direction !== 'start' || !flags.wait) return 0

        const started = new Set(done.filter(({changed}) => changed).map(({vmid}) => vmid))
        return Math.max(
          0,
          ...members.map(({guest, startup}) => (started.has(guest.vmid) ? (startup.upSeconds ?? 0) * 1000 : 0)),
        )
      },
    }))
  }
}
