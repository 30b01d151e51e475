import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {isInFuture} from '../../domain/time/clock.js'
import type {Autopilot} from '../autopilot.js'
import {BackupCheck, stateOf, UNSIGNED, type BackupChoice, type FoundBackup} from '../backup/check.js'
import {addressOfFiles, shareOf} from '../backup/places.js'
import {BackupStores} from '../backup/stores.js'
import {CopyRuns} from './runs.js'
import {copyTargets, type CopyTarget} from '../settings/copy.js'
import {hostLocation, repositoryHost} from '../settings/location.js'
import type {ServiceBackup} from '../settings/run.js'
import type {BackupSettings, ServiceSettings} from '../settings/settings.js'
import {CHANGED} from '../state/state.js'

/** Finds backups to restore, also among the copies in further places. */
export class CopyChoice {
  constructor(private readonly autopilot: Autopilot) {}

  /** Lists the copies of a service, newest first. Those that this computer has not made count as well: it may be a new one. */
  async list(target: CopyTarget): Promise<Result<FoundBackup[], Failure>> {
    const {name, place} = target
    const store = await this.autopilot.part(BackupStores).forCopies(target)
    const listed = store.isErr() ? err(store.error) : await this.autopilot.part(CopyRuns).list(target, store.value)
    const known = new Map(this.autopilot.state.backups(name).map((copy) => [copy.id, copy]))
    return listed.map((copies) =>
      copies
        .map((copy) => {
          const {checksum = copy.checksum, state, trace} = known.get(copy.id) ?? {}
          // After a disk was replaced, its copies are as good as on a new computer, and a restore reads them first.
          const present = state === undefined || trace === CHANGED ? stateOf(copy) : state
          return {...copy, ...defined({checksum}), state: present, place: place.name}
        })
        .sort((a, b) => b.time - a.time),
    )
  }

  /**
   * Returns the requested backup, or the newest verified one. If there is none in its usual place, or that place does not answer,
   * the newest copy is used, from the nearest place that has it.
   * @param from name of the place to use
   */
  async choose(
    service: ServiceSettings,
    {from, ...choice}: BackupChoice & {readonly from?: string},
  ): Promise<Result<FoundBackup, Failure>> {
    const usual = from === undefined ? await this.autopilot.part(BackupCheck).choose(service, choice) : undefined
    // A copy that this computer has signed is better than a backup that anybody may have changed.
    const isGood = (found: Result<FoundBackup, Failure>): boolean =>
      found.isOk() && (choice.id !== undefined || !['damaged', 'unknown'].includes(found.value.state))
    const {state, timing} = this.autopilot
    const least = usual?.isOk() === true && isGood(usual) ? usual.value.time : -Infinity
    // If the newest backup is damaged or gone, its copy is better than an older backup.
    const isNewer = ({time}: {readonly time: number}): boolean => time > least && time <= (choice.before ?? Infinity)
    const targets = this.nearestFirst(service).filter(({place}) => (from ?? place.name) === place.name)
    const isOther = ({run, time}: ServiceBackup): boolean =>
      run !== usual?.unwrapOr(undefined)?.run && !isInFuture(time, timing.now())
    const hasLost = [
      ...state.backups(service.name).filter((backup) => backup.state === 'damaged'),
      ...targets.flatMap(({name}) => state.backups(name)).filter((copy) => copy.state === 'verified' && isOther(copy)),
    ].some((backup) => isNewer(backup))
    if (usual !== undefined && isGood(usual) && (choice.id !== undefined || !hasLost)) return usual
    let best = usual
    const problems: string[] = []
    let newest: FoundBackup | undefined
    // The copies of one run have the same data, although a guest is backed up to each storage at another time.
    const isBetter = ({run, time}: ServiceBackup): boolean =>
      newest === undefined || (choice.id === undefined && run !== newest.run && time > newest.time)
    for (const target of targets) {
      // A place may be slow, so it is not asked if it is known to have nothing better.
      const known = state.backups(target.name)
      if (newest !== undefined && known.length > 0 && !known.some((copy) => isNewer(copy) && isBetter(copy))) continue
      const found = (await this.list(target)).andThen((copies) => chosen(copies, choice, target))
      if (found.isOk() && isGood(found) && isNewer(found.value) && isBetter(found.value)) newest = found.value
      if (found.isErr()) problems.push(`${target.place.name}: ${found.error.message}`)
      if (best === undefined || (best.isErr() && found.isOk())) best = found
    }

    if (newest !== undefined) return ok(newest)
    if (best === undefined)
      return fail('not-found', `${service.name} is not copied to ${from}`, {
        hint: 'See backup.copies in the autopilot file',
      })
    return usual?.isErr() === true && problems.length > 0
      ? best.mapErr((failed) => ({...failed, message: [failed.message, ...problems].join('; ')}))
      : best
  }

  /** Finds the verified copies of a backup in the other places. Each place is asked only when it is needed. */
  async *copiesOf(service: ServiceSettings, {place, run}: FoundBackup): AsyncGenerator<FoundBackup> {
    for (const target of this.nearestFirst(service)) {
      const copies = target.place.name === place ? [] : (await this.list(target)).unwrapOr([])
      yield* copies.filter((copy) => copy.run === run && copy.state === 'verified')
    }
  }

  private nearestFirst(service: ServiceSettings): CopyTarget[] {
    const targets = copyTargets({...this.autopilot.settings, services: [{...service, backup: true}]})
    return targets.sort((a, b) => distanceOf(a.place.backup) - distanceOf(b.place.backup))
  }
}

/** Ranks places by their address: 0 for a disk of this computer, 1 for the network at home, 2 for the internet. */
function distanceOf(place: BackupSettings): number {
  const address = addressOfFiles(place)
  if (address === undefined) return place.server && hostLocation(place.server.server).isElsewhere ? 2 : 1
  if (path.isAbsolute(address)) return shareOf(address) === undefined ? 0 : 1
  const host = repositoryHost(address)
  return host === undefined || hostLocation(host).isElsewhere ? 2 : 1
}

function chosen(
  copies: readonly FoundBackup[],
  {before = Infinity, id}: BackupChoice,
  {place, service}: CopyTarget,
): Result<FoundBackup, Failure> {
  const inTime = copies.filter(({time}) => time <= before)
  // On a server, all copies count as damaged if one file is. Most of them are whole, and restic notices those that are not.
  const isOnServer = place.backup.repository !== undefined && !path.isAbsolute(place.backup.repository)
  const states = ['verified', 'unknown', ...(isOnServer ? ['damaged'] : [])]
  const found =
    id === undefined
      ? states.flatMap((wanted) => inTime.filter(({state, trust}) => state === wanted && trust !== 'changed'))[0]
      : copies.find((copy) => copy.id === id)
  return found === undefined ? fail('not-found', `no copy of ${service.name} found in ${place.name}`) : ok(found)
}

/**
 * Returns what a user should know about a backup before it is restored.
 * @param asked the place that the user has asked for
 */
export function doubtsAbout({from, id, place, state, time}: FoundBackup, now: number, asked?: string): string[] {
  return [
    ...(place === undefined || place === asked ? [] : [`using the copy in ${place}`]),
    ...(from === undefined ? [] : [`${id} is from ${from}`]),
    ...(state === 'verified'
      ? []
      : [
          `${id} ${state === 'unknown' ? UNSIGNED : state === 'damaged' && place !== undefined ? `may be damaged` : `is ${state}`}`,
        ]),
    ...(isInFuture(time, now)
      ? [`${id} has a date in the future, so others may be newer; to choose one: --before WHEN`]
      : []),
  ]
}
