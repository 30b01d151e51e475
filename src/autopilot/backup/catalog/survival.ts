/**
 * The one rule for what a disaster destroys. A service is a list of parts. A part comes back if its place survives, or
 * if a surviving backup holds it, is good and recent, and has a surviving key.
 */

import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {joinProse, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {isLost, type Location, type Suspicion} from '../../core/settings/location.js'

/** A backup of a service at one destination. */
export interface LocatedReplica {
  readonly destination: string
  /** Time of the backup, in ms since 1970. */
  readonly time: number
  readonly location: Location
  /** Absent if the backup needs no key, or the key is in the printed recovery kit. */
  readonly key?: Key
  /** Why the backup is not good or not recent. */
  readonly flaw?: Prose
  /** Why the autopilot cannot confirm that this backup still exists. */
  readonly unseen?: string
  /** How to say that its server is off-site, if only the address suggests that it is at home. */
  readonly placeHint?: string
}

/** The password or encryption key of a backup. */
export interface Key {
  /** Where it is kept. One is enough. */
  readonly locations: readonly Location[]
  /** What to say if none of them survives. */
  readonly problem: Prose
}

/** A disk, mount, folder or database of a service. */
export interface Part {
  readonly name: string
  /** The folder on the node, for a bind mount. */
  readonly path?: string
  /** Absent if the part no longer exists. */
  readonly location?: Location
  /** The backups that hold the part. They may be those of another service. */
  readonly replicas: readonly LocatedReplica[]
  readonly omission?: Omission
  /** True if the owner has said that the part needs no backup. */
  readonly isWaived?: boolean
}

/** Why some or all backups of a service lack a part, and what to do about it. */
export interface Omission {
  readonly reason: Prose
  readonly hint?: Prose | undefined
}

/** A service with its parts and its backups. */
export interface ServicePlacement {
  readonly service: string
  readonly parts: readonly Part[]
  readonly replicas: readonly LocatedReplica[]
  /** Why the service may have more parts than those. */
  readonly uncertainty?: string
  /** Set for a guest that the config file does not list. */
  readonly isUnlisted?: true
}

/** A part that would not come back, or may not. */
export interface LostPart {
  readonly name: string
  readonly path?: string
  /** `intended` if the owner has waived the part. That leaves the service ok. */
  readonly state: 'intended' | 'lost' | 'unknown'
  readonly reason: Prose
  readonly hint?: Prose
}

/** What would become of a service in a disaster. */
export interface Survivor extends Pick<ServicePlacement, 'isUnlisted' | 'service'> {
  /** `ok` if every part would come back or is waived. `unknown` if that cannot be confirmed. */
  readonly state: 'ok' | 'problem' | 'unknown'
  /** Whether the live service would survive. False if a part of it would not. Absent if that is unknown. */
  readonly isThere?: boolean
  /**
   * The destination of the newest usable backup that survives: a name from `backup.copies`, `backup` for the primary
   * destination, or the name of another Proxmox storage.
   */
  readonly place?: string
  readonly createdAt?: string
  readonly ageSeconds?: number
  readonly lostParts: readonly LostPart[]
  /** Sums up the lost parts. If there are none, it says why no backup would be left. */
  readonly problem?: Prose
}

/** Tells whether a disaster leaves a location intact. Undefined if that is unknown. */
export type Disaster = (location: Location) => boolean | undefined

/** Why a backup would not help after a disaster. */
interface Obstacle {
  readonly kind: 'destroyed' | 'unknown' | 'unusable'
  readonly reason: Prose
  readonly hint?: string | undefined
}

const NO_SURVIVOR = 'no backup would survive'
const UNKNOWN_PLACE = 'cannot tell where it is stored; check that its host or node is online'

/** @param lost the names of the destroyed machines, storages or destinations; `home` means everything on-site */
export function lossOf(lost: readonly string[]): Disaster {
  return (location) => {
    if (lost.some((name) => isLost(location, name))) return false

    const isSuspected = location.suspicions?.some((suspicion) => lost.some((name) => isLost(suspicion, name)))
    return location.isUncertain || isSuspected ? undefined : true
  }
}

/**
 * Predicts what comes back of a service after a disaster.
 * @param now ms since 1970
 */
export function survivorOf(placement: ServicePlacement, survives: Disaster, now: number): Survivor {
  const {isUnlisted, parts, replicas, service, uncertainty} = placement
  const lostParts = compact(parts.map((part) => lossOfPart(part, survives)))
  const obstacles = replicas.map((replica) => obstacleOf(replica, survives))
  const newest = (kind: Obstacle['kind'] | undefined): LocatedReplica | undefined =>
    replicas.filter((_, index) => obstacles[index]?.kind === kind).sort((a, b) => b.time - a.time)[0]
  const usable = newest(undefined)
  const best = usable ?? newest('unknown')

  const unprotected = usable === undefined ? mainObstacle(compact(obstacles))?.reason : undefined
  return {
    service,
    state: stateOf(lostParts, uncertainty),
    ...defined({
      isUnlisted,
      isThere: isThere(placement, survives),
      place: best?.destination,
      createdAt: best && new Date(best.time).toISOString(),
      ageSeconds: best && Math.max(0, Math.round((now - best.time) / 1000)),
      problem: summaryOf(lostParts, parts.length) ?? uncertainty ?? unprotected,
    }),
    lostParts,
  }
}

/** Returns a machine or storage that has a part of a service together with all backups of that part. */
export function singlePointOfLoss({parts}: ServicePlacement): string | undefined {
  for (const {isWaived, location, replicas} of parts) {
    if (isWaived || replicas.length === 0) continue

    const isFatal = (name: string): boolean =>
      replicas.every((replica) => obstacleOf(replica, lossOf([name]))?.kind === 'destroyed')
    const found = location?.with.find(isFatal)
    if (found !== undefined) return found
  }

  return undefined
}

function lossOfPart(part: Part, survives: Disaster): LostPart | undefined {
  const {isWaived, location, name, omission, path, replicas} = part
  const isIntact = location === undefined ? false : survives(location)
  const obstacles = compact(replicas.map((replica) => obstacleOf(replica, survives)))
  if (isIntact === true || obstacles.length < replicas.length) return undefined

  const named = {name, ...defined({path})}
  if (isWaived) return isIntact === false ? {...named, state: 'intended', reason: 'it needs no backup'} : undefined

  const obstacle = mainObstacle(obstacles)
  if (obstacle?.kind === 'unknown') {
    return {...named, state: 'unknown', reason: obstacle.reason, ...defined({hint: obstacle.hint})}
  }

  if (isIntact === undefined) {
    const suspicion = suspicionOf(location!, survives)
    if (suspicion === undefined) return {...named, state: 'unknown', reason: UNKNOWN_PLACE}
    return {...named, state: 'unknown', reason: suspicion.reason, hint: sentences(suspicion.hint, omission?.hint)}
  }

  const cause = obstacle?.kind === 'unusable' ? obstacle : (omission ?? obstacle)
  return {...named, state: 'lost', reason: cause?.reason ?? 'it has no intact backup', ...defined({hint: cause?.hint})}
}

/** Undefined if the backup would bring back what it holds. */
function obstacleOf(replica: LocatedReplica, survives: Disaster): Obstacle | undefined {
  const {destination, flaw, key, location, placeHint, unseen} = replica
  const isIntact = survives(location)
  if (isIntact === false) {
    const isSavedByPlace = survives({...location, isElsewhere: true}) !== false
    return {kind: 'destroyed', reason: NO_SURVIVOR, hint: isSavedByPlace ? placeHint : undefined}
  }

  if (flaw !== undefined) return {kind: 'unusable', reason: flaw}

  const keys = key?.locations.map(survives) ?? [true]
  if (key !== undefined && !keys.includes(true)) {
    return {kind: keys.includes(undefined) ? 'unknown' : 'unusable', reason: key.problem}
  }

  const suspicion = isIntact === undefined ? suspicionOf(location, survives) : undefined
  if (suspicion !== undefined) {
    return {kind: 'unknown', reason: `its backup may be lost too, because ${suspicion.reason}`, hint: suspicion.hint}
  }

  const doubt = isIntact === undefined ? UNKNOWN_PLACE : unseen
  return doubt === undefined ? undefined : {kind: 'unknown', reason: `cannot check ${destination}: ${doubt}`}
}

function suspicionOf({suspicions = []}: Location, survives: Disaster): Suspicion | undefined {
  return suspicions.find((suspicion) => survives(suspicion) === false)
}

/** The obstacle of the backup that comes closest to helping. */
function mainObstacle(obstacles: readonly Obstacle[]): Obstacle | undefined {
  const closest = obstacles.find(({kind}) => kind === 'unknown') ?? obstacles.find(({kind}) => kind === 'unusable')
  if (closest !== undefined || obstacles[0] === undefined) return closest

  const hints = new Set(compact(obstacles.map(({hint}) => hint)))
  return {...obstacles[0], hint: [...hints].join('. ') || undefined}
}

function stateOf(lostParts: readonly LostPart[], uncertainty: string | undefined): Survivor['state'] {
  if (lostParts.some(({state}) => state === 'lost')) return 'problem'
  return uncertainty !== undefined || lostParts.some(({state}) => state === 'unknown') ? 'unknown' : 'ok'
}

/** A service runs on without a waived part, unless it has no other. */
function isThere({parts, uncertainty}: ServicePlacement, survives: Disaster): boolean | undefined {
  const needed = parts.filter(({isWaived}) => !isWaived)
  const answers = (needed.length > 0 ? needed : parts).map(({location}) => location !== undefined && survives(location))
  if (answers.includes(false)) return false
  return uncertainty === undefined && !answers.includes(undefined) ? true : undefined
}

/** Names each cause once, with its parts. A cause for the whole service needs no names. */
function summaryOf(lostParts: readonly LostPart[], total: number): Prose | undefined {
  const counted = lostParts.filter(({state}) => state !== 'intended')
  if (counted.length === 0) return undefined

  const causes = [...Map.groupBy(counted, ({hint, reason}) => String(sentences(reason, hint))).values()].map(
    (group) => {
      const {hint, reason} = group[0]!
      const names = group.map(({name, path}) => (path === undefined || path === name ? name : `${name} (${path})`))
      const text = group.length === total ? reason : prose`${names.join(', ')}: ${reason}`
      return hint === undefined ? text : sentences(text, hint)
    },
  )
  return joinProse(causes, '; ')
}
