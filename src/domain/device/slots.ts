import {ok, Result} from 'neverthrow'
import {BUS_SLOTS, checkBus, diskValue, type DiskSpec} from './disk-spec.js'
import {fail, type Failure} from '../failure.js'
import {netValue, type NetSpec} from './net-spec.js'

/** Maximum number of NICs of a VM. */
const NICS = 32
/**
 * Slots for CD-ROM drives. Proxmox VE's wizard uses the first one, and the others are free in most VMs. On q35, only
 * two IDE slots are usable.
 */
const CDROM_SLOTS = ['ide2', 'ide0', 'sata5', 'sata4', 'scsi30', 'scsi29']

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

/** Returns a free slot for a CD-ROM or cloud-init drive. Fails with `usage` if there is none. */
export function cdromSlot(taken: ReadonlySet<string>): Result<string, Failure> {
  const free = CDROM_SLOTS.find((slot) => !taken.has(slot))
  return free === undefined
    ? fail('usage', 'no free slot for a CD-ROM drive', {hint: 'Use fewer disks on IDE and SATA'})
    : ok(free)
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
