import {ok, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {keyWithSetup, keyWithUserData} from '../../domain/create/access-defaults.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestNameOrId, guestNoun, commandTopic} from '../../domain/guest.js'
import {homelab, prose, type Advice, type Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {shareAdvice} from '../../domain/text/shared-advice.js'
import {accessTo} from '../../services/create/access.js'
import {singleGuests} from '../../services/create/batch.js'
import {planGuests} from '../../services/create/create.js'
import {ExistingGuests, expectedBy, type ExistingGuest} from '../../services/create/existing.js'
import type {GuestKind, NumberedGuest} from '../../services/create/kind.js'
import type {CreatedGuest, GuestPreview} from '../../services/create/report.js'
import type {GuestBatch, GuestCreateRequest} from '../../services/create/request.js'
import {Inventory} from '../../services/lookup/inventory.js'
import type {Plan} from '../../services/operation/plan.js'
import type {Typed} from '../ask-missing.js'
import {BaseCommand} from '../base-command.js'
import {runChanges, applyOptions, plannedTogether, type ChangeOutput} from '../change.js'
import {createNodeShell} from '../node/node-shell.js'
import {terminalWidth} from '../output/wrap.js'
import {readDefaultKey} from '../process/ssh-keys.js'
import type {Answers, Question} from '../terminal/questions.js'
import {createdText, existingPreviewText, placementLines} from './created-text.js'
import type {CreationFlags} from './guest-options.js'
import {newGuestText} from './preview-text.js'
import type {GuestCreateInput, GuestBatches} from './read.js'

function noAddressWarning(names: readonly string[]): string {
  const [has, address] = names.length === 1 ? ['has', 'its DHCP address'] : ['have', 'their DHCP addresses']
  return `${names.toSorted(naturalOrder).join(', ')} ${has} no guest agent, so "vm ssh" cannot find ${address}. To avoid that, use --ip, --user-data, or a template from "template build"`
}

/** The plan for one guest of the command. Only a new one has `guest`. */
export type NewOrExistingPlan = Plan<ExistingGuest | GuestPreview, CreatedGuest | ExistingGuest> & {
  readonly guest?: NumberedGuest
}

/** The JSON output of `vm create` and `lxc create`. */
export type GuestCreateOutput = ChangeOutput<ExistingGuest | GuestPreview, CreatedGuest | ExistingGuest>

interface PlanOutcome<R> {
  readonly plans: Result<NewOrExistingPlan[], Failure>
  /** All batches, except those whose guest `--if-not-exists` has found. */
  readonly newBatches: readonly GuestBatch<R>[]
}

/** Base of commands that create guests. Their `run` reads the requests, and then calls `plan` and `apply`. */
export abstract class GuestCreateCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags

  /** What to suggest once the guest is created, such as `vm ssh`. */
  private nextCommand: Advice | undefined
  /** The new VMs that cannot report their addresses. */
  private readonly withoutAddress: string[] = []

  /**
   * Asks questions only if the command line has no source for the guest, and no file or class that could provide one.
   */
  protected override async questions({args, flags}: Typed): Promise<readonly Question[]> {
    const has = (name: string): boolean => flags[name] !== undefined && flags[name] !== false
    const hasSource = args['template'] !== undefined || ['class', 'empty', 'file', 'image', 'iso', 'oci'].some(has)
    if (hasSource) return []

    const settings = await this.settings()
    const pve = await this.pve()
    const [{creationQuestions}, {summarizeCluster, loadWizardContext}] = await Promise.all([
      import('./questions.js'),
      import('./wizard-context.js'),
    ])
    const wizard = await this.unwrap(loadWizardContext(this.guestType, settings, pve, this.environment))
    this.note(summarizeCluster(wizard.resources))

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

  /** Adds what all guests of the command share: SSH access, the default key, and flags. */
  protected async completeRequests<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    {batches, several}: GuestBatches<R>,
    flags: CreationFlags,
  ): Promise<GuestBatches<R>> {
    const defaultKey = flags['no-ssh-key'] ? 'declined' : await readDefaultKey(this.environment.home)
    const ssh = await createNodeShell(this)
    const complete = (request: R): R => ({
      ...request,
      ...(!request.rootLogin && {ssh}),
      refuseRootOptions: flags.file !== undefined && !flags['allow-root-options'],
      allowDuplicate: flags['allow-duplicate'],
      replace: flags.replace,
      defaultKey: keyWithUserData(
        keyWithSetup(defaultKey, request.setupScript !== undefined),
        request.firstBoot?.userData,
      ),
      detach: !flags.wait,
      finishCommand: this.finishCommand(),
    })

    const completed = batches.map((batch) => ({...batch, request: complete(batch.request)}))
    if (!flags['if-not-exists']) return {batches: completed, several}

    // Some guests of a batch may exist and others not.
    return {batches: completed.flatMap((batch) => this.unwrap(singleGuests(kind, batch))), several}
  }

  /** Makes one plan for each guest, without changing the cluster. */
  protected async plan<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    {batches}: GuestBatches<R>,
    flags: CreationFlags,
  ): Promise<PlanOutcome<R>> {
    if (!flags['if-not-exists']) return {plans: await planGuests(await this.pve(), kind, batches), newBatches: batches}

    const first = await this.planIfNotExists(kind, batches, flags)
    // Another client may have created one of the guests just after the search for it.
    const lostRace = first.plans.isErr() && first.plans.error.kind === 'already-exists'
    return lostRace ? this.planIfNotExists(kind, batches, flags) : first
  }

  /** Applies or previews the plans, and adds each guest's address. For a single new guest, suggests the next command. */
  protected async apply(
    plans: readonly NewOrExistingPlan[],
    {batches, several}: GuestBatches<GuestCreateRequest>,
    flags: CreationFlags,
  ): Promise<GuestCreateOutput> {
    if (!flags['dry-run'] && !flags['print-native']) this.announce(plans, several)

    await this.warnIfNotSpread(plans)

    const {name = '', waitFor = []} = batches[0]?.request ?? {}
    const what = several ? `${plans.length} ${guestNoun(this.guestType)}s` : name
    const withAddresses = plans.map((plan) => this.withAddress(plan, waitFor, flags))
    const result = await runChanges(this, plannedTogether(withAddresses, guestNameOrId, several), flags, {
      progress: `create ${what}`,
      planned: (preview) => this.previewText(preview, plans),
      begun: ({preview}) =>
        `${'source' in preview ? 'create' : 'complete'} ${guestNameOrId(preview)} on ${preview.node}`,
      done: createdText,
      ...(flags['allow-duplicate'] && {nameKey: 'vmid'}),
    })

    if (this.withoutAddress.length > 0) await this.warning(noAddressWarning(this.withoutAddress))

    const {stderr, stdout} = this.runtime
    if (this.nextCommand !== undefined && !several && this.format === 'table' && stdout.isTTY && stderr.isTTY) {
      await this.printNow(result)
      this.note(prose`next: ${this.nextCommand}`)
    }

    return result
  }

  /** The typed command with `--if-not-exists`. Undefined if it reads stdin, or if a pair or URL may contain a secret. */
  private finishCommand(): Advice | undefined {
    if (this.argv.some((word) => /=|:\/\/|^--?$|-stdin$/.test(word))) return undefined

    const typed = this.argv.filter((word) => word !== '--if-not-exists')
    return homelab`proxmox ${commandTopic(this.guestType)} create ${typed} --if-not-exists`
  }

  /** Plans to complete or start the guests that exist, and to create the others. Each batch must be a single guest. */
  private async planIfNotExists<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    batches: readonly GuestBatch<R>[],
    flags: CreationFlags,
  ): Promise<PlanOutcome<R>> {
    if (!flags.wait && batches.some(({request}) => request.waitFor.length > 0)) {
      this.fail('usage', '--no-wait contradicts --wait-for', {hint: 'leave one of them out'})
    }

    const guests = await this.use(ExistingGuests)
    const waitOptions = applyOptions(this, flags)
    const found = await Promise.all(
      batches.map(({request}) => this.unwrap(guests.plan(this.guestType, expectedBy(kind, request), waitOptions))),
    )
    const existingPlans = compact(found)

    const siblings = existingPlans.map(({preview}) => preview)
    const newBatches = batches.filter(({request}) => !siblings.some(({name}) => name === request.name))
    if (newBatches.length === 0) return {plans: ok(existingPlans), newBatches}

    const planned = await planGuests(await this.pve(), kind, newBatches, siblings)
    if (planned.isErr()) return {plans: planned, newBatches}

    const newPlans = planned.value.map((plan, index): NewOrExistingPlan => {
      const {request} = newBatches[index]!
      return {
        ...plan,
        apply: (options) =>
          guests.orExisting(() => plan.apply(options), this.guestType, expectedBy(kind, request), options),
      }
    })
    return {plans: ok([...existingPlans, ...newPlans]), newBatches}
  }

  /** Prints the choices that were made for the guests, each once. */
  private announce(plans: readonly NewOrExistingPlan[], several: boolean): void {
    const choices: [name: string, text: Prose][] = []
    for (const {preview} of plans) {
      const name = guestNameOrId(preview)
      const [reason, ...storages] = 'placement' in preview ? placementLines(preview.placement) : []
      if (reason !== undefined) this.detail(several ? `${name}: ${reason}` : reason)

      for (const text of [...storages, ...(preview.notes ?? [])]) choices.push([name, text])
    }

    for (const {subjects, text} of shareAdvice(choices)) {
      this.note(subjects.length === plans.length ? text : prose`${subjects.join(', ')}: ${text}`)
    }
  }

  /** Warns if sibling guests all share one node, and other nodes were rejected. */
  private async warnIfNotSpread(plans: readonly NewOrExistingPlan[]): Promise<void> {
    const newGuests = compact(plans.map(({guest}) => guest))
    const [first, ...others] = newGuests.filter(({request}) => request.hasSiblings).map(({placement}) => placement)
    if (first === undefined || first.rejected.length === 0) return

    const shareNode = others.length > 0 && others.every(({node}) => node === first.node)
    if (shareNode) await this.warning(`all guests are placed ${placementLines(first)[0]}`)
  }

  /** Extends a plan by a last step, which finds the guest's address and the command to run next. */
  private withAddress(
    plan: NewOrExistingPlan,
    waitFor: GuestCreateRequest['waitFor'],
    flags: CreationFlags,
  ): NewOrExistingPlan {
    const hasRootKey = 'parameters' in plan.preview && 'ssh-public-keys' in plan.preview.parameters
    const addAddress = async (guest: CreatedGuest | ExistingGuest) => {
      if (guest.changed && !flags.wait) return guest

      const {address, needsAgent, next} = await accessTo(await this.pve(), guest, waitFor, hasRootKey)
      if (guest.changed && needsAgent) this.withoutAddress.push(guestNameOrId(guest))
      if (guest.changed && next !== undefined) {
        const target = flags['allow-duplicate'] ? guest.vmid : guestNameOrId(guest)
        this.nextCommand ??= homelab`proxmox ${commandTopic(guest.type)} ${next} ${target}`
      }

      return {...guest, ...defined({address})}
    }

    return {...plan, apply: (options) => plan.apply(options).map(addAddress)}
  }

  private previewText(preview: ExistingGuest | GuestPreview, plans: readonly NewOrExistingPlan[]): string {
    if (!('source' in preview)) return existingPreviewText(preview)

    const index = plans.findIndex((plan) => plan.preview === preview)
    const text = newGuestText('would create', plans[index]!.guest!, terminalWidth(this.runtime.stdout))
    return index === 0 ? text : `\n${text}`
  }
}
