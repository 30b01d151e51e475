import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {isWithin} from '../../core/programs/paths.js'
import {AGENT_CHANNEL} from './definition.js'
import {attribute, childrenOf, find, findAll} from './xml.js'

/** The folders where distributions install firmware. Users cannot write to them, and they contain no secrets. */
const FIRMWARE_FOLDERS = ['/usr/share', '/usr/lib', '/nix/store', '/run/libvirt/nix-ovmf']
/**
 * Matches the host device files that a VM's virtual random number generator may read: /dev/random and /dev/urandom. It
 * also matches an empty path, which the built-in generator has.
 */
const RANDOM_SOURCE = /^(?:\/dev\/u?random)?$/

/** The host resources that a restored VM may use. They are trusted, because none of them comes from the backup. */
export interface AllowedResources {
  /** The folder with the files of the guest. */
  readonly folder: string
  /** The firmware files that the original VM uses. They are allowed even outside the standard firmware folders. */
  readonly firmware: readonly string[]
  /** True for a temporary VM in a restore test, which gets neither network interfaces nor a display. */
  readonly isIsolated: boolean
}

/**
 * Decides whether an XML element is allowed in a libvirt VM definition.
 * - `'contents'`: allows the element and everything inside it.
 * - A function: tests only the element. Its children need their own rules.
 */
type Rule = 'contents' | ((element: Element, allowance: AllowedResources) => boolean)

const always: Rule = () => true
const hasType = (element: Element, ...types: readonly string[]): boolean =>
  types.includes(attribute(element, 'type') ?? '')
const ofType =
  (...types: readonly string[]): Rule =>
  (element) =>
    hasType(element, ...types)

function isOwn(path: string | null | undefined, {folder}: AllowedResources): boolean {
  return typeof path === 'string' && posix.dirname(path) === folder
}

function isFirmware(path: string | null | undefined, {firmware}: AllowedResources): boolean {
  // An empty firmware path is safe, because libvirt then chooses the firmware itself.
  if (!path || firmware.includes(path)) return true
  return path === posix.normalize(path) && FIRMWARE_FOLDERS.some((folder) => isWithin(path, folder))
}

function isConsole(element: Element, allowance: AllowedResources): boolean {
  if (hasType(element, 'file')) return isOwn(attribute(find(element, 'source'), 'path'), allowance)
  return hasType(element, 'pty') && !allowance.isIsolated
}

function rules(prefix: string, rule: Rule, names: string): [string, Rule][] {
  return names.split(' ').map((name) => [prefix + name, rule])
}

/**
 * The libvirt XML elements that a restored VM is allowed to have, by element path. None of them gives the VM access to
 * its host.
 */
const RULES = new Map<string, Rule>([
  ...rules('', 'contents', 'name uuid genid title description metadata memory currentMemory maxMemory vcpu cpu'),
  ...rules('', 'contents', 'features clock pm on_poweroff on_reboot on_crash'),
  ...rules('', always, 'os devices'),
  ...rules('os/', 'contents', 'type boot bootmenu bios firmware'),
  [
    'os/loader',
    (loader, allowance) =>
      isFirmware(loader.textContent, allowance) && (!loader.textContent || attribute(loader, 'readonly') === 'yes'),
  ],
  [
    'os/nvram',
    (nvram, allowance) => isOwn(nvram.textContent, allowance) && isFirmware(attribute(nvram, 'template'), allowance),
  ],

  // Any `<emulator>` path is safe, because a restore always replaces it with the host's own emulator.
  ...rules('devices/', always, 'emulator controller memballoon video tpm'),
  ...rules('devices/', 'contents', 'panic hub sound iommu'),
  ['devices/disk', ofType('file')],
  ...rules('devices/disk/', 'contents', 'target readonly serial wwn vendor product geometry blockio'),
  ['devices/disk/driver', (driver) => (attribute(driver, 'name') ?? 'qemu') === 'qemu'],
  ['devices/disk/source', (source, allowance) => isOwn(attribute(source, 'file'), allowance)],
  ['devices/disk/backingStore', (store) => !store.hasAttribute('type') || hasType(store, 'file')],
  ['devices/disk/format', ofType('raw', 'qcow2')],
  ...rules('devices/controller/', 'contents', 'model target master pcihole64'),
  ['devices/video/model', always],
  ['devices/input', ofType('keyboard', 'mouse', 'tablet')],
  ['devices/audio', ofType('none')],
  ['devices/watchdog', (watchdog) => attribute(watchdog, 'action') !== 'dump'],
  ['devices/rng', (rng) => findAll(rng, 'backend').every(({textContent}) => RANDOM_SOURCE.test(textContent ?? ''))],
  ...rules('devices/rng/', always, 'backend rate'),
  ['devices/tpm/backend', ofType('emulator')],
  ...rules('devices/tpm/backend/', 'contents', 'encryption active_pcr_banks'),
  ['devices/tpm/backend/profile', (profile) => !profile.hasAttribute('source')],
  ['devices/tpm/backend/source', (source, allowance) => isOwn(attribute(source, 'path'), allowance)],

  ...rules('devices/', isConsole, 'serial console'),
  ...rules('devices/', 'contents', 'serial/target console/target channel/target'),
  ...rules(
    'devices/',
    (source, allowance) => isOwn(attribute(source, 'path'), allowance),
    'serial/source console/source',
  ),
  // Allow the QEMU guest agent's channel device, but without a `<source>` path. libvirt then creates the agent's socket
  // in a private folder.
  [
    'devices/channel',
    (channel) => hasType(channel, 'unix') && attribute(find(channel, 'target'), 'name') === AGENT_CHANNEL,
  ],
  [
    'devices/interface',
    (nic, {isIsolated}) =>
      !isIsolated && hasType(nic, 'network', 'bridge', 'direct') && attribute(find(nic, 'link'), 'state') === 'down',
  ],
  ...rules('devices/interface/', 'contents', 'mac source model link vlan mtu virtualport'),
  ['devices/graphics', (graphics, {isIsolated}) => !isIsolated && attribute(graphics, 'listen') === '127.0.0.1'],
  ['devices/graphics/listen', (listen) => attribute(listen, 'address') === '127.0.0.1'],
])

/** Matches the XML child elements that are allowed in every device, because they affect only what the VM sees. */
const DEVICE_DETAIL = /^devices\/[^/]+\/(?:address|alias|boot)$/

/** Checks a VM's XML definition against the allow list, and returns the outermost elements that are not allowed. */
export function forbiddenElements(parent: Element, allowance: AllowedResources, parentPath = ''): Element[] {
  return childrenOf(parent).flatMap((element) => {
    // `<backingStore>` elements can be nested to any depth. Apply the same rules at every level.
    const path = parentPath.replace(/backingStore\/$/, '') + element.nodeName
    const rule = DEVICE_DETAIL.test(path) ? always : RULES.get(path)
    if (rule === 'contents') return []

    // Reject XML attributes with a namespace prefix. libvirt treats `x:type` as `type`, so a prefix could bypass the
    // allow list.
    const hasPrefix = [...element.attributes].some(({name}) => name.includes(':'))
    return hasPrefix || rule?.(element, allowance) !== true
      ? [element]
      : forbiddenElements(element, allowance, `${path}/`)
  })
}

/** Returns a short label for a libvirt XML element, for use in messages. Examples: `hostdev (pci)`, `disk/source`. */
export function describeElement(element: Element): string {
  const names: string[] = []
  for (let node = element; !['devices', 'domain'].includes(node.nodeName); node = node.parentNode as Element) {
    names.unshift(node.nodeName)
  }

  const type = attribute(element, 'type')
  return `${names.join('/') || element.nodeName}${type === undefined ? '' : ` (${type})`}`
}
