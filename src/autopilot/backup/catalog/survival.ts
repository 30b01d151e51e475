import {defined} from '../../../domain/defined.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {isLost, type Location} from '../../core/settings/location.js'

/** Predicts whether a service or one of its backups would survive the loss of a machine or site. */
export interface Survivor {
  readonly service: string
  /** `ok` if the service or one of its backups would survive the disaster. `unknown` if that cannot be confirmed. */
  readonly state: 'ok' | 'problem' | 'unknown'
  /**
   * Whether the live service would survive a disaster scenario, such as the loss of a node. False if any part of it
   * would be lost. Absent if its location is unknown.
   */
  readonly isThere?: boolean
  /**
   * The destination of the newest surviving backup: a name from `backup.copies`, `backup` for the primary
   * destination, or the name of another Proxmox storage.
   */
  readonly place?: string
  readonly createdAt?: string
  readonly ageSeconds?: number
  /** Why no backup of the service would be usable after the disaster, or why that is uncertain. */
  readonly problem?: Prose
}

/** The newest intact backup of a service at one destination. */
export interface LocatedReplica {
  readonly destination: string
  /** Time of the backup, in ms since 1970. */
  readonly time: number
  readonly location: Location
  /** Where the backup's password or encryption key is kept. Absent if it is in the printed recovery kit. */
  readonly keyLocation?: Location
  /** The reason why the autopilot cannot confirm that this backup still exists. */
  readonly unseen?: string
}

/** Where a service runs and where its backups are stored, for predicting what survives a disaster. */
export interface Placement {
  readonly service: string
  readonly location: Location
  /**
   * How much is known about where the service runs.
   * - `known`: `location` is complete.
   * - `uncertain`: `location` may lack some machines or storages.
   * - `deleted`: the service no longer exists.
   */
  readonly presence: 'deleted' | 'known' | 'uncertain'
  readonly replicas: readonly LocatedReplica[]
}

/**
 * Predicts whether a service or one of its backups would survive a disaster.
 * @param lost the names of the destroyed machines, storages or destinations; `home` means everything on-site
 * @param now ms since 1970
 */
export function survivorOf(placement: Placement, lost: readonly string[], now: number): Survivor {
  const {location, presence, replicas, service} = placement
  const survives = (where: Location | undefined): boolean => !lost.some((name) => where && isLost(where, name))
  const remaining = replicas.filter((replica) => survives(replica.location)).sort((a, b) => b.time - a.time)
  const usable = remaining.filter(({keyLocation}) => survives(keyLocation))
  const best = usable.find(({unseen}) => unseen === undefined) ?? usable[0]
  const locked = remaining.find(({keyLocation}) => !survives(keyLocation))

  let originalSurvives: boolean | undefined = false
  if (presence !== 'deleted' && survives(location)) originalSurvives = presence === 'known' || undefined

  return {
    service,
    state: stateOf(originalSurvives, best),
    ...defined({
      isThere: originalSurvives,
      place: best?.destination,
      createdAt: best && new Date(best.time).toISOString(),
      ageSeconds: best && Math.max(0, Math.round((now - best.time) / 1000)),
      problem: locked
        ? prose`the password of ${locked.destination} might exist only on this machine; to print it: ${homelab`autopilot recovery-kit`}`
        : problemOf(originalSurvives, best, replicas),
    }),
  }
}

/**
 * Returns a single point of failure: a machine or storage that has both a service and all of its backups. Undefined if
 * there is none, or if the service has no backups.
 */
export function singlePointOfLoss(service: Location, backups: readonly Location[]): string | undefined {
  if (backups.length === 0) return undefined
  return service.with.find((name) => backups.every((backup) => isLost(backup, name)))
}

/**
 * Returns the location of a service that needs several machines, such as its host and a NAS. Losing any one of them
 * means losing the service.
 */
export function lostWithAny(locations: readonly Location[]): Location {
  return {
    with: [...new Set(locations.flatMap((location) => location.with))],
    isElsewhere: locations.every(({isElsewhere}) => isElsewhere),
  }
}

function stateOf(originalSurvives: boolean | undefined, best: LocatedReplica | undefined): Survivor['state'] {
  if (originalSurvives === true || (best !== undefined && best.unseen === undefined)) return 'ok'
  return originalSurvives === false && best === undefined ? 'problem' : 'unknown'
}

function problemOf(
  originalSurvives: boolean | undefined,
  best: LocatedReplica | undefined,
  replicas: readonly LocatedReplica[],
): string | undefined {
  if (best?.unseen !== undefined) return `cannot check ${best.destination}: ${best.unseen}`
  if (originalSurvives === undefined) {
    return "cannot tell where the guest's disks are stored; check that its node is online"
  }

  if (best !== undefined || replicas.length === 0) return undefined
  return 'no backup would survive'
}
