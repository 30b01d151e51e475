import {createHash} from 'node:crypto'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {FOUND_DAMAGE} from '../backup/restic/check.js'
import {lastLine} from '../backup/restic/repository.js'
import {archiveOf, COMPLETE, notesTag, UNFINISHED} from '../backup/restic/snapshots.js'
import {ResticStore} from '../backup/restic/store.js'
import {summarySchema} from '../backup/restic/write.js'
import {failureOfProgram, type Program, type Programs} from '../programs/program.js'
import type {ServiceBackup} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {FileStore} from '../settings/store.js'

const KIB = 1024
/** If more than this share of the packs is new, reading the whole repository is quicker than reading each of them. */
const MANY = 0.05

/** restic holds a whole pack in memory for each connection to S3. By default there are 5. */
const CONNECTIONS = ['-o', 's3.connections=2']

/** Reads backups that are copied. */
export type CopySource = Pick<FileStore, 'read' | 'verify'>

/** Copies backups into a repository of restic. */
export class RepositoryCopies {
  constructor(
    private readonly to: ResticStore,
    private readonly programs: Programs,
    private readonly limits: readonly string[],
  ) {}

  /** @param rate most bytes per second */
  static limits(rate: number | undefined): readonly string[] {
    return rate === undefined ? [] : [`--limit-upload=${Math.max(1, Math.round(rate / KIB))}`]
  }

  /**
   * Copies a backup, and reads back what is new in the repository.
   * @param isContinued true if an earlier attempt was interrupted, whose data may be there
   * @param damaged an earlier copy that is replaced
   */
  async copy(
    service: ServiceSettings,
    backup: ServiceBackup,
    from: CopySource,
    {damaged, isContinued}: {readonly damaged: ServiceBackup | undefined; readonly isContinued: boolean},
  ): Promise<Result<void, Failure>> {
    const ready = await this.to.open()
    if (ready.isErr()) return ready
    if (isContinued) await this.to.recover(service, backup.run)
    const before = await this.#packs()
    if (before.isErr()) return err(before.error)
    const whole = await this.to.findDamage()
    if (whole.isErr()) return whole
    // restic does not copy a snapshot again that is there, even without its data.
    const replaced = damaged === undefined ? ok('') : await this.to.run(['forget', damaged.id])
    if (replaced.isErr()) return err(replaced.error)
    const source = from instanceof ResticStore ? await from.login() : ok(undefined)
    if (source.isErr()) return err(source.error)
    const own = await this.to.login()
    if (own.isErr()) return err(own.error)
    const joined = source.value && joinedLogin(source.value, own.value)
    // restic checks what it reads; an archive has to be read to know that it is unchanged.
    const sound = source.value === undefined ? await from.verify(service, backup, backup.checksum) : ok()
    if (sound.isErr()) return sound
    const copied =
      joined === undefined
        ? await this.#stream(service, backup, from)
        : (await this.to.run(['copy', ...CONNECTIONS, ...this.limits, backup.id], joined)).map(() => undefined)
    return copied.isErr() ? copied : this.#readBack(before.value)
  }

  async #packs(): Promise<Result<ReadonlySet<string>, Failure>> {
    return (await this.to.run(['list', 'packs'])).map((text) => new Set(trimmedLines(text)))
  }

  /** Stores the files of a backup as one archive. It counts only when all of it was read. */
  async #stream(service: ServiceSettings, backup: ServiceBackup, from: CopySource): Promise<Result<void, Failure>> {
    const {computer, host, notes, run, sizeBytes, time, volume} = backup
    const facts = {service: service.name, run, size: sizeBytes, ...defined({host, volume})}
    const tags = Object.entries(facts).map(([key, value]) => `${key}=${value}`)
    if (notes !== undefined) tags.push(notesTag(notes))
    const store = await this.to.program([
      ...['backup', '--json', ...CONNECTIONS, ...this.limits, `--time=${localTime(time)}`],
      ...(computer === undefined ? [] : [`--host=${computer}`]),
      ...[UNFINISHED, ...tags].flatMap((tag) => ['--tag', tag]),
      ...['--stdin', `--stdin-filename=${archiveOf(service)}`],
    ])
    if (store.isErr()) return err(store.error)
    const stored = await this.to.patiently(() =>
      this.to.inTurn(() => this.#store(store.value, (take) => from.read(service, backup, take))),
    )
    if (stored.isErr()) return err(stored.error)
    const {id, read} = stored.value
    if (read.isOk()) return this.to.tag(id, [COMPLETE, ...tags])
    await this.to.run(['forget', id])
    return read
  }

  /** Returns the new snapshot, and whether all was read that belongs to it. */
  async #store(
    program: Program,
    read: (take: (tar: AsyncIterable<Uint8Array>) => Promise<void>) => Promise<Result<void, Failure>>,
  ): Promise<Result<{readonly id: string; readonly read: Result<void, Failure>}, Failure>> {
    const restic = this.programs.start(program)
    const printed: Buffer[] = []
    restic.process.stdout.on('data', (part: Buffer) => void printed.push(part))
    // If restic ends early, its own message says more than the broken pipe.
    const all = await read((tar) => pipeline(tar, restic.process.stdin)).catch((error: Error) =>
      fail<void>('task-failed', `cannot read the backup: ${error.message}`),
    )
    restic.process.stdin.end()
    const failed = failureOfProgram(program, await restic.ended)
    if (failed !== undefined) return err(failed)
    const id = lastLine(Buffer.concat(printed).toString(), summarySchema)?.snapshot_id
    return id === undefined ? fail('unexpected', 'restic backup returned no result') : ok({id, read: all})
  }

  /** Reads the new packs, whose names are their checksums. */
  async #readBack(before: ReadonlySet<string>): Promise<Result<void, Failure>> {
    if (path.isAbsolute(this.to.address)) return this.to.readBack()
    const after = await this.#packs()
    if (after.isErr()) return err(after.error)
    const added = [...after.value].filter((id) => !before.has(id))
    const damaged = (message: string) => fail<void>('check-failed', `the copy is damaged: ${message}`)
    if (added.length > after.value.size * MANY) {
      const checked = await this.to.run(['check', '--read-data'])
      return checked.isOk()
        ? ok(undefined)
        : FOUND_DAMAGE.test(checked.error.message)
          ? damaged(checked.error.message)
          : err(checked.error)
    }

    for (const id of added) {
      const program = await this.to.program(['cat', 'pack', id])
      if (program.isErr()) return err(program.error)
      const restic = this.programs.start(program.value)
      restic.process.stdin.end()
      const hash = createHash('sha256')
      for await (const piece of restic.process.stdout) hash.update(piece as Uint8Array)
      const failed = failureOfProgram(program.value, await restic.ended)
      if (failed !== undefined) return err(failed)
      if (hash.digest('hex') !== id) return damaged(`pack ${id} was changed`)
    }

    return ok(undefined)
  }
}

/** Returns the variables with which restic can use both repositories; undefined if it would need two logins of the same kind. */
function joinedLogin(
  from: Readonly<Record<string, string>>,
  to: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> | undefined {
  const {RESTIC_PASSWORD: password = '', RESTIC_REPOSITORY: repository = '', ...others} = from
  return Object.entries(others).some(([name, value]) => name in to && to[name] !== value)
    ? undefined
    : {...others, RESTIC_FROM_PASSWORD: password, RESTIC_FROM_REPOSITORY: repository}
}

/** Returns a time as restic reads it, in the time zone of this computer. */
function localTime(time: number): string {
  const date = new Date(time)
  const shifted = new Date(time - date.getTimezoneOffset() * 60_000)
  return shifted.toISOString().slice(0, 19).replace('T', ' ')
}
