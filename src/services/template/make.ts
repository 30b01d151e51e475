import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {NAMED} from '../../domain/cluster/stalled.js'
import type {CreationLayers} from '../../domain/create/defaults.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import {defined} from '../../domain/defined.js'
import {bootDisk, parseStorageId} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import {parseImage, type Checksum} from '../../domain/file/image.js'
import {cloudInitDrive} from '../../domain/guest-config/cloud-init.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {readOrigin, withOrigin} from '../../domain/guest/origin.js'
import type {TaskReport} from '../../domain/task/task.js'
import {bootNetworkOptions, withNetworkOf} from '../../domain/template/boot-network.js'
import {carriedOver} from '../../domain/template/carry-over.js'
import {endOfLifeWarnings, type CloudImage} from '../../domain/template/image-catalog.js'
import {readProvenance, withProvenance} from '../../domain/template/provenance.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {cloneOrCreate, planGuests, waitForTask, type GuestCreatePlan} from '../create/create.js'
import {GuestFinishService, type Finish, type FinishStep, type FreshGuest} from '../create/finish.js'
import type {NumberedGuest} from '../create/kind.js'
import {NameClaim} from '../create/name-claim.js'
import type {PlacementReport} from '../create/placement.js'
import {previewGuest} from '../create/report.js'
import type {Handover} from '../create/request.js'
import {VMS} from '../create/vm.js'
import {fileFrom, VolumeFileService} from '../file/files.js'
import type {ApplyOptions} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {firstBootOf, shutDownTemplate, type TemplateBoot} from './boot.js'
import {TemplateService} from './convert.js'
import {removeAbandonedBuilds, type Builder} from './unfinished-builds.js'

type Config = Readonly<Record<string, unknown>>

/** After its deadline, a build may still need this long to remove its VM. */
const LEASE_MARGIN_MS = 5 * 60_000

/** A request to build a template from an image. */
export interface TemplateRequest {
  readonly image: CloudImage
  readonly checksum: Checksum
  readonly name: string
  /** Undefined for the best node. */
  readonly node?: string
  readonly vmid?: number
  /** Cloud-init options for the clones. They are set after the boot, which would write them to the disk. */
  readonly login?: GuestOptions
  readonly imageStorage?: string
  readonly layers: CreationLayers
  readonly hardware: Partial<VmHardware>
  /** Notes of the template, without the line about its source. */
  readonly notes: string
  /** Configuration of the template to replace, whose settings are carried over. */
  readonly previous?: Config
  /** VMID of the template to replace. */
  readonly replaces?: number
  /** See `VmCreateRequest`. */
  readonly minDiskBytes?: number
  /** Undefined if the image must not be booted. */
  readonly boot?: TemplateBoot | undefined
  readonly builder: Builder
  /** The set of files that the template belongs to. */
  readonly handover?: Handover | undefined
  /** Returns false for a guest that may have the same name. Default: none may. */
  readonly conflicts?: (other: Guest) => boolean
}

/** A template with a chosen node. Nothing has been changed yet. */
export interface PlacedTemplate {
  readonly order: TemplateRequest
  readonly vm: NumberedGuest
  /** Storage of the template's disk. */
  readonly storage: string
  /** Network options that the VM has only while it is booted. */
  readonly bootOptions: GuestOptions
}

/** The image that a template was built from. */
interface TemplateImage {
  readonly name: string
  readonly url: string
  /** `sha256:9f86d0…` */
  readonly checksum: string
}

export interface MadeTemplate {
  readonly vmid: number
  readonly name: string
  readonly type: 'qemu'
  readonly node: string
  readonly template: true
  readonly storage: string
  readonly image: TemplateImage
  /** ISO 8601 UTC. */
  readonly builtAt: string
  readonly placement: PlacementReport
  /** The task that created the VM. */
  readonly task: TaskReport
  readonly steps: readonly FinishStep[]
  readonly warnings?: readonly Prose[]
}

/** Builds templates from images: download, VM, first boot, conversion. If a step fails, everything is removed again. */
export class TemplateMaker extends Service {
  /** VMs whose images were downloaded for a build. */
  private readonly downloaded: NumberedGuest[] = []
  /** Builds take turns if they would boot with the same static address. */
  private turn: Promise<unknown> = Promise.resolve()
  private readonly finisher = this.pve.service(GuestFinishService)
  private readonly templates = this.pve.service(TemplateService)
  private readonly storages = this.pve.repository(NodeStorageRepository)
  private readonly files = this.pve.service(VolumeFileService)

  /** Validates a template build and chooses its node, with GET requests only. */
  prepare(order: TemplateRequest): ResultAsync<PlacedTemplate, Failure> {
    const {boot, checksum, hardware, image, imageStorage, layers, minDiskBytes, name, node, previous} = order
    const firstBoot = firstBootOf(image, boot)
    const {cpu, firmware, osType, user} = image
    return parseImage(image.url, checksum)
      .asyncAndThen((ref) =>
        planGuests(this.pve, VMS, [
          {
            request: {
              name,
              layers,
              ...defined({node, minDiskBytes, vmid: order.vmid}),
              source: {kind: 'image', image: ref, ...defined({imageStorage})},
              hardware: {
                disks: [],
                nets: [],
                ...defined({firmware}),
                ...hardware,
                options: {ostype: osType, ...defined({cpu}), ...hardware.options},
              },
              // This also adds the cloud-init drive.
              cloudInit: {...defined({user}), ip: ['dhcp']},
              start: firstBoot !== undefined,
              firstBoot,
              handover: order.handover,
              waitFor: [],
              removeOnFailure: true,
              becomesTemplate: true,
              overcommit: true,
              rootLogin: false,
            },
          },
        ]),
      )
      .andThen(([plan]) => {
        const {guest} = plan as GuestCreatePlan
        const vm = {...guest, warnings: [...endOfLifeWarnings(image, this.clock.now()), ...guest.warnings]}
        const storage = parseStorageId(String(vm.parameters[bootDisk(vm.parameters) ?? ''])) ?? ''
        const network = boot === undefined ? ok({}) : bootNetworkOptions(boot.network, vm.parameters, previous)
        return network.map((bootOptions) => ({order, vm, storage, bootOptions}))
      })
  }

  /**
   * Builds the template, and checks the result. If a step fails, everything that was created before is removed. Fails
   * with `already-exists` if another client builds the same template at the same time.
   */
  make(placed: PlacedTemplate, options: ApplyOptions): ResultAsync<MadeTemplate, Failure> {
    const hasStaticAddress = Object.values(placed.bootOptions).some((value) => /\bip6?=[^,]*\//.test(String(value)))
    const build = () => this.build(placed, options)
    return hasStaticAddress ? this.inTurn(build) : build()
  }

  private inTurn(build: () => ResultAsync<MadeTemplate, Failure>): ResultAsync<MadeTemplate, Failure> {
    const built = this.turn.then(build)
    this.turn = built
    return new ResultAsync(built)
  }

  private build(placed: PlacedTemplate, options: ApplyOptions): ResultAsync<MadeTemplate, Failure> {
    const {order, storage, vm} = placed
    const {builder, conflicts = () => true, name} = order
    const {clock, finisher, pve} = this
    const downloaded = this.downloaded
    const convert = (guest: FreshGuest, waitOptions: WaitOptions) => this.convert(guest, storage, waitOptions)
    return safeTry(async function* () {
      const abandoned = yield* removeAbandonedBuilds(pve, {builder, conflicts, name}, options)
      const ownsImage =
        (vm.source.kind === 'image' && vm.source.downloaded === true) || abandoned.some((lease) => lease.ownsImage)
      if (ownsImage) downloaded.push(vm)

      const leftMs = options.deadline - awakeTime(clock)
      const expiresMs = Math.round(pve.serverClock.now() + leftMs + LEASE_MARGIN_MS)
      const marker = {template: [], devices: [], build: {builder: builder.id, expiresMs, ownsImage}}
      const pending = yield* cloneOrCreate(pve, {...vm, marker}, options)
      const {downloads, fresh, task} = yield* waitForTask(pve, pending, options)
      // A VM gets its name when its creation task ends, so a killed build may have appeared only now. Our own lease
      // has expired too if this machine has slept.
      const isRival = (other: Guest): boolean => other.vmid !== fresh.vmid && conflicts(other)
      const removed = await removeAbandonedBuilds(pve, {builder, conflicts: isRival, name}, options)
      if (removed.isErr()) options.onWarning?.(removed.error.message)

      const claimed = await pve.service(NameClaim).settle(fresh, options, {conflicts})
      if (claimed.isErr()) return err({...claimed.error, hint: prose`See: ${homelab`proxmox template list`}`})

      const builtAt = new Date(clock.now()).toISOString()
      const last: Partial<Finish> = {
        configure: (config) => ok(finalOptions(placed, {builtAt, vmid: fresh.vmid}, config)),
        last: {step: 'template', run: convert},
        isMarked: true,
      }
      const steps = [...downloads]
      const warnings = [...vm.warnings]
      for (const stage of [vm.setup, ...bootStages(pve, placed), last]) {
        const finished = yield* finisher.finish(fresh, {start: false, removeOnFailure: true, ...stage}, options)
        steps.push(...finished.steps)
        warnings.push(...finished.warnings)
      }

      return ok<MadeTemplate>({
        vmid: fresh.vmid,
        name,
        type: 'qemu',
        node: fresh.node,
        template: true,
        storage,
        image: imageOf(order),
        builtAt,
        placement: vm.placement,
        // Only a clone can lack its task.
        task: task!,
        steps,
        ...(warnings.length > 0 && {warnings}),
      })
    })
  }

  /** Deletes the images that were downloaded for these templates. Returns a warning for each one that is left. */
  async deleteImages(options: WaitOptions): Promise<Prose[]> {
    const {files, storages} = this
    const warnings: Prose[] = []
    for (const {node, source} of this.downloaded.splice(0)) {
      if (source.kind !== 'image') continue
      if (options.signal?.aborted === true) {
        warnings.push(
          prose`${source.volume} may remain on ${node}, where the next build uses it. See: ${homelab`proxmox image list`}`,
        )
        continue
      }

      const storage = parseStorageId(source.volume) ?? ''
      const deleted = await storages.volumes(node, storage, {content: 'import'}, NAMED).andThen((volumes) => {
        const file = volumes.find(({volume}) => volume === source.volume)
        // A file on shared storage may already have been deleted through another node.
        return file === undefined
          ? okAsync<unknown, Failure>(undefined)
          : new ResultAsync<unknown, Failure>(
              files.delete('import', fileFrom(file, {storage, shared: false, nodes: [node]}), options),
            )
      })
      if (deleted.isErr()) warnings.push(`${source.volume} remains on ${node}: ${deleted.error.message}`)
    }

    return warnings
  }

  private async convert(
    vm: FreshGuest,
    storage: string,
    waitOptions: WaitOptions,
  ): Promise<Result<TaskReport | undefined, Failure>> {
    const guest = {...vm, status: 'stopped' as const, template: false, tags: []}
    const converted = await this.templates.plan(guest).andThen((plan) => plan.apply(waitOptions))
    if (converted.isErr()) return err(converted.error)
    return (await this.verify(vm, storage)).map(() => converted.value.task)
  }

  /**
   * Verifies the finished template, because a successful task does not prove that it is complete
   * (docs/proxmox/tasks.md, "Results").
   */
  private async verify(vm: FreshGuest, storage: string): Promise<Result<void, Failure>> {
    const {guests, storages} = this
    const read = await guests.config(vm)
    if (read.isErr()) return err(read.error)

    const config: Config = read.value
    const disk = bootDisk(config)
    const volume = disk === undefined ? undefined : parsePropertyString(String(config[disk])).get('')
    const listed = await storages.volumes(vm.node, storage, {vmid: vm.vmid}, NAMED)
    if (listed.isErr()) return err(listed.error)

    const wrong = [
      ...(String(config['template'] ?? '0') === '1' ? [] : ['it is not a template']),
      ...(cloudInitDrive(config) === undefined ? ['it has no cloud-init drive'] : []),
      ...(readProvenance(String(config['description'] ?? '')) === undefined ? ['its notes are wrong'] : []),
      ...(listed.value.some((entry) => entry.volume === volume) ? [] : [`its disk is not on ${storage}`]),
    ]
    return wrong.length === 0
      ? ok(undefined)
      : fail('unexpected', `all tasks for ${guestLabel(vm)} succeeded, but ${wrong.join(', and ')}`, {
          details: {vmid: vm.vmid, node: vm.node, wrong},
        })
  }
}

/** Describes the steps of a build, up to the conversion. */
export function buildSteps({vm}: PlacedTemplate): string[] {
  const cleaning =
    vm.request.firstBoot === undefined ? [] : ['remove the machine ID and the SSH host keys', 'shut down']
  return [...previewGuest(vm).steps, ...cleaning, 'convert to a template']
}

function bootStages(pve: Pve, {bootOptions, vm}: PlacedTemplate): Partial<Finish>[] {
  const {firstBoot} = vm.request
  if (firstBoot === undefined) return []
  return [
    {configure: () => ok(bootOptions), firstBoot, start: true},
    {last: {step: 'clean', run: async (guest, options) => shutDownTemplate(pve, guest, options)}},
  ]
}

/** The options that take back the network of the boot, and give the VM the settings and notes of the template. */
function finalOptions(
  {order, vm}: PlacedTemplate,
  {builtAt, vmid}: Pick<MadeTemplate, 'builtAt' | 'vmid'>,
  config: Config,
): GuestOptions {
  const image = imageOf(order)
  const hasUserData = order.boot?.userData && true
  const {replaces} = order
  const notes = withProvenance(order.notes, {...image, image: image.name, vmid, builtAt, hasUserData, replaces})
  // The marker stays until the conversion has succeeded.
  const origin = readOrigin(config['description'], vmid)
  const description = origin === undefined ? notes : withOrigin(notes, vmid, origin)
  return {...carriedOver(order.previous ?? withNetworkOf(vm.parameters, config), config), ...order.login, description}
}

export function imageOf({checksum, image}: Pick<TemplateRequest, 'checksum' | 'image'>): TemplateImage {
  return {name: image.name, url: image.url, checksum: checksumText(checksum)}
}

export function checksumText({algorithm, value}: Checksum): string {
  return `${algorithm}:${value}`
}
