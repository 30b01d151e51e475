import {ok} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {nameOf, guestNoun, topicOf} from '../../domain/guest.js'
import {accessTo} from '../../services/create/access.js'
import {singleGuests} from '../../services/create/batch.js'
import type {CreatedGuest, GuestPreview} from '../../services/create/report.js'
import type {GuestBatch, GuestCreateRequest} from '../../services/create/request.js'
import {planGuests, type GuestCreatePlan} from '../../services/create/create.js'
import type {GuestKind, NumberedGuest} from '../../services/create/kind.js'
import {ExistingGuests, expectedBy, type ExistingGuest, type ExistingPlan} from '../../services/create/existing.js'
import {Inventory} from '../../services/lookup/inventory.js'
import type {ApplyOptions, Plan} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {runChanges, applyOptions, plannedTogether, type ChangeOutput} from '../change.js'
import {readDefaultKey} from '../process/ssh-keys.js'
import {createdText, existingPreviewText, placementLines} from './created-text.js'
import {newGuestText} from './preview-text.js'
import {terminalWidth} from '../output/wrap.js'

import type {Typed} from '../ask-missing.js'
import type {Answers, Question} from '../terminal/questions.js'
import type {CreationFlags} from './guest-options.js'
import type {GuestCreateInput, GuestCreateRequests} from './read.js'
import {keyWithUserData} from '../../domain/create/access-defaults.js'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose, type Advice} from '../../domain/text/advice.js'
import {nodeShellOf} from '../node/node-shell.js'

const NO_ADDRESS =
  'has no guest agent, so "vm ssh" cannot find its DHCP address. To avoid that, use --ip, --user-data, or a template from "template build"'

type NewOrExistingPlan = Plan<ExistingGuest | GuestPreview, CreatedGuest | ExistingGuest> & {
  readonly guest?: NumberedGuest
}

/** The JSON output of `vm create` and `lxc create`. */
export type GuestCreateOutput = ChangeOutput<ExistingGuest | GuestPreview, CreatedGuest | ExistingGuest>

interface CreateOptions<R, SourcePreview> {
  /** Makes a missing source available, or ends the command. A preview of that step becomes the command's result. */
  readonly provideSource?:
    | ((notFound: Failure, batches: readonly GuestBatch<R>[]) => Promise<SourcePreview | undefined>)
    | undefined
}

/** Base of commands that create guests. Their `run` reads the requests, and `create` carries them out. */
export abstract class GuestCreateCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags

  /** The type whose fields the help names. */
  declare readonly resultType: CreatedGuest | ExistingGuest

  /**
   * Asks questions only if the command line has no source for the guest, and no file or class that could provide one.
   */
  protected override async questions({args, flags}: Typed): Promise<readonly Question[]> {
    const has = (name: string): boolean => flags[name] !== undefined && flags[name] !== false
    const hasSource = args['template'] !== undefined || ['class', 'empty', 'file', 'image', 'iso', 'oci'].some(has)
    if (hasSource) return []
    const {type, settings, pve} = {type: this.guestType, settings: await this.settings(), pve: await this.pve()}
    const [{creationQuestions}, {overviewOf, loadWizardContext}] = await Promise.all([
      import('./questions.js'),
      import('./wizard-context.js'),
    ])
    const wizard = await this.unwrap(loadWizardContext(type, settings, pve, this.environment))
    this.note(overviewOf(wizard.resources))
    const isAsked = ({key}: Question) => !has(key.slice(2))
    return creationQuestions(wizard, args['name'] !== undefined).filter(isAsked)
  }

  protected override async answered(answers: Answers): Promise<void> {
    const [end] = answers['?end'] ?? []
    if (end === 'cancel') this.fail('interrupted', 'cancelled')
    const {file, name} = await this.settings()
    const node = /^save:(.*)/.exec(end ?? '')?.[1]
    if (node === undefined || file === undefined) return
    const {savedDefaults} = await import('./questions.js')
    const {saveNodeDefaults} = await import('../../config/contexts.js')
    const resources = await this.unwrap((await this.pve()).repository(Inventory).resources(undefined, 'all'))
    await this.unwrap(saveNodeDefaults(this.environment, {file, name}, node, savedDefaults(resources, answers)))
    this.note(`defaults of ${node} saved in ${file}`)
  }

  protected get input(): GuestCreateInput {
    const {prompt, runtime, signal, environment} = this
    return {prompt, runtime, signal, environment}
  }

  protected async create<R extends GuestCreateRequest, SourcePreview = never>(
    kind: GuestKind<R>,
    {orders, several}: GuestCreateRequests<R>,
    flags: CreationFlags,
    {provideSource}: CreateOptions<R, SourcePreview> = {},
  ): Promise<GuestCreateOutput | NoInfer<SourcePreview>> {
    const requested = await this.completeRequests(orders, flags)
    // Some guests of a batch may exist and others not.
    const batches = flags['if-not-exists']
      ? requested.flatMap((batch) => this.unwrap(singleGuests(kind, batch)))
      : requested
    let attempt = await this.planBatches(kind, batches, flags)
    // A guest file can need several missing sources.
    while (provideSource !== undefined && attempt.checked.isErr() && attempt.checked.error.kind === 'not-found') {
      const preview = await provideSource(attempt.checked.error, attempt.missing)
      if (preview !== undefined) return preview
      attempt = await this.planBatches(kind, batches, flags)
    }

    const {checked, existing, missing} = attempt
    const planned = this.unwrap(checked)
    const guests = await this.use(ExistingGuests)
    const orExisting = (plan: GuestCreatePlan, {request}: GuestBatch<R>) => ({
      ...plan,
      apply: (options: ApplyOptions) =>
        guests.orExisting(plan.apply(options), this.guestType, expectedBy(kind, request), options),
    })
    const plans: NewOrExistingPlan[] = [
      ...existing,
      // With --if-not-exists, there is exactly one plan for each request.
      ...planned.map((plan, index) => (flags['if-not-exists'] ? orExisting(plan, missing[index]!) : plan)),
    ]
    if (!flags['dry-run'] && !flags['print-native']) for (const {preview} of plans) this.announce(preview, several)
    await this.warnIfNotSpread(planned)
    return this.applyPlans(plans, batches[0]?.request, several, flags)
  }

  /** Returns the plans of `existing` guests, the `missing` batches, and their `checked` plans. */
  private async planBatches<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    batches: readonly GuestBatch<R>[],
    flags: CreationFlags,
  ) {
    const plan = async () => {
      const existing = flags['if-not-exists'] ? await this.existing(kind, batches, flags) : []
      const missing = batches.filter(({request}) => !existing.some(({preview}) => preview.name === request.name))
      const siblings = existing.map(({preview}) => preview)
      const checked = missing.length === 0 ? ok([]) : await planGuests(await this.pve(), kind, missing, siblings)
      return {existing, missing, checked}
    }
    const first = await plan()
    // Another client may have created one of the guests since `existing` has checked.
    const isLate = first.checked.isErr() && first.checked.error.kind === 'already-exists' && flags['if-not-exists']
    return isLate ? plan() : first
  }

  /** Adds what all guests of the command share: SSH access, the default key, and flags. */
  private async completeRequests<R extends GuestCreateRequest>(
    orders: GuestCreateRequests<R>['orders'],
    flags: CreationFlags,
  ): Promise<GuestBatch<R>[]> {
    const allowDuplicate = flags['allow-duplicate']
    const defaultKey = flags['no-ssh-key'] ? 'declined' : await readDefaultKey(this.environment.home)
    const ssh = await nodeShellOf(this)
    return orders.map((order) => ({
      ...order,
      request: {
        ...order.request,
        ...(!order.request.rootLogin && {ssh}),
        refuseRootOptions: flags.file !== undefined && !flags['allow-root-options'],
        allowDuplicate,
        replace: flags.replace,
        defaultKey: keyWithUserData(defaultKey, order.request.firstBoot?.userData),
        detach: !flags.wait,
        finishCommand: this.finishCommand(),
      },
    }))
  }

  /** The typed command with `--if-not-exists`. Undefined if it reads stdin, or if a pair or URL may contain a secret. */
  private finishCommand(): Advice | undefined {
    if (this.argv.some((word) => /=|:\/\/|^--?$|-stdin$/.test(word))) return undefined
    const typed = this.argv.filter((word) => word !== '--if-not-exists')
    return homelab`proxmox ${topicOf(this.guestType)} create ${typed} --if-not-exists`
  }

  /** Warns if sibling guests all share one node, and other nodes were rejected. */
  private async warnIfNotSpread(plans: readonly GuestCreatePlan[]): Promise<void> {
    const [first, ...others] = plans
      .filter(({guest}) => guest.request.hasSiblings)
      .map(({preview}) => preview.placement)
    if (first === undefined || first.rejected.length === 0) return
    const shareNode = others.length > 0 && others.every(({node}) => node === first.node)
    if (shareNode) await this.warning(`all guests are placed ${placementLines(first)[0]}`)
  }

  /** Applies or previews the plans, and adds each guest's address. For a single new guest, suggests the next command. */
  private async applyPlans(
    plans: readonly NewOrExistingPlan[],
    firstRequest: GuestCreateRequest | undefined,
    several: boolean,
    flags: CreationFlags,
  ): Promise<GuestCreateOutput> {
    const allowDuplicate = flags['allow-duplicate']
    const what = several ? `${plans.length} ${guestNoun(this.guestType)}s` : (firstRequest?.name ?? '')
    const pve = await this.pve()
    let nextCommand: Advice | undefined
    const withAddress = (plan: NewOrExistingPlan) => ({
      ...plan,
      apply: (options: ApplyOptions) =>
        plan.apply(options).map(async (guest) => {
          if (guest.changed && !flags.wait) return guest
          const hasRootKey = 'parameters' in plan.preview && 'ssh-public-keys' in plan.preview.parameters
          const {address, needsAgent, next} = await accessTo(pve, guest, firstRequest?.waitFor ?? [], hasRootKey)
          if (guest.changed && needsAgent === true) options.onWarning?.(`${nameOf(guest)} ${NO_ADDRESS}`)
          const target = allowDuplicate ? guest.vmid : nameOf(guest)
          if (guest.changed && next !== undefined)
            nextCommand ??= homelab`proxmox ${topicOf(guest.type)} ${next} ${target}`
          return {...guest, ...defined({address})}
        }),
    })
    const result = await runChanges(this, plannedTogether(plans.map(withAddress), nameOf, several), flags, {
      progress: `create ${what}`,
      planned: (preview) => {
        if (!('source' in preview)) return existingPreviewText(preview)

        const index = plans.findIndex((plan) => plan.preview === preview)
        const text = newGuestText('would create', plans[index]!.guest!, terminalWidth(this.runtime.stdout))
        return index === 0 ? text : `\n${text}`
      },
      done: createdText,
      ...(allowDuplicate && {nameKey: 'vmid'}),
    })
    if (nextCommand === undefined || several) return result
    await this.printNow(result)
    this.note(prose`next: ${nextCommand}`)
    return result
  }

  /** Prints the choices that were made for a guest. */
  private announce(preview: ExistingGuest | GuestPreview, several: boolean): void {
    const prefix = several ? `${nameOf(preview)}: ` : ''
    const [reason, ...storages] = 'placement' in preview ? placementLines(preview.placement) : []
    if (reason !== undefined) this.detail(prefix + reason)
    for (const line of [...storages, ...(preview.notes ?? [])]) this.note(prose`${prefix}${line}`)
  }

  /** Plans to complete or start guests that already exist, if necessary. */
  private async existing<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    batches: readonly GuestBatch<R>[],
    flags: CreationFlags,
  ): Promise<ExistingPlan[]> {
    if (!flags.wait && batches.some(({request}) => request.waitFor.length > 0))
      this.fail('usage', '--no-wait contradicts --wait-for', {hint: 'leave one of them out'})
    const guests = await this.use(ExistingGuests)
    const options = applyOptions(this, flags)
    const found = await Promise.all(
      batches.map(({request}) => this.unwrap(guests.plan(this.guestType, expectedBy(kind, request), options))),
    )
    return found.filter((plan) => plan !== undefined)
  }
}
