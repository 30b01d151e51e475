import {loginDefaults} from '../../domain/create/access-defaults.js'
import {variablesToSet} from '../../domain/create/variables.js'
import {defined} from '../../domain/defined.js'
import {bootDisk, diskOrder, readDisk} from '../../domain/device/disks.js'
import {netOptions, readNic} from '../../domain/device/nics.js'
import {decodeSshKeys} from '../../domain/guest-config/cloud-init.js'
import {configKind, isDiskKey} from '../../domain/guest-config/keys.js'
import {guestLabel, type GuestType} from '../../domain/guest.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {isTrueWord, parsePropertyString} from '../../domain/text/property-string.js'
import {isSecretParameter, REDACTED} from '../../domain/text/redact.js'
import {GIB, MIB} from '../../domain/units.js'
import type {NumberedGuest, PlacedGuest} from '../../services/create/kind.js'
import type {PlacementReport} from '../../services/create/placement.js'
import {startAndWaitSteps} from '../../services/create/report.js'
import {diskText, nicText} from '../output/devices.js'
import {asBytes} from '../output/human.js'
import {layOutPreview, type PreviewField} from '../output/preview.js'
import {sourceText, storageChoiceLines} from './created-text.js'

type Config = Readonly<Record<string, unknown>>

/** The options that the title, the CPUs and the login describe. */
const DESCRIBED = /^(?:name|hostname|ostemplate|cores|sockets|ciuser|cipassword|password|sshkeys|ssh-public-keys)$/
/** The properties that `diskText` and `nicText` describe. */
const DESCRIBED_PROPERTY = /^(?:volume|file|size|media|mp|import-from|model|macaddr|hwaddr|bridge|tag|ip)$/

const LABELS: ReadonlyMap<string, string> = new Map([
  ['cores', 'Cores'],
  ['memory', 'Memory'],
  ['balloon', 'Balloon'],
  ['swap', 'Swap'],
  ['cpu', 'CPU type'],
  ['nameserver', 'DNS'],
  ['searchdomain', 'DNS domain'],
  ['ostype', 'OS type'],
  ['machine', 'Machine'],
  ['bios', 'Firmware'],
  ['scsihw', 'Controller'],
  ['boot', 'Boot order'],
  ['agent', 'Guest agent'],
  ['unprivileged', 'Unprivileged'],
  ['features', 'Features'],
  ['timezone', 'Time zone'],
  ['onboot', 'Start at boot'],
  ['startup', 'Startup'],
  ['protection', 'Protected'],
  ['pool', 'Pool'],
  ['tags', 'Tags'],
  ['description', 'Description'],
])

/** Describes a guest that does not exist yet. @param width in terminal cells; undefined for a pipe */
export function newGuestText(verb: 'create' | 'would create', guest: NumberedGuest, width: number | undefined): string {
  const {before, creation, firstVmid: vmid, name, node, notes = [], placement, request, source, type} = guest
  let origin = sourceText(source)
  if (creation.kind === 'clone') {
    origin = `as a ${creation.options.full ? 'full' : 'linked'} clone of ${creation.source.name ?? creation.source.vmid}`
  }

  // The login already names the key.
  const [keyNote] = loginDefaults(request.defaultKey ?? 'declined').notes
  const fields: PreviewField[] = [
    ...newGuestFields(guest),
    ['First', ...before],
    ['Then', ...startAndWaitSteps(request)],
    ['Notes', ...storageChoiceLines(placement), ...notes.filter((note) => note !== keyNote)],
  ]
  return layOutPreview(`${verb} ${guestLabel({name, type, vmid})} on ${node}, ${origin}`, fields, width)
}

/** The hardware and login of a planned guest, including what a clone inherits, and every other option that is set. */
export function newGuestFields(guest: PlacedGuest): PreviewField[] {
  const {creation, inherited, parameters, placement, request, type} = guest
  const config: Config = {...inherited, ...parameters}
  const keys = Object.keys(config)
  // Unused disks are not cloned.
  const disks = keys.filter((key) => isDiskKey(type, key) && !key.startsWith('unused')).sort(diskOrder)
  const nics = keys.filter((key) => /^net\d+$/.test(key)).sort(naturalOrder)
  const described = new Set(['env', 'memory', ...disks, ...nics, ...nics.map(ipConfigKey)])
  const others = Object.entries(parameters).filter(([key]) => !described.has(key) && !DESCRIBED.test(key))

  const clone = creation.kind === 'clone' ? creation.options : undefined
  const cloned = defined({tags: inherited?.['tags'], pool: clone?.pool, description: clone?.description})
  const userData = (request.firstBoot ?? request.setupScript)?.userData
  return [
    nodeField(placement),
    ['CPUs', cpuText(type, config)],
    ...optionFields(type, defined({memory: config['memory']})),
    ['Disks', ...disks.map((key) => plannedDiskText(guest, config, key))],
    ['Format', clone?.format],
    ['Networks', ...nics.map((key) => plannedNicText(guest, config, key))],
    ['Login', loginText(guest, config)],
    ['Variables', variablesToSet(parameters).join(', ')],
    ['User data', userData && 'from --user-data'],
    ...optionFields(type, {...cloned, ...Object.fromEntries(others)}),
  ]
}

/** Says why a node was chosen, and why others were not. */
export function nodeField({node, reason, rejected}: PlacementReport): PreviewField {
  const others = rejected.map((other) => `${other.node}: ${other.reason}`)
  const ownReason = others.length === 0 ? reason : reason.replace(`: ${others.join('; ')}`, '')
  return ['Node', `${node}: ${ownReason}`, ...others.map((other) => `not ${other}`)]
}

/** Gives common guest options a field each, and lists the others by the keys that `--set` takes. Hides secrets. */
export function optionFields(type: GuestType, options: Config): PreviewField[] {
  const text = (key: string) => optionText(type, key, String(options[key]))
  const labeled = [...LABELS].filter(([key]) => key in options)
  const others = Object.keys(options).filter((key) => !LABELS.has(key))
  return [
    ...labeled.map(([key, label]): PreviewField => [label, ...text(key).split('\n')]),
    ['Options', ...others.map((key) => `${key}: ${text(key)}`)],
  ]
}

function optionText(type: GuestType, key: string, value: string): string {
  if (isSecretParameter(key, value)) return REDACTED
  if (['balloon', 'memory', 'swap'].includes(key) && /^\d+$/.test(value)) return asBytes(Number(value) * MIB)
  if (key === 'tags' || key === 'boot') return value.replace(/^order=/, '').replaceAll(';', ', ')
  if (key === 'bios') return value === 'ovmf' ? 'UEFI' : 'BIOS'

  const isSwitch = configKind(type, key) === 'boolean' || (key === 'agent' && /^\w+$/.test(value))
  if (isSwitch) return isTrueWord(value) ? 'yes' : 'no'
  return value
}

function cpuText(type: GuestType, config: Config): string {
  if (type === 'lxc') return String(config['cores'] ?? 'no limit')

  const cores = Number(config['cores'] ?? 1)
  const sockets = Number(config['sockets'] ?? 1)
  return sockets === 1 ? String(cores) : `${sockets * cores} (${sockets} sockets, ${cores} per socket)`
}

function plannedDiskText({inherited, parameters, setup, type}: PlacedGuest, config: Config, key: string): string {
  const disk = readDisk(type, key, String(config[key]))
  const requested = parsePropertyString(String(parameters[key] ?? ''), {defaultKey: 'volume'})
  const bootKey = type === 'lxc' ? 'rootfs' : bootDisk(inherited ?? config)
  const grownBytes = key === bootKey ? setup.diskBytes : undefined
  // A new volume is requested as STORAGE:GIB.
  const newBytes = Number(/:([\d.]+)$/.exec(disk.volume)?.[1] ?? 0) * GIB
  const sizeBytes = grownBytes ?? disk.sizeBytes ?? newBytes
  const image = requested.get('import-from')

  // The server decides the size of these volumes.
  const isUnsized = disk.kind === 'efi' || disk.kind === 'tpm' || (image !== undefined && sizeBytes === 0)
  const facts = [isUnsized ? `${key}: on ${disk.storage}` : diskText({...disk, sizeBytes})]
  if (image !== undefined) facts.push(`from ${image}`)
  return [...facts, ...otherProperties(requested)].join(', ')
}

function plannedNicText({inherited, type}: PlacedGuest, config: Config, key: string): string {
  const value = [config[key], config[ipConfigKey(key)]].filter(Boolean).join(',')
  const {mac, ...nic} = readNic(type, key, value)
  // A clone does not keep the MAC address of its template.
  const isInherited = mac === readNic(type, key, String(inherited?.[key] ?? '')).mac
  const text = nicText(isInherited ? nic : defined({...nic, mac}))

  const properties = netOptions(type, value)
  if (nic.firewall) properties.delete('firewall')
  if (nic.linkDown) properties.delete('link_down')
  return [text, ...otherProperties(properties)].join(', ')
}

function ipConfigKey(nic: string): string {
  return nic.replace('net', 'ipconfig')
}

function otherProperties(properties: ReadonlyMap<string, string>): string[] {
  const others = [...properties].filter(([name]) => !DESCRIBED_PROPERTY.test(name))
  return others.map(([name, value]) => (/^gw6?$/.test(name) ? `gateway ${value}` : `${name}=${value}`))
}

function loginText({request: {defaultKey}, type}: PlacedGuest, config: Config): string | undefined {
  const keys = String(config['ssh-public-keys'] ?? decodeSshKeys(String(config['sshkeys'] ?? '')))
  const credentials: string[] = []
  for (const key of keys.split('\n').filter(Boolean)) {
    const [algorithm, , ...comment] = key.split(' ')
    const isDefault = typeof defaultKey === 'object' && defaultKey.keys.includes(key)
    credentials.push(isDefault ? defaultKey.file : `the SSH key ${comment.join(' ') || algorithm}`)
  }

  if ('cipassword' in config || 'password' in config) credentials.push('a password')

  const user = config['ciuser']?.toString()
  if (credentials.length === 0) return user
  return `${user ?? (type === 'lxc' ? 'root' : 'the default user')}, with ${credentials.join(' and ')}`
}
