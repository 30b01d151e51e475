import {ok, Result} from 'neverthrow'
import {compact} from '../compact.js'
import {DEFAULT_CPU, DEFAULT_SCSI_CONTROLLER} from '../create/vm-hardware.js'
import {defined} from '../defined.js'
import {BUS_SLOTS, diskValue} from '../device/disk-spec.js'
import {netValue, parseNetSpec, type NetSpec} from '../device/net-spec.js'
import type {FailureDetails} from '../failure-details.js'
import {fail, type Failure} from '../failure.js'
import type {GuestOptions} from '../guest-config/options.js'
import type {SourceDisk, SourceNic, SourceVm} from './metadata.js'

/** The user's choices for the devices of a source, by their slots there. */
export interface DeviceChoices {
  /** Bridge of all NICs that have no entry in `nets`. */
  readonly bridge?: string | undefined
  /** `none` leaves a NIC out. */
  readonly nets: ReadonlyMap<string, NetSpec | 'none'>
  /** Target storages of single disks. */
  readonly storages: ReadonlyMap<string, string>
  /** True to generate new MAC addresses and a new SMBIOS UUID. */
  readonly isUnique: boolean
}

interface PlannedDisk extends SourceDisk {
  /** The slot in the source. It differs from `slot` if the disk moves to SATA. */
  readonly sourceSlot: string
  /** Absent for the default storage. */
  readonly storage?: string
}

interface PlannedNic {
  readonly slot: string
  /** Has at least `model` and `bridge`. */
  readonly spec: NetSpec
}

export interface PlannedDevices {
  readonly disks: readonly PlannedDisk[]
  readonly nics: readonly PlannedNic[]
}

/** Parses the values of `--net`, e.g. `net0=vmbr0,vlan=20` and `net1=none`. Fails with `usage`. */
export function parseNetChoices(values: readonly string[]): Result<DeviceChoices['nets'], Failure> {
  return bySlot('--net', 'net0=vmbr0,vlan=20', values).andThen((pairs) =>
    Result.combine(
      pairs.map(([slot, text]): Result<[string, NetSpec | 'none'], Failure> =>
        text === 'none' ? ok([slot, text]) : parseNetSpec(text, 'qemu').map((spec) => [slot, spec]),
      ),
    ).map((entries) => new Map(entries)),
  )
}

/** Parses the values of `--disk`, e.g. `scsi1=nas`. Fails with `usage`. */
export function parseStorageChoices(values: readonly string[]): Result<DeviceChoices['storages'], Failure> {
  return bySlot('--disk', 'scsi1=nas', values).map((pairs) => new Map(pairs))
}

function bySlot(flag: string, example: string, values: readonly string[]): Result<[string, string][], Failure> {
  const pairs: [string, string][] = []
  for (const value of values) {
    const [, slot, rest] = /^((?:ide|net|sata|scsi|virtio)\d+)=(.+)$/.exec(value) ?? []
    const details: FailureDetails = {field: flag, value}
    if (slot === undefined || rest === undefined) {
      return fail('usage', `invalid value for ${flag}: "${value}"`, {hint: `Use e.g. ${flag} ${example}`, details})
    }

    if (pairs.some(([other]) => other === slot)) {
      return fail('usage', `${flag} is given twice for ${slot}`, {hint: 'Remove one of them', details})
    }

    pairs.push([slot, rest])
  }

  return ok(pairs)
}

/** The NICs that still need a bridge. */
export function unconnectedNics({nics}: SourceVm, {bridge, nets}: DeviceChoices): SourceNic[] {
  return nics.filter(({slot}) => {
    const choice = nets.get(slot)
    return choice !== 'none' && (choice?.get('bridge') ?? bridge) === undefined
  })
}

/**
 * Applies the user's choices to the devices of a source. Fails with `usage` if a NIC has no bridge, or if a choice
 * names a device that the source does not have.
 */
export function planDevices(vm: SourceVm, choices: DeviceChoices): Result<PlannedDevices, Failure> {
  return checkSlots('--net', choices.nets, vm.nics)
    .andThen(() => checkSlots('--disk', choices.storages, vm.disks))
    .andThen(() => checkConnected(unconnectedNics(vm, choices)))
    .map(() => ({disks: planDisks(vm, choices), nics: compact(vm.nics.map((nic) => planNic(nic, choices)))}))
}

function checkSlots(
  flag: string,
  chosen: ReadonlyMap<string, unknown>,
  devices: readonly {readonly slot: string}[],
): Result<void, Failure> {
  const slots = devices.map(({slot}) => slot)
  const unknown = [...chosen.keys()].find((slot) => !slots.includes(slot))
  if (unknown === undefined) return ok(undefined)
  return fail('usage', `${flag}: the source has no ${unknown}`, {
    hint: slots.length === 0 ? `Leave out ${flag}` : `Use one of: ${slots.join(', ')}`,
    details: {field: flag, value: unknown},
  })
}

/** The importer does not report the networks of a VM, and a guessed bridge could put it on the wrong one. */
function checkConnected(nics: readonly SourceNic[]): Result<void, Failure> {
  if (nics.length === 0) return ok(undefined)

  const names = nics.map(({mac, model, slot}) => `${slot} (${mac ?? model})`)
  const flags = nics.map(({slot}) => `--net ${slot}=BRIDGE[,vlan=ID]`)
  return fail('usage', `missing bridge for ${names.join(', ')}`, {
    hint: `Add ${flags.join(' ')}, or --bridge BRIDGE for all NICs. The value "none" leaves a NIC out`,
    details: {field: '--net', nics},
  })
}

function planNic({mac, model, slot}: SourceNic, {bridge, isUnique, nets}: DeviceChoices): PlannedNic | undefined {
  const choice = nets.get(slot) ?? []
  if (choice === 'none') return undefined

  const inherited = defined({model, macaddr: isUnique ? undefined : mac, bridge})
  return {slot, spec: new Map([...Object.entries(inherited), ...choice])}
}

export function isWindows({options}: Pick<SourceVm, 'options'>): boolean {
  return options['ostype']?.startsWith('w') === true
}

/** Windows with UEFI has no driver for a SCSI controller that OVMF can boot from, so its disks move to SATA, as in the web UI. */
function planDisks(vm: SourceVm, {storages}: DeviceChoices): PlannedDisk[] {
  const used = new Set([...Object.keys(vm.options), ...vm.disks.map(({slot}) => slot)])
  const sataSlots = Array.from({length: BUS_SLOTS['sata'] ?? 0}, (_, index) => `sata${index}`)
  const free = isWindows(vm) && vm.options['bios'] === 'ovmf' ? sataSlots.filter((slot) => !used.has(slot)) : []
  return vm.disks.map((disk) => ({
    ...disk,
    slot: (disk.slot.startsWith('scsi') ? free.shift() : undefined) ?? disk.slot,
    sourceSlot: disk.slot,
    ...defined({storage: storages.get(disk.slot)}),
  }))
}

/**
 * The parameters of `POST /nodes/{node}/qemu` that describe the imported VM.
 * @param storage for the EFI disk, and for disks without their own
 */
export function importOptions(vm: SourceVm, {disks, nics}: PlannedDevices, storage: string): GuestOptions {
  const isUefi = vm.options['bios'] === 'ovmf'
  const kept = (slot: string): boolean => !slot.startsWith('net') || nics.some((nic) => nic.slot === slot)
  const order = vm.bootOrder.filter(kept).map((slot) => disks.find((disk) => disk.sourceSlot === slot)?.slot ?? slot)
  const copyOf = (disk: PlannedDisk): string =>
    diskValue({source: {kind: 'import', from: disk.volume}, options: new Map()}, disk.storage ?? storage)
  return {
    cpu: DEFAULT_CPU.type,
    // An OVF file names no controller, and OVMF cannot boot from the default one.
    ...(isUefi && {scsihw: DEFAULT_SCSI_CONTROLLER}),
    ...vm.options,
    ...Object.fromEntries(disks.map((disk) => [disk.slot, copyOf(disk)])),
    // The importer does not report Secure Boot. Without enrolled keys, signed and unsigned systems both start.
    ...(isUefi && {efidisk0: `${storage}:1,efitype=4m,pre-enrolled-keys=0`}),
    ...Object.fromEntries(nics.map(({slot, spec}) => [slot, netValue(spec, 'qemu')])),
    ...(order.length > 0 && {boot: `order=${order.join(';')}`}),
  }
}
