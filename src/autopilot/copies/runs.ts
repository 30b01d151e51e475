import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {nextScheduled} from '../../domain/time/schedule.js'
import {fanOut} from '../../services/operation/fan-out.js'
import {removeUnfinished} from '../backup/archives.js'
import {BackupCheck, UNSIGNED} from '../backup/check.js'
import {isOfOtherFile} from '../backup/places.js'
import {ResticStore} from '../backup/restic/store.js'
import {BackupStores, noPlace} from '../backup/stores.js'
import {Outbox} from '../channels/outbox.js'
import type {ServiceResult} from '../backup/runs.js'
import {failureText, Runs, type Notice, type RunOptions, type RunResult} from '../runs/service-runs.js'
import {copyTargets, type CopyTarget} from '../settings/copy.js'
import type {ServiceBackup} from '../settings/run.js'
import {isGuestService} from '../services/list.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {BackupStore} from '../settings/store.js'
import {CHANGED, lossIn, type KnownBackup, type Step} from '../state/state.js'
import {copyArchive, isOnDiskOf} from './folder.js'
import {GuestArchives, nameOf} from './guests.js'
import {reportOverdue} from './overdue.js'
import {pruneCopies} from './pruning.js'
import {RepositoryCopies} from './repository.js'

export interface CopyOptions extends RunOptions {
  /** Accepts that more than half of the copies of a service are deleted. */
  readonly accept: boolean
  /** Asks whether that may be done. Fails if there is nobody to ask, or after Ctrl-C. */
  readonly confirm?: (question: string) => PromiseLike<Result<boolean, Failure>>
}

export interface CopyResult {
  readonly service: string
  readonly place: string
  readonly backup: string
  readonly time: string
  readonly sizeBytes: number
  /** False if the newest backup was there already. */
  readonly isNew: boolean
  readonly deleted: readonly string[]
  /** Why expired copies are still there. `question`: they are deleted if the user agrees. */
  readonly kept?: {readonly reason: string; readonly question?: string}
  readonly warnings?: readonly string[]
}

/** Each copy is read again within this number of days. */
const SLICES = 28
const LOOKS = 4
const DAY_MS = 24 * 3_600_000

/** Runs that copy the newest backups to further places, and read the copies back. */
export class CopyRuns extends Runs<CopyTarget, CopyResult, CopyOptions> {
  protected readonly kind = 'copy'

  protected targets(names: readonly string[]): Result<readonly CopyTarget[], Failure> {
    const {settings} = this.autopilot
    const found = copyTargets(settings, ({name}) => names.includes(name))
    const gone = names.find((name) => !found.some((target) => target.name === name))
    return gone === undefined
      ? ok(found)
      : fail('not-found', `copy ${gone} of this run is not in ${settings.file}`, {
          hint: 'Add it again, or start a new run',
        })
  }

  /** A place that is away for a night is no problem yet; `reportOverdue` says when it is. */
  protected notice(result: Result<CopyResult, Failure>): Notice | undefined {
    if (result.isOk()) return result.value.kept && {event: 'copies_kept', text: result.value.kept.reason}
    return result.error.kind === 'check-failed' ? {event: 'backup_failed', text: failureText(result.error)} : undefined
  }

  /** A new copy does not replace an older one that is damaged. */
  protected override isOver(name: string): boolean {
    return this.autopilot.state.backups(name).every(({state}) => state !== 'damaged')
  }

  protected async work(
    run: string,
    target: CopyTarget,
    {accept}: CopyOptions,
    before: Step,
  ): Promise<Result<CopyResult, Failure>> {
    const {name, place, service} = target
    if (place.isSynced)
      return fail('not-supported', `${place.name} gets its copies from a sync job on its backup server`)
    const backup = await this.autopilot.part(BackupCheck).choose(service)
    if (backup.isErr()) return err(backup.error)
    const store = await this.autopilot.part(BackupStores).forCopies(target)
    if (store.isErr()) return err(store.error)
    const {settings, state} = this.autopilot
    const hadSome = state.backups(name).some((copy) => !isOfOtherFile(this.autopilot, service, copy))
    const listed = await this.list(target, store.value)
    if (listed.isErr()) return err(listed.error)
    const isGone = hadSome && listed.value.length === 0
    const known = listed.value.find((copy) => copy.run === backup.value.run)
    const same = known && this.sameIn(target, known)
    if (same !== undefined) return err(noPlace(place.name, service, same.place?.name))
    const last = state.lastStep(name, 'copy', run)
    const isContinued = before.state !== 'planned' || (last !== undefined && last.outcome !== 'ok')
    const isGood = state.backups(name).some(({id, state: one}) => id === known?.id && one === 'verified')
    const copy = () => this.copy(target, backup.value, store.value, {known, isContinued})
    let copied = isGood ? ok(known!) : await copy()
    const newest = state.newestBackup(name, 'verified')
    if (copied.isErr() && copied.error.kind === 'no-capacity' && newest !== undefined) {
      // If fewer copies are kept from now on, there may be room for the next one.
      const freed = await pruneCopies(this.autopilot, target, store.value, {made: newest, accept})
      if (freed.unwrapOr([]).length > 0) copied = await copy()
    }

    if (copied.isErr()) return err(copied.error)
    state.putBackup({...copied.value, service: name}, 'verified')
    state.putLook(name, undefined)
    const [read, pruned] = [
      await this.readAgain(target, store.value, listed.value),
      await pruneCopies(this.autopilot, target, store.value, {made: copied.value, accept}),
    ]
    const warnings = [
      ...(!hadSome && isOnDiskOf(place.backup.root, [settings.backup.root, '/'])
        ? [`${place.backup.root} is on the disk of this system or of the backups; is its own disk mounted?`]
        : []),
      ...(isGone ? [`all earlier copies in ${place.name} are gone`] : []),
      ...[read, pruned].flatMap((one) => (one.isErr() ? [one.error.message] : [])),
    ]
    const {id, sizeBytes, time} = copied.value
    return ok({
      ...{service: service.name, place: place.name, backup: id, time: new Date(time).toISOString(), sizeBytes},
      ...{isNew: !isGood, deleted: pruned.unwrapOr([])},
      ...(pruned.isErr() && {kept: keptBy(pruned.error)}),
      ...(warnings.length > 0 && {warnings}),
    })
  }

  /** Makes copies now. Questions come last, so that no copy waits for an answer. */
  async make(targets: readonly CopyTarget[], options: CopyOptions): Promise<RunResult<CopyResult>> {
    const made = await this.start(targets, options)
    const results = [...made.results]
    for (const [at, one] of results.entries()) {
      const question = one.ok ? one.value.kept?.question : undefined
      if (!one.ok || question === undefined) continue
      const agreed = await options.confirm?.(question)
      if (agreed?.isOk() !== true) break
      if (!agreed.value) continue
      const target = targets.filter(({name}) => name === one.target)
      const [again = one] = (await this.start(target, {accept: true, parallel: 1, signal: options.signal})).results
      results[at] = again.ok ? {...again, value: {...again.value, isNew: one.value.isNew}} : again
    }

    return {...made, results}
  }

  /** Copies new backups to the places that want them at once, and adds the results to those of the backups. */
  async follow({results, run}: RunResult<ServiceResult>, options: CopyOptions): Promise<RunResult<ServiceResult>> {
    const made = new Set(results.flatMap((one) => (one.ok ? one.target : [])))
    const targets = this.due().filter(({place, service}) => place.schedule === undefined && made.has(service.name))
    const copied = targets.length === 0 ? [] : (await this.make(targets, options)).results
    await this.look(copyTargets(this.autopilot.settings, ({place}) => place.isSynced === true))
    if (!options.signal.aborted) reportOverdue(this.autopilot)
    return {
      run,
      results: results.map((one) => {
        const own = copied.filter(({target}) => target.startsWith(`${one.target}@`))
        if (!one.ok || own.length === 0) return one
        const copies = own.flatMap((copy) => (copy.ok ? copy.value.place : []))
        const failed = own.flatMap((copy) =>
          copy.ok ? (copy.value.warnings ?? []) : `not copied to ${copy.target.split('@')[1]}: ${copy.error.message}`,
        )
        const warnings = [...(one.value.warnings ?? []), ...failed]
        return {...one, value: {...one.value, copies, ...(warnings.length > 0 && {warnings})}}
      }),
    }
  }

  /**
   * Returns the copies that are to be made now: a backup is newer than its copy, and the time of the place has come.
   * @param pauseMs time until the next attempt after a failure, e.g. because the place is away
   */
  due(pauseMs = 0): CopyTarget[] {
    const {settings, state, timing} = this.autopilot
    const now = timing.now()
    return copyTargets(settings, ({name, place: {isSynced, schedule}, service}) => {
      const backup = state.newestBackup(service.name, 'verified')
      // Copies may be newer, if the newest backup itself was damaged since.
      const isCopied = state.backups(name).some((copy) => copy.run === backup?.run && copy.state === 'verified')
      if (backup === undefined || isCopied || isSynced) return false
      const last = state.lastStep(name, 'copy')
      if (last?.startedAt === undefined) return true
      // Each attempt reads what is damaged, and in the cloud that is the whole repository.
      const isCostly = pauseMs > 0 && last.result?.['kind'] === 'check-failed'
      if (last.outcome !== 'ok') return now - last.startedAt >= (isCostly ? DAY_MS : pauseMs)
      const next =
        schedule === undefined ? undefined : nextScheduled(schedule, last.startedAt / 1000, settings.timeZone)
      return next === undefined || next * 1000 <= now
    })
  }

  /** Returns a sentence for each place that is there, but lacks backups that it should have got, e.g. a disk that was away. */
  reminders(targets: readonly CopyTarget[]): string[] {
    const {state} = this.autopilot
    const looks = state.looks()
    const behind = this.due().filter(
      ({name}) => targets.some((one) => one.name === name) && !looks.get(name)?.problem && !state.isRunning(name),
    )
    return [...new Set(behind.map(({place}) => place.name))].map((name) => {
      const names = behind.flatMap(({place, service}) => (place.name === name ? service.name : [])).join(', ')
      return `${name} lacks the newest backup of ${names}; to copy it: homelab autopilot backup copy --to ${name}`
    })
  }

  /**
   * Looks for the copies of services, and reads a part of them once a day. Records what was found.
   * @param mostBytes leave what is larger to the next run, because somebody is waiting
   */
  async look(targets: readonly CopyTarget[], mostBytes = Infinity): Promise<void> {
    await fanOut(
      targets,
      ({name}) => name,
      async (target) => {
        const store = await this.autopilot.part(BackupStores).forCopies(target)
        const read = store.isOk() ? await store.value.readChanged?.() : store
        if (read?.isErr() === true) this.autopilot.state.putLook(target.name, read.error.message)
        else if (store.isOk()) {
          const listed = await this.list(target, store.value)
          if (listed.isOk()) await this.readAgain(target, store.value, listed.value, mostBytes / targets.length)
        }

        return ok(undefined)
      },
      {parallel: LOOKS, signal: this.autopilot.signal},
    )
  }

  /**
   * Returns where a copy itself is recorded already: its place is then another address of that one, e.g. a second mount of a share
   * or URL of a server, and the rules for copies would delete what is there.
   */
  private sameIn({name, service}: CopyTarget, copy: ServiceBackup): Partial<CopyTarget> | undefined {
    const {settings, state} = this.autopilot
    const others = copyTargets(settings, (one) => one.service.name === service.name && one.name !== name)
    return [service, ...others].find((one) => state.backups(one.name).some((known) => isSame(known, copy)))
  }

  /** Lists the copies in a place, and records what has become of them. Those that are gone are forgotten. */
  async list(target: CopyTarget, store: BackupStore): Promise<Result<ServiceBackup[], Failure>> {
    const {name, place, service} = target
    const {state} = this.autopilot
    const isOwn = (copy: ServiceBackup): boolean => !isOfOtherFile(this.autopilot, service, copy)
    const listed = (await store.list(service)).map((copies) => copies.filter((copy) => isOwn(copy)))
    state.putLook(name, listed.isErr() ? listed.error.message : undefined)
    if (listed.isErr()) return listed
    const hadSome = state.backups(name).some((copy) => isOwn(copy))
    state.keepBackups(name, listed.value)
    if (hadSome && !service.isGone && state.newestBackup(name) === undefined)
      this.autopilot.part(Outbox).queue('backup_failed', name, 'all its copies are gone')
    const known = new Map(state.backups(name).map((copy) => [copy.id, copy]))
    const isUnsigned = listed.value.length > 0 && listed.value.every(({trust}) => trust === 'unsigned')
    if (known.size === 0 && isUnsigned) state.putLook(name, `what is there ${UNSIGNED}`)
    const problems = listed.value.flatMap((found) => {
      const {id, isDamaged, problem = 'its repository has lost data', trace, trust} = found
      const copy = known.get(id)
      const isArrived = place.isSynced && copy === undefined && this.sameIn(target, found) === undefined
      if (isArrived) {
        // A copy of a backup that does not count is no better.
        const original = state.backups(service.name).find(({run}) => run === found.run)
        const doubt =
          original === undefined
            ? lossIn(found, listed.value)
            : original.state === 'unverified'
              ? original.problem
              : undefined
        const is = isDamaged ? 'damaged' : doubt === undefined ? 'verified' : 'unverified'
        state.putBackup({...found, service: name}, is, isDamaged ? problem : doubt)
        return isDamaged ? problem : []
      }

      // A new computer with the key of the former one knows no copies yet.
      if (known.size === 0 && trust === 'signed' && isDamaged !== true && this.sameIn(target, found) === undefined)
        state.putBackup({...found, service: name, trace: CHANGED}, 'unverified', `${id} was not read yet`)
      // One that was damaged may have been replaced by hand.
      if (copy?.trace && copy.trace !== trace && isDamaged !== true)
        state.putBackup({...copy, trace: CHANGED}, 'unverified', `${id} has changed since it was verified`)
      if (copy?.state !== 'verified' || isDamaged !== true) return []
      state.putBackup(copy, 'damaged', problem)
      return problem
    })
    if (problems.length > 0) this.report(name, [...new Set(problems)].join('; '))
    return listed
  }

  private report(name: string, problem: string): void {
    this.autopilot.part(Outbox).queue('backup_failed', name, `damaged copy: ${problem}`)
  }

  private async copy(
    target: CopyTarget,
    backup: ServiceBackup,
    store: BackupStore,
    {isContinued, known}: {readonly isContinued: boolean; readonly known: ServiceBackup | undefined},
  ): Promise<Result<ServiceBackup, Failure>> {
    const {service} = target
    // After a crash, or on a new computer, it is not known whether the copy is complete.
    if (known !== undefined) {
      const recorded = this.autopilot.state.backups(target.name).find(({id}) => id === known.id)
      const checksum = (isGuestService(service) ? undefined : backup.checksum) ?? recorded?.checksum
      const sound = await checkCopy(service, {...known, ...defined({checksum})}, store)
      if (sound.isOk()) return ok(known)
      // No new copy can be made in a damaged repository, and this one may still be whole.
      if (sound.error.kind !== 'check-failed' || (store instanceof ResticStore && store.memory.isDamaged))
        return err(sound.error)
      // What is left of it in a repository can be used for the next one.
      const deleted = store instanceof ResticStore ? ok() : await store.delete(service, [known])
      if (deleted.isErr()) return err(deleted.error)
    }

    const sent = await this.send(target, backup, store, {damaged: known, isContinued})
    if (sent.isErr()) return err(sent.error)
    const found = (await this.list(target, store)).map((all) => all.find(({run}) => run === backup.run))
    if (found.isErr()) return err(found.error)
    return found.value === undefined
      ? fail('task-failed', `${target.place.name} has no copy of ${backup.id}`)
      : ok(found.value)
  }

  private async send(
    {place, service}: CopyTarget,
    backup: ServiceBackup,
    store: BackupStore,
    before: {readonly damaged: ServiceBackup | undefined; readonly isContinued: boolean},
  ): Promise<Result<void, Failure>> {
    const {programs, settings, signal, state, timing} = this.autopilot
    const {bytesPerSecond} = place
    const isGuest = isGuestService(service)
    // Guests are backed up again to another storage of the cluster.
    if (isGuest && place.backup.storage !== undefined)
      return (await store.make(service, {run: backup.run, accept: true})).map(() => undefined)
    const guests = this.autopilot.part(GuestArchives)
    const whole = isGuest ? await guests.described(backup) : ok(backup)
    if (whole.isErr()) return err(whole.error)
    const limits = {...defined({bytesPerSecond}), clock: timing, signal}
    if (store instanceof ResticStore) {
      const from = isGuest ? await guests.source(backup) : this.autopilot.part(BackupStores).forFiles()
      if (from.isErr()) return err(from.error)
      const copies = new RepositoryCopies(store, programs, RepositoryCopies.limits(bytesPerSecond))
      return copies.copy(service, whole.value, from.value, before)
    }

    const root = place.backup.root!
    const folders = {from: path.join(settings.backup.root ?? '', service.name), to: path.join(root, service.name)}
    // Copies of older backups that were interrupted are not completed any more, and could fill the disk.
    const isOver = (run: string): boolean => state.steps(run).length > 0
    if (fs.existsSync(folders.to)) removeUnfinished(folders.to, isOver, timing.now(), backup.run)
    const copied = isGuest
      ? await guests.toFolder(service, whole.value, root, limits)
      : await copyArchive(backup.id, folders, limits)
    if (copied.isErr()) return copied
    const [found] = (await store.list(service)).unwrapOr([]).filter(({run}) => run === backup.run)
    return found === undefined
      ? fail('task-failed', `${root} has no copy of ${backup.id}`)
      : store.verify(service, found, isGuest ? undefined : backup.checksum)
  }

  /** Reads copies that somebody has written to since they were verified, and once a day those that were not read for the longest time. */
  private async readAgain(
    {name, service}: CopyTarget,
    store: BackupStore,
    listed: readonly ServiceBackup[],
    mostBytes = Infinity,
  ): Promise<Result<void, Failure>> {
    const {state, timing} = this.autopilot
    const job = `read ${name}`
    const isDue = (state.lastTime(job) ?? 0) <= timing.now() - DAY_MS
    const known = state.backups(name)
    const changed = known.filter(({trace}) => trace === CHANGED)
    const oldest = known.toSorted((a, b) => a.checkedAt - b.checkedAt).slice(0, Math.ceil(known.length / SLICES))
    // In a repository, they may be whole again, and that is soon found out.
    const damaged = known.filter((copy) => store instanceof ResticStore && copy.state === 'damaged')
    const wanted = [...new Set([...changed, ...(isDue ? [...oldest, ...damaged] : [])])]
    let bytes = 0
    const now = wanted.filter(({sizeBytes}) => (bytes += sizeBytes) <= mostBytes)
    if (isDue && now.length === wanted.length) state.setLastTime(job, timing.now())
    let all: Result<void, Failure> = ok(undefined)
    for (const backup of now) {
      const sound = await checkCopy(service, backup, store)
      if (sound.isErr() && sound.error.kind !== 'check-failed') return sound
      // In a damaged repository, each copy may have lost data.
      const isShared = store instanceof ResticStore && store.memory.isDamaged
      this.judge(name, isShared ? listed : listed.filter(({id}) => id === backup.id), sound)
      all = all.andThen(() => sound)
    }

    return all
  }

  /** Reads the newest copy of a service in a place completely, or all of them. Fails with `check-failed` if one is damaged or missing. */
  async verify(target: CopyTarget, all: boolean): Promise<Result<{readonly checked: readonly string[]}, Failure>> {
    const {name, place, service} = target
    const store = await this.autopilot.part(BackupStores).forCopies(target)
    if (store.isErr()) return err(store.error)
    const listed = await this.list(target, store.value)
    if (listed.isErr()) return err(listed.error)
    const copies = listed.value.toSorted((a, b) => b.time - a.time).slice(0, all ? undefined : 1)
    const hint = `To make a new copy: homelab autopilot backup copy ${service.name} --to ${place.name}`
    if (copies.length === 0) return fail('check-failed', `${place.name} has no copy`, {hint})
    const known = new Map(this.autopilot.state.backups(name).map(({checksum, id}) => [id, checksum]))
    const problems: string[] = []
    for (const copy of copies) {
      const sound = await store.value.verify(service, {...copy, ...defined({checksum: known.get(copy.id)})})
      if (sound.isErr() && sound.error.kind !== 'check-failed') return err(sound.error)
      const isUnknown = copy.trust === 'unsigned' && !known.has(copy.id)
      if (!isUnknown) this.judge(name, [copy], sound)
      if (sound.isErr()) problems.push(sound.error.message)
      else if (isUnknown) problems.push(`${copy.id} can be read, but ${UNSIGNED}`)
    }

    return problems.length === 0
      ? ok({checked: copies.map(({id}) => id)})
      : fail('check-failed', problems.join('; '), {hint})
  }

  /** Records what was found when copies were read, and reports damage that is new. */
  private judge(name: string, copies: readonly ServiceBackup[], sound: Result<void, Failure>): void {
    const {state} = this.autopilot
    const problem = sound.isErr() ? sound.error.message : undefined
    const known = new Map(state.backups(name).map((copy) => [copy.id, copy]))
    for (const copy of copies) {
      // Somebody may have put another one in its place.
      const checksum = known.get(copy.id)?.checksum ?? copy.checksum
      state.putRead({...copy, service: name, ...defined({checksum})}, problem)
    }

    const isNew = ({id, state: now}: KnownBackup): boolean => now === 'damaged' && known.get(id)?.state !== now
    if (problem !== undefined && state.backups(name).some((copy) => isNew(copy))) this.report(name, problem)
  }
}

function keptBy({details, message}: Failure): NonNullable<CopyResult['kept']> {
  return {reason: message, ...defined({question: details?.['question'] as string | undefined})}
}

/** True if two backups are the same file or snapshot. Backup servers give copies that they exchange the same name. */
function isSame(one: ServiceBackup, other: ServiceBackup): boolean {
  const isOnServer = parseBackupVolume(one.id)?.server === true
  // Files that are gone also have the same trace, and so may those on disks that only know the second, as FAT does.
  const isVague = /^undefined| \d+000$/.test(other.trace ?? '')
  const isNamed = one.id === other.id || (!isOnServer && nameOf(one.id) === nameOf(other.id))
  return isNamed && !isVague && one.trace === other.trace
}

/**
 * Reads a copy. A repository in the cloud is not read as a whole for this: restic checks that nothing is missing, and reads a part
 * of the data that is different each day.
 */
async function checkCopy(
  service: ServiceSettings,
  copy: ServiceBackup,
  store: BackupStore,
): Promise<Result<void, Failure>> {
  if (!(store instanceof ResticStore)) return store.verify(service, copy)
  const read = await store.checkSlice()
  return read.isErr() ? read : store.whole(copy.id)
}
