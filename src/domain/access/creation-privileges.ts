import type {GuestType} from '../guest.js'
import type {NewGuestSettings} from './command-line.js'
import {inRelease} from './command-privileges.js'

/** A pattern for flags and API options, and the privileges on `/vms` that they need. */
type Rule = readonly [names: RegExp, privileges: readonly string[]]

const CLOUD_INIT =
  /^(?:user|ip6?|gateway6?|dns|search|upgrade|ssh-key.*|password-stdin|ci[a-z]+|ipconfig\d+|nameserver|searchdomain|sshkeys)$/

const RULES: Readonly<Record<GuestType, readonly Rule[]>> = {
  qemu: [
    [/^(?:cores|cpu|cpulimit|cpuunits|numa\d*|smp|sockets|vcpus)$/, ['VM.Config.CPU']],
    [/^(?:memory|balloon|shares|allow-ksm)$/, ['VM.Config.Memory']],
    [/^(?:acpi|audio0|hotplug|kvm|machine|rng0|scsihw|smbios1|tablet|vga|watchdog)$/, ['VM.Config.HWType']],
    [/^(?:serial|usb|hostpci|virtiofs|rng)\d*$/, ['VM.Config.HWType']],
    [/^(?:disk|disk-size|boot|bootdisk|tpm|vmstatestorage)$/, ['VM.Config.Disk']],
    [/^(?:ide|sata|scsi|virtio|efidisk|tpmstate)\d+$/, ['VM.Config.Disk']],
    [/^(?:net\d*|bridge)$/, ['VM.Config.Network']],
    [/^(?:iso|cdrom)$/, ['VM.Config.CDROM']],
    // A template without a cloud-init drive gets one.
    [CLOUD_INIT, ['VM.Config.Cloudinit', 'VM.Config.CDROM', 'VM.Config.Disk']],
    [/^(?:start|freeze)$/, ['VM.PowerMgmt']],
  ],
  lxc: [
    [/^cores$/, ['VM.Config.CPU']],
    [/^(?:memory|swap)$/, ['VM.Config.Memory']],
    [/^(?:disk-size|mount)$/, ['VM.Config.Disk']],
    [/^(?:net|bridge|vlan|mac|ip6?|gateway6?|firewall|dns|search)$/, ['VM.Config.Network']],
    [/^start$/, ['VM.PowerMgmt']],
  ],
}

/** The privileges for the default hardware of a guest that is not a clone. */
const NEW_GUEST: Readonly<Record<GuestType, readonly string[]>> = {
  qemu: ['CPU', 'Disk', 'HWType', 'Memory', 'Network', 'Options'].map((part) => `VM.Config.${part}`),
  lxc: ['Disk', 'Memory', 'Network', 'Options'].map((part) => `VM.Config.${part}`),
}

/** Settings that a clone request handles itself. All others need a further step. */
const PART_OF_CLONE = /^(?:template|linked|node|storage|vmid|count|pool|description|rm-on-failure)$/

/**
 * The privileges to create one guest, e.g. `/vms VM.Allocate`. They depend on the source and on the values of settings, which the
 * recorded uses do not have. If a value is unknown, the result is enough for every value.
 * @param release release of the server, e.g. `9.1`
 */
export function creationGrants(type: GuestType, settings: NewGuestSettings, release: string): readonly string[] {
  const has = (name: RegExp, value = /(?:)/): boolean =>
    settings.some(([flag, text]) => name.test(flag) && (text === '' || value.test(text)))
  const isNew =
    type === 'qemu' ? has(/^(?:iso|image|empty)$/) : has(/^(?:oci|rootfs|privileged)$/) || has(/^template$/, /:/)
  // The name of a container's template can mean a file or a guest.
  const mayBeNew = isNew || (type === 'lxc' && !has(/^linked$/))
  const onGuests = [
    'VM.Allocate',
    'VM.Audit',
    ...(mayBeNew ? NEW_GUEST[type] : []),
    ...(isNew ? [] : ['VM.Clone']),
    ...RULES[type].flatMap(([names, privileges]) => (has(names) ? privileges : [])),
  ]
  // Most options need this privilege, and so does removing the mark of an unfinished guest after any further step.
  if (settings.some(([flag]) => !PART_OF_CLONE.test(flag))) onGuests.push('VM.Config.Options')
  const grants = ['/sdn SDN.Use', '/storage Datastore.AllocateSpace', '/storage Datastore.Audit']
  // Choosing a node needs the load of all nodes.
  if (!has(/^node$/) || has(/^node$/, /^auto$/)) grants.push('/nodes Sys.Audit')
  if (has(/^image$/, /^https?:/) || has(/^oci$/)) grants.push('/nodes Sys.AccessNetwork')
  if (has(/^image$/, /^https?:/) || has(/^(?:oci|download)$/)) grants.push('/storage Datastore.AllocateTemplate')
  if (has(type === 'qemu' ? /^startup$/ : /^privileged$/)) grants.push('/ Sys.Modify')
  if (has(/^(?:usb|hostpci)\d+$/, /mapping=/) || has(/^(?:virtiofs|rng)\d+$/)) grants.push('/mapping Mapping.Use')
  if (has(/^(?:disk|ide\d+|sata\d+|scsi\d+)$/, /media=cdrom/)) onGuests.push('VM.Config.CDROM')
  // Importing the disk of another guest counts as cloning it.
  if (has(/^(?:image|disk|(?:ide|sata|scsi|virtio)\d+)$/, /[:/](?:vm|base)-\d+-/)) onGuests.push('VM.Clone')
  if (type === 'qemu' && has(/^wait-for$/, /^(?!running$|stopped$|lock-free$|https?:\/\/)/)) {
    const isSplit = Number.parseInt(release) >= 9
    onGuests.push(isSplit ? 'VM.GuestAgent.Audit' : 'VM.Monitor')
    // The state of cloud-init is read with a command in the guest.
    if (isSplit && has(/^wait-for$/, /cloud-init/)) onGuests.push('VM.GuestAgent.Unrestricted')
  }

  return inRelease([...grants, ...onGuests.map((privilege) => `/vms ${privilege}`)], release)
}
