import {ok, Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {BUS_SLOTS, checkBus, diskValue, type DiskSpec} from './disk-spec.js'
import {netValue, type NetSpec} from './net-spec.js'

/** Maximum number of NICs of a VM. */
const NICS = 32
/**
 * Slots for CD-ROM drives. Proxmox VE's wizard uses the first one, and the others are free in most VMs. On q35, only
 * two IDE slots are usable.
 */
const CDROM_SLOTS = ['ide2', 'ide0', 'sata5', 'sata4', 'scsi30', 'scsi29']
/** The last SCSI slots, which leave `scsi1` and its successors to the disks that are added later. */
const CLOUD_INIT_SLOTS = ['scsi30', 'scsi29', 'scsi28']

/**
 * Assigns a slot to each disk: the requested one, or the next free one of its bus. Fails with `usage` if a slot is
 * requested twice, a bus is full, or a bus does not support an option.
 * @param taken keys that the VM already has
 * @param storage for new volumes whose spec names none
 * @returns key and value of each disk, in their order
 */
export function placeDisks(
  disks: readonly DiskSpec[],
  taken: ReadonlySet<string>,
  bus: string,
  storage: string,
): Result<(readonly [string, string])[], Failure> {
  const isFixed = ({slot}: DiskSpec): boolean => /\d$/.test(slot ?? '')
  // Disks with a requested slot come first, so that no other disk takes it.
  const fixed = disks.filter(isFixed).map(({slot = ''}) => slot)
  const twice = fixed.find((slot, index) => taken.has(slot) || fixed.indexOf(slot) !== index)
  if (twice !== undefined) {
    return fail('usage', `there are two disks for ${twice}`, {
      hint: 'Use another slot=…, or leave it out',
      details: {field: 'disk', slot: twice},
    })
  }

  const used = new Set([...taken, ...fixed])
  return Result.combine(
    disks.map((spec) => {
      const key = isFixed(spec) ? ok<string, Failure>(spec.slot ?? '') : freeSlot(spec.slot ?? bus, used)
      return key.andThen((slot) => {
        used.add(slot)
        return checkBus(slot.replace(/\d+$/, ''), spec.options, `disk ${slot}`).map(
          () => [slot, diskValue(spec, storage)] as const,
        )
      })
    }),
  )
}

/**
 * Assigns a key to each NIC: its `slot`, or the next free `netN`. `bridge` and `model` are the defaults. Fails with
 * `usage` if there are too many NICs.
 */
export function placeNets(
  nets: readonly NetSpec[],
  taken: ReadonlySet<string>,
  {bridge, model}: {readonly bridge: string; readonly model: string},
): Result<(readonly [string, string])[], Failure> {
  const used = new Set(taken)
  return Result.combine(
    nets.map((net) => {
      const key = net.get('slot') ?? Array.from({length: NICS}, (_, n) => `net${n}`).find((slot) => !used.has(slot))
      if (key === undefined) return fail('usage', `a VM has at most ${NICS} NICs`, {hint: 'Use fewer with --net'})

      used.add(key)
      return ok([key, netValue(new Map([['model', model], ['bridge', bridge], ...net]), 'qemu')] as const)
    }),
  )
}

/** Returns a free slot for a CD-ROM drive. Fails with `usage` if there is none. */
export function cdromSlot(taken: ReadonlySet<string>): Result<string, Failure> {
  const free = CDROM_SLOTS.find((slot) => !taken.has(slot))
  return free === undefined
    ? fail('usage', 'no free slot for a CD-ROM drive', {hint: 'Use fewer disks on IDE and SATA'})
    : ok(free)
}

/**
 * Returns a free slot for a cloud-init drive: on SCSI if the guest has a driver for its controller, otherwise that of a
 * CD-ROM drive. On q35, IDE and SATA drives are on an AHCI controller, for which Debian's cloud kernel has no driver
 * (docs/proxmox/guests.md, "Cloud-init"). Fails with `usage` if no slot is free.
 * @param config the VM's options and devices, by their names in the API
 */
export function cloudInitSlot(config: Readonly<Record<string, unknown>>): Result<string, Failure> {
  const taken = new Set(Object.keys(config))
  const free = seesScsi(config) ? CLOUD_INIT_SLOTS.find((slot) => !taken.has(slot)) : undefined
  return free === undefined ? cdromSlot(taken) : ok(free)
}

function seesScsi(config: Readonly<Record<string, unknown>>): boolean {
  const uses = (bus: string): boolean => Object.keys(config).some((key) => new RegExp(`^${bus}\\d+$`).test(key))
  if (uses('scsi')) return true

  const hasVirtioDrivers = config['ostype'] === 'l26' || uses('virtio')
  return hasVirtioDrivers && String(config['scsihw']).startsWith('virtio')
}

/**
 * The value of `boot`, e.g. `order=scsi0;ide2`. Fails with `usage` if the VM lacks one of the devices.
 * @param firstOfKind the keys that names such as `disk` stand for
 * @param desired keys of devices, in boot order
 * @param keys keys of all devices of the VM
 */
export function bootOrder(
  names: readonly string[],
  keys: ReadonlySet<string>,
  firstOfKind: Readonly<Record<string, string | undefined>> = {},
): Result<string, Failure> {
  const known = new Map(Object.entries(firstOfKind))
  const desired = names.map((name) => known.get(name) ?? name)
  const bootable = [...keys].filter((key) => /^(?:ide|sata|scsi|virtio|net|hostpci|usb)\d+$/.test(key))
  const missing = desired.find((key) => !bootable.includes(key))
  return missing === undefined
    ? ok(`order=${desired.join(';')}`)
    : fail('usage', `--boot: the VM has no device "${missing}" to start from`, {
        hint: `Bootable devices: ${bootable.join(', ') || 'none'}`,
        details: {field: 'boot', value: missing},
      })
}

function freeSlot(bus: string, used: ReadonlySet<string>): Result<string, Failure> {
  const slots = BUS_SLOTS[bus] ?? 0
  for (let index = 0; index < slots; index++) if (!used.has(`${bus}${index}`)) return ok(`${bus}${index}`)
  return fail('usage', `all ${slots} slots on ${bus} are in use`, {
    hint: 'Use another bus for some disks: bus=scsi',
    details: {field: 'disk', bus},
  })
}
