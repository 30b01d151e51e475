import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {creationOn, type CreationDefaults} from '../../domain/create/defaults.js'
import {
  checkNewVm,
  needsStorage,
  newVmBridges,
  newVmOptions,
  storageNeeds,
  type NewVmSource,
} from '../../domain/create/new-vm.js'
import {rootOnlyOptions} from '../../domain/create/root-options.js'
import {otherSource} from '../../domain/create/unfinished.js'
import {DEFAULT_CPU, flavourOf, type VmHardware} from '../../domain/create/vm-hardware.js'
import {isDriverDisc, lacksDrivers, windowsNotes} from '../../domain/create/windows.js'
import {defined} from '../../domain/defined.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {bootDisk, proxmoxSize} from '../../domain/device/disks.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {cloudInitValues} from '../../domain/guest-config/cloud-init.js'
import {guestCommand, pveshCommand, type NativeLine} from '../../domain/guest/native-command.js'
import {guestNeeds} from '../../domain/placement/needs.js'
import {reservedSpaceOn} from '../../domain/placement/planned-guest.js'
import {storageOrDefault, type DiskStorage} from '../../domain/storage/choose.js'
import {formatSize} from '../../domain/text/size.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {uuidFrom} from '../../domain/text/uuid.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {importStorage, ImageService, type ImageFile, type ImageUrl} from './image.js'
import {checkRootOnly, nativeOptions, setLine} from './native.js'
import {
  withClassReason,
  requirementsOf,
  memoryFor,
  describeStartSteps,
  vmidsFor,
  type NamedGuest,
  type VmCreateRequest,
  type VmSourceRequest,
} from './request.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {mostlyEmpty, type StorageNeed} from '../../domain/placement/new-guest.js'
import {VolumeFileService} from '../file/files.js'
import {VolumeFinder} from '../file/find.js'
import type {Pve} from '../../repositories/pve.js'
import {Service} from '../service.js'
import {NewGuestService, type GuestPlace} from './submit.js'
import {ReachCheck, type WithWarnings} from '../placement/reach.js'
import type {ApplyOptions} from '../operation/plan.js'
import {hasSteps, type Finish, type FinishStep, type SetupSteps} from './finish.js'
import {withChoices, type GuestSource} from './report.js'
import type {GuestMaker, MadeGuest, PlacedGuest, PreparedGuests, UnfinishedGuest} from './sources.js'

/** First release that supports volumes with the content `import`, and uploading and downloading disk images. */
const IMPORT_SINCE = '8.4'

/** Creates VMs that are not clones: from an ISO image, with a cloud image as their disk, or empty. */
export class VmNewMaker extends Service implements GuestMaker<VmCreateRequest> {
  private readonly volumes = this.pve.service(VolumeFinder)
  private readonly releases = this.pve.service(ReleaseGate)

  prepare(request: VmCreateRequest, resources: ClusterResources): ResultAsync<PreparedGuests, Failure> {
    const {source} = request
    if (source.kind === 'template') return failAsync('unexpected', 'a new VM is not made from a template')
    return new ResultAsync(this.findSource({...request, source}, resources))
  }

  resume({layers, source}: VmCreateRequest, {guest, mark}: UnfinishedGuest): Result<SetupSteps, Failure> {
    if (mark.template.length > 0) return err(otherSource(guest, mark))
    const diskBytes = source.kind === 'image' ? creationOn(guest.node, layers).diskBytes : undefined
    return ok({expected: mark.devices, ...defined({diskBytes})})
  }

  private async findSource(request: NewRequest, resources: ClusterResources): Promise<Result<PreparedGuests, Failure>> {
    const {cloudInit, hardware, layers, password, source} = request
    const values = cloudInitValues(cloudInit)
    if (values.isErr()) return err(values.error)
    const options: GuestOptions = {...values.value, ...(password !== undefined && {cipassword: password})}
    const question = {cloudInit: options, creation: layers.requested, hardware, source: sourceOn(source, undefined)}
    const checked = checkNewVm(question, layers.requested)
    if (checked.isErr()) return err(checked.error)
    const release = await this.checkRelease(request)
    if (release.isErr()) return err(release.error)
    const volumes = await this.findVolumes(request, resources)
    if (volumes.isErr()) return err(volumes.error)
    const knowsCpu = compareReleases(release.value, DEFAULT_CPU.since) >= 0
    return ok(new PreparedNewVms(request, options, knowsCpu, volumes.value, this.pve))
  }

  /** Refuses features that the server's release does not have, before anything is sent. */
  private async checkRelease({source}: NewRequest): Promise<Result<string, Failure>> {
    const {releases} = this
    const isImport =
      source.kind === 'image' &&
      (source.image.kind === 'url' || (source.image.kind === 'volume' && /:import\//.test(source.image.volume)))
    if (isImport) {
      const instead = 'Make a template from the image in a shell on a node (qm importdisk), and clone that'
      const gate = await releases.require('the import of an image', IMPORT_SINCE, instead)
      if (gate.isErr()) return err(gate.error)
    }

    return releases.release()
  }

  private async findVolumes(request: NewRequest, resources: ClusterResources): Promise<Result<NamedVolumes, Failure>> {
    const refused = new Map<string, string>()
    const sizes = new Map<string, number>()
    for (const volume of namedVolumes(request)) {
      const found = await this.volumes.nodesWith(volume, resources, request.node)
      if (found.isErr()) return err(found.error)
      sizes.set(volume, found.value.sizeBytes ?? 0)
      const owner = ownerNode(volume, resources)
      for (const {node} of resources.nodes) {
        if (!found.value.nodes.has(node)) refused.set(node, `${volume} is not available on this node`)
        else if (owner !== undefined && owner !== node) refused.set(node, `${volume} belongs to a guest on ${owner}`)
      }
    }

    return ok({refused, sizes})
  }
}

/** The volumes that a request names. */
interface NamedVolumes {
  /** Nodes that do not have one of the volumes, with the reason. */
  readonly refused: ReadonlyMap<string, string>
  readonly sizes: ReadonlyMap<string, number>
}

class PreparedNewVms implements PreparedGuests {
  readonly #files = new Map<string, Promise<Result<ImageFile | undefined, Failure>>>()

  constructor(
    private readonly request: NewRequest,
    private readonly cloudInit: GuestOptions,
    private readonly knowsCpu: boolean,
    private readonly volumes: NamedVolumes,
    private readonly pve: Pve,
  ) {}

  place(vm: NamedGuest, resources: ClusterResources): ResultAsync<PlacedGuest, Failure> {
    const {hardware, node: named} = this.request
    const usualMemory = flavourOf(hardware).memoryBytes
    const {devices, snippets = []} = guestNeeds('qemu', {...this.cloudInit, ...hardware.options})
    const requirements = {
      ...requirementsOf(this.request, vm.name),
      ...(named !== undefined && {node: named}),
      memoryBytes: this.request.becomesTemplate === true ? 0 : memoryFor(this.request, 'qemu', usualMemory),
      storagesOn: (node: string) => this.needsOn(node, resources),
    }
    const placed = this.pve.service(ReachCheck).placeWith(
      (refused) => this.pve.service(NewGuestService).place(requirements, resources, refused),
      (place) => place.node,
      async (node) => ({
        bridges: newVmBridges({creation: await this.creationFor(node), hardware}),
        devices,
        snippets,
        starts: this.request.start,
        storages: [...this.volumesOn(node, resources), ...reservedSpaceOn(node, resources)],
        overcommit: this.request.overcommit === true,
      }),
      new Map(this.volumes.refused),
    )
    return new ResultAsync(placed).andThen(
      (place) => new ResultAsync(this.settle(vm, place, requirements.memoryBytes, resources)),
    )
  }

  private async settle(
    vm: NamedGuest,
    {warnings, ...place}: WithWarnings<GuestPlace>,
    memoryBytes: number,
    resources: ClusterResources,
  ): Promise<Result<PlacedGuest, Failure>> {
    const {rootLogin, source} = this.request
    const {node} = place
    const disks = this.storageOn(node, resources)
    if (disks.isErr()) return err(disks.error)
    const {choice, storage} = disks.value
    const found = await this.fileFor(source, node, resources)
    if (found.isErr()) return err(found.error)
    const file = found.value
    const hardware = await this.hardwareOn(node, resources)
    const creation = await this.creationFor(node)
    const options = newVmOptions({
      name: vm.name,
      source: sourceOn(source, file),
      hardware,
      creation,
      cloudInit: this.cloudInit,
      storage,
      uuid: uuidFrom(() => this.pve.clock.random()),
      knowsCpu: this.knowsCpu,
    })
    return options
      .map((parameters) => withDiskFormats(parameters, resources.storages))
      .andThen((parameters) =>
        checkRootOnly(rootOnlyOptions(parameters), {node, rootLogin, line: setLine('qemu', vm.vmid, parameters)}).map(
          () => parameters,
        ),
      )
      .map((parameters): PlacedGuest => {
        const finish = this.finishOf(parameters, creation)
        const url = source.kind === 'image' && source.image.kind === 'url' ? source.image : undefined
        const isNew = url !== undefined && file?.present === false
        const placement = withChoices(withClassReason(this.request, place.placement), [choice, file?.choice])
        const placed = {node, placement}
        return {
          ...vm,
          ...placed,
          source: reportSource(source, file),
          memoryBytes,
          storages: this.volumesOn(node, resources),
          before: isNew ? [`download ${url.url} to ${file.volume}`] : [],
          making: `create the VM ${describeSource(source)}`,
          after: [
            ...(finish.diskBytes === undefined ? [] : [`grow the boot disk to ${formatSize(finish.diskBytes)}`]),
            ...describeStartSteps(this.request),
          ],
          parameters: withoutIdentity(parameters, hardware),
          warnings: file?.warning === undefined ? warnings : [...warnings, file.warning],
          notes: source.kind === 'iso' ? windowsNotes(parameters) : [],
          native: (vmid) => [
            ...(isNew ? [downloadLine(url, file)] : []),
            ...this.native(vmid, node, parameters, finish),
          ],
          removeOnFailure: this.request.removeOnFailure,
          make: (options, firstVmid) => this.make({...vm, firstVmid}, placed, parameters, file, finish, options),
        }
      })
  }

  private async make(
    vm: NamedGuest & {readonly firstVmid: number | undefined},
    place: GuestPlace,
    parameters: GuestOptions,
    file: ImageFile | undefined,
    finish: Finish,
    options: ApplyOptions,
  ): Promise<Result<MadeGuest, Failure>> {
    const {source} = this.request
    const steps: FinishStep[] = []
    if (file !== undefined && source.kind === 'image' && source.image.kind === 'url') {
      const fetched = await this.pve.service(ImageService).fetch(source.image, file, options)
      if (fetched.isErr()) return err(fetched.error)
      if (!file.present) steps.push({step: 'download', ...(fetched.value !== undefined && {task: fetched.value})})
    }

    // No marker is needed with `--no-wait`, which has no further steps, or for a template, which is removed if it
    // fails.
    const isMarked = hasSteps(finish) && options.detach !== true && this.request.becomesTemplate !== true
    const {handover} = this.request
    const unfinished = isMarked || handover !== undefined ? {template: [], devices: finish.expected ?? []} : undefined
    const request = {type: 'qemu' as const, ...vm, ...vmidsFor(this.request), parameters, unfinished, handover}
    const made = await this.pve.service(NewGuestService).create(request, place.node, options)
    return made.map((submitted) => ({
      ...place,
      ...submitted,
      source: reportSource(source, file),
      steps,
      finish: {...finish, isMarked},
    }))
  }

  /** The requested hardware. A Windows installation without a driver ISO gets the newest one on the node. */
  private async hardwareOn(node: string, resources: ClusterResources): Promise<VmHardware> {
    const {hardware, source} = this.request
    if (source.kind !== 'iso' || !lacksDrivers(hardware)) return hardware
    const listed = await this.pve.service(VolumeFileService).listIn('iso', resources, {node})
    const discs = listed.map(({files}) => files.filter(({name}) => isDriverDisc(name))).unwrapOr([])
    const drivers = discs.toSorted((a, b) => naturalOrder(a.name, b.name)).at(-1)?.volume
    return {...hardware, ...defined({drivers})}
  }

  /** The storages that the VM would use on a node, or why it cannot run there. */
  private needsOn(node: string, resources: ClusterResources): string | readonly StorageNeed[] {
    const {hardware, layers, source} = this.request
    const storage = this.storageOn(node, resources)
    if (storage.isErr()) return storage.error.message
    const question = {
      cloudInit: this.cloudInit,
      creation: creationOn(node, layers),
      hardware,
      storage: storage.value.storage,
      sizes: this.volumes.sizes,
    }
    if (source.kind !== 'image' || source.image.kind !== 'url')
      return storageNeeds({...question, source: sourceOn(source, undefined)})
    const target = importStorage(node, resources.storages, source.imageStorage)
    if (target.isErr()) return `${target.error.message}. ${target.error.hint}`
    const from = `${target.value.storage}:import/${source.image.file}`
    return storageNeeds({...question, source: {kind: 'image', from}})
  }

  /** The values of the new guest on a node, with a bridge that the node has. */
  private async creationFor(node: string): Promise<CreationDefaults> {
    const creation = creationOn(node, this.request.layers)
    return {...creation, bridge: creation.bridge ?? (await this.pve.service(ReachCheck).defaultBridge(node))}
  }

  private volumesOn(node: string, resources: ClusterResources): readonly StorageNeed[] {
    const needs = this.needsOn(node, resources)
    return typeof needs === 'string' ? [] : needs.map(mostlyEmpty)
  }

  private storageOn(node: string, {storages}: ClusterResources): Result<DiskStorage, Failure> {
    const {hardware, layers, source} = this.request
    const creation = creationOn(node, layers)
    const question = {cloudInit: this.cloudInit, creation, hardware, source: sourceOn(source, undefined)}
    return needsStorage(question)
      ? storageOrDefault(creation.storage, node, 'qemu', storages)
      : ok({storage: creation.storage ?? ''})
  }

  /** Finds the image file on a node. The result is cached for all VMs of the command. */
  private fileFor(
    source: NewSource,
    node: string,
    {storages}: ClusterResources,
  ): Promise<Result<ImageFile | undefined, Failure>> {
    if (source.kind !== 'image' || source.image.kind !== 'url') return Promise.resolve(ok(undefined))
    const storage = importStorage(node, storages, source.imageStorage)
    if (storage.isErr()) return Promise.resolve(err(storage.error))
    const found = this.#files.get(node) ?? this.pve.service(ImageService).find(source.image, node, storage.value)
    this.#files.set(node, found)
    return found
  }

  private finishOf(parameters: GuestOptions, {diskBytes}: CreationDefaults): Finish {
    const {removeOnFailure, source, start, waitFor} = this.request
    return {
      start,
      waitFor,
      removeOnFailure,
      ...(source.kind === 'image' && {
        // A successful task does not prove that every step succeeded (docs/proxmox/tasks.md, "Results").
        expected: Object.keys(parameters).filter((key) => String(parameters[key]).includes('import-from=')),
        ...(diskBytes !== undefined && {diskBytes}),
      }),
    }
  }

  private native(vmid: number, node: string, parameters: GuestOptions, {diskBytes, start}: Finish): NativeLine[] {
    const disk = bootDisk(parameters)
    return [
      ...nativeOptions('qemu', node, 'create', [vmid], parameters),
      ...(diskBytes === undefined || disk === undefined
        ? []
        : [{node, command: guestCommand('qemu', 'resize', [vmid, disk, proxmoxSize(diskBytes)])}]),
      ...(start ? [{node, command: guestCommand('qemu', 'start', [vmid])}] : []),
    ]
  }
}

export type NewSource = Exclude<VmSourceRequest, {kind: 'template'}>
export type NewRequest = VmCreateRequest & {readonly source: NewSource}

/** Removes the generated UUID, which is different each time, from a preview. */
export function withoutIdentity({smbios1, ...rest}: GuestOptions, {options}: VmHardware): GuestOptions {
  return options['smbios1'] === undefined || smbios1 === undefined ? rest : {...rest, smbios1}
}

/** Volumes that must already exist. */
export function namedVolumes({hardware, source}: NewRequest): string[] {
  const own = source.kind === 'iso' ? [source.volume] : []
  const image = source.kind === 'image' && source.image.kind === 'volume' ? [source.image.volume] : []
  const disks = hardware.disks.flatMap((disk) =>
    disk.source.kind === 'import' ? [disk.source.from] : disk.source.kind === 'volume' ? [disk.source.volume] : [],
  )
  return [...new Set([...own, ...image, ...disks])].filter((volume) => !volume.startsWith('/'))
}

/** @param file downloaded image; its storage determines the volume ID */
export function sourceOn(source: NewSource, file: ImageFile | undefined): NewVmSource {
  if (source.kind !== 'image') return source
  const {image} = source
  if (image.kind === 'url') return {kind: 'image', from: file?.volume ?? `:import/${image.file}`}
  return {kind: 'image', from: image.kind === 'path' ? image.path : image.volume}
}

export function reportSource(source: NewSource, file: ImageFile | undefined): GuestSource {
  const found = sourceOn(source, file)
  if (found.kind !== 'image') return found
  const url = source.kind === 'image' && source.image.kind === 'url' ? source.image.url : undefined
  return {
    kind: 'image',
    volume: found.from,
    ...(url !== undefined && {url}),
    ...(file !== undefined && {downloaded: !file.present}),
  }
}

export function describeSource(source: NewSource): string {
  if (source.kind === 'iso') return `with ${source.volume} in its CD-ROM drive`
  return source.kind === 'empty' ? 'empty' : 'with a copy of the image as its disk'
}

export function downloadLine({checksum, file, url}: ImageUrl, {node, storage}: ImageFile): NativeLine {
  return {
    node,
    command: pveshCommand('post', `/nodes/${node}/storage/${storage}/download-url`, {
      content: 'import',
      filename: file,
      url,
      ...(checksum !== undefined && {'checksum-algorithm': checksum.algorithm, checksum: checksum.value}),
    }),
  }
}

/**
 * The node of the guest that a disk belongs to, according to the volume's name, because the disk can only be imported there.
 * Undefined for volumes without a guest.
 */
export function ownerNode(volume: string, {guests}: ClusterResources): string | undefined {
  // The volume ID of a linked clone starts with the template's volume.
  const vmid = /^(?:vm|base)-(\d+)-/.exec(volume.split(/[/:]/).at(-1) ?? '')?.[1]
  if (/:(?:iso|import)\//.test(volume)) return undefined
  return guests.find((guest) => guest.vmid === Number(vmid))?.node
}
