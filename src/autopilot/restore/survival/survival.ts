import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {didYouMean} from '../../../domain/text/suggest.js'
import {isTrusted} from '../../backup/catalog/selection.js'
import {
  singlePointOfLoss,
  survivorOf,
  type LocatedReplica,
  type Placement,
  type Survivor,
} from '../../backup/catalog/survival.js'
import {isRecentlyVerified, newestIntact, searchOtherStorages} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import {THIS_MACHINE, HOME, hostLocation, type Location} from '../../core/settings/location.js'
import type {BackupSettings, ServiceSettings} from '../../core/settings/settings.js'
import {pinnedSetting} from '../../core/settings/storage-setting.js'
import {isInCluster, targetsOf, type BackupTarget} from '../../core/settings/target.js'
import {unprintedKeys, unprintedPasswords} from '../kit/printed.js'
import {NO_CLUSTER, readClusterMap, type ClusterMap} from './cluster-map.js'
import {Locations} from './locations.js'

/** The predicted outcome for each service after one disaster. */
export interface Scenario {
  readonly lost: string
  readonly survivors: readonly Survivor[]
}

/**
 * Predicts which services and backups would survive the loss of a machine, a storage, a destination or everything at
 * home.
 */
export class Survival {
  /**
   * The cluster's nodes, guests and storages. They are cached, because reading them costs one API request per guest.
   */
  private cluster: Promise<ClusterMap> | undefined

  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Predicts, for each service, whether the service or one of its backups would survive a disaster. Fails with
   * `not-found` if nothing depends on `lost`, and with the cluster's failure if guests cannot be located.
   * @param lost what the disaster destroys: `home`, `this-computer`, or the name of a node, host,
   * storage or destination
   */
  async after(services: readonly ServiceSettings[], lost: string): Promise<Result<readonly Survivor[], Failure>> {
    const cluster = await readClusterMap(this.autopilot)
    // Even a service outside the cluster may store its backups on a guest, such as a NAS VM. So use the cluster's
    // layout whenever it is available.
    if (cluster.isErr() && services.some(isInCluster)) return err(cluster.error)

    const locations = new Locations(this.autopilot, cluster.unwrapOr(NO_CLUSTER))
    const placements = await this.placements(services, locations)
    const known = knownNames(placements)
    if (!known.includes(lost)) {
      return fail('not-found', `no service or backup is at a host or location named "${lost}"`, {
        hint: didYouMean(lost, known) || `Use one of: ${known.join(', ')}`,
      })
    }

    return ok(this.survivors(placements, lost, locations))
  }

  /**
   * Predicts what would survive for each machine, storage or site that could be lost. The results are `unknown` if the
   * cluster is unreachable.
   */
  async scenarios(services: readonly ServiceSettings[]): Promise<Scenario[]> {
    const cluster = await readClusterMap(this.autopilot)
    const general = [THIS_MACHINE, HOME]
    if (cluster.isErr() && services.some(isInCluster)) {
      const problem = cluster.error.message
      const survivors = services.map(({name}): Survivor => ({service: name, state: 'unknown', problem}))
      return general.map((lost) => ({lost, survivors}))
    }

    const locations = new Locations(this.autopilot, cluster.unwrapOr(NO_CLUSTER))
    const placements = await this.placements(services, locations)
    const names = new Set([...general, ...knownNames(placements)])
    // The scenario of a network storage includes its server, so the server's address would only repeat it.
    const {nodes, storages} = locations.cluster
    const storageNames = storages.map(({storage}) => storage).filter((storage) => names.has(storage))
    const kept = new Set([...general, ...nodes, ...storageNames])
    for (const name of storageNames.flatMap((storage) => lostTogether(storage, locations))) {
      if (!kept.has(name)) names.delete(name)
    }

    return [...names].map((lost) => ({lost, survivors: this.survivors(placements, lost, locations)}))
  }

  private survivors(placements: readonly Placement[], lost: string, locations: Locations): Survivor[] {
    const allLost = lostTogether(lost, locations)
    return placements.map((placement) => survivorOf(placement, allLost, this.autopilot.timing.now()))
  }

  /**
   * Returns the services that one failure would destroy together with all their backups. Each result names the machine
   * or storage that is the single point of failure.
   */
  async unprotected(services: readonly ServiceSettings[]): Promise<{service: string; lost: string}[]> {
    const locations = await this.locations()
    return services.flatMap((service) => {
      const {location, replicas} = this.placement(service, locations, [])
      // The first run will also make the configured copies.
      if (replicas.length === 0 && this.autopilot.settings.copies.length > 0) return []

      const backups =
        replicas.length > 0 ? replicas.map((replica) => replica.location) : this.planned(service, locations)
      const lost = singlePointOfLoss(location, [...backups, ...locations.ofStoragesInUse(service)])
      return lost === undefined ? [] : [{service: service.name, lost}]
    })
  }

  /**
   * Describes the assumed physical location of each copy destination, in sentences such as `cloud is elsewhere`. Omits
   * a disk in this machine that has no configured location, because nothing about it is guessed.
   */
  async assumptions(): Promise<string[]> {
    const locations = await this.locations()
    const destinations = this.autopilot.settings.copies.filter(({location}) => location !== HOME)
    const assumptions = destinations.map((destination) => {
      const {backup, name} = destination
      const location = locations.ofCopy(destination, impliedLocation(backup, locations))
      const others = location.with.filter((other) => other !== name)
      if (location.isElsewhere) return `${name} is elsewhere${others.length === 0 ? '' : ` (${others.join(', ')})`}`
      if (destination.location === undefined && others.includes(THIS_MACHINE)) return undefined

      const hostOrSite = [...others, HOME].join(' or ')
      return `${name} would be lost with ${hostOrSite}`
    })
    return compact(assumptions)
  }

  private async locations(): Promise<Locations> {
    this.cluster ??= readClusterMap(this.autopilot).unwrapOr(NO_CLUSTER)
    return new Locations(this.autopilot, await this.cluster)
  }

  /** Returns the future backup location of a service that has no backups yet. */
  private planned(service: ServiceSettings, locations: Locations): Location[] {
    const {backup} = this.autopilot.settings
    if (!isInCluster(service)) return [locations.ofFolder(backup)]

    const fallback = locations.ofStoragesInUse(service).length === 0 ? backup.fallbackStorage : undefined
    const storage = pinnedSetting(backup, service)?.storage ?? fallback
    return storage === undefined ? [] : [locations.ofStorage(storage, locations.guestOf(service)?.node)]
  }

  /** Like `#placement`, but adds the newest intact backup of a guest on each storage that is no destination. */
  private async placements(services: readonly ServiceSettings[], locations: Locations): Promise<Placement[]> {
    const unprinted = await unprintedPasswords(this.autopilot)
    const batch = {}
    const placements: Placement[] = []
    for (const service of services) {
      const placement = this.placement(service, locations, unprinted)
      const {found} = await searchOtherStorages(this.autopilot, service, batch)
      const byStorage = new Map<string, LocatedReplica>()
      for (const {id, time} of found.filter(isTrusted)) {
        const storage = parseBackupVolume(id)?.storage
        if (storage === undefined || byStorage.has(storage)) continue

        const location = locations.ofStorage(
          storage,
          locations.cluster.backups.get(id) ?? locations.guestOf(service)?.node,
        )
        const keyLocation = this.keyLocation(storage, locations.cluster)
        byStorage.set(storage, {destination: storage, time, location, ...defined({keyLocation})})
      }

      placements.push({...placement, replicas: [...placement.replicas, ...byStorage.values()]})
    }

    return placements
  }

  /** A storage's encryption key that was not printed exists only on the nodes, so a one-node cluster can lose it. */
  private keyLocation(storage: string, {nodes, storages}: ClusterMap): Location | undefined {
    if (!unprintedKeys(this.autopilot, storages).includes(storage)) return undefined
    return {with: nodes.length === 1 ? nodes : [], isElsewhere: false}
  }

  /**
   * Returns the physical locations of a service and of its backups.
   * @param unprinted the encrypted destinations whose passwords cannot be recovered with any printed recovery kit
   */
  private placement(service: ServiceSettings, locations: Locations, unprinted: readonly string[]): Placement {
    const targets = targetsOf(this.autopilot.settings, service)
    return {
      service: service.name,
      location: locations.ofService(service),
      presence: presenceOf(service, locations),
      replicas: compact(targets.map((target) => this.newestReplica(target, locations, unprinted))),
    }
  }

  private newestReplica(
    target: BackupTarget,
    locations: Locations,
    unprinted: readonly string[],
  ): LocatedReplica | undefined {
    const {autopilot} = this
    const {destination, service} = target
    const newest = newestIntact(autopilot, target)
    if (newest === undefined) return undefined

    const {backups} = locations.cluster
    const storage = isInCluster(service) ? parseBackupVolume(newest.id)?.storage : undefined
    let implied: Location
    let keyLocation: Location | undefined
    if (storage === undefined) {
      implied = locations.ofFolder(destination.backup)
      if (unprinted.includes(destination.name)) keyLocation = locations.here
    } else {
      implied = locations.ofStorage(storage, backups.get(newest.id) ?? locations.guestOf(service)?.node)
      keyLocation = this.keyLocation(storage, locations.cluster)
    }

    const scanProblem =
      autopilot.catalog.scan(target)?.failure?.message ??
      'the newest backup at this destination has not been checked recently'
    return {
      destination: destination.name,
      time: newest.time,
      location: destination.isPrimary ? implied : locations.ofCopy(destination, implied),
      ...defined({keyLocation, unseen: isRecentlyVerified(autopilot, target) ? undefined : scanProblem}),
    }
  }
}

function presenceOf(service: ServiceSettings, locations: Locations): Placement['presence'] {
  if (service.isGone) return 'deleted'
  if (!isInCluster(service)) return 'known'

  const guest = locations.guestOf(service)
  return guest !== undefined && locations.cluster.configs.has(guest) ? 'known' : 'uncertain'
}

function impliedLocation(backup: BackupSettings, locations: Locations): Location {
  if (backup.server !== undefined) return locations.ofHost(backup.server.server)

  const isStorage = backup.root === undefined && backup.repository === undefined
  return isStorage ? locations.ofStorage(backup.storage ?? '', undefined) : locations.ofFolder(backup)
}

/** Returns the sorted names of the machines, storages and sites whose loss can be simulated. */
function knownNames(placements: readonly Placement[]): string[] {
  const locations = placements.flatMap(({location, replicas}) => [
    location,
    ...replicas.flatMap((replica) => [replica.location, replica.keyLocation]),
  ])
  return [...new Set([HOME, THIS_MACHINE, ...locations.flatMap((location) => location?.with ?? [])])].sort()
}

/**
 * Returns the names of everything that a simulated disaster destroys. Losing a network storage also means losing its
 * server. If this machine is a cluster node, losing it also means losing that node.
 */
function lostTogether(lost: string, {cluster, ownNodes}: Locations): string[] {
  if (lost === THIS_MACHINE) return [lost, ...ownNodes]

  const server = cluster.storages.find(({storage}) => storage === lost)?.options['server']
  return server === undefined ? [lost] : [lost, ...hostLocation(String(server)).with]
}
