import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {failAsync, type Failure} from '../../../domain/failure.js'
import type {Unfinished} from '../../../domain/guest-config/origin.js'
import {vmidIn, type Guest, type GuestType} from '../../../domain/guest.js'
import {isOn} from '../../../domain/resource/fields.js'
import type {Change} from '../../../domain/resource/resource.js'
import {Secret} from '../../../domain/text/secret.js'
import type {Pve} from '../../../repositories/pve.js'
import {CONTAINERS} from '../../create/container.js'
import {planGuests, type GuestCreatePlan} from '../../create/create.js'
import {ExistingGuests, expectedBy, type Expected} from '../../create/existing.js'
import {findTemplate} from '../../create/find-template.js'
import {VmidPicker} from '../../create/free-vmid.js'
import type {GuestKind} from '../../create/kind.js'
import type {GuestPreview} from '../../create/report.js'
import type {GuestCreateRequest, VmCreateRequest} from '../../create/request.js'
import {VMS} from '../../create/vm.js'
import {Inventory} from '../../lookup/inventory.js'
import type {MissingSource, PlanContext, WriteContext} from '../kind.js'
import {readState} from './read.js'
import {withContainerDevices, withVmDevices} from './request.js'

/** The request for a guest, bound to the service for its type. */
interface PreparedRequest {
  readonly pve: Pve
  readonly request: GuestCreateRequest
  /** Set if the guest is a VM. */
  readonly vm?: VmCreateRequest
  readonly expected: Expected
  plan(): ResultAsync<GuestCreatePlan, Failure>
}

/** Failures that may be resolved once the run has created another resource. */
const MISSING = new Set<Failure['kind']>(['no-capacity', 'not-found', 'refused'])

/**
 * Checks the creation of a guest from a template, an image or another source. Returns undefined if the checks need a
 * resource that the same run creates first, and the name of a template that has to be built.
 * Fails like the checks of `vm create` and `lxc create`, e.g. with `usage`, `not-found`, `already-exists` or
 * `no-capacity`.
 */
export function previewFromSource(
  change: Change,
  context: PlanContext,
): ResultAsync<GuestPreview | {readonly builds: string} | undefined, Failure> {
  // Secrets are not read for a plan, but a password gives a VM a cloud-init drive.
  const password = change.desired.secrets.length === 0 ? undefined : new Secret('not read yet')
  return safeTry(async function* () {
    const prepared = yield* prepareRequest(change, password, context)
    const planned = await prepared.plan()
    if (planned.isOk()) return ok(planned.value.preview)

    const needs = [prepared.request, change.settings]
    const missing = yield* missingSource(prepared)
    if (missing === undefined) return waitsForOthers(planned.error, needs, context) ? ok(undefined) : err(planned.error)

    // No storage or bridge of this run brings a VM template.
    const guests = context.changes.filter((other) => other !== change && other.kind === 'vm')
    if (waitsForOthers(missing.notFound, needs, {...context, changes: guests})) return ok(undefined)
    if (context.templates === undefined) return err(missing.notFound)

    const checked = await context.templates.check(missing)
    if (checked.isErr() && !buildWaitsForOthers(checked.error, needs, context)) return err(checked.error)
    return ok({builds: String(missing.notFound.details?.template)})
  })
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
function buildWaitsForOthers(cause: Failure, needs: unknown, context: PlanContext): boolean {
  if (cause.details?.template !== undefined) return false
  if (cause.details?.reason !== 'storage-content') return waitsForOthers(cause, needs, context)
  return context.changes.some(
    ({kind, settings}) => kind === 'storage' && /\bimport\b/.test(String(settings['content'])),
  )
}

const isVm = (request: GuestCreateRequest): request is VmCreateRequest => 'hardware' in request

/**
 * Creates a guest as `vm create` or `lxc create` does, but leaves it stopped and marked as unfinished. Returns its
 * VMID.
 * Fails like `previewFromSource`, or with the failure of a creation step, such as `task-failed`.
 */
export function createFromSource(change: Change, context: WriteContext): ResultAsync<number, Failure> {
  const prepare = () => prepareRequest(change, passwordOf(change, context), context)
  return safeTry(async function* () {
    const prepared = yield* prepare()
    let planned = await prepared.plan()
    const missing = planned.isErr() ? yield* missingSource(prepared) : undefined
    if (missing !== undefined && context.templates !== undefined) {
      yield* context.templates.build(missing)
      planned = await (yield* prepare()).plan()
    }

    const {vmid} = yield* (yield* planned).apply(context.wait)
    return ok(vmid)
  })
}

/**
 * Repeats the steps of `createFromSource` that follow its first request. Fails with `conflict` if the guest was created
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
export function creationServices({described = [], reader}: PlanContext): Pve {
  const pve = reader.pve.fresh()
  // Reserve the VMIDs of guests with `absent: true` too. Otherwise their files would refer to the new guest.
  const guests = described.filter(({kind}) => kind === 'vm' || kind === 'lxc')
  const vmids = compact(guests.map(({id}) => vmidIn(id)))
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

function prepareRequest(
  {desired}: Change,
  password: Secret | undefined,
  context: PlanContext,
): ResultAsync<PreparedRequest, Failure> {
  const pve = creationServices(context)
  const bind = <R extends GuestCreateRequest>(kind: GuestKind<R>, built: R): PreparedRequest => {
    const request = {
      ...built,
      refuseRootOptions: context.refuseRootOptions,
      handover: {set: context.set},
      becomesTemplate: isOn(desired.document['isTemplate']),
    }
    return {
      pve,
      request,
      ...(isVm(request) && {vm: request}),
      expected: expectedBy(kind, request),
      plan: () =>
        planGuests(pve, kind, [{request}]).andThen(([plan]) =>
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
