import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {creationOn} from '../../domain/create/defaults.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {parseImage} from '../../domain/file/image.js'
import {guestLabel} from '../../domain/guest.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {until} from '../../domain/time/until.js'
import type {Pve} from '../../repositories/pve.js'
import {Visibility} from '../access/visibility.js'
import {planGuests, type GuestCreatePlan} from '../create/create.js'
import {checkDiskSize} from '../create/from-template.js'
import type {GuestBatch, VmCreateRequest} from '../create/request.js'
import {VMS} from '../create/vm.js'
import {Inventory} from '../lookup/inventory.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {TEMPLATE_DISK_BYTES, TemplateBuildService, templateLayers, type TemplatePlan} from './build.js'
import {PublishedChecksums} from './checksum.js'
import {unfinishedBuilds, type Builder} from './unfinished-builds.js'

/** The build of a template, and the VMs that wait for it. Their settings are planned as if they used its image. */
export type MissingTemplatePlan = TemplatePlan & {readonly clones: readonly GuestCreatePlan['guest'][]}

/** The customary VMIDs of templates. A low VMID could be one that the user's script asks for next. */
const TEMPLATE_VMIDS = {first: 9000, last: 9999}
const BUILD_POLL_MS = 2000

/** A template that `vm create` did not find, and that has the name of an image in the catalog. */
interface MissingTemplate {
  readonly image: CloudImage
  /** The VMs to create from it. */
  readonly batch: GuestBatch<VmCreateRequest>
  readonly builder: Builder
  /** See `FirstBoot`. */
  readonly agentTimeoutMs: number | undefined
}

/** Fails with `notFound` if the name belongs to another guest, or if the template may only be offline or hidden. */
export function confirmMissing(
  pve: Pve,
  {builder, image: {name}}: MissingTemplate,
  notFound: Failure,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const {guests} = yield* pve.repository(Inventory).current({})
    const namesakes = guests.filter((guest) => guest.name === name && !(guest.template && guest.type === 'qemu'))
    if (namesakes.length > (await unfinishedBuilds(pve, name, builder, guests)).length) return err(notFound)

    const unsure = (reason: string): Failure => ({
      ...notFound,
      hint: prose`${reason}. To build it anyway: ${homelab`proxmox template build ${name}`}`,
    })
    const offline = namelessHint(guests, 'qemu')
    if (offline !== undefined) return err(unsure(`It may be on an offline node. ${offline}`))

    const hidden = unsure('It may be hidden from this login, which lacks VM.Audit on /vms')
    const confirmed = pve.service(Visibility).confirmAbsence(notFound, 'guests')
    return confirmed.mapErr((failed) => (failed.kind === 'permission' ? hidden : failed))
  })
}

/** Waits while another command builds the template. Returns whether it exists. Fails with `timeout` or `interrupted`. */
export function waitForOtherBuild(
  pve: Pve,
  {builder, image: {name}}: MissingTemplate,
  options: WaitOptions,
): ResultAsync<boolean, Failure> {
  const poll = async (): Promise<Result<boolean, Failure> | undefined> => {
    const current = await pve.repository(Inventory).current({type: 'qemu'})
    if (current.isErr()) return err(current.error)

    const namesakes = current.value.guests.filter((guest) => guest.name === name && guest.type === 'qemu')
    if (namesakes.some(({template}) => template)) return ok(true)

    const active = (await unfinishedBuilds(pve, name, builder, namesakes)).find(({isAbandoned}) => !isAbandoned)
    if (active === undefined) return ok(false)

    options.onStep?.({text: `waiting for another command to build ${guestLabel(active.vm)}`})
    return undefined
  }

  return new ResultAsync(until(poll, pollingOptions(options, pve.clock, BUILD_POLL_MS, `another build of ${name}`)))
}

/**
 * Plans the build on the node and storage of the first VM, and in its network. Everything else is as in a plain
 * `template build`. Fails like `planGuests` if the VMs could not be created afterwards, and like `template build`.
 */
export function planMissingTemplate(
  pve: Pve,
  {agentTimeoutMs, batch, builder, image}: MissingTemplate,
  signal: AbortSignal,
): ResultAsync<MissingTemplatePlan, Failure> {
  const {cloudInit, hardware, layers} = batch.request
  return safeTry(async function* () {
    yield* checkDiskSize(batch.request, [{diskBytes: TEMPLATE_DISK_BYTES}])
    const checksum = yield* await pve.service(PublishedChecksums).of(image, signal)
    // Planning the VMs from the image finds their node, and any mistake in the request, before the long build.
    const trial: VmCreateRequest = {
      ...batch.request,
      source: {kind: 'image', image: yield* parseImage(image.url, checksum)},
      hardware: {...hardware, options: {agent: '1', ...hardware.options, ...defined({cpu: image.cpu})}},
      minDiskBytes: TEMPLATE_DISK_BYTES,
    }
    const trialPlans = yield* planGuests(pve.fresh(), VMS, [{...batch, request: trial}])
    const [{guest}] = trialPlans as [GuestCreatePlan]
    const {bridge, storage} = creationOn(guest.node, layers)
    const request = {
      image,
      builder,
      name: image.name,
      node: guest.node,
      layers: templateLayers(defined({storage}), {vmids: TEMPLATE_VMIDS, ...layers.defaults}, layers.nodeDefaults),
      boot: {agentTimeoutMs, network: {bridge, cloudInit, hardware}},
      keepImage: false,
    }
    const [plan] = yield* pve.service(TemplateBuildService).plan(request, signal)
    return ok({...plan!, clones: trialPlans.map((trialPlan) => trialPlan.guest)})
  })
}
