import {parseBackupVolume} from '../../../../domain/backup/backup.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import {whyNotImmutable} from '../../../backup/immutability.js'
import {esxiHostname} from '../../../platforms/esxi/settings.js'
import {THIS_MACHINE, hostLocation, repositoryHost, serviceHost, withoutLogin} from '../../../core/settings/location.js'
import type {DestinationSettings} from '../../../core/settings/settings.js'
import {copyTargets, destinationsOf, type Target} from '../../../core/settings/target.js'
import {accessTo} from '../../kit/access.js'
import type {Locations} from '../../survival/locations.js'

/**
 * A weakness that could let an attacker delete backups from an immutable destination, such as an SSH login to its
 * server.
 */
export interface Bypass {
  readonly reason: string
  readonly isUncertain?: true
}

/**
 * Searches the config file and the cluster for other logins that give access to the server of an immutable destination.
 * An attacker could use them to delete backups, and the immutability test covers only the destination's own login.
 */
export class BypassFinder {
  /**
   * The rclone configuration of each rclone destination, by destination name. It is needed to find out which server
   * stores the backups.
   */
  readonly #remotes = new Map<string, string>()

  private constructor(
    private readonly autopilot: Autopilot,
    private readonly locations: Locations,
  ) {}

  static async read(autopilot: Autopilot, locations: Locations): Promise<BypassFinder> {
    const reach = new BypassFinder(autopilot, locations)
    for (const destination of destinationsOf(autopilot.settings)) {
      if (destination.backup.repository?.startsWith('rclone:') !== true) continue
      const access = await accessTo(autopilot, destination).unwrapOr({})
      reach.#remotes.set(destination.name, JSON.stringify(access).toLowerCase())
    }

    return reach
  }

  /**
   * Looks for a second way into a backup server that an attacker could use, such as an SSH login besides the account
   * for uploading backups. Returns undefined if none is known.
   */
  bypass({destination}: Target, replica: Receipt): Bypass | undefined {
    const {autopilot, locations} = this
    const {guests, nodes, storages} = locations.cluster
    const {backup, location: place, name} = destination
    const storage = storages.find((candidate) => candidate.storage === parseBackupVolume(replica.id)?.storage)
    const host = String(storage?.options['server'] ?? repositoryHost(backup.repository ?? '') ?? '').toLowerCase()
    const address = hostLocation(host)
    const declared = locations.ofCopy(destination, address)
    // If a destination has a localhost address but is configured as off-site, assume that the address is a tunnel to a
    // remote server.
    const isTunnel = address.with.includes(THIS_MACHINE) && declared.isElsewhere
    const names = new Set([...(isTunnel ? [] : locations.ofHost(host).with), ...(place === undefined ? [] : [place])])
    const isThere = (other: string): boolean => hostLocation(other.toLowerCase()).with.some((alias) => names.has(alias))

    if (names.has(THIS_MACHINE))
      return {
        reason: `the destination ${name} is hosted on this machine; if its address is a tunnel to another site, name that site in its "place" setting`,
      }
    if ([...nodes, ...guests.flatMap((guest) => guest.name ?? [])].some(isThere))
      return {
        reason: `the destination ${name} is hosted on a node or guest of the cluster, which an intruder could control`,
      }
    const service = autopilot.settings.services.find((other) => {
      const otherHost = serviceHost(other)
      return otherHost !== undefined && isThere(otherHost)
    })
    if (service !== undefined) {
      const login = service.host === undefined ? 'login' : 'SSH login'
      return {
        reason: `an intruder could use the ${login} for the service ${service.name} to access the server that hosts ${name}`,
      }
    }

    const {esxiHosts = []} = autopilot.settings
    const esxi = esxiHosts.find((other) => isThere(other.name) || isThere(esxiHostname(other)))
    if (esxi !== undefined)
      return {
        reason: `an intruder could use the login to the ESXi host ${esxi.name} to access the server that hosts ${name}`,
      }
    const otherStorage = storages.find(({options, type}) => {
      const isSameLogin = type === 'pbs' && storage !== undefined && options['username'] === storage.options['username']
      return options['server'] !== undefined && isThere(String(options['server'])) && !isSameLogin
    })
    if (otherStorage !== undefined)
      return {
        reason: `an intruder could use the login for the storage ${otherStorage.storage} to access the server that hosts ${name}`,
      }
    const other = destinationsOf(autopilot.settings).find(
      (candidate) => candidate.name !== name && this.#leadsTo(candidate, destination, host, isThere),
    )
    if (other !== undefined)
      return {
        reason: `an intruder could use the login for the destination ${other.name} to access the server that hosts ${name}`,
      }

    // The backup server could be one of the user's own VMs, which an intruder on the hypervisor could wipe. We cannot
    // detect that, so warn unless the server is off-site or the config file gives its location (`place`).
    if (nodes.length + esxiHosts.length === 0 || address.isElsewhere || place !== undefined) return undefined
    const hypervisor = nodes.length > 0 ? 'the cluster' : 'an ESXi host'
    return {
      reason: `the destination ${name} may be hosted on ${hypervisor}; if it is a separate machine, name its location in its "place" setting`,
      isUncertain: true,
    }
  }

  #leadsTo(
    other: DestinationSettings,
    {backup}: DestinationSettings,
    host: string,
    isThere: (host: string) => boolean,
  ): boolean {
    const {autopilot, locations} = this
    const {repository = '', root} = other.backup
    const [target] = copyTargets({copies: [other]}, autopilot.settings.services)
    if (other.isImmutable && target !== undefined && whyNotImmutable(autopilot, target) === undefined) return false
    const bucket = bucketOf(backup.repository)
    const remote = this.#remotes.get(other.name)
    if (remote !== undefined)
      return remote.includes(host) || (bucket !== undefined && repository.includes(`:${bucket}`))
    // Two S3 repositories count as the same storage only if both host and bucket match, because a cloud provider serves
    // many customers from one host.
    if (bucket !== undefined && bucketOf(repository) !== undefined)
      return bucketOf(repository) === bucket && repositoryHost(repository)?.toLowerCase() === host
    return (repository !== '' || root !== undefined) && locations.ofFolder(other.backup).with.some(isThere)
  }
}

function bucketOf(repository = ''): string | undefined {
  return /^s3:(?:https?:)?(?:\/\/)?[^/]+\/([^/]+)/.exec(withoutLogin(repository))?.[1]
}
