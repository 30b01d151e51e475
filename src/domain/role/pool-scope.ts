/** Narrows the privileges of commands from all guests to the pools that they name. */

import {createsGuest, type ParsedCommandLine} from '../access/command-line.js'
import {POOL_AUDIT} from '../access/pool-visibility.js'
import type {ClusterResources} from '../cluster/resources.js'
import {compact} from '../compact.js'
import {DEFAULT_BRIDGE} from '../device/net-spec.js'
import {findGuestsByName, type Guest} from '../guest.js'
import type {GuestNeeds} from '../placement/facts.js'

type Setting = readonly [flag: string, value: string]

export interface PoolScope {
  /** The commands of one role. */
  readonly lines: readonly ParsedCommandLine[]
  readonly resources: Pick<ClusterResources, 'guests' | 'storages'>
  /** What the `namedGuests` use, by VMID. */
  readonly needs: ReadonlyMap<number, GuestNeeds>
  /** The SDN zone of each VNet. */
  readonly zones: ReadonlyMap<string, string>
}

/** The other commands are about the whole cluster, even if they have a pool, as a backup job does. */
const ABOUT_GUESTS = /^proxmox (?:guest|vm|lxc|snapshot|task|backup(?! audit| test)) /
/** All that a new guest needs from its template, original or backup. */
const ON_SOURCE: ReadonlySet<string> = new Set(['VM.Audit', 'VM.Backup', 'VM.Clone'])

const settingsOf = ({given, newGuests}: ParsedCommandLine): readonly Setting[] =>
  newGuests?.flat() ?? given?.flags ?? []

function valuesOf(settings: readonly Setting[], flags: RegExp): string[] {
  return settings.filter(([flag, value]) => flags.test(flag) && value !== '').map(([, value]) => value)
}

/** The pools that commands name with `--pool` or `-l pool=NAME`, or in a guest file or machine class. */
export function namedPools(lines: readonly ParsedCommandLine[]): string[] {
  const settings = lines.filter(({command}) => ABOUT_GUESTS.test(command)).flatMap(settingsOf)
  const terms = valuesOf(settings, /^selector$/).flatMap((selector) => selector.split(','))
  const selected = compact(terms.map((term) => /^pool=([^*]+)$/.exec(term.trim())?.[1]))
  return [...new Set([...valuesOf(settings, /^pool$/), ...selected])]
}

/** False for a command about the whole cluster, and for one that creates a guest outside any pool. */
export function fitsInPool(line: ParsedCommandLine): boolean {
  if (!ABOUT_GUESTS.test(line.command)) return false
  if (!createsGuest(line)) return true
  // The tags of a restored container are checked before it joins its pool.
  if (line.command === 'proxmox backup restore' && line.options.includes('--tag')) return false
  return (line.newGuests ?? [settingsOf(line)]).every((settings) => valuesOf(settings, /^pool$/).length > 0)
}

/** The existing guests that a command names. A create command without a source may use any template. */
export function namedGuests(line: ParsedCommandLine, guests: readonly Guest[]): Guest[] {
  const {command, given, newGuests} = line
  if (newGuests === undefined) return (given?.guests ?? []).flatMap((name) => findGuestsByName(guests, name))

  const type = command === 'proxmox vm create' ? 'qemu' : 'lxc'
  const isTemplate = (guest: Guest): boolean => guest.template && guest.type === type
  return newGuests.flatMap((settings) => {
    const [name] = valuesOf(settings, /^template$/)
    if (name !== undefined) return findGuestsByName(guests, name).filter(isTemplate)
    return settings.some(([flag]) => /^(?:iso|image|empty|oci)$/.test(flag)) ? [] : guests.filter(isTemplate)
  })
}

/** The VM templates that commands name, and that do not exist. */
export function missingTemplates(lines: readonly ParsedCommandLine[], guests: readonly Guest[]): string[] {
  const settings = lines.filter(({command}) => command === 'proxmox vm create').flatMap(settingsOf)
  return valuesOf(settings, /^template$/).filter(
    (name) => !findGuestsByName(guests, name).some(({template}) => template),
  )
}

/**
 * Moves the privileges of a command from `/vms`, `/storage` and `/sdn` to the paths that it uses.
 * @param grants e.g. `/vms VM.Audit`
 */
export function withinPools(line: ParsedCommandLine, grants: readonly string[], scope: PoolScope): readonly string[] {
  if (!fitsInPool(line)) return grants

  const guests = guestsFor(line, scope)
  const needs = compact(guests.map(({vmid}) => scope.needs.get(vmid)))
  const pools = poolsFor(line, guests, scope).map((pool) => `/pool/${pool}`)
  const storages = storagesFor(line, needs, scope)

  const pathsFor = (path: string, privilege: string): readonly string[] => {
    if (path === '/pool') return pools.length > 0 ? pools : [path]
    if (path === '/sdn') return bridgePaths(line, needs, scope)
    if (path === '/storage') {
      const used = privilege === 'Datastore.AllocateSpace' ? storages.written : [...storages.written, ...storages.read]
      return used.map((storage) => `/storage/${storage}`)
    }

    if (path !== '/vms') return [path]

    const own = guests.map(({vmid}) => `/vms/${vmid}`)
    if (!createsGuest(line)) return [...own, ...pools]
    // Only a guest that does not exist yet is cloned inside the pool.
    if (privilege === 'VM.Clone' && (own.length > 0 || line.newGuests !== undefined)) return own
    return ON_SOURCE.has(privilege) ? [...own, ...pools] : pools
  }

  const narrowed = grants.flatMap((grant) => {
    const [path = '', privilege = ''] = grant.split(' ')
    return pathsFor(path, privilege).map((at) => `${at} ${privilege}`)
  })
  return [...narrowed, ...pools.map((pool) => `${pool} ${POOL_AUDIT}`)]
}

/** The guests that get privileges of their own: the sources of new guests, and named guests outside the pools. */
function guestsFor(line: ParsedCommandLine, {lines, resources}: PoolScope): Guest[] {
  const named = namedGuests(line, resources.guests)
  if (createsGuest(line)) return named

  // An existing guest may have the name that the commands give to their own guest.
  const created = lines.filter(createsGuest).flatMap(({given}) => given?.newName ?? [])
  const pools = namedPools(lines)
  return named.filter(({name = '', pool = ''}) => !pools.includes(pool) && !created.includes(name))
}

/** A command that names no pool works in those of the other commands, unless it names only guests outside them. */
function poolsFor(line: ParsedCommandLine, outside: readonly Guest[], {lines}: PoolScope): string[] {
  const own = namedPools([line])
  if (own.length > 0) return own

  const names = line.given?.guests ?? []
  const isOutside = names.length > 0 && names.every((name) => findGuestsByName(outside, name).length > 0)
  return isOutside ? [] : namedPools(lines)
}

/**
 * The storages that get disks or backups, and those that only hold a source file. If a command leaves the choice open,
 * all suitable storages count.
 */
function storagesFor(
  line: ParsedCommandLine,
  needs: readonly GuestNeeds[],
  {lines, resources}: PoolScope,
): {readonly read: string[]; readonly written: string[]} {
  const {command} = line
  const orAll = (named: readonly string[], ...contents: string[]): readonly string[] => {
    if (named.length > 0) return named
    return resources.storages
      .filter(({content}) => contents.some((kind) => content.includes(kind)))
      .map(({storage}) => storage)
  }

  const named = (flags: RegExp, settings = settingsOf(line)): string[] => {
    const words = valuesOf(settings, flags).flatMap((value) => value.split(/[:,=]/))
    return words.filter((word) => resources.storages.some(({storage}) => storage === word))
  }

  const isRestore = command === 'proxmox backup restore'
  if (command.startsWith('proxmox backup ') && !isRestore) {
    const others = lines.filter((other) => other.command === 'proxmox backup run').flatMap(settingsOf)
    const own = named(/^storage$/)
    return {
      read: [],
      written: [...orAll(own.length > 0 ? own : named(/^storage$/, others), 'backup'), ...named(/^fleecing$/)],
    }
  }

  const disks = needs.flatMap((guest) => guest.disks)
  const inherited = disks.filter(({kind}) => kind !== 'cdrom').map(({storage}) => storage)
  const diskContent = isRestore ? ['images', 'rootdir'] : [command.startsWith('proxmox lxc ') ? 'rootdir' : 'images']
  const written = [
    ...orAll([...inherited, ...named(/^(?:target-)?storage$/)], ...diskContent),
    ...named(/^(?:disk|mount|rootfs|(?:ide|sata|scsi|virtio|mp|efidisk|tpmstate)\d+)$/),
    ...(isRestore ? orAll([], 'backup') : []),
  ]

  const has = (flags: RegExp): boolean => settingsOf(line).some(([flag]) => flags.test(flag))
  const usesFile = command === 'proxmox lxc create' && needs.length === 0
  const read = [
    ...disks.map(({storage}) => storage),
    ...needs.flatMap(({snippets = []}) => snippets.map((volume) => volume.split(':')[0] ?? '')),
    ...(has(/^(?:iso|cdrom|user-data)$/) ? orAll([], 'iso') : []),
    ...(has(/^image$/) || command.endsWith(' import') ? orAll(named(/^image-storage$/), 'import') : []),
    ...(usesFile ? orAll(named(/^template-storage$/), 'vztmpl') : []),
  ]
  return {read, written}
}

function bridgePaths(line: ParsedCommandLine, needs: readonly GuestNeeds[], {zones}: PoolScope): string[] {
  const settings = settingsOf(line)
  const texts = [...line.args, ...valuesOf(settings, /^net\d*$/)]
  const bridges = [
    ...needs.flatMap((guest) => guest.bridges),
    ...valuesOf(settings, /^bridge$/),
    ...compact(texts.map((text) => /(?:^|[,=])bridge=([^,]+)/.exec(text)?.[1])),
  ]
  if (bridges.length > 0) return bridges.map((bridge) => bridgePath(bridge, zones))
  return line.newGuests === undefined ? ['/sdn'] : [bridgePath(DEFAULT_BRIDGE, zones)]
}

/** The ACL path of a bridge or VNet. */
export function bridgePath(bridge: string, zones: ReadonlyMap<string, string>): string {
  return `/sdn/zones/${zones.get(bridge) ?? 'localnetwork'}/${bridge}`
}
