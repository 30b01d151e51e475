import fs from 'node:fs'
import {pipeline} from 'node:stream/promises'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {addressOf, failureOfProgram, type Ended} from '../../programs/program.js'
import {unpackingProgram} from '../../programs/tar.js'
import {filesOf} from '../../services/list.js'
import {UNFINISHED_MS, type ServiceBackup} from '../../settings/run.js'
import type {ServiceSettings} from '../../settings/settings.js'
import type {FileStore, MakeOptions} from '../../settings/store.js'
import {betweenCommands, pathsOf, restoreWritten} from '../host-files.js'
import {changed} from '../manifest.js'
import {PlaceGuard} from '../places.js'
import {RepositoryCheck} from './check.js'
import {FilesInPlace} from './in-place.js'
import {ResticRepository, UNREADABLE, withoutLogin} from './repository.js'
import {archiveOf, backupFrom, COMPLETE, partsTag, UNFINISHED, type Snapshot} from './snapshots.js'
import {SnapshotWriter} from './write.js'

/** How much is read while somebody waits for the list of backups: about two minutes on a hard disk. */
export const MOST_CHANGED_BYTES = 2e10

/**
 * Backups of files in a restic repository, which stores equal data only once. Local files are stored individually. Those of
 * another host are stored as one tar archive, because restic cannot read files over SSH.
 */
export class ResticStore extends ResticRepository implements FileStore {
  readonly #checks = new RepositoryCheck(this)
  readonly #writer = new SnapshotWriter(this, this.#checks)
  #read: Promise<Result<void, Failure>> | undefined
  #changed: Promise<Result<boolean, Failure>> | undefined

  async make(
    service: ServiceSettings,
    {backupFolders, counts, earlier, isOurs = () => false, others, run}: MakeOptions,
  ): Promise<Result<ServiceBackup, Failure>> {
    const prepared = await this.prepare(true)
    if (prepared.isErr()) return err(prepared.error)
    const snapshots = await this.snapshots([`service=${service.name}`])
    if (snapshots.isErr()) return err(snapshots.error)
    const known = snapshots.value
      .filter(({tags = []}) => tags.includes(COMPLETE) && tags.includes(`run=${run}`))
      .map((snapshot) => backupFrom(service, snapshot, this.key))
      .find(({trust}) => trust === 'signed' || this.key === undefined)
    if (known !== undefined) return ok(known)
    const unfinished = this.#unfinished(snapshots.value, (one) => one === run || isOurs(one))
    const removed = unfinished.length > 0 ? await this.delete(service, unfinished) : ok()
    const sound = removed.isErr() ? removed : await this.findDamage()
    if (sound.isErr()) return err(sound.error)
    const own = [`service=${service.name}`, `run=${run}`, `host=${addressOf(service.host)}`]
    const tags = [UNFINISHED, ...own].flatMap((tag) => ['--tag', tag])
    const made = await betweenCommands(service, this.programs, (begun) =>
      this.#writer.write(service, run, tags, {backupFolders, begun, earlier, others}),
    )
    if (made.isErr()) return err(made.error)
    // restic also keeps snapshots of incomplete sources, so a snapshot counts as a backup only after its tag was changed here.
    const {id, parts, sizeBytes} = made.value
    const facts = [`size=${sizeBytes}`, ...(parts === undefined ? [] : [partsTag(parts)])]
    if (counts !== undefined) facts.push(`counts=${counts(made.value)}`)
    const read = await this.readBack()
    const isWhole = read.isErr() ? read : await this.#checks.whole(id)
    const finished = isWhole.isErr() ? isWhole : await this.tag(id, [COMPLETE, ...own, ...facts])
    // Older backups are whole again if their data was still there, and is stored now.
    const reviewed =
      finished.isErr() || !this.#checks.isRepaired ? finished : await this.#checks.review([`service=${service.name}`])
    if (reviewed.isErr()) return err(reviewed.error)
    const [snapshot] = (await this.snapshots([COMPLETE, `run=${run}`, `service=${service.name}`])).unwrapOr([])
    return snapshot === undefined
      ? err(failure('task-failed', `the repository has no new backup of ${service.name}`))
      : ok({
          ...backupFrom(service, snapshot, this.key),
          ...defined({parts}),
          ...(made.value.warnings.length > 0 && {warnings: made.value.warnings}),
        })
  }

  /** Looks for damage before something is stored that would refer to it. */
  async findDamage(): Promise<Result<void, Failure>> {
    const whole = await this.#checks.slice()
    return whole.isErr() ? whole : (await this.#checks.readChanged()).map(() => undefined)
  }

  /** Reads what was written to a disk since `findDamage`, because a failing disk may have changed it. */
  async readBack(): Promise<Result<void, Failure>> {
    return (await this.#checks.readChanged()).andThen((isDamaged) =>
      isDamaged
        ? fail('check-failed', `what was written to ${this.address} is damaged`, {
            hint: 'Its disk may be failing. The next backup stores the data again',
          })
        : ok(),
    )
  }

  /**
   * Makes use of what an interrupted copy has stored: restic would send it again, because no index lists it. A server that deletes
   * nothing refuses a part of this, which does no harm; whatever else is wrong, the next copy will find out.
   */
  async recover(service: ServiceSettings, run: string): Promise<void> {
    await this.index()
    const snapshots = await this.snapshots([UNFINISHED, `service=${service.name}`])
    const left = this.#unfinished(snapshots.unwrapOr([]), (one) => one === run).map(({id}) => id)
    if (left.length > 0) await this.run(['forget', ...left])
  }

  /** Returns the snapshots that interrupted backups have left. Recent ones of others may still be completed. */
  #unfinished(snapshots: readonly Snapshot[], isOver: (run: string) => boolean): Snapshot[] {
    return snapshots.filter(({tags = [], time}) => {
      const run = tags.find((tag) => tag.startsWith('run='))?.slice('run='.length) ?? ''
      return tags.includes(UNFINISHED) && (isOver(run) || Date.parse(time) < this.clock.now() - UNFINISHED_MS)
    })
  }

  async place(service: ServiceSettings): Promise<Result<string, Failure>> {
    const found = await pathsOf(service, this.programs)
    return found.isErr() ? err(found.error) : (await this.run(['version'])).map(() => withoutLogin(this.address))
  }

  async list(service: ServiceSettings): Promise<Result<ServiceBackup[], Failure>> {
    const prepared = await this.prepare()
    if (prepared.isErr()) return prepared.error.kind === 'not-found' ? ok([]) : err(prepared.error)
    const snapshots = await this.snapshots([COMPLETE, `service=${service.name}`])
    if (snapshots.isErr()) return err(snapshots.error)
    const lacking = this.#checks.damage?.lacking
    return ok(
      snapshots.value.map((snapshot) => {
        const backup = backupFrom(service, snapshot, this.key)
        return backup.trust === 'changed'
          ? {...backup, isDamaged: true, problem: changed(snapshot.id)}
          : {...backup, ...defined({isDamaged: lacking?.has(snapshot.id)})}
      }),
    )
  }

  async readChanged(): Promise<Result<void, Failure>> {
    const prepared = await this.prepare()
    if (prepared.isErr()) return prepared.error.kind === 'not-found' ? ok() : prepared
    this.#changed ??= this.#checks.readChanged({mostBytes: MOST_CHANGED_BYTES})
    return (await this.#changed).map(() => undefined)
  }

  /** Reads the whole repository once for all backups, because restic does not notice damaged data without `--read-data`. */
  async verify(service: ServiceSettings, {id}: ServiceBackup, recorded?: string): Promise<Result<void, Failure>> {
    const snapshot = await this.#snapshot(service, id)
    if (snapshot.isErr()) return err(snapshot.error)
    this.#read ??= this.#checks.read(['--read-data'])
    const read = await this.#read
    const whole = read.isErr() ? read : await this.#checks.whole(id)
    const isSigned = backupFrom(service, snapshot.value, this.key).trust === 'signed'
    if (whole.isErr() || isSigned || id !== recorded || this.key === undefined) return whole
    return this.tag(id, snapshot.value.tags ?? [])
  }

  /** Returns a snapshot of a service. Fails if its tags are not those that were signed. */
  async #snapshot(service: ServiceSettings, id: string): Promise<Result<Snapshot, Failure>> {
    const prepared = await this.prepare()
    if (prepared.isErr()) return err(prepared.error)
    const snapshots = await this.snapshots([COMPLETE, `service=${service.name}`])
    return snapshots.andThen((all) => {
      const found = all.find((snapshot) => snapshot.id === id)
      if (found === undefined) return fail('check-failed', `backup ${id} does not exist any more`)
      return backupFrom(service, found, this.key).trust === 'changed' ? fail('check-failed', changed(id)) : ok(found)
    })
  }

  async read(
    service: ServiceSettings,
    {id}: ServiceBackup,
    take: (tar: AsyncIterable<Uint8Array>) => Promise<void>,
  ): Promise<Result<void, Failure>> {
    const snapshot = await this.#snapshot(service, id)
    if (snapshot.isErr()) return err(snapshot.error)
    const archive = snapshot.value.paths.find((file) => file === archiveOf(service))
    const dump = await this.program(archive === undefined ? ['dump', '--archive=tar', id, '/'] : ['dump', id, archive])
    if (dump.isErr()) return err(dump.error)
    const restic = this.programs.start(dump.value)
    const {stdin, stdout} = restic.process
    stdin.end()
    const problem = await take(stdout).then(
      () => undefined,
      (error: Error) => failure('task-failed', `cannot read backup ${id}: ${error.message}`),
    )
    if (problem !== undefined && !stdout.readableEnded) restic.process.kill()
    const ended = await restic.ended
    // If restic has ended early, its own message says more.
    if (problem !== undefined && !hasFailedItself(ended)) return err(problem)
    const failed = failureOfProgram(dump.value, ended) ?? problem
    return failed === undefined ? ok(undefined) : err(await this.#explained(id, failed))
  }

  /**
   * Returns why a backup could not be read, as `check-failed` if it is known to be damaged. The next look or backup repairs the
   * repository: now that would take long, and take files away that a second attempt could still use.
   * @param target the folder that was written to, which may be at fault instead
   */
  async #explained(id: string, failed: Failure, target?: string): Promise<Failure> {
    if (!['task-failed', 'unreachable'].includes(failed.kind)) return failed
    // restic has many words for damage, and others in each version. A copy helps whatever they are.
    const unread = {...failed, details: {...failed.details, isUnread: true}}
    if (!UNREADABLE.test(failed.message)) return target && failed.message.includes(`${target}/`) ? failed : unread
    // If its disk was removed, nothing is known about the backup.
    if ((await this.run(['cat', '--no-lock', 'config'])).isErr()) return unread
    this.memory.isDamaged = true
    this.#checks.damage?.addLacking(id)
    return failure('check-failed', `the backup is damaged: ${failed.message}`)
  }

  async restore(
    service: ServiceSettings,
    backup: ServiceBackup,
    target: string | undefined,
  ): Promise<Result<void, Failure>> {
    if (target === undefined && filesOf(service).putBack !== undefined)
      return restoreWritten(service, backup, {store: this, programs: this.programs})
    const {id} = backup
    const snapshot = await this.#snapshot(service, id)
    if (snapshot.isErr()) return err(snapshot.error)
    const {paths} = snapshot.value
    const archive = paths.find((file) => file === archiveOf(service))
    if (archive === undefined) {
      if (target === undefined) return this.#restoreInPlace(service, backup)
      const restored = await this.run(['restore', id, '--target', target, ...(await this.#sparse())])
      return restored.isOk() ? ok() : err(await this.#explained(id, restored.error, target))
    }

    const dump = await this.program(['dump', id, archive])
    const unpack = unpackingProgram(target ?? '/', target === undefined ? service.host : undefined)
    if (dump.isErr()) return err(dump.error)
    if (target === undefined) {
      const guard = await PlaceGuard.of(service, this.programs)
      if (guard.isErr()) return err(untouched(guard.error))
      const read = await this.read(service, backup, (tar) => guard.value.read(tar))
      const checked = read.andThen(() => guard.value.result)
      if (checked.isErr()) return err(untouched(checked.error))
    }

    const [restic, tar] = [this.programs.start(dump.value), this.programs.start(unpack)]
    tar.process.stdout.resume()
    await pipeline(restic.process.stdout, tar.process.stdin).catch(() => {})
    const [dumped, unpacked] = [await restic.ended, await tar.ended]
    const failed = failureOfProgram(dump.value, dumped) ?? failureOfProgram(unpack, unpacked)
    const isUnread = target !== undefined && hasFailedItself(dumped)
    return failed === undefined ? ok(undefined) : err(isUnread ? await this.#explained(id, failed) : failed)
  }

  /** Overwrites files with those of a snapshot of folders. */
  async #restoreInPlace(service: ServiceSettings, backup: ServiceBackup): Promise<Result<void, Failure>> {
    const files = new FilesInPlace(this, backup.id)
    const checked = await files.check(service)
    if (checked.isErr()) return err(untouched(await this.#explained(backup.id, checked.error)))
    // restic would overwrite a file before it finds that its data is damaged.
    let read = await this.read(service, backup, (tar) => files.read(tar))
    // Some names of attributes do not fit into an archive of tar.
    if (read.isErr() && read.error.message.includes('cannot encode header')) read = await this.verify(service, backup)
    return read.isErr() ? read.mapErr(untouched) : files.overwrite(await this.#sparse())
  }

  async #sparse(): Promise<string[]> {
    return (await this.isSince(15)) ? ['--sparse'] : []
  }

  /** Checks only that there are files, because restic verifies their contents while it restores them. */
  async compare(
    _service: ServiceSettings,
    _backup: ServiceBackup,
    folder: string,
  ): Promise<Result<{readonly files: number}, Failure>> {
    const files = fs.readdirSync(folder, {recursive: true, withFileTypes: true}).filter((entry) => entry.isFile())
    return files.length > 0 ? ok({files: files.length}) : err(failure('check-failed', 'no file was restored'))
  }

  async delete(
    _service: ServiceSettings,
    backups: readonly Pick<ServiceBackup, 'id'>[],
  ): Promise<Result<void, Failure>> {
    const deleted = await this.run(['forget', '--prune', ...backups.map(({id}) => id)])
    // restic has written again what other backups need.
    return deleted.isErr()
      ? err(deleted.error)
      : (await this.#checks.readChanged({isPruned: true})).map(() => undefined)
  }

  /** Checks that nothing is missing in the repository, and reads a part of its data, a different one each day. */
  checkSlice(): Promise<Result<void, Failure>> {
    return this.#checks.slice()
  }

  /** Fails if data of a backup is missing. */
  whole(id: string): Promise<Result<void, Failure>> {
    return this.#checks.whole(id)
  }
}

/** False if restic has succeeded, or was ended because nobody reads its output any more. */
function hasFailedItself({cause, code, isStuck}: Ended): boolean {
  return Boolean(code) || cause !== undefined || isStuck === true
}

/** Marks a failure of a restore in place that has not changed anything. */
function untouched(failed: Failure): Failure {
  return {...failed, details: {...failed.details, isUntouched: true}}
}
