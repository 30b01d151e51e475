import {ok, Result} from 'neverthrow'
import {creationOn, type CreationDefaults} from '../../../domain/create/defaults.js'
import {DEFAULT_DISK_BYTES} from '../../../domain/create/new-container.js'
import {defined} from '../../../domain/defined.js'
import type {DiskSpec} from '../../../domain/device/disk-spec.js'
import type {NetSpec} from '../../../domain/device/net-spec.js'
import {fail, type Failure} from '../../../domain/failure.js'
import type {GuestType} from '../../../domain/guest.js'
import {byName} from '../../../domain/resource/format.js'
import {hasFixedSize, isSlot, parseDisk, type DiskValue} from '../../../domain/resource/guest/disks.js'
import {isNetKey, parseNet} from '../../../domain/resource/guest/nets.js'
import {textOf} from '../../../domain/resource/guest/values.js'
import {isDocument, type Desired} from '../../../domain/resource/resource.js'
import {applyPatch, type Settings} from '../../../domain/resource/settings.js'
import type {ContainerCreateRequest, GuestCreateRequest, VmCreateRequest} from '../../create/request.js'

interface SlotDisk extends DiskValue {
  readonly slot: string
}

/**
 * Adds the devices that a document names by slot to the request for a VM. They replace the default disk and NIC. A
 * clone inherits its devices, and gets the named ones by the update that follows. Fails with `usage` if a new disk has
 * no size or storage.
 */
export function withVmDevices(request: VmCreateRequest, desired: Desired): Result<VmCreateRequest, Failure> {
  const {document} = desired
  const {source} = request
  const settings = applyPatch({}, desired.patch({}))
  const all = disksIn('qemu', settings)
  const disks = all.filter((disk) => disk.source === 'request' && !hasFixedSize(disk.slot))
  const main = disks.find(({slot}) => /\D0$/.test(slot))
  const drive = all.some((disk) => disk.source === 'cloudinit') ? {hasCloudInitDrive: true} : {}
  if (source.kind === 'template') {
    const {firmware: _firmware, ...hardware} = request.hardware
    return ok({
      ...withDefaults(request, source.linked ? {} : defined({storage: main?.storage})),
      hardware: {...hardware, ...drive},
    })
  }

  const image = source.kind === 'image' ? main : undefined
  const others = all.filter((disk) => !disks.includes(disk))
  const {diskBytes} = creationOn(request.node, request.layers)
  const specs = Result.combine(disks.filter((disk) => disk !== image).map((disk) => specOf(disk, diskBytes)))
  return Result.combine([specs, Result.combine(others.map(requireComplete))]).map(([named]): VmCreateRequest => {
    const hasDisks = isDocument(document['disks'])
    const isDiskless = hasDisks && named.length === 0 && source.kind !== 'image' && document['diskSize'] === undefined
    const hardware = {
      ...request.hardware,
      ...drive,
      ...netsIn(settings, desired),
      ...(hasDisks && {disks: named, diskless: isDiskless}),
      ...(image !== undefined && {
        imageDisk: defined({slot: image.slot, storage: image.storage, options: image.parts}),
      }),
      options: {
        ...request.hardware.options,
        ...Object.fromEntries(others.map(({slot}) => [slot, textOf(settings[slot])])),
      },
    }
    // An EFI disk or a cloud-init drive that the file does not name goes to the storage of its disks.
    const isPlaced = disks.every(({storage}) => storage !== undefined)
    const {layers} = withDefaults(request, defined({storage: isPlaced ? disks[0]?.storage : undefined}))
    const {diskBytes: size, ...rest} = layers.requested
    const needsBootSize = source.kind === 'image' || named.length === 0
    const bootBytes = needsBootSize ? (image?.sizeBytes ?? size) : undefined
    return {...request, hardware, layers: {...layers, requested: {...rest, ...defined({diskBytes: bootBytes})}}}
  })
}

/** Like `withVmDevices`, for a container. Fails with `usage` if a new disk has no size or storage. */
export function withContainerDevices(
  request: ContainerCreateRequest,
  desired: Desired,
  isClone: boolean,
): Result<ContainerCreateRequest, Failure> {
  const settings = applyPatch({}, desired.patch({}))
  const all = disksIn('lxc', settings)
  const root = all.find(({slot}) => slot === 'rootfs')
  if (isClone) {
    const {privileged: _privileged, ...setup} = request.setup
    const isLinked = request.source.kind === 'appliance' && request.source.linked === true
    return ok({...withDefaults(request, isLinked ? {} : defined({storage: root?.storage})), setup})
  }

  const {diskBytes = DEFAULT_DISK_BYTES} = creationOn(request.node, request.layers)
  const mounts = Result.combine(all.filter((disk) => disk !== root).map((disk) => specOf(disk, undefined)))
  return Result.combine([mounts, root === undefined ? ok(undefined) : specOf(root, diskBytes)]).map(
    ([named, rootDisk]) => ({
      ...request,
      setup: {
        ...request.setup,
        ...netsIn(settings, desired),
        ...defined({rootDisk}),
        ...(named.length > 0 && {mounts: named}),
      },
    }),
  )
}

function disksIn(type: GuestType, settings: Settings): SlotDisk[] {
  const slots = Object.keys(settings).filter((key) => isSlot(type, key))
  return slots.sort(byName).map((slot) => ({...parseDisk(settings[slot] ?? ''), slot}))
}

function netsIn(settings: Settings, {document}: Desired): {nets?: NetSpec[]; netless?: boolean} {
  if (!isDocument(document['nets'])) return {}

  const slots = Object.keys(settings).filter(isNetKey).sort(byName)
  return {nets: slots.map((slot) => parseNet(settings[slot]).set('slot', slot)), netless: slots.length === 0}
}

function specOf(disk: SlotDisk, defaultBytes: number | undefined): Result<DiskSpec, Failure> {
  const {parts: options, sizeBytes = defaultBytes, slot, source, storage, volume} = disk
  if (source !== 'request') return ok({source: {kind: 'volume', volume}, slot, options})
  if (sizeBytes === undefined) {
    return fail('usage', `the new disk ${slot} has no size`, {hint: 'Add the key "size" to the disk'})
  }

  return ok({source: {kind: 'new', sizeBytes}, slot, options, ...defined({storage})})
}

function requireComplete({slot, source, storage}: SlotDisk): Result<void, Failure> {
  return source === 'external' || storage !== undefined
    ? ok(undefined)
    : fail('usage', `the new disk ${slot} has no storage`, {hint: 'Add the key "storage" to the disk'})
}

/** Adds values that rank below the keys of the file, but above the machine class. */
function withDefaults<R extends GuestCreateRequest>(request: R, values: CreationDefaults): R {
  return {...request, layers: {...request.layers, requested: {...values, ...request.layers.requested}}}
}
