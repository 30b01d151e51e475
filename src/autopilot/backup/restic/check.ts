import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {formatSize} from '../../../domain/text/size.js'
import {failureOfProgram} from '../../programs/program.js'
import {GONE} from '../../programs/standstill.js'
import {idsIn, ResticDamage} from './damage.js'
import {withoutLogin, type ResticRepository} from './repository.js'
import {COMPLETE} from './snapshots.js'

/** The whole repository is read once in this number of days, a part each day. */
const SLICES = 28
const DAY_MS = 24 * 3_600_000

/** What `restic check` ends with if it has found damage. Otherwise it could not check the repository. */
export const FOUND_DAMAGE =
  /Fatal: (?:repository contains errors|LoadIndex returned errors)|^pack [\da-f]+: does not exist/m
const TROUBLESHOOTING = 'https://restic.readthedocs.io/en/stable/077_troubleshooting.html'

interface ChangeOptions {
  /** Fail if there is more to read, or another process has locked the repository, because somebody is waiting. */
  readonly mostBytes?: number
  /** True if files are gone because old backups were just deleted. */
  readonly isPruned?: boolean
}

/** Finds damage in a repository, and repairs it where that is possible. */
export class RepositoryCheck {
  #slice: Promise<Result<void, Failure>> | undefined
  #changed: Promise<unknown> = Promise.resolve()
  /** Only for repositories on this computer. */
  readonly damage: ResticDamage | undefined
  /** True if data was lost, so that it has to be found out which backups lack some. */
  isRepaired = false

  constructor(private readonly repository: ResticRepository) {
    this.damage = path.isAbsolute(repository.address) ? new ResticDamage(repository.address) : undefined
  }

  /** Checks that nothing is missing in the repository, and reads the parts of its data for today and the days that were missed. */
  slice(): Promise<Result<void, Failure>> {
    this.#slice ??= this.#readSlices()
    return this.#slice
  }

  async #readSlices(): Promise<Result<void, Failure>> {
    const {clock, memory} = this.repository
    const today = Math.floor(clock.now() / DAY_MS)
    const count = Math.max(1, today - (memory.readDay ?? today))
    const isAll = memory.isDamaged || count >= SLICES
    const days = Array.from({length: isAll ? 1 : count}, (_, at) => today - count + 1 + at)
    for (const day of days) {
      const read = await this.read([isAll ? '--read-data' : `--read-data-subset=${(day % SLICES) + 1}/${SLICES}`])
      if (read.isErr()) return read
      memory.readDay = isAll ? today : day
    }

    return ok()
  }

  /** Reads a part of the repository. Damaged data is taken out of it, so that the next backups store it again. */
  async read(options: readonly string[], isPatient = true): Promise<Result<void, Failure>> {
    const program = await this.repository.program(['check', ...options])
    if (program.isErr()) return err(program.error)
    let report = ''
    const checked = await this.repository.patiently(
      () =>
        this.repository.inTurn(async () => {
          const {ended, process: restic} = this.repository.programs.start(program.value)
          report = ''
          restic.stdin.end()
          restic.stdout.resume()
          restic.stderr.on('data', (text: string) => (report += text))
          const failed = failureOfProgram(program.value, await ended)
          return failed === undefined ? ok(undefined) : err(failed)
        }),
      isPatient,
    )
    if (checked.isErr()) return FOUND_DAMAGE.test(report) ? this.#repair(idsIn(report), checked.error) : checked
    this.repository.memory.isDamaged = false
    return checked
  }

  /** @param suspects ids of files that may be damaged */
  async #repair(suspects: readonly string[], found: Failure): Promise<Result<void, Failure>> {
    if (this.damage === undefined) {
      // If the server is away, restic finds nothing there either.
      const answer = await this.repository.run(['cat', '--no-lock', 'config'])
      if (answer.isErr()) return err(answer.error)
      this.repository.memory.isDamaged = true
      return fail('check-failed', `${withoutLogin(this.repository.address)} is damaged: ${found.message}`, {
        hint: `New backups would refer to the damage. To repair it: ${TROUBLESHOOTING}`,
      })
    }

    return this.#takeOut(this.damage, suspects)
  }

  /** Moves damaged files away, lets restic forget what was in them, and records which backups lack it. */
  async #takeOut(damage: ResticDamage, suspects: readonly string[]): Promise<Result<void, Failure>> {
    const {address, memory} = this.repository
    // If this is interrupted, it is done again.
    memory.isDamaged = true
    try {
      const found = await damage.among(suspects)
      // A disk that has damaged one file may have damaged others, too.
      damage.setAside(found.length === 0 ? [] : await damage.among(damage.files().map(({id}) => id)))
    } catch (error) {
      return err(failure('task-failed', `cannot repair ${address}: ${(error as Error).message}`))
    }

    this.isRepaired = true
    const index = await this.repository.index()
    const reviewed = index.isErr() ? err(index.error) : await this.review([])
    if (reviewed.isOk()) memory.isDamaged = false
    return reviewed
  }

  /**
   * Reads the files that were written or changed since this was last done, and returns whether some were damaged. The first time,
   * it only remembers what there is. If files are gone, restic checks what lacks them.
   */
  readChanged(options: ChangeOptions = {}): Promise<Result<boolean, Failure>> {
    const read = this.#changed
      .then(() => this.#readChanged(options))
      .catch((error: Error) => fail('task-failed', `cannot read ${this.repository.address}: ${error.message}`))
    this.#changed = read
    return read
  }

  async #readChanged({isPruned = false, mostBytes = Infinity}: ChangeOptions): Promise<Result<boolean, Failure>> {
    const {damage} = this
    if (damage === undefined) return ok(false)
    const {address, memory} = this.repository
    const files = damage.files()
    const times = [...files.map(({changedAt}) => changedAt), ...damage.indexTimes()]
    const {fileCount = 0, readUntil = Infinity} = memory
    const changed = files.filter(({changedAt}) => memory.isDamaged || changedAt > readUntil)
    const bytes = changed.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
    if (bytes > mostBytes) {
      return fail('check-failed', `${formatSize(bytes)} in ${address} were changed; the next backup reads them`)
    }

    const damaged = await damage.among(changed.map(({id}) => id))
    const isDamaged = damaged.length > 0 || memory.isDamaged
    const areGone = !isPruned && times.filter((time) => time <= readUntil).length < fileCount
    const repaired = isDamaged
      ? await this.#takeOut(damage, damaged)
      : areGone
        ? await this.read([], mostBytes === Infinity)
        : ok()
    if (repaired.isErr()) return err(repaired.error)
    memory.readUntil = times.reduce((latest, time) => Math.max(latest, Math.ceil(time)), 0)
    memory.fileCount = times.length
    return ok(damaged.length > 0)
  }

  /** Records which backups lack data since damage was found. */
  async review(tags: readonly string[]): Promise<Result<void, Failure>> {
    const snapshots = await this.repository.snapshots([COMPLETE, ...tags])
    if (snapshots.isErr() || this.damage === undefined) return snapshots.map(() => undefined)
    const lacking = new Set(this.damage.lacking)
    for (const {id} of snapshots.value) {
      const whole = await this.whole(id)
      if (whole.isErr() && whole.error.kind !== 'check-failed') return whole
      if (whole.isErr()) lacking.add(id)
      else lacking.delete(id)
    }

    this.damage.lacking = lacking
    return ok(undefined)
  }

  /** Fails if data of a snapshot is missing in the repository. Reads no more than its folders. */
  async whole(id: string): Promise<Result<void, Failure>> {
    return (await this.repository.run(['stats', '--json', '--mode', 'raw-data', id]))
      .map(() => undefined)
      .mapErr((failed) =>
        GONE.test(failed.message)
          ? failure('check-failed', `backup ${id.slice(0, 8)} lacks data that was damaged`)
          : failed,
      )
  }
}
