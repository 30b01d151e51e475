import {ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {cloudInitDefaults, NO_DEFAULTS, type AccessDefaults} from '../../domain/create/access-defaults.js'
import {creationOn} from '../../domain/create/defaults.js'
import {
  checkNewVm,
  needsStorage,
  newVmBridges,
  newVmOptions,
  storageNeeds,
  type NewVmSource,
} from '../../domain/create/new-vm.js'
import {DEFAULT_CPU, hardwareDefaults, isDriverDisc, type VmHardware} from '../../domain/create/vm-hardware.js'
import {lacksDrivers, windowsNotes} from '../../domain/create/windows.js'
import {defined} from '../../domain/defined.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {bootDisk, proxmoxSize} from '../../domain/device/disks.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {cloudInitDrive, cloudInitValues} from '../../domain/guest-config/cloud-init.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {rootOptionsIn} from '../../domain/guest-config/root-options.js'
import {pveshCommand, type NativeLine} from '../../domain/guest/native-command.js'
import {requiredCpuLevel} from '../../domain/placement/cpu-level.js'
import {guestNeeds} from '../../domain/placement/needs.js'
import type {StorageNeed} from '../../domain/placement/new-guest.js'
import {storageOrDefault, type DiskStorage} from '../../domain/storage/choose.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {uuidFrom} from '../../domain/text/uuid.js'
import type {Pve} from '../../repositories/pve.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {VolumeFileService} from '../file/files.js'
import {VolumeFinder} from '../file/find.js'
import {deletionSteps} from '../file/outdated.js'
import {ImageResolver, type ImageOnNode, type ResolvedImage} from '../file/resolve-image.js'
import type {ApplyOptions} from '../operation/plan.js'
import type {FinishStep, SetupSteps} from './finish.js'
import {importStorage, ImageService, type ImageFile, type ImageUrl} from './image.js'
import type {CreationSource, GuestSource, PlacedGuest} from './kind.js'
import {optionStep, splitTags} from './late-tags.js'
import {nativeOptions, nativeResize} from './native.js'
import {placeNewGuest, withChoices} from './placement.js'
import {memoryFor, type NamedGuest, type VmCreateRequest, type VmSourceRequest} from './request.js'

/** First release that supports volumes with the content `import`, and uploading and downloading disk images. */
const IMPORT_SINCE = '8.4'

type NewSource = Exclude<VmSourceRequest, {kind: 'template'}>

/** One or more VMs that are not clones, and what was found for them. */
interface NewVms {
  readonly request: VmCreateRequest
  readonly source: NewSource
  readonly cloudInit: GuestOptions
  readonly access: AccessDefaults
  /** True if the server's release has the default CPU type. */
  readonly knowsCpu: boolean
  /** Nodes that do not have one of the named volumes, with the reason. */
  readonly refused: ReadonlyMap<string, string>
  /** Sizes of the named volumes, in bytes. */
  readonly sizes: ReadonlyMap<string, number>
  /** The image to download on each node that was chosen so far. */
  readonly downloads: Map<string, Download>
  readonly images: readonly ImageOnNode[]
}

interface Download {
  readonly image: ImageUrl
  readonly file: ImageFile
}

/** Finds the ISO image, the cloud image and the disks of VMs that are not clones. An empty VM may need no file. */
export function findVmFiles(
  pve: Pve,
  request: VmCreateRequest,
  resources: ClusterResources,
): ResultAsync<CreationSource, Failure> {
  const {hardware, layers, password, source} = request
  if (source.kind === 'template') return failAsync('unexpected', 'a new VM is not made from a template')
  return safeTry(async function* () {
    const requested = {...(yield* cloudInitValues(request.cloudInit)), ...defined({cipassword: password})}
    const access = accessDefaults(request, requested)
    const cloudInit = {...requested, ...access.options}
    const question = {cloudInit, creation: layers.requested, hardware, source: sourceOn(source, undefined)}
    yield* checkNewVm(question, layers.requested)

    const releases = pve.service(ReleaseGate)
    const unresolved = request.images ?? []
    if (usesImportStorage(source) || unresolved.some(({content}) => content === 'import')) {
      const instead = 'Make a template from the image in a shell on a node (qm importdisk), and clone that'
      yield* releases.require('the import of an image', IMPORT_SINCE, instead)
    }

    const knowsCpu = compareReleases(yield* releases.release(), DEFAULT_CPU.since) >= 0

    const refused = new Map<string, string>()
    const sizes = new Map<string, number>()
    for (const volume of namedVolumes(hardware, source)) {
      if (unresolved.some(({text}) => text === volume)) continue

      const found = yield* await pve.service(VolumeFinder).nodesWith(volume, resources, request.node)
      sizes.set(volume, found.sizeBytes ?? 0)
      const owner = ownerNode(volume, resources)
      for (const {node} of resources.nodes) {
        if (!found.nodes.has(node)) refused.set(node, `${volume} is not available on this node`)
        else if (owner !== undefined && owner !== node) refused.set(node, `${volume} belongs to a guest on ${owner}`)
      }
    }

    const images: ImageOnNode[] = []
    for (const image of unresolved) images.push(yield* await pve.service(ImageResolver).resolve(image, resources))

    const vms: NewVms = {request, source, cloudInit, access, knowsCpu, refused, sizes, images, downloads: new Map()}
    return ok<CreationSource>({chooseNode: (guest, expected) => placeVm(pve, vms, guest, expected)})
  })
}

function accessDefaults(
  {defaultKey, firstBoot, hardware, source}: VmCreateRequest,
  cloudInit: GuestOptions,
): AccessDefaults {
  const usesCloudInit =
    source.kind === 'image' ||
    firstBoot !== undefined ||
    Object.keys(cloudInit).length > 0 ||
    cloudInitDrive(hardware.options) !== undefined
  if (defaultKey === undefined || !usesCloudInit) return NO_DEFAULTS

  // A NIC without a slot takes the first free one.
  const slots = hardware.nets.length === 0 ? ['net0'] : hardware.nets.map((nic) => nic.get('slot') ?? 'net0')
  const nics = Object.fromEntries((hardware.netless === true ? [] : slots).map((slot) => [slot, '']))
  return cloudInitDefaults(defaultKey, nics, {...hardware.options, ...cloudInit})
}

function placeVm(
  pve: Pve,
  vms: NewVms,
  guest: NamedGuest,
  resources: ClusterResources,
): ResultAsync<PlacedGuest, Failure> {
  const {access, cloudInit, knowsCpu, refused, request} = vms
  const {name} = guest
  const {devices, snippets = []} = guestNeeds('qemu', {...cloudInit, ...request.hardware.options})
  const options = {...(knowsCpu && {cpu: DEFAULT_CPU.type}), ...request.hardware.options}
  // Without this check, an unsupported CPU type would fail only after the image was downloaded.
  const cpu = vms.source.kind === 'image' ? requiredCpuLevel(options) : undefined
  const usualMemory = hardwareDefaults(request.hardware).memoryBytes
  return safeTry(async function* () {
    const {defaults, ...place} = yield* placeNewGuest(
      pve,
      request,
      {
        name,
        memoryBytes: request.becomesTemplate === true && !request.start ? 0 : memoryFor(request, 'qemu', usualMemory),
        storagesOn: (node) => needsOn(vms, node, resources),
        devices: (creation) => ({
          bridges: newVmBridges({creation, hardware: request.hardware}),
          cpu,
          devices,
          snippets,
        }),
        refused,
      },
      resources,
    )

    const {node} = place
    const {choice, storage} = yield* storageOn(vms, node, resources)
    const download = yield* downloadOn(pve, vms, node, resources)
    const file = download?.file
    const {cdroms, images, source} = yield* imagesOn(vms, node)
    const transfers = images.filter(({transfer}) => transfer !== undefined).map(transferText)

    const hardware = {...(await withDrivers(pve, vms, node, resources)), cdroms}
    const uuid = uuidFrom(() => pve.clock.random())
    const vm = {name, source: sourceOn(source, file), hardware, creation: defaults, cloudInit, storage, uuid, knowsCpu}
    const parameters = withDiskFormats(yield* newVmOptions(vm), resources.storages)

    const {initial, late} = await splitTags(pve, parameters)

    const isImage = source.kind === 'image'
    const growth = imageGrowth(request, node)
    const skipsGrowth = request.detach === true && growth.allowsLargerDisk === true
    const diskBytes = skipsGrowth ? undefined : growth.diskBytes

    const warnings: Prose[] = [...place.warnings, ...access.warnings]
    warnings.push(...compact([file, ...images].map((stored) => stored?.warning)))
    if (skipsGrowth) {
      const resize = homelab`proxmox vm disk resize ${name} ${bootDisk(parameters) ?? 'DISK'} ${proxmoxSize(growth.diskBytes ?? 0)}`
      warnings.push(prose`with --no-wait, the disk keeps the size of the image. To grow it after the task: ${resize}`)
    }

    // A successful task does not prove that every disk was imported (docs/proxmox/tasks.md, "Results").
    const expected = Object.keys(parameters).filter(
      (key) => isImage && String(parameters[key]).includes('import-from='),
    )

    const missing = download?.file.present === false ? [download] : []
    return ok<PlacedGuest>({
      ...guest,
      ...place,
      type: 'qemu',
      request,
      placement: withChoices(place.placement, [choice, file?.choice]),
      source: reportSource(source, file),
      fetchSource: async (options) => fetchImages(pve, download, images, options).map((steps) => ({steps})),
      creation: {kind: 'create', parameters: initial},
      setup: {expected, ...optionStep(late), ...(!skipsGrowth && growth)},
      marker: {template: [], devices: expected},
      before: [
        ...missing.map(({file: target, image}) => `download ${image.url} to ${target.volume}`),
        ...transfers,
        ...[file, ...images].flatMap((stored) => deletionSteps(stored?.outdated)),
      ],
      making: `create the VM ${describeSource(source)}`,
      after: Object.keys(late).map((key) => `set ${key}`),
      parameters: withoutIdentity(parameters, hardware),
      rootOptions: rootOptionsIn('qemu', parameters),
      warnings,
      notes: [...access.notes, ...(source.kind === 'iso' ? windowsNotes(parameters) : [])],
      native: (id) => [
        ...missing.map(downloadLine),
        ...(transfers.length > 0 ? [{node, command: '# Not shown: the transfer of the images'}] : []),
        ...nativeOptions('qemu', node, 'create', [id], parameters),
        ...nativeResize('qemu', node, id, bootDisk(parameters), diskBytes),
      ],
    })
  })
}

/** The step that grows the disk of an image on a node; empty for other sources. */
export function imageGrowth(
  {layers, minDiskBytes, source}: VmCreateRequest,
  node: string,
): Pick<SetupSteps, 'allowsLargerDisk' | 'diskBytes'> {
  if (source.kind !== 'image') return {}

  const {diskBytes} = creationOn(node, layers)
  if (diskBytes !== undefined) return {diskBytes}
  return minDiskBytes === undefined ? {} : {diskBytes: minDiskBytes, allowsLargerDisk: true}
}

/** The requested hardware. A Windows installation without a driver ISO gets the newest one on the node. */
async function withDrivers(
  pve: Pve,
  {request: {hardware}, source}: NewVms,
  node: string,
  resources: ClusterResources,
): Promise<VmHardware> {
  if (source.kind !== 'iso' || !lacksDrivers(hardware)) return hardware

  const listed = await pve.service(VolumeFileService).listIn('iso', resources, {node})
  const discs = listed.map(({files}) => files.filter(({name}) => isDriverDisc(name))).unwrapOr([])
  const drivers = discs.toSorted((a, b) => naturalOrder(a.name, b.name)).at(-1)?.volume
  return {...hardware, ...defined({drivers})}
}

/** The storages that the VM would use on a node, or why it cannot run there. */
function needsOn(vms: NewVms, node: string, resources: ClusterResources): Failure | string | readonly StorageNeed[] {
  const {cloudInit, request, sizes} = vms
  const resolved = imagesOn(vms, node)
  if (resolved.isErr()) return resolved.error.message

  const {source} = resolved.value
  const {hardware, layers} = request
  const storage = storageOn(vms, node, resources)
  if (storage.isErr()) return storage.error.message

  const creation = {...creationOn(node, layers), ...defined({diskBytes: imageGrowth(request, node).diskBytes})}
  const question = {cloudInit, creation, hardware, storage: storage.value.storage, sizes}
  if (source.kind !== 'image' || source.image.kind !== 'url') {
    return storageNeeds({...question, source: sourceOn(source, undefined)})
  }

  const target = importStorage(node, resources.storages, source.imageStorage)
  if (target.isErr()) return target.error

  const from = `${target.value.storage}:import/${source.image.file}`
  return storageNeeds({...question, source: {kind: 'image', from}})
}

function storageOn(
  {cloudInit, request, source}: NewVms,
  node: string,
  {storages}: ClusterResources,
): Result<DiskStorage, Failure> {
  const creation = creationOn(node, request.layers)
  return needsStorage({cloudInit, creation, hardware: request.hardware, source: sourceOn(source, undefined)})
    ? storageOrDefault(creation.storage, node, 'qemu', storages)
    : ok({storage: creation.storage ?? ''})
}

/** Finds the file that the image's URL is downloaded to on a node; undefined if the source has no URL. */
function downloadOn(
  pve: Pve,
  {downloads, source}: NewVms,
  node: string,
  {storages}: ClusterResources,
): ResultAsync<Download | undefined, Failure> {
  return safeTry(async function* () {
    if (source.kind !== 'image' || source.image.kind !== 'url') return ok(undefined)

    const {image} = source
    const storage = yield* importStorage(node, storages, source.imageStorage)
    if (!downloads.has(node)) {
      downloads.set(node, {image, file: yield* await pve.service(ImageService).find(image, node, storage)})
    }

    return ok(downloads.get(node))
  })
}

/** The source and the additional CD-ROM drives, with the volume IDs that their images have on a node. */
function imagesOn(
  vms: NewVms,
  node: string,
): Result<{cdroms: string[]; images: ResolvedImage[]; source: NewSource}, Failure> {
  return Result.combine(vms.images.map((imageOn) => imageOn(node))).map((images) => {
    const resolveVolume = (text: string) => images.find(({image}) => image.text === text)?.volume ?? text
    let {source} = vms
    if (source.kind === 'iso') source = {...source, volume: resolveVolume(source.volume)}
    if (source.kind === 'image' && source.image.kind === 'volume') {
      source = {...source, image: {kind: 'volume', volume: resolveVolume(source.image.volume)}}
    }

    return {images, source, cdroms: vms.request.hardware.cdroms?.map(resolveVolume) ?? []}
  })
}

function transferText({image, volume}: ResolvedImage): string {
  return `${image.kind === 'url' ? 'download' : 'upload'} ${image.text} to ${volume}`
}

function fetchImages(
  pve: Pve,
  download: Download | undefined,
  images: readonly ResolvedImage[],
  options: ApplyOptions,
): ResultAsync<FinishStep[], Failure> {
  return safeTry(async function* () {
    const steps: FinishStep[] = []
    if (download?.file.present === false) {
      const task = yield* pve.service(ImageService).fetch(download.image, download.file, options)
      steps.push({step: 'download', ...defined({task})})
    }

    for (const {transfer} of images) {
      if (transfer === undefined) continue

      const {task} = yield* transfer(options)
      steps.push({step: 'download', ...defined({task})})
    }

    return ok(steps)
  })
}

function usesImportStorage(source: NewSource): boolean {
  if (source.kind !== 'image') return false
  return source.image.kind === 'url' || (source.image.kind === 'volume' && source.image.volume.includes(':import/'))
}

/** Removes the generated UUID, which is different each time, from a preview. */
function withoutIdentity({smbios1, ...rest}: GuestOptions, {options}: VmHardware): GuestOptions {
  return options['smbios1'] === undefined || smbios1 === undefined ? rest : {...rest, smbios1}
}

/** Volumes that must already exist. */
function namedVolumes(hardware: VmHardware, source: NewSource): string[] {
  const volumes = new Set<string>()
  if (source.kind === 'iso') volumes.add(source.volume)
  if (source.kind === 'image' && source.image.kind === 'volume') volumes.add(source.image.volume)

  for (const disk of hardware.disks) {
    if (disk.source.kind === 'import') volumes.add(disk.source.from)
    if (disk.source.kind === 'volume') volumes.add(disk.source.volume)
  }

  for (const cdrom of hardware.cdroms ?? []) volumes.add(cdrom)

  return [...volumes].filter((volume) => !volume.startsWith('/'))
}

/** @param file downloaded image; its storage determines the volume ID */
export function sourceOn(source: NewSource, file: ImageFile | undefined): NewVmSource {
  if (source.kind !== 'image') return source

  const {image} = source
  if (image.kind === 'url') return {kind: 'image', from: file?.volume ?? `:import/${image.file}`}
  return {kind: 'image', from: image.kind === 'path' ? image.path : image.volume}
}

function reportSource(source: NewSource, file: ImageFile | undefined): GuestSource {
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

function describeSource(source: NewSource): string {
  if (source.kind === 'iso') return `with ${source.volume} in its CD-ROM drive`
  return source.kind === 'empty' ? 'empty' : 'with a copy of the image as its disk'
}

function downloadLine({file: {name, node, storage}, image: {checksum, url}}: Download): NativeLine {
  return {
    node,
    command: pveshCommand('post', `/nodes/${node}/storage/${storage}/download-url`, {
      content: 'import',
      filename: name,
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
