import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {dependsOnNode} from '../../../domain/audit/remedies.js'
import {storagesInUse} from '../../../domain/audit/survival.js'
import {compact} from '../../../domain/compact.js'
import type {Guest} from '../../../domain/guest.js'
import {lostWithAny} from '../../backup/catalog/survival.js'
import type {Autopilot} from '../../core/autopilot.js'
import {shareOf} from '../../core/backup-folder.js'
import {
  THIS_MACHINE,
  HOME,
  hostLocation,
  repositoryHost,
  serviceHost,
  shareServer,
  type Location,
} from '../../core/settings/location.js'
import {
  guestSelector,
  type BackupSettings,
  type DestinationSettings,
  type ServiceSettings,
} from '../../core/settings/settings.js'
import {copyTargets, isInCluster, primaryTarget, type BackupTarget} from '../../core/settings/target.js'
import {esxiHostname, type EsxiHost} from '../../platforms/esxi/settings.js'
import type {ClusterMap} from './cluster-map.js'

/** Finds out which machines and storages a service or a destination depends on. */
export class Locations {
  /**
   * Caches the results of `#onSameFilesystem` by destination name, because each call reads the records of all services.
   */
  private readonly sharing = new Map<string, readonly Location[]>()

  constructor(
    private readonly autopilot: Autopilot,
    readonly cluster: ClusterMap,
  ) {}

  /** A list with this machine's node name if it is a node of the cluster, and an empty list otherwise. */
  get ownNodes(): string[] {
    return this.cluster.nodes.filter((node) => node === ownName())
  }

  get here(): Location {
    return this.asGuest({with: [THIS_MACHINE, ...this.ownNodes], isElsewhere: false}, [ownName()])
  }

  guestOf(service: ServiceSettings): Guest | undefined {
    if (!isInCluster(service)) return undefined

    const [type, selector] = guestSelector(service)
    return this.cluster.guests.find(
      (guest) => guest.type === type && (selector === `vmid=${guest.vmid}` || selector === guest.name),
    )
  }

  ofService(service: ServiceSettings): Location {
    if (service.esxi !== undefined) return this.ofEsxiHost(service.esxi.host)
    if (!isInCluster(service)) {
      const host = serviceHost(service)
      return host === undefined ? this.here : this.ofHost(host)
    }

    const guest = this.guestOf(service)
    if (guest === undefined) return {with: [], isElsewhere: false}

    const {storages = []} = this.cluster.configs.get(guest) ?? {}
    const disks = storages.map((storage) => this.ofStorage(storage, guest.node))
    return lostWithAny([{with: [guest.node], isElsewhere: false}, ...disks])
  }

  ofHost(host: string): Location {
    const location = hostLocation(host)
    return location.isElsewhere ? location : this.asGuest(location, location.with)
  }

  /** Returns the physical location of a backup folder or restic repository, such as this machine or a file server. */
  ofFolder({repository, root = '/'}: BackupSettings): Location {
    if (repository !== undefined && !path.isAbsolute(repository)) {
      const host = repositoryHost(repository)
      return host === undefined ? {with: [], isElsewhere: true} : this.ofHost(host)
    }

    const share = shareOf(repository ?? root)
    const server = share === undefined ? undefined : shareServer(share)
    return server === undefined ? this.here : this.ofHost(server)
  }

  ofStorage(name: string, node: string | undefined): Location {
    const {facts, nodes, storages} = this.cluster
    const storage = storages.find((candidate) => candidate.storage === name)
    // Every node has its own instance of a storage that is not shared.
    let needed = node === undefined ? [] : [node]
    if (facts !== undefined && storage?.shared) needed = nodes.filter((other) => dependsOnNode(name, other, facts))

    const server = storage?.options['server']
    const host = server === undefined ? {with: [], isElsewhere: false} : this.ofHost(String(server))
    return {with: [...new Set([name, ...host.with, ...needed])], isElsewhere: host.isElsewhere && needed.length === 0}
  }

  /** Returns the locations of the storages by which the audit judges a guest: those of its jobs and its newest backup. */
  ofStoragesInUse(service: ServiceSettings): Location[] {
    const {facts} = this.cluster
    const vmid = this.guestOf(service)?.vmid
    const subject = facts?.audited.find(({guest}) => guest.vmid === vmid)
    if (facts === undefined || subject === undefined) return []
    return storagesInUse(subject, facts).map((storage) => this.ofStorage(storage, subject.guest.node))
  }

  /**
   * Returns the physical location of a copy destination. Also considers which filesystem the copies are really on: if a
   * USB disk was not mounted, they may be on the system disk.
   * @param implied the location derived from the destination's address; used if the config file sets none
   */
  ofCopy(destination: DestinationSettings, implied: Location): Location {
    const declared = destination.location === undefined ? implied : this.ofName(destination.location)
    const named = {...declared, with: [...declared.with, destination.name]}
    const sharing = this.sharing.get(destination.name) ?? this.onSameFilesystem(destination)
    this.sharing.set(destination.name, sharing)
    return lostWithAny([named, ...sharing])
  }

  private ofEsxiHost(host: EsxiHost): Location {
    const location = hostLocation(esxiHostname(host))
    return {...location, with: [...new Set([host.name, ...location.with])]}
  }

  private ofName(name: string): Location {
    const {guests, nodes, storages} = this.cluster
    if (name === THIS_MACHINE) return this.here
    if (storages.some(({storage}) => storage === name)) return this.ofStorage(name, undefined)

    const {backup, services} = this.autopilot.settings
    const used = [this.ofFolder(backup), ...services.map((service) => this.ofService(service))]
    const atHome = [
      HOME,
      ...nodes,
      ...guests.map(({node}) => node),
      ...used.flatMap((location) => (location.isElsewhere ? [] : location.with)),
    ]
    return {with: [name], isElsewhere: !atHome.includes(name)}
  }

  private onSameFilesystem(destination: DestinationSettings): Location[] {
    const {catalog, settings} = this.autopilot
    const scannedDevices = (targets: readonly BackupTarget[]): number[] =>
      compact(targets.map((target) => catalog.scan(target)?.device))
    const devices = new Set(scannedDevices(copyTargets({copies: [destination]}, settings.services)))
    if (devices.size === 0) return []

    const primary = scannedDevices(settings.services.map((service) => primaryTarget(settings, service)))
    const locations: Location[] = []
    if (localDevices(settings.services).some((device) => devices.has(device))) locations.push(this.here)
    if (primary.some((device) => devices.has(device))) locations.push(this.ofFolder(settings.backup))
    return locations
  }

  /**
   * A machine such as a NAS may itself be a VM or container. In that case, records that it would be lost along with its
   * hypervisor or storages.
   */
  private asGuest(location: Location, names: readonly string[]): Location {
    const {configs, guests} = this.cluster
    const matching = guests.filter((guest) =>
      names.some((name) => name === guest.name || configs.get(guest)?.addresses.includes(name)),
    )
    const needed = matching.flatMap((guest) => [guest.node, ...(configs.get(guest)?.storages ?? [])])
    const vms = compact(this.autopilot.settings.services.map(({esxi}) => esxi)).filter(({vm}) => names.includes(vm))
    return {...location, with: [...location.with, ...needed, ...vms.flatMap(({host}) => this.ofEsxiHost(host).with)]}
  }
}

const ownName = (): string => os.hostname().split('.')[0] ?? ''

/** Returns the device numbers of this machine's system disk and of the local disks that hold the services' data. */
function localDevices(services: readonly ServiceSettings[]): number[] {
  const sources = services
    .filter(({host}) => host === undefined)
    .flatMap(({compose, paths, restorePaths = []}) => [
      ...(compose === undefined ? [] : [compose]),
      ...paths,
      ...restorePaths,
    ])
  // Skip network shares: their data survives the loss of this machine, and accessing one blocks if its server is down.
  const folders = ['/', ...sources.filter((source) => shareOf(source) === undefined)]
  const devices: number[] = []
  for (const folder of folders) {
    try {
      devices.push(fs.statSync(folder).dev)
    } catch {
      // Ignore a backed-up path that cannot be read. The next backup reports it.
    }
  }

  return devices
}
