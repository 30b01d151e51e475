import {err, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import pLimit from 'p-limit'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {failAsync, type Failure} from '../../../domain/failure.js'
import {comparableAddress, configuredAddresses} from '../../../domain/guest-config/static-addresses.js'
import {vmidIn, type Guest, type GuestType} from '../../../domain/guest.js'
import type {Unfinished} from '../../../domain/guest/origin.js'
import type {LeavingGuest} from '../../../domain/placement/planned-guest.js'
import {isOn} from '../../../domain/resource/fields.js'
import {byName} from '../../../domain/resource/format.js'
import {hasSource} from '../../../domain/resource/guest/creation-fields.js'
import {keyOf, resourceTitle, type Change} from '../../../domain/resource/resource.js'
import type {Prose} from '../../../domain/text/advice.js'
import {Secret} from '../../../domain/text/secret.js'
import type {Pve} from '../../../repositories/pve.js'
import {checkTogether, type NamedBatch} from '../../create/checks.js'
import {CONTAINERS} from '../../create/container.js'
import {planGuests, type GuestCreatePlan} from '../../create/create.js'
import {ExistingGuests, expectedBy, type Expected} from '../../create/existing.js'
import {findTemplate} from '../../create/find-template.js'
import {VmidPicker} from '../../create/free-vmid.js'
import type {GuestKind, NumberedGuest} from '../../create/kind.js'
import type {GuestPreview} from '../../create/report.js'
import type {ContainerCreateRequest, GuestCreateRequest, VmCreateRequest} from '../../create/request.js'
import {VMS} from '../../create/vm.js'
import {Inventory} from '../../lookup/inventory.js'
import type {MissingSource, PlanContext, WriteContext} from '../kind.js'
import {isGuest} from '../kinds/checks.js'
import {loginWarnings} from './login.js'
import {madeFrom} from './made-from.js'
import {readState} from './read.js'
import {withContainerDevices, withVmDevices} from './request.js'

/** The request for a guest, bound to the service for its type. */
interface PreparedRequest {
  readonly pve: Pve
  readonly request: ContainerCreateRequest | VmCreateRequest
  /** Set if the guest is a VM. */
  readonly vm?: VmCreateRequest
  readonly expected: Expected
  /** Its static IP and MAC addresses. */
  readonly addresses: readonly string[]
  plan(earlier?: readonly NumberedGuest[]): ResultAsync<GuestCreatePlan, Failure>
}

/** A creation that can only be planned after other changes of the same run. */
interface DeferredCreation {
  /** The template that has to be built first. */
  readonly builds?: string
  readonly warnings: readonly Prose[]
}

/** Failures that may be resolved once the run has created another resource. */
const MISSING = new Set<Failure['kind']>(['no-capacity', 'not-found', 'refused'])

type Preview = ResultAsync<DeferredCreation | GuestPreview, Failure>

/** The previews of one plan. Use it through `reader.once`. */
const previewCache = () => new Map<Change, Preview>()

/**
 * Checks the creation of a guest from a template, an image or another source. All such guests of a plan are placed one
 * after the other, as `CreationPlanner` does.
 * Fails like the checks of `vm create` and `lxc create`, e.g. with `usage`, `not-found`, `already-exists` or
 * `no-capacity`.
 */
export function previewFromSource(change: Change, context: PlanContext): Preview {
  const previews = context.reader.once(previewCache)
  if (previews.size === 0) {
    const creations = context.changes.filter(
      (other) => isGuest(other) && other.action === 'create' && hasSource(other.desired.document),
    )
    const [pve, earlier, inTurn] = [creationServices(context), [] as NumberedGuest[], pLimit(1)]
    for (const next of creations.toSorted((a, b) => byName(b.kind, a.kind) || byName(a.id, b.id))) {
      previews.set(next, new ResultAsync(inTurn(async () => previewAfter(earlier, next, context, pve))))
    }
  }

  return previews.get(change) ?? previewAfter([], change, context, creationServices(context))
}

/** @param earlier the guests that are placed already. This one is added */
function previewAfter(earlier: NumberedGuest[], change: Change, context: PlanContext, pve: Pve): Preview {
  // Secrets are not read for a plan, but a password gives a VM a cloud-init drive.
  const password = change.desired.secrets.length === 0 ? undefined : new Secret('not read yet')
  return safeTry<DeferredCreation | GuestPreview, Failure>(async function* () {
    const checkable = withoutNewPool(change, context)
    const prepared = yield* prepareRequest(checkable, password, context, pve)
    const planned = await prepared.plan(earlier)
    if (planned.isOk()) {
      earlier.push(planned.value.guest)
      const {notes = [], ...preview} = planned.value.preview
      const holders = holdersOf(planned.value, context).map(({present}) => resourceTitle(present!))
      return ok({
        ...preview,
        notes: [...holders.map((title) => `${title} is deleted first, because it has the address`), ...notes],
      })
    }

    const deferred = {warnings: await loginWarnings(prepared.request, change, context)}
    // The login may get its privileges through the new pool.
    if (checkable !== change && planned.error.kind === 'permission') return ok(deferred)

    const needs = [prepared.request, change.settings]
    const missing = yield* missingSource(prepared)
    if (missing === undefined) return waitsForOthers(planned.error, needs, context) ? ok(deferred) : err(planned.error)

    // No storage or bridge of this run brings a VM template.
    const guests = context.changes.filter((other) => other !== change && other.kind === 'vm')
    if (waitsForOthers(missing.notFound, needs, {...context, changes: guests})) return ok(deferred)
    if (context.templates === undefined) return err(missing.notFound)

    const checked = await context.templates.check(missing)
    if (checked.isErr() && !buildWaitsForOthers(checked.error, needs, context)) return err(checked.error)
    return ok({...deferred, builds: String(missing.notFound.details?.template)})
  })
}

/** Leaves out a pool that the same run creates, so that all other checks can be made. */
function withoutNewPool(change: Change, {changes}: PlanContext): Change {
  const {pool, ...document} = change.desired.document
  const isNew = changes.some(({action, id, kind}) => action === 'create' && kind === 'pool' && id === pool)
  return isNew ? {...change, desired: {...change.desired, document}} : change
}

/** Searches for the template by itself, because the plan may have failed earlier, on a storage that comes later. */
function missingSource({pve, vm}: PreparedRequest): ResultAsync<MissingSource | undefined, Failure> {
  if (vm?.source.kind !== 'template') return okAsync(undefined)

  const {template} = vm.source
  return pve
    .repository(Inventory)
    .current({type: 'qemu'})
    .map(({guests}) => {
      const found = findTemplate(guests, 'qemu', template)
      return found.isErr() && found.error.kind === 'not-found' ? {pve, request: vm, notFound: found.error} : undefined
    })
}

/** Like `waitsForOthers`, for the failure to plan the build of a template. */
export function buildWaitsForOthers(cause: Failure, needs: unknown, context: PlanContext): boolean {
  if (cause.details?.template !== undefined) return false
  if (cause.details?.reason !== 'storage-content') return waitsForOthers(cause, needs, context)
  return context.changes.some(
    ({kind, settings}) => kind === 'storage' && /\bimport\b/.test(String(settings['content'])),
  )
}

const isVm = (request: GuestCreateRequest): request is VmCreateRequest => 'hardware' in request

/** Plans new guests one after the other, each as if the earlier ones existed, as `vm create --count` does. */
export class CreationPlanner {
  private readonly pve: Pve
  private readonly guests: NumberedGuest[] = []
  private readonly batches: NamedBatch<GuestCreateRequest>[] = []

  constructor(private readonly context: WriteContext) {
    this.pve = creationServices(context)
  }

  /**
   * Builds a missing template. The plan creates the guest as `vm create` or `lxc create` does, but leaves it stopped and
   * marked as unfinished. Fails like `previewFromSource` and `template build`.
   */
  plan(change: Change): ResultAsync<GuestCreatePlan, Failure> {
    const {batches, context, guests, pve} = this
    return safeTry(async function* () {
      const prepared = yield* prepareRequest(change, passwordOf(change, context), context, pve)
      const {addresses, request} = prepared
      batches.push({request, addresses, names: [request.name]})
      yield* checkTogether(batches)

      let planned = await prepared.plan(guests)
      const missing = planned.isErr() ? yield* missingSource(prepared) : undefined
      if (missing !== undefined && context.templates !== undefined) {
        yield* context.templates.build(missing)
        planned = await prepared.plan(guests)
      }

      return planned.andTee(({guest}) => guests.push(guest)).mapErr((cause) => withPlanHint(cause, change, context))
    })
  }
}

/** The usual hints are for a node that the user has named. */
function withPlanHint(cause: Failure, {desired}: Change, {plannedNodes}: PlanContext): Failure {
  const isChosen = (desired.document['node'] ?? 'auto') === 'auto' && plannedNodes?.has(keyOf(desired)) === true
  const isAboutNode = ['no-capacity', 'node-offline', 'refused'].includes(cause.kind)
  return isChosen && isAboutNode ? {...cause, hint: 'The cluster has changed since the plan was made'} : cause
}

/**
 * Repeats the steps of a creation that follow its first request. Fails with `conflict` if the guest was created
 * from another source, or with the failure of a step.
 */
export function resumeFromSource(
  guest: Guest,
  mark: Unfinished,
  change: Change,
  context: WriteContext,
): ResultAsync<unknown, Failure> {
  const existing = context.reader.pve.service(ExistingGuests)
  return safeTry(async function* () {
    const {expected} = yield* prepareRequest(change, passwordOf(change, context), context)
    const {config} = yield* readState(context.reader, guest)
    const plan = yield* existing.resume(guest, mark, {...expected, settings: undefined}, config)
    return plan.apply(context.wait)
  })
}

/** Returns fresh services, because those of the plan have cached the bridges and the VMIDs that they suggested. */
export function creationServices({changes, described = [], reader}: PlanContext): Pve {
  const pve = reader.pve.fresh()
  // Reserve the VMIDs of guests with `absent: true` too. Otherwise their files would refer to the new guest.
  const guests = described.filter(({kind}) => kind === 'vm' || kind === 'lxc')
  const changed = changes.filter(isGuest).map(({desired}) => String(desired.document['vmid']))
  const vmids = compact([...guests.map(({id}) => id), ...changed].map((id) => vmidIn(id)))
  const picker = pve.service(VmidPicker)
  picker.reserve(vmids)
  picker.shareHistoryWith(reader.pve)
  return pve
}

/**
 * True if a check has failed because something is missing, and the same run creates or changes something that the guest needs.
 * @param needs data that contains the names of those things
 */
export function waitsForOthers(cause: Failure, needs: unknown, {changes}: PlanContext): boolean {
  const words = new Set(JSON.stringify(needs).split(/[^\w./-]+/))
  const isNeeded = ({action, desired: {document}, id, kind}: Change): boolean => {
    if (action === 'delete') return false
    // A guest can use a storage without naming it, so any storage change may be relevant.
    if (kind === 'storage') return true
    if ((kind === 'vm' || kind === 'lxc') && !isOn(document['isTemplate'])) return false
    return words.has(id) || words.has(String(document['name']))
  }

  // A container template that does not exist yet is mistaken for a template file, which cannot have linked clones.
  const isMissing = MISSING.has(cause.kind) || cause.details?.field === 'linked'
  return isMissing && changes.some(isNeeded)
}

export const typeOf = ({kind}: Change): GuestType => (kind === 'vm' ? 'qemu' : 'lxc')

/** The password for a guest that is being created or finished. */
export function passwordOf(change: Change, {secretsOf}: WriteContext): Secret | undefined {
  const [password] = Object.values(secretsOf({...change, secrets: change.desired.secrets}))
  return password === undefined ? undefined : new Secret(password)
}

/** The guest that a new one replaces, and those that have its addresses and are deleted by the same plan. */
function leavingFor({id}: Change, addresses: readonly string[], {changes}: PlanContext): LeavingGuest[] {
  const wanted = new Set(addresses.map(comparableAddress))
  const isHolder = (other: Change) =>
    configuredAddresses(typeOf(other), other.settings).some((address) => wanted.has(comparableAddress(address)))
  return changes
    .filter(
      (other) =>
        isGuest(other) && (other.action === 'replace' ? other.id === id : other.action === 'delete' && isHolder(other)),
    )
    .map((other) => ({vmid: Number(other.id), config: other.present?.settings ?? {}}))
}

function holdersOf({guest}: GuestCreatePlan, {changes}: PlanContext): Change[] {
  const vmids = guest.request.leaving?.map(({vmid}) => String(vmid)) ?? []
  return changes.filter((change) => isGuest(change) && change.action === 'delete' && vmids.includes(change.id))
}

/** Deletes the guests that have the addresses of a new one. All other deletions follow the creations. */
export function deleteHolders(plan: GuestCreatePlan, context: WriteContext): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const holder of holdersOf(plan, context)) yield* context.writeEarly(holder)
    return ok()
  })
}

/** Builds the request of the create command for a file. Fails with `usage` or `not-found` for its values. */
export function prepareRequest(
  change: Change,
  password: Secret | undefined,
  context: PlanContext,
  pve = creationServices(context),
): ResultAsync<PreparedRequest, Failure> {
  const desired = {...change.desired, ...defined({userData: context.userDataOf?.(change.desired)})}
  const node = context.plannedNodes?.get(keyOf(desired))
  const bind = <R extends PreparedRequest['request']>(kind: GuestKind<R>, built: R): PreparedRequest => {
    const request = {
      ...built,
      ...defined({node}),
      refuseRootOptions: context.refuseRootOptions,
      handover: {set: context.set, made: madeFrom(built.source, desired), replaces: desired.replaces},
      leaving: leavingFor(change, kind.addresses(built), context),
      becomesTemplate: isOn(desired.document['isTemplate']),
    }
    return {
      pve,
      request,
      ...(isVm(request) && {vm: request}),
      expected: expectedBy(kind, request),
      addresses: kind.addresses(request),
      plan: (earlier) =>
        planGuests(pve, kind, [{request}], [], earlier).andThen(([plan]) =>
          plan === undefined ? failAsync('unexpected', 'no guest was planned') : okAsync(plan),
        ),
    }
  }

  return safeTry(async function* () {
    const request = yield* (
      context.guestRequest?.(desired, password) ??
      failAsync('usage', 'guests cannot be created from a template or an image here')
    )
    if ('hardware' in request) return withVmDevices(request, desired).map((all) => bind(VMS, all))

    const resources = yield* pve.repository(Inventory).current({type: 'lxc'})
    const isClone = CONTAINERS.templateToClone?.(request, resources) !== undefined
    return withContainerDevices(request, desired, isClone).map((all) => bind(CONTAINERS, all))
  })
}
