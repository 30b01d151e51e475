import * as z from 'zod/mini'
import type {Dictionary} from '../../dictionary.js'
import {variableNames} from '../../guest-config/variables.js'
import type {GuestType} from '../../guest.js'
import {withCurrentBuild} from '../../template/provenance.js'
import {formatPropertyString, parsePropertyString} from '../../text/property-string.js'
import {
  FLAG,
  INVERSE,
  isOn,
  itemsOf,
  listType,
  NUMERIC,
  settingField,
  TEXT,
  TEXTS,
  textWhere,
  type Field,
  type ValueType,
} from '../fields.js'
import {isDocument, type FileValue} from '../resource.js'
import {splitList, type Value} from '../settings.js'
import {CLOUD_INIT} from './cloud-init.js'
import {disksField, diskSizeField, formatDiskValue, diskToApi, diskToFile} from './disks.js'
import {firstNetField, netsField} from './nets.js'
import {MEMORY, SLOT, SLOTS, textOf} from './values.js'

const FIRMWARE: ValueType = {
  schema: textWhere((text) => text === 'bios' || text === 'uefi', 'write bios or uefi'),
  toFile: (value) => (value === 'ovmf' ? 'uefi' : 'bios'),
  toApi: (value) => (value === 'uefi' ? 'ovmf' : 'seabios'),
}

const BOOT: ValueType = {
  schema: TEXTS.schema,
  toFile: (value) => splitList(textOf(value).replace(/^order=/, '')),
  toApi(value) {
    const devices = splitList(itemsOf(value).map(String))
    return devices.length === 0 ? '' : `order=${devices.join(';')}`
  },
}

const SERIAL: ValueType = {...FLAG, toFile: () => true, toApi: (value) => (isOn(value) ? 'socket' : '')}

const MACHINE: Field = {
  ...settingField('machine', TEXT, 'QEMU machine type: q35, i440fx or a specific version of either.'),
  toApi(value, {machine}) {
    if (value === null) return {machine: null}

    const wanted = value === 'i440fx' ? 'pc' : String(value)
    // Proxmox VE pins the version for Windows, whose devices would otherwise change with every update.
    const family = /^(?:type=)?pc-(q35|i440fx)-/.exec(textOf(machine))?.[1]?.replace('i440fx', 'pc')
    return {machine: family === wanted ? textOf(machine) : wanted}
  },
}

const AGENT: Field = {
  ...settingField('agent', FLAG, 'Enable the QEMU guest agent. Its other options stay as they are.'),
  toApi(value, {agent}) {
    if (value === null) return {agent: null}

    const parts = parsePropertyString(textOf(agent), {defaultKey: 'enabled'}).set('enabled', String(FLAG.toApi(value)))
    return {agent: formatPropertyString(parts, {defaultKey: 'enabled'})}
  },
}

const sortedText = (parts: ReadonlyMap<string, string>): string => formatDiskValue('', parts).slice(1)

/** The features of a container; undefined if `features` and `nesting` would write them back in another way. */
function exactFeatures(key: string, value: Value): Map<string, string> | undefined {
  const parts = parsePropertyString(textOf(value))
  const isExact = key === 'features' && sortedText(parts) === value && /^[01]$/.test(parts.get('nesting') ?? '0')
  return isExact ? parts : undefined
}

const FEATURES: Field = {
  schema: TEXTS.schema,
  description: 'All container features except nesting, e.g. keyctl or mount=nfs (root@pam only).',
  isPartial: true,
  toFile(key, value) {
    const others = [...(exactFeatures(key, value) ?? [])].filter(([name]) => name !== 'nesting')
    return others.length === 0 ? undefined : others.map(([name, text]) => (text === '1' ? name : `${name}=${text}`))
  },
  toApi(value: FileValue, {features}) {
    const nesting = [...parsePropertyString(textOf(features))].filter(([name]) => name === 'nesting')
    const words = itemsOf(value).flatMap((item) => String(item).split(','))
    const named = words.map((word) => (word.includes('=') ? word.trim() : `${word.trim()}=1`))
    return {features: sortedText(new Map([...nesting, ...parsePropertyString(named.join(','))]))}
  },
}

const NESTING: Field = {
  schema: FLAG.schema,
  description: 'Enable the container feature "nesting", which systemd needs.',
  toFile(key, value) {
    const nesting = exactFeatures(key, value)?.get('nesting')
    return nesting === undefined ? undefined : nesting === '1'
  },
  toApi(value, {features}) {
    const parts = parsePropertyString(textOf(features))
    if (value === null) parts.delete('nesting')
    else parts.set('nesting', String(FLAG.toApi(value)))
    return {features: sortedText(parts)}
  },
}

const ROOTFS: Field = {
  schema: z.union([SLOT, z.string()]),
  description: 'The root disk, e.g. {storage: local-lvm, size: 8GiB}. A text only applies at creation.',
  toFile: (key, value) => (key === 'rootfs' ? diskToFile('lxc', key, value) : undefined),
  toApi: (named, {rootfs}) => (isDocument(named) ? {rootfs: diskToApi('lxc', 'rootfs', named, rootfs)} : {}),
}

/** Files have only the names, because the values are secrets. */
const VARIABLES: Field = {
  schema: z.array(z.string()),
  description: 'Names of the environment variables, as a reminder. Only "lxc set" changes the variables.',
  toFile: (key, value) => (key === 'env' ? variableNames(value) : undefined),
  toApi: (_names, {env}) => (env === undefined ? {} : {env}),
}

const DESCRIPTION: Field = {
  ...settingField('description', TEXT, 'Description, shown as notes in the Proxmox VE web UI.'),
  toApi: (value, {description}) => ({
    description: value === null ? null : withCurrentBuild(String(TEXT.toApi(value)), textOf(description)),
  }),
}

function commonFields(type: GuestType): Dictionary<Field> {
  return {
    name: settingField(
      type === 'qemu' ? 'name' : 'hostname',
      TEXT,
      'Name of the guest. It identifies the guest unless vmid is given; with vmid, another name renames it.',
    ),
    vmid: {
      schema: textWhere((text) => /^[1-9]\d{2,8}$/.test(text), 'write a number from 100 to 999999999'),
      description: 'VMID, which identifies the guest.',
    },
    node: {schema: TEXT.schema, description: 'Node to create the guest on, or "auto". An existing guest is not moved.'},
    isTemplate: settingField('template', FLAG, 'The guest is a template. Converting a guest cannot be undone.'),
    pool: settingField('pool', TEXT, 'Resource pool of the guest.'),
    tags: settingField('tags', listType(';'), 'All tags of the guest.'),
    description: DESCRIPTION,
    onBoot: settingField('onboot', FLAG, 'Start the guest when its node boots.'),
    startup: settingField('startup', TEXT, 'Startup order and delays in seconds, e.g. order=2,up=30,down=60.'),
    protection: settingField('protection', FLAG, 'Protect the guest and its disks from deletion.'),
    cores: settingField('cores', NUMERIC, 'Number of CPU cores.'),
    memory: settingField('memory', MEMORY, 'Amount of memory, e.g. 4GiB.'),
  }
}

function vmFields(): Dictionary<Field> {
  return {
    balloon: settingField('balloon', MEMORY, 'Minimum memory for ballooning, e.g. 1GiB. 0 or "off" disables it.'),
    cpu: settingField('cpu', TEXT, 'CPU type with its flags, e.g. host.'),
    sockets: settingField('sockets', NUMERIC, 'Number of CPU sockets.'),
    numa: settingField('numa', FLAG, 'Enable NUMA.'),
    osType: settingField('ostype', TEXT, 'Guest operating system, e.g. l26 or win11.'),
    machine: MACHINE,
    firmware: settingField('bios', FIRMWARE, 'Firmware type: bios or uefi.'),
    scsihw: settingField('scsihw', TEXT, 'SCSI controller model.'),
    vga: settingField('vga', TEXT, 'Display type: std, virtio, qxl, serial0 or none.'),
    serial: settingField('serial0', SERIAL, 'Add a serial port for a text console.'),
    agent: AGENT,
    boot: settingField('boot', BOOT, 'Boot order, e.g. [scsi0, net0].'),
    disks: disksField(
      'qemu',
      SLOTS,
      'Disks and drives by slot, e.g. scsi0: {storage: local-lvm, size: 40GiB, ssd: true}. ISO images and devices have "volume", the cloud-init drive has "cloudInit: true". null detaches a disk. A text or list only applies at creation.',
    ),
    diskSize: diskSizeField('qemu', 'Size of the boot disk, e.g. 40GiB, unless its slot under disks has a size.'),
    bridge: firstNetField('qemu', 'bridge', TEXT.schema, 'Bridge of net0. With nets, the default for new interfaces.'),
    nets: netsField(
      'qemu',
      'Network interfaces by slot, e.g. net0: {model: virtio, bridge: vmbr0, vlan: 20}. A text or list only applies at creation.',
    ),
    cloudInit: CLOUD_INIT,
  }
}

function containerFields(): Dictionary<Field> {
  const net = (name: string, description: string, {schema} = TEXT) => firstNetField('lxc', name, schema, description)
  return {
    swap: settingField('swap', MEMORY, 'Amount of swap, e.g. 512MiB. 0 disables swap.'),
    privileged: settingField('unprivileged', INVERSE, 'Root in the container is root on the node. Cannot be changed.'),
    features: FEATURES,
    nesting: NESTING,
    timezone: settingField('timezone', TEXT, 'Time zone, e.g. Europe/Berlin, or host for that of the node.'),
    rootfs: ROOTFS,
    diskSize: diskSizeField('lxc', 'Size of the root disk, e.g. 16GiB, unless rootfs has a size.'),
    mounts: disksField(
      'lxc',
      SLOTS,
      'Mount points by slot, e.g. mp0: {storage: local-lvm, size: 32GiB, mp: /data}. A new one is in backups, unless it has "backup: false" or the file is an export. A bind mount has its path as "volume". null detaches a mount point. A text or list only applies at creation.',
    ),
    bridge: net('bridge', 'Bridge of net0. With nets, the default for new interfaces.'),
    vlan: net('vlan', 'VLAN tag of net0.'),
    mac: net('mac', 'MAC address of net0.'),
    ip: net('ip', 'IPv4 address of net0 with prefix, or dhcp.'),
    gateway: net('gateway', 'IPv4 gateway of net0.'),
    ip6: net('ip6', 'IPv6 address of net0 with prefix, auto or dhcp.'),
    gateway6: net('gateway6', 'IPv6 gateway of net0.'),
    firewall: net('firewall', 'true or false enables or disables the firewall on net0.', FLAG),
    nets: netsField(
      'lxc',
      'Network interfaces by slot, e.g. net0: {bridge: vmbr0, ip: dhcp}. A text or list only applies at creation.',
    ),
    dns: settingField('nameserver', listType(' '), "DNS servers to use instead of the node's."),
    searchDomain: settingField('searchdomain', TEXT, 'DNS search domain.'),
    variables: VARIABLES,
  }
}

/** The keys that identify a guest or describe its lasting state. */
export function guestFields(type: GuestType): Dictionary<Field> {
  return {...commonFields(type), ...(type === 'qemu' ? vmFields() : containerFields())}
}
