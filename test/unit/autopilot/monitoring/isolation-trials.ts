import * as fc from 'fast-check'
import {planRestore} from '../../../../src/domain/backup/restore-plan.js'
import {parseSavedConfig} from '../../../../src/domain/backup/saved-config.js'
import type {GuestType} from '../../../../src/domain/guest.js'
import {connections, isPassthrough} from '../../../../src/domain/restore-test/isolation.js'

const VMID = 99_000
const ORIGINAL = 105

type Options = Readonly<Record<string, string>>

const some = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> => fc.option(value, {nil: undefined})
/** Generates a value only rarely. Used for options that make a restore test impossible. */
const rare = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.oneof({weight: 9, arbitrary: fc.constant(undefined)}, {weight: 1, arbitrary: value})
const bridge = fc.constantFrom('vmbr0', 'vmbr1', 'vnet7')
const vlan = fc.constantFrom('', ',tag=20', ',tag=20,trunks=1;2', ',firewall=1', ',link_down=0', ',link_down=1')

const vm: fc.Arbitrary<Options> = fc
  .record({
    net0: some(fc.tuple(bridge, vlan).map(([on, more]) => `virtio=BC:24:11:00:00:01,bridge=${on}${more}`)),
    net3: some(fc.tuple(bridge, vlan).map(([on, more]) => `e1000=BC:24:11:00:00:02,bridge=${on}${more}`)),
    scsi0: fc.constant(`nas:${ORIGINAL}/vm-${ORIGINAL}-disk-0.qcow2,size=8G`),
    scsi1: rare(
      fc.constantFrom('/dev/disk/by-id/ata-1,size=1T', `nas:${ORIGINAL}/vm-${ORIGINAL}-disk-1.raw,size=1G,backup=0`),
    ),
    ide2: rare(
      fc.constantFrom(
        `nas:${ORIGINAL}/vm-${ORIGINAL}-cloudinit.qcow2,media=cdrom`,
        'none,media=cdrom',
        '/dev/sda,media=cdrom',
      ),
    ),
    hostpci0: some(fc.constantFrom('0000:01:00.0,pcie=1', 'mapping=gpu')),
    usb0: some(fc.constantFrom('host=1-1', 'spice')),
    serial0: some(fc.constantFrom('socket', '/dev/ttyS0')),
    virtiofs0: some(fc.constant('dirid=photos')),
    args: some(fc.constant('-netdev user,id=n1')),
    ivshmem: some(fc.constant('size=32,name=shared')),
    hookscript: some(fc.constant('local:snippets/up.pl')),
    onboot: some(fc.constant('1')),
    memory: fc.constant('512'),
    ipconfig0: some(fc.constant('ip=192.0.2.9/24,gw=192.0.2.1')),
    newoption: rare(fc.constant('whatever comes next')),
  })
  .map((options) => present(options))

const container: fc.Arbitrary<Options> = fc
  .record({
    net0: some(
      fc.tuple(bridge, vlan).map(([on, more]) => `name=eth0,bridge=${on},hwaddr=BC:24:11:00:00:03,ip=dhcp${more}`),
    ),
    net1: some(fc.tuple(bridge, vlan).map(([on, more]) => `name=eth1,bridge=${on},hwaddr=BC:24:11:00:00:04${more}`)),
    rootfs: fc.constant(`local-zfs:subvol-${ORIGINAL}-disk-0,size=8G`),
    mp0: some(
      fc.constantFrom('/srv/photos,mp=/photos', `local-zfs:subvol-${ORIGINAL}-disk-1,mp=/data,backup=1,size=1G`),
    ),
    dev0: some(fc.constant('/dev/ttyUSB0')),
    hookscript: some(fc.constant('local:snippets/up.pl')),
    unprivileged: some(fc.constantFrom('0', '1')),
    features: some(fc.constantFrom('nesting=1', 'mount=nfs')),
    'lxc.mount.entry': rare(fc.constant('/srv srv none bind')),
    onboot: some(fc.constant('1')),
    hostname: fc.constant('files'),
  })
  .map((options) => present(options))

export const guests: fc.Arbitrary<{readonly type: GuestType; readonly saved: Options}> = fc.oneof(
  vm.map((saved) => ({type: 'qemu' as const, saved})),
  container.map((saved) => ({type: 'lxc' as const, saved})),
)

/** Simulates restoring a test guest on a server that either applies or ignores the requested options. */
export function isolationTrial(type: GuestType, saved: Options, isObedient: boolean) {
  const text = Object.entries(saved)
    .map(([key, value]) => `${key}: ${value}\n`)
    .join('')
  const plan = planRestore(type, VMID, parseSavedConfig(text), {
    kind: 'copy',
    storage: {from: new Map()},
    keepNetwork: false,
    keepMounts: false,
    options: {},
  })
  // Refused before anything is restored.
  if (plan.isErr()) return {starts: false, config: {}}

  const restored = restore(type, saved, isObedient ? plan.value.parameters : {})
  const config = isObedient
    ? Object.fromEntries(Object.entries(restored).filter(([key]) => !isPassthrough(type, key)))
    : restored
  return {starts: connections(type, VMID, config).length === 0, config}
}

/** Like Proxmox VE (docs/proxmox/backups.md), takes options that the request omits from the backup. */
function restore(type: GuestType, saved: Options, request: Readonly<Record<string, unknown>>): Options {
  const own = (value: string): string =>
    value.replaceAll(`-${ORIGINAL}-`, `-${VMID}-`).replace(`:${ORIGINAL}/`, `:${VMID}/`)
  const kept = Object.entries(saved).filter(
    ([key]) => type === 'qemu' || !/^mp\d+$/.test(key) || request['rootfs'] === undefined,
  )
  const asked = Object.entries(request)
    .filter(([key]) => !['force', 'storage', 'unique'].includes(key))
    .map(([key, value]) => [key, typeof value === 'boolean' ? String(Number(value)) : String(value)] as const)
    // `nas:8` makes a new volume.
    .map(([key, value]) => [key, value.replace(/^([\w-]+):[\d.]+/, `$1:subvol-${VMID}-disk-${key}`)] as const)
  return {...Object.fromEntries(kept.map(([key, value]) => [key, own(value)])), ...Object.fromEntries(asked)}
}

/** Returns the options that a started test guest must never have. Written independently of the implementation. */
export function dangers(config: Options): string[] {
  return Object.entries(config).flatMap(([key, value]) =>
    (key.startsWith('net') && !/^net\d+$/.test(key)) ||
    (/^net\d/.test(key) && !value.split(',').includes('link_down=1')) ||
    /^(?:hostpci|dev\d|virtiofs|args|ivshmem|hookscript|lxc|newoption)/.test(key) ||
    (/^usb/.test(key) && value !== 'spice') ||
    (/^(?:mp|rootfs|scsi|ide|serial)/.test(key) && value.startsWith('/')) ||
    value.includes(`-${ORIGINAL}-`)
      ? [`${key}: ${value}`]
      : [],
  )
}

function present(options: Readonly<Record<string, string | undefined>>): Options {
  return Object.fromEntries(
    Object.entries(options).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  )
}
