import {ok, safeTry, type Result} from 'neverthrow'
import {dependentSettings, dependentValues, memoryMib} from '../device/dependent-settings.js'
import {bootDisk, parseStorageId} from '../device/disks.js'
import {DEFAULT_BRIDGE, type NetSpec} from '../device/net-spec.js'
import {netOptions} from '../device/nics.js'
import {bootOrder, cloudInitSlot, placeDisks, placeNets} from '../device/slots.js'
import {fail, type Failure} from '../failure.js'
import {cloudInitDrive, cloudInitValues, type CloudInitSpec} from '../guest-config/cloud-init.js'
import type {GuestOptions} from '../guest-config/options.js'
import {attachedSeed} from '../guest-config/seed-volume.js'
import type {Secret} from '../text/secret.js'
import type {CreationDefaults} from './defaults.js'
import {withInheritedKeys, withInheritedTags} from './inherited.js'
import {plainOptions} from './memory.js'
import type {VmHardware} from './vm-hardware.js'

/** What to change in the clone of a VM. */
export interface CloneChanges {
  readonly hardware: VmHardware
  readonly creation: CreationDefaults
  readonly cloudInit: CloudInitSpec
  readonly password?: Secret
  readonly hasUserData?: boolean
}

/** Fails with `usage` for options that a clone cannot change, because it inherits them from its template. */
export function checkClone({hardware}: CloneChanges): Result<void, Failure> {
  const wrong = (field: string, why: string): Result<never, Failure> =>
    fail('usage', `--${field} cannot be used for a clone: ${why}`, {
      hint: 'Leave it out, or use --iso, --image or --empty',
      details: {field},
    })
  if (hardware.firmware !== undefined) return wrong('firmware', 'it depends on the disks of the template')
  if (hardware.secureBoot !== undefined) return wrong('secure-boot', "the keys are in the template's EFI disk")
  if (hardware.diskless === true) return wrong('disk none', 'the disks come from the template')
  if (hardware.netless === true) return wrong('net none', 'the NICs come from the template')
  return ok(undefined)
}

/**
 * The options to set in a clone. Disks, and NICs without a slot, are added to those of the template. Settings of NICs and of
 * cloud-init that were not requested are kept.
 * @param config the configuration of the clone, or of its template if the clone does not exist yet
 * @returns a `usage` failure if there is no free slot for a device, or a requested balloon exceeds the memory
 */
export function cloneOptions(
  changes: CloneChanges,
  config: Readonly<Record<string, unknown>>,
): Result<GuestOptions, Failure> {
  return requestedOptions(changes, config)
    .andThrough((options) => checkBalloon(options, config))
    .map((options) => ({...options, ...dependentValues(dependentSettings(config, options, {isStopped: true}))}))
}

/** Describes the inherited settings that `cloneOptions` changes although they were not requested. */
export function dependentNotes(changes: CloneChanges, config: Readonly<Record<string, unknown>>): string[] {
  const options = requestedOptions(changes, config).unwrapOr({})
  return dependentSettings(config, options, {isStopped: true}).map(({note}) => note)
}

/** The server would refuse it only after the copy. */
function checkBalloon(options: GuestOptions, config: Readonly<Record<string, unknown>>): Result<void, Failure> {
  const balloon = Number(options['balloon'] ?? 0)
  const memory = memoryMib({...config, ...options})
  if (!(balloon > memory)) return ok()
  return fail('usage', `--balloon ${balloon} MiB is more than the memory (${memory} MiB)`, {
    hint: 'Use less, or raise --memory',
    details: {field: 'balloon'},
  })
}

function requestedOptions(
  changes: CloneChanges,
  config: Readonly<Record<string, unknown>>,
): Result<GuestOptions, Failure> {
  const {cloudInit, creation, hardware, password} = changes
  const keys = new Set([...Object.keys(config), ...Object.keys(hardware.options)])
  const devices: Record<string, string> = {}
  const add = (more: Readonly<Record<string, string>>): void => {
    Object.assign(devices, more)
    for (const key of Object.keys(more)) keys.add(key)
  }

  const boot = bootDisk(config)
  const storage = creation.storage ?? parseStorageId(String(config[boot ?? ''] ?? '').split(',')[0] ?? '') ?? ''
  const bus = (boot ?? 'scsi0').replace(/\d+$/, '')
  const bridge = creation.bridge ?? netOptions('qemu', String(config['net0'] ?? '')).get('bridge') ?? DEFAULT_BRIDGE

  return safeTry(function* () {
    const disks = yield* placeDisks(hardware.disks, keys, bus, storage)
    add(Object.fromEntries(disks))

    const requestedNics = yield* changedNics(changes, config)
    const nics = yield* placeNets(requestedNics, keys, {bridge, model: 'virtio'})
    add(Object.fromEntries(nics))

    if (hardware.tpm && !keys.has('tpmstate0')) add({tpmstate0: `${storage}:1,version=v2.0`})

    const cloudInitOptions = yield* cloudInitValues(withInheritedKeys(cloudInit, config), config)
    if (needsCloudInitDrive(changes, config)) {
      const slot = yield* cloudInitSlot({...config, ...hardware.options, ...devices})
      add({[slot]: `${storage}:cloudinit`})
    }

    const order =
      hardware.boot === undefined ? undefined : yield* bootOrder(hardware.boot, keys, {disk: boot, net: 'net0'})
    return ok({
      ...plainOptions(hardware.options, withInheritedTags(creation, config)),
      ...(hardware.serial === true && {serial0: 'socket'}),
      ...devices,
      ...(order !== undefined && {boot: order}),
      ...cloudInitOptions,
      ...(password !== undefined && {cipassword: password}),
    })
  })
}

/** True if the clone uses cloud-init, and has no drive for it yet. */
function needsCloudInitDrive(
  {cloudInit, hardware, hasUserData, password}: CloneChanges,
  config: Readonly<Record<string, unknown>>,
): boolean {
  const usesCloudInit = hasUserData || Object.keys(cloudInit).length > 0 || password !== undefined
  return usesCloudInit && !(hardware.hasCloudInitDrive ?? hasCloudInitDrive(config))
}

/** The NICs to change or add, with the settings that they inherit. */
function changedNics(
  {creation: {bridge}, hardware: {firstNic, nets}}: CloneChanges,
  config: Readonly<Record<string, unknown>>,
): Result<NetSpec[], Failure> {
  const requested = [...nets]
  if (!nets.some((net) => net.get('slot') === 'net0')) {
    const hasNic = config['net0'] !== undefined
    if (firstNic !== undefined && !hasNic) {
      return fail('usage', 'the template has no NIC for --vlan, --mac or --nic-model', {hint: 'Add one: --net BRIDGE'})
    }

    if (hasNic && (firstNic !== undefined || bridge !== undefined)) requested.unshift(new Map([['slot', 'net0']]))
  }

  return ok(
    requested.map((net) => {
      const slot = net.get('slot') ?? ''
      const inherited = netOptions('qemu', String(config[slot] ?? ''))
      if (slot !== 'net0') return new Map([...inherited, ...net])
      if (bridge !== undefined) inherited.set('bridge', bridge)
      return new Map([...inherited, ...net, ...(firstNic ?? [])])
    }),
  )
}

/** True if the VM has a cloud-init drive, or a seed image in its place. */
export function hasCloudInitDrive(config: Readonly<Record<string, unknown>>): boolean {
  return cloudInitDrive(config) !== undefined || attachedSeed(config) !== undefined
}
