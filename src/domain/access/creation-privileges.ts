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
    [/^(?:net\d*|bridge|vlan|mac|nic-model)$/, ['VM.Config.Network']],
    [/^(?:iso|cdrom)$/, ['VM.Config.CDROM']],
    // An image gets a cloud-init drive for DHCP and the default SSH key.
    [/^image$/, ['VM.Config.Cloudinit', 'VM.Config.CDROM']],
    // A template without a cloud-init drive gets one.
    [CLOUD_INIT, ['VM.Config.Cloudinit', 'VM.Config.CDROM', 'VM.Config.Disk']],
    [/^(?:start|freeze)$/, ['VM.PowerMgmt']],
  ],
  lxc: [
    [/^cores$/, ['VM.Config.CPU']],
    [/^(?:memory|swap)$/, ['VM.Config.Memory']],
    [/^(?:disk-size|mount)$/, ['VM.Config.Disk']],
    [/^(?:net|bridge|vlan|mac|ip6?|gateway6?|firewall|dns|search)$/, ['VM.Config.Network']],
    [/^(?:start|user-data)$/, ['VM.PowerMgmt']],
  ],
}

/** The privileges for the default hardware of a guest that is not a clone. */
const NEW_GUEST: Readonly<Record<GuestType, readonly string[]>> = {
  qemu: ['CPU', 'Disk', 'HWType', 'Memory', 'Network', 'Options'].map((part) => `VM.Config.${part}`),
  lxc: ['Disk', 'Memory', 'Network', 'Options'].map((part) => `VM.Config.${part}`),
}

/** Settings that the clone request applies itself. All other settings need a second request. */
const PART_OF_CLONE = /^(?:template|linked|node|storage|vmid|count|pool|description|rm-on-failure)$/

/**
 * Returns the privileges needed to create one guest, e.g. `/vms VM.Allocate`. They depend on the guest's source and on
 * the values of its settings, which the recorded uses lack. If a value is unknown, the result covers every possible
 * value.
 * @param release release of the server, e.g. `9.1`
 */
export function creationGrants(type: GuestType, settings: NewGuestSettings, release: string): readonly string[] {
  const has = (name: RegExp, value = /(?:)/): boolean =>
    settings.some(([flag, text]) => name.test(flag) && (text === '' || value.test(text)))
  const isNew =
    type === 'qemu' ? has(/^(?:iso|image|empty)$/) : has(/^(?:oci|rootfs|privileged)$/) || has(/^template$/, /:/)
  // A container's template name can refer to a template file or to a guest.
  const mayBeNew = isNew || (type === 'lxc' && !has(/^linked$/))
  const onGuests = [
    'VM.Allocate',
    'VM.Audit',
    ...(mayBeNew ? NEW_GUEST[type] : []),
    ...(isNew ? [] : ['VM.Clone']),
    ...RULES[type].flatMap(([names, privileges]) => (has(names) ? privileges : [])),
  ]
  // A clone gets DHCP and the default SSH key, unless its template has its own.
  if (type === 'qemu' && !isNew) onGuests.push('VM.Config.Cloudinit')
  // Most options need this privilege. So does removing the `unfinished` mark after a multi-step creation.
  if (settings.some(([flag]) => !PART_OF_CLONE.test(flag))) onGuests.push('VM.Config.Options')

  // A full clone on local storage reaches another node by a migration, which is such a step.
  const mayLeaveNode = has(/^count$/, /^(?!1$)/) || has(/^node$/, /^(?!auto$)/)
  if (mayLeaveNode && !isNew && !has(/^linked$/)) onGuests.push('VM.Migrate', 'VM.Config.Options')

  const grants = ['/sdn SDN.Use', '/storage Datastore.AllocateSpace', '/storage Datastore.Audit']
  // Choosing a node needs the load of all nodes.
  if (!has(/^node$/) || has(/^node$/, /^auto$/)) grants.push('/nodes Sys.Audit')
  if (has(/^image$/, /^https?:/) || has(/^oci$/)) grants.push('/nodes Sys.AccessNetwork')
  if (has(/^image$/, /^https?:/) || has(/^(?:oci|download)$/)) grants.push('/storage Datastore.AllocateTemplate')
  if (has(type === 'qemu' ? /^startup$/ : /^privileged$/)) grants.push('/ Sys.Modify')

  // SSH needs the node's address, which is part of the cluster's status.
  const hasRootOption = has(/^feature$/, /(?:^|,)(?!nesting)\w/) || has(/^mount$/, /^\//)
  if (type === 'lxc' && (has(/^user-data$/) || hasRootOption)) grants.push('/ Sys.Audit')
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

/** Returns the privileges besides `VM.Config.Options` that set an API option on a guest of either type. */
export function optionGrants(key: string): readonly string[] {
  if (key === 'startup') return ['/ Sys.Modify']
  if (key === 'template') return ['/vms VM.Allocate']
  if (/^(?:hostname|nameserver|searchdomain)$/.test(key)) return ['/vms VM.Config.Network']

  const rules = [...RULES.qemu, ...RULES.lxc].filter(([names]) => names.test(key))
  return rules.flatMap(([, privileges]) => privileges.map((privilege) => `/vms ${privilege}`))
}
