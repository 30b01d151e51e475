import {ok, type Result} from 'neverthrow'
import {bootDisk, readDisk} from '../device/disks.js'
import {fail, type Failure} from '../failure.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestOptions} from '../guest-config/options.js'
import {isGenerated} from '../guest-config/server-keys.js'
import {homelab, prose} from '../text/advice.js'
import {formatPropertyString, parsePropertyString} from '../text/property-string.js'

type Config = Readonly<Record<string, unknown>>

/** Keys that are unique to each VM or describe its current state; a rebuilt template does not take them over. */
const isOwn = (key: string): boolean =>
  isGenerated(key) || /^(?:boot|bootdisk|description|name|smbios1|template)$/.test(key)

/** Parts of a disk's value that describe its volume. */
const VOLUME_PROPERTIES: ReadonlySet<string> = new Set(['file', 'format', 'media', 'size', 'volume'])

/**
 * Fails with `refused` if a rebuild would lose content that is in neither the image nor the configuration (additional
 * disks or a cloud-init password), or if the boot disk is unknown.
 */
export function checkRebuildable(old: Config): Result<void, Failure> {
  if (bootDisk(old) === undefined) {
    return fail('refused', 'its boot disk is unknown', {
      details: {reason: 'no-boot-disk'},
    })
  }

  const more = extraDisks(old)
  if (more.length > 0) {
    return fail('refused', `it has more disks than its boot disk: ${more.join(', ')}`, {
      hint: 'Build a new template with another name, and add the disks yourself',
      details: {reason: 'more-disks', disks: more},
    })
  }

  if (old['cipassword'] !== undefined) {
    return fail('refused', 'it has a cloud-init password, which cannot be read', {
      hint: prose`Remove it, and set passwords in the clones: ${homelab`proxmox vm config set NAME --unset cipassword`}`,
      details: {reason: 'has-password'},
    })
  }

  return ok(undefined)
}

/** The keys of the disks besides the boot disk. */
export function extraDisks(config: Config): string[] {
  const boot = bootDisk(config)
  return Object.keys(config).filter(
    (key) => key !== boot && isDiskKey('qemu', key) && readDisk('qemu', key, String(config[key])).kind === 'disk',
  )
}

/**
 * The options that give a new VM the same settings as the template it replaces: hardware, network, cloud-init, options of the
 * boot disk. `delete` lists the options that the template does not have.
 * @param old the template's configuration
 * @param fresh configuration of the new VM
 */
export function carriedOver(old: Config, fresh: Config): GuestOptions {
  const isPlain = (key: string): boolean => !isOwn(key) && !(isDiskKey('qemu', key) && !isEmptyDrive(old[key]))
  const values: Record<string, string> = {}
  for (const [key, value] of Object.entries(old)) {
    if (!isPlain(key)) continue

    const text = /^net\d+$/.test(key) ? withoutMac(String(value)) : String(value)
    const now = /^net\d+$/.test(key) ? withoutMac(String(fresh[key] ?? '')) : String(fresh[key] ?? '')
    if (text !== now) values[key] = text
  }

  const disk = diskOptions(old, fresh)
  if (disk !== undefined) values[disk.key] = disk.value

  const boot = bootOrder(old, {...fresh, ...values})
  if (boot !== undefined && boot !== fresh['boot']) values['boot'] = boot

  const gone = Object.keys(fresh).filter((key) => !isOwn(key) && !isDiskKey('qemu', key) && old[key] === undefined)
  return {...values, ...(gone.length > 0 && {delete: gone.join(',')})}
}

function isEmptyDrive(value: unknown): boolean {
  return typeof value === 'string' && /(?:^|,)media=cdrom/.test(value) && !value.includes('cloudinit')
}

/** The new boot disk with the options of the old one; undefined if they are equal, or if the bus has changed. */
function diskOptions(old: Config, fresh: Config): {key: string; value: string} | undefined {
  const from = bootDisk(old)
  const to = bootDisk(fresh)
  if (from === undefined || to === undefined || busOf(from) !== busOf(to)) return undefined

  const before = parsePropertyString(String(old[from]), {defaultKey: 'volume'})
  const after = parsePropertyString(String(fresh[to]), {defaultKey: 'volume'})
  const volume = after.get('volume') ?? after.get('file') ?? ''
  const kept = [...before].filter(([name]) => !VOLUME_PROPERTIES.has(name))
  const made = [...after].filter(([name]) => !VOLUME_PROPERTIES.has(name))
  const isSame = kept.length === made.length && kept.every(([name, value]) => after.get(name) === value)
  return isSame ? undefined : {key: to, value: formatPropertyString([['', volume], ...kept])}
}

function busOf(key: string): string {
  return key.replace(/\d+$/, '')
}

/** The boot order of the template, if the new VM has all of its devices. */
function bootOrder(old: Config, next: Config): string | undefined {
  const keys = /(?:^|,)order=([^,]*)/.exec(String(old['boot'] ?? ''))?.[1]?.split(';') ?? []
  return keys.length > 0 && keys.every((key) => next[key] !== undefined) ? String(old['boot']) : undefined
}

/** Removes the MAC address from `virtio=BC:24:11:00:00:01,bridge=vmbr0`, so that Proxmox VE generates a new one. */
export function withoutMac(net: string): string {
  return net.replace(/^(\w+)=[\dA-Fa-f]{2}(?::[\dA-Fa-f]{2}){5}/, '$1').replace(/(?:^|,)macaddr=[^,]*/, '')
}
