import os from 'node:os'
import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {disksOf} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {Inventory} from '../../services/lookup/inventory.js'
import type {Autopilot} from '../autopilot.js'
import {copyTargets} from '../settings/copy.js'
import {namedStorage} from '../backup/destination.js'
import {shareOf} from '../backup/places.js'
import {needsKit, unprintedKeys} from './passwords.js'
import {HERE, HOME, hostLocation, isLost, repositoryHost, shareServer, type Location} from '../settings/location.js'
import {isGuestService} from '../services/list.js'
import {guestSelector, type BackupSettings, type CopyPlace, type ServiceSettings} from '../settings/settings.js'

/** What is left of a service after a loss. */
export interface Survivor {
  readonly service: string
  /** `ok`: it is still there, or a backup that was just seen. `unknown`: something could not be looked at. */
  readonly state: 'ok' | 'problem' | 'unknown'
  /** False if the service itself is lost, or a part of it; absent if it is not known where it is. */
  readonly isThere?: boolean
  /** The place of the newest backup or copy that is left: the name of a place in `backup.copies`, or `backup`. */
  readonly place?: string
  readonly time?: string
  readonly ageSeconds?: number
  /** Why a copy that is left could not be used. */
  readonly problem?: string
}

interface Stored {
  readonly place: string
  readonly time: number
  readonly location: Location
  /** Where the copy itself is, if its password may be lost without it. */
  readonly locked?: Location
  /** Why its place cannot be looked at now. */
  readonly unseen?: string
}

/** What is known of the cluster; empty without one. */
interface Cluster {
  readonly nodes: readonly string[]
  readonly guests: readonly Guest[]
  readonly storages: readonly StorageDefinition[]
  /** The node of each backup. */
  readonly backups: ReadonlyMap<string, string>
  /** Guests whose configuration could be read. */
  readonly known: ReadonlyMap<Guest, KnownGuest>
}

/** What the configuration of a guest says. */
interface KnownGuest {
  /** The storages with its disks. */
  readonly storages: readonly string[]
  readonly addresses: readonly string[]
}

const NO_CLUSTER: Cluster = {nodes: [], guests: [], storages: [], backups: new Map(), known: new Map()}

/** Finds out what would be left if a computer, a storage, a place or everything at home were lost. */
export class Survival {
  constructor(private readonly autopilot: Autopilot) {}

  /** @param lost `home`, `this-computer`, or the name of a node, a host, a storage or a place */
  async after(services: readonly ServiceSettings[], lost: string): Promise<Result<readonly Survivor[], Failure>> {
    const {timing} = this.autopilot
    const read = await this.cluster()
    if (read.isErr() && services.some((service) => isGuestService(service))) return err(read.error)
    const cluster = read.unwrapOr(NO_CLUSTER)
    const isPrinted = !(await needsKit(this.autopilot))
    const found = services.map((service) => ({
      service,
      itself: this.itself(service, cluster),
      stored: this.stored(service, cluster, isPrinted),
    }))
    const locations = found.flatMap(({itself, stored}) => [itself, ...stored.map(({location}) => location)])
    const known = new Set([HOME, HERE, ...locations.flatMap((one) => one.with)])
    // Everything on a server is lost with it, also what is not on this storage.
    const server = cluster.storages.find(({storage}) => storage === lost)?.options['server']
    const all = [lost, ...(server === undefined ? [] : hostLocation(String(server)).with)]
    if (lost === HERE) all.push(...ownNode(cluster))
    const isGone = (location: Location): boolean => all.some((one) => isLost(location, one))
    if (!known.has(lost)) {
      const names = [...known].sort()
      return fail('not-found', `nothing is known to be in "${lost}"`, {
        hint: didYouMean(lost, names) || `Use one of: ${names.join(', ')}`,
      })
    }

    return ok(
      found.map(({itself, service, stored}): Survivor => {
        const rest = stored.filter(({location}) => !isGone(location)).sort((a, b) => b.time - a.time)
        const left = rest.find(({unseen}) => unseen === undefined) ?? rest[0]
        const guest = isGuestService(service) ? this.guest(service, cluster) : undefined
        const isKnown = !isGuestService(service) || (guest !== undefined && cluster.known.has(guest))
        const isThere = service.isGone || isGone(itself) ? false : isKnown || undefined
        const isSafe = isThere === true || (left !== undefined && left.unseen === undefined)
        const locked = stored.find((one) => isGone(one.location) && one.locked && !isGone(one.locked))
        return {
          service: service.name,
          state: isSafe ? 'ok' : isThere === false && left === undefined ? 'problem' : 'unknown',
          ...defined({
            isThere,
            place: left?.place,
            time: left && new Date(left.time).toISOString(),
            ageSeconds: left && Math.max(0, Math.round((timing.now() - left.time) / 1000)),
            problem: locked
              ? `the password of ${locked.place} may be only here; to print it: homelab autopilot recovery-kit`
              : doubtOf(isThere, left, stored),
          }),
        }
      }),
    )
  }

  /** Returns services whose backups would all be lost together with them, and with which computer or storage. */
  async unprotected(services: readonly ServiceSettings[]): Promise<{service: string; lost: string}[]> {
    const cluster = (await this.cluster()).unwrapOr(NO_CLUSTER)
    return services.flatMap((service) => {
      const [itself, stored] = [this.itself(service, cluster), this.stored(service, cluster, true)]
      const {backup, copies} = this.autopilot.settings
      const storage = service.storage ?? namedStorage(backup)
      const first = isGuestService(service)
        ? storage && this.storageLocation(storage, this.guest(service, cluster)?.node, cluster)
        : this.folderLocation(backup, cluster)
      const planned = first && copies.length === 0 ? [first] : []
      const places = stored.length > 0 ? stored.map(({location}) => location) : planned
      const lost = itself.with.find((name) => places.every((place) => isLost(place, name)))
      return lost === undefined || places.length === 0 ? [] : [{service: service.name, lost}]
    })
  }

  /** Returns a sentence about where each place of copies is assumed to be. */
  async assumptions(): Promise<string[]> {
    const cluster = (await this.cluster()).unwrapOr(NO_CLUSTER)
    const unsure = this.autopilot.settings.copies.filter(({location}) => location !== HOME)
    return unsure.map((place) => {
      const {backup, name} = place
      const isStorage = backup.root === undefined && backup.repository === undefined
      const concluded = backup.server
        ? this.hostAt(backup.server.server, cluster)
        : isStorage
          ? this.storageLocation(backup.storage ?? '', undefined, cluster)
          : this.folderLocation(backup, cluster)
      const {isElsewhere, with: names} = this.placed(place, concluded, cluster)
      const others = [...new Set(names)].filter((one) => one !== name)
      if (isElsewhere) return `${name} is elsewhere${others.length === 0 ? '' : ` (${others.join(', ')})`}`
      return `${name} would be lost with ${[...others, HOME].join(' or ')}`
    })
  }

  /**
   * Returns the newest verified backup of a service in each place.
   * @param isPrinted false if the passwords of repositories may be only on this computer, with which the backups are then lost
   */
  private stored(service: ServiceSettings, cluster: Cluster, isPrinted: boolean): Stored[] {
    const {settings, state} = this.autopilot
    const places: readonly {
      readonly name: string
      readonly place: string
      readonly backup: BackupSettings
      readonly copy?: CopyPlace
    }[] = [
      {name: service.name, place: 'backup', backup: settings.backup},
      ...copyTargets({...settings, services: [{...service, backup: service.backup || service.isGone === true}]}).map(
        ({name, place}) => ({
          name,
          place: place.name,
          backup: place.backup,
          copy: place,
        }),
      ),
    ]
    const looks = state.looks()
    return places.flatMap(({backup, copy, name, place}) => {
      const newest = state.newestBackup(name, 'verified')
      if (newest === undefined) return []
      const volume = isGuestService(service) ? parseBackupVolume(newest.id) : undefined
      const node = cluster.backups.get(newest.id) ?? this.guest(service, cluster)?.node
      const concluded =
        volume === undefined
          ? this.folderLocation(backup, cluster)
          : this.storageLocation(volume.storage, node, cluster)
      const location = copy === undefined ? concluded : this.placed(copy, concluded, cluster)
      const isLocked = volume
        ? unprintedKeys(this.autopilot, cluster.storages).includes(volume.storage)
        : backup.repositoryPassword !== undefined && !isPrinted
      // Each node has the keys of the storages.
      const keeper = volume ? (cluster.nodes.length === 1 ? cluster.nodes : []) : this.here(cluster).with
      const locked = {with: [...location.with, ...keeper], isElsewhere: false}
      const seen = {place, time: newest.time, ...defined({unseen: looks.get(name)?.problem})}
      return [{...seen, ...(isLocked ? {location: locked, locked: location} : {location})}]
    })
  }

  /** Returns the location of a further place, which the autopilot file may name. */
  private placed({location: named, name}: CopyPlace, concluded: Location, cluster: Cluster): Location {
    if (named === undefined) return {...concluded, with: [...concluded.with, name]}
    const {backup, services} = this.autopilot.settings
    const atHome = [
      ...[HOME, ...cluster.nodes, ...cluster.guests.map(({node}) => node)],
      ...[this.folderLocation(backup, cluster), ...services.map((one) => this.itself(one, cluster))].flatMap((one) =>
        one.isElsewhere ? [] : one.with,
      ),
    ]
    const isStorage = cluster.storages.some(({storage}) => storage === named)
    const location =
      named === HERE
        ? this.here(cluster)
        : isStorage
          ? this.storageLocation(named, undefined, cluster)
          : {with: [named], isElsewhere: !atHome.includes(named)}
    return {...location, with: [...location.with, name]}
  }

  private itself(service: ServiceSettings, cluster: Cluster): Location {
    if (!isGuestService(service)) {
      return service.host === undefined
        ? this.here(cluster)
        : this.hostAt(service.host.destination.replace(/^.*@/, ''), cluster)
    }

    const guest = this.guest(service, cluster)
    if (guest === undefined) return {with: [], isElsewhere: false}
    const {storages = []} = cluster.known.get(guest) ?? {}
    const disks = storages.flatMap((storage) => this.storageLocation(storage, guest.node, cluster).with)
    return {with: [...new Set([guest.node, ...disks])], isElsewhere: false}
  }

  private here(cluster: Cluster): Location {
    return withGuest({with: [HERE, ...ownNode(cluster)], isElsewhere: false}, [ownName()], cluster)
  }

  /** A computer may be a guest of the cluster, e.g. a NAS or a backup server. */
  private hostAt(host: string, cluster: Cluster): Location {
    const location = hostLocation(host)
    return location.isElsewhere ? location : withGuest(location, location.with, cluster)
  }

  private folderLocation({repository, root = '/'}: BackupSettings, cluster: Cluster): Location {
    if (repository !== undefined && !path.isAbsolute(repository)) {
      const host = repositoryHost(repository)
      return host === undefined ? {with: [], isElsewhere: true} : this.hostAt(host, cluster)
    }

    const share = shareOf(repository ?? root)
    const server = share === undefined ? undefined : shareServer(share)
    return server === undefined ? this.here(cluster) : this.hostAt(server, cluster)
  }

  private storageLocation(name: string, node: string | undefined, cluster: Cluster): Location {
    const storage = cluster.storages.find((one) => one.storage === name)
    const server = storage?.options['server']
    if (server !== undefined) {
      const host = this.hostAt(String(server), cluster)
      return {...host, with: [name, ...host.with]}
    }

    return {with: storage?.shared === true || node === undefined ? [name] : [name, node], isElsewhere: false}
  }

  private guest(service: ServiceSettings, {guests}: Cluster): Guest | undefined {
    const [type, selector] = guestSelector(service)
    return guests.find((guest) => guest.type === type && (selector === `vmid=${guest.vmid}` || selector === guest.name))
  }

  private async cluster(): Promise<Result<Cluster, Failure>> {
    const {monitoring, services} = this.autopilot.settings
    if (!monitoring.cluster && !services.some((service) => isGuestService(service))) return ok(NO_CLUSTER)
    const connected = await this.autopilot.cluster()
    if (connected.isErr()) return err(connected.error)
    const pve = connected.value
    const read = await ResultAsync.combine([
      pve.repository(Inventory).resources(),
      pve.repository(StorageRepository).list(),
    ])
    if (read.isErr()) return err(read.error)
    const [{guests, nodes}, storages] = read.value
    const {backups} = (await pve.service(BackupInventoryService).list()).unwrapOr({backups: [], unseen: []})
    const configs = await Promise.all(guests.map((guest) => configured(pve, guest)))
    return ok({
      ...{nodes: nodes.map(({node}) => node), guests, storages, known: new Map(configs.flat())},
      backups: new Map(backups.map(({node, volume}) => [volume, node])),
    })
  }
}

/** Returns what is uncertain or lost about a service, given the best backup that is `left` of those that are `stored`. */
function doubtOf(
  isThere: boolean | undefined,
  left: Stored | undefined,
  stored: readonly Stored[],
): string | undefined {
  if (left?.unseen !== undefined) return `cannot look at ${left.place}: ${left.unseen}`
  if (isThere === undefined) return 'cannot find out where its disks are; check its node'
  const isAllLost = !isThere && left === undefined && stored.length > 0
  return isAllLost ? `lost, too: ${stored.map(({place}) => place).join(', ')}` : undefined
}

const ownName = (): string => os.hostname().split('.')[0] ?? ''

/** Returns the node that this computer is, if it is one. */
const ownNode = ({nodes}: Cluster): string[] => nodes.filter((node) => node === ownName())

/** Adds what a computer is lost with if it is a guest: its node, and the storages with its disks. */
function withGuest(location: Location, names: readonly string[], {guests, known}: Cluster): Location {
  const own = guests.filter((guest) =>
    [guest.name, ...(known.get(guest)?.addresses ?? [])].some((one) => one !== undefined && names.includes(one)),
  )
  const needed = own.flatMap((guest) => [guest.node, ...(known.get(guest)?.storages ?? [])])
  return {...location, with: [...location.with, ...needed]}
}

/** Returns an entry for `Cluster.known`; none if the node of the guest does not answer. */
async function configured(pve: Pve, guest: Guest): Promise<(readonly [Guest, KnownGuest])[]> {
  const config = await pve.repository(GuestRepository).config(guest)
  if (config.isErr()) return []
  const now = Object.fromEntries(Object.entries(config.value).map(([key, value]) => [key, String(value)]))
  const storages = disksOf(guest.type, {now, next: now}).flatMap(({storage}) => storage ?? [])
  const addresses = Object.values(now).flatMap((value) =>
    [...value.matchAll(/\bip6?=([\d.]+|[\da-f:]+)/gi)].flatMap(([, ip = '']) => ip),
  )
  return [[guest, {storages, addresses}]]
}
