import {Args} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {
  guestLabel,
  guestNoun,
  guestOnNode,
  guestNameOrId,
  commandTopic,
  type Guest,
  type GuestOnNode,
  type GuestType,
} from '../../domain/guest.js'
import {homelab, type Prose} from '../../domain/text/advice.js'
import {GuestService, type GuestChange} from '../../services/lookup/guests.js'
import type {NoFields, Plan} from '../../services/operation/plan.js'
import type {Typed} from '../ask-missing.js'
import {BaseCommand} from '../base-command.js'
import {
  runChanges,
  confirm,
  type ChangeFlags,
  type ChangeOutput,
  type ChangeTargets,
  type ChangeText,
  type PlannedTarget,
  type ChangeStage,
} from '../change.js'
import {confirmFlags, dryRunFlag, parallelFlags, selectorFlags, waitFlags, warningsFlag} from '../flags.js'
import type {GlobalFlags} from '../global-flags.js'
import type {FlagValues} from '../list-command.js'
import type {Results} from '../output/results.js'
import type {Question} from '../terminal/questions.js'

export const guestActionFlags = {
  ...selectorFlags,
  ...waitFlags,
  ...confirmFlags,
  ...dryRunFlag,
  ...parallelFlags,
  ...warningsFlag,
}

export type GuestActionFlags = ChangeFlags & FlagValues<typeof guestActionFlags>

export interface ReadWords<Flags> {
  readonly names: readonly string[]
  /** Arguments that are not names of guests. */
  readonly words?: readonly string[]
  readonly flags: Flags
}

/** When to ask for confirmation: never, always, or only if guests were chosen by a selector or `--all`. */
export type AskWhen = 'always' | 'never' | 'selection'

export type GuestPlan<Preview extends object, Change extends GuestChange> = PlannedTarget<Guest, Preview, Change>

/** One change to a list of guests. `Preview` is the content of a guest's plan, and `Change` its result. */
export interface GuestAction<Preview extends object, Change extends GuestChange>
  extends
    Pick<ChangeTargets<Guest, Preview, Change>, 'plan' | 'review' | 'several' | 'stages' | 'targets'>,
    Pick<ChangeText<Preview, Change, Guest>, 'done' | 'planned' | 'question' | 'row'> {
  /** The verb for messages, e.g. `stop` in "stop 3 VMs". */
  readonly verb: string
  /** Past participle for the results, e.g. `stopped`. */
  readonly past: string
  /** A command that shows the result. Default: `vm show` or `lxc show`. */
  readonly check?: (guest: Guest) => Prose
}

/** The fields that identify a guest in a preview. */
type AboutGuest = GuestOnNode & Pick<Guest, 'status'> & {readonly action: string}

/** The preview of one guest's change. `stage` counts from 1, and is set if the guests are changed in groups. */
export type GuestPreview<Preview> = Partial<AboutGuest> & Preview & {readonly stage?: number}

/**
 * Finds the guests that the names, `-l` or `--all` select. A selector that matches none ends the command, except with
 * `--if-exists`.
 * @param type undefined for both VMs and containers
 */
export async function selectGuests(
  command: BaseCommand,
  type: GuestType | undefined,
  names: readonly string[],
  flags: ChangeFlags & FlagValues<typeof selectorFlags>,
  {templates = false} = {},
): Promise<readonly Guest[]> {
  const guests = await command.use(GuestService)
  const allowEmpty = flags['if-exists'] === true
  return command.unwrap(
    guests.select(type, {names, selectors: flags.selector ?? [], all: flags.all, templates, allowEmpty}),
  )
}

/** Plans the change of each guest, and prints the plans for `--dry-run`. Otherwise applies them and reports the results. */
export async function changeGuests<Preview extends object, Change extends GuestChange>(
  command: BaseCommand,
  flags: ChangeFlags,
  {check, done, past, planned, question, row, verb, ...change}: GuestAction<Preview, Change>,
): Promise<ChangeOutput<GuestPreview<Preview>, Change>> {
  const about = (guest: Guest): AboutGuest => ({action: verb, ...guestOnNode(guest), status: guest.status})
  return runChanges<Guest, Preview, Change>(command, {...change, nameOf: guestNameOrId, about}, flags, {
    planned,
    refused: ({message}, guest) => `would not ${verbInProse(verb)} ${guestLabel(guest)}: ${message}`,
    begun: (guest) => `${verbInProse(verb)} ${guestLabel(guest)} on ${guest.node}`,
    done,
    row,
    check: (_preview, guest) => check?.(guest) ?? homelab`proxmox ${commandTopic(guest.type)} show ${guest.vmid}`,
    summary: (results, started) => summaryLine(results, started, past),
    ...(change.several && {progress: verbInProse(verb)}),
    ...(question !== undefined && {question}),
  })
}

/** Asks for the name of the guest, or for the number of guests, so that pressing Enter by mistake does no harm. */
export async function confirmByName(
  command: BaseCommand,
  type: GuestType | undefined,
  question: (what: string) => string,
  plans: readonly {readonly target: Guest}[],
): Promise<void> {
  const [first] = plans
  if (first === undefined) return

  const isSingle = plans.length === 1
  const {name, vmid} = first.target
  const what = isSingle ? guestLabel(first.target) : `${plans.length} ${guestNoun(type)}s`
  await confirm(command, question(what), {}, isSingle ? (name ?? String(vmid)) : String(plans.length))
}

/** Spells an action as a verb. Command names and JSON keep `shutdown`. */
export function verbInProse(action: string): string {
  return action === 'shutdown' ? 'shut down' : action
}

function summaryLine({results, summary}: Results<GuestChange>, started: number, past: string): string {
  const unchanged = results.filter((result) => result.ok && !result.changed).length
  return [
    ...(started > 0 ? [`${started} started in the background`] : []),
    `${summary.ok - started - unchanged} ${past}`,
    ...(unchanged > 0 ? [`${unchanged} unchanged`] : []),
    `${summary.failed} failed`,
    ...(summary.skipped === undefined ? [] : [`${summary.skipped} not started`]),
  ].join(', ')
}

/**
 * Base of commands that change one or more guests: finds them, plans the change, asks for confirmation if data may be lost, makes
 * the changes a few at a time, and reports each result. `Flags` are the flags of the command, `Change` the result for one guest,
 * and `Preview` the content of its plan.
 */
export abstract class GuestActionCommand<
  Flags extends GuestActionFlags = GuestActionFlags,
  Change extends GuestChange = GuestChange,
  Preview extends object = NoFields,
> extends BaseCommand {
  static override strict = false
  static override args = {
    name: Args.string({description: 'Names or VMIDs of the guests.', required: false}),
  }

  /** The verb for messages, e.g. `stop` in "stop 3 VMs". */
  protected abstract readonly verb: string
  /** Past participle for the results, e.g. `stopped`. */
  protected abstract readonly past: string
  /** Arguments that are not names of guests: snapshots, tags, settings. */
  protected words: readonly string[] = []

  protected get ask(): AskWhen {
    return 'never'
  }

  /** Whether selectors and `--all` include templates. */
  protected get withTemplates(): boolean {
    return false
  }

  /** Checks the change of one guest; sends only GET requests. */
  protected abstract plan(guest: Guest, flags: Flags): PromiseLike<Result<Plan<Preview, Change>, Failure>>

  override async run() {
    const parsed = await this.parse<Flags, GlobalFlags, {name?: string}>()
    const read = this.read(parsed.argv as string[], parsed.flags)
    const {names, words = [], flags} = await this.resolveArguments(read)
    this.words = words
    const selection = isSelection(flags)
    const selected = await this.select(names, flags)
    const guests = await this.narrow(selected, flags)
    const several = selection || names.length > 1 || guests.length !== selected.length
    if (guests.length === 0) this.note(`no ${guestNoun(this.selectedType)}s found`)

    await this.prepare(guests, flags)
    const asks = this.ask === 'always' || (this.ask === 'selection' && selection)
    return changeGuests<Preview, Change>(this, flags, {
      // Unlike `show`, this also works after a deletion.
      check: ({type}) => homelab`proxmox ${commandTopic(type)} list`,
      verb: this.verb,
      past: this.past,
      targets: guests,
      several,
      stages: () => this.stages(guests, flags),
      plan: async (guest) => this.plan(guest, flags),
      planned: (preview, guest) => this.planned(guest, preview, flags),
      done: (changed) => this.sentence(changed),
      ...(asks && {question: (plans) => this.question(plans, flags)}),
    })
  }

  protected async select(names: readonly string[], flags: Flags): Promise<readonly Guest[]> {
    return selectGuests(this, this.selectedType, names, flags, {templates: this.withTemplates})
  }

  /** Separates names of guests from other arguments. May also change the selection. */
  protected read(words: readonly string[], flags: Flags): ReadWords<Flags> {
    return {names: words, flags}
  }

  /** Removes guests that do not match, if this can only be decided with their configuration. */
  protected async narrow(guests: readonly Guest[], _flags: Flags): Promise<readonly Guest[]> {
    return guests
  }

  /** Like `read`, for arguments that can only be separated with the help of the cluster. */
  protected async resolveArguments(read: ReadWords<Flags>): Promise<ReadWords<Flags>> {
    return read
  }

  /** Reads what all plans need, and checks the flags. Sends only GET requests. */
  protected async prepare(_guests: readonly Guest[], _flags: Flags): Promise<void> {}

  /** Groups of guests that are changed at the same time, in their order. Default: one group. */
  protected async stages(guests: readonly Guest[], _flags: Flags): Promise<ChangeStage<Guest, Change>[]> {
    return [{targets: guests}]
  }

  /** Describes the planned change of a guest. */
  protected planned(guest: Guest, _preview: Preview, _flags: Flags): Prose {
    return `would ${this.verb} ${guestLabel(guest)} on ${guest.node} (${guest.status})`
  }

  /** Describes what was done to a guest. */
  protected sentence(changed: Change): Prose {
    const label = `${guestLabel(changed)} on ${changed.node}`
    if (!changed.changed) return `${label} is already ${changed.status}`
    if (changed.upid !== undefined) return changed.upid
    return `${label} ${this.past}${changed.task?.outcome === 'warnings' ? ` with warnings (${changed.task.exitStatus})` : ''}`
  }

  /** Asks for confirmation; returns only if it is given. */
  protected async question(plans: readonly GuestPlan<Preview, Change>[], flags: Flags): Promise<void> {
    const [first] = plans
    const what =
      plans.length === 1 && first !== undefined
        ? guestLabel(first.target)
        : `${plans.length} ${guestNoun(this.selectedType)}s`
    for (const {target} of plans) this.note(`  ${guestLabel(target)} on ${target.node}, ${target.status}`)

    const verb = verbInProse(this.verb)
    await confirm(this, `${verb[0]?.toUpperCase()}${verb.slice(1)} ${what}?`, flags)
  }

  /** Asks for a guest if none is given. Commands with further arguments ask their own questions. */
  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    const isComplete = argv.length > 0 || isSelection(flags) || this.read !== GuestActionCommand.prototype.read
    return isComplete ? [] : [{key: 'name', ask: `Which ${guestNoun(this.selectedType)}?`}]
  }
}

export function isSelection({all = false, selector}: Partial<FlagValues<typeof selectorFlags>>): boolean {
  return all || (selector ?? []).length > 0
}
