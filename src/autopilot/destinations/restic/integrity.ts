import {err, ok, safeTry} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {Clock} from '../../../domain/time/clock.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {Async} from '../../catalog/payload.js'
import type {Damage} from '../../catalog/records.js'
import {check, checkSlices, listPacks, readChanged, readNewPacks, type Checked} from './checks.js'
import type {CheckMemory} from './memory.js'
import {shortId} from './messages.js'
import {Queue} from './queue.js'
import {completeness} from './repair.js'
import type {Repository} from './repository.js'

const TROUBLESHOOTING = 'https://restic.readthedocs.io/en/stable/077_troubleshooting.html'

/**
 * Finds and remembers damage in a repository, and repairs local repositories. Damage is recorded and then reported by `damageOf`.
 * The methods fail only if a check could not run, except for `prepareWrite` and `readBack`.
 */
export class Integrity {
  readonly #checked: Checked
  readonly #queue = new Queue()
  #listing: Async<void> | undefined
  #daily: Async<void> | undefined
  #full: Async<void> | undefined

  constructor(
    repository: Repository,
    memory: CheckMemory,
    private readonly clock: Clock,
  ) {
    this.#checked = {repository, memory}
  }

  /** Returns a function that reports the known damage of a snapshot. */
  damageOf(): (id: string) => Damage | undefined {
    const {memory, repository, unread} = this.#checked
    const damaged = repository.folder?.damagedSnapshots()
    const general = memory.damage === 'yes' ? damageMessage(this.#checked) : unread
    return (id) => {
      if (damaged?.has(id) === true) return lostData(id)
      return general === undefined ? undefined : {message: general, isUncertain: true}
    }
  }

  /** Records that a snapshot could not be read. The repair comes later, because it removes packs that a second attempt may use. */
  recordUnreadable(id: string, cause: string): void {
    const {memory, repository} = this.#checked
    memory.recordDamage(cause)
    // On a read-only disk this fails, and all snapshots stay suspect.
    repository.folder?.setDamagedSnapshots([...repository.folder.damagedSnapshots(), id])
  }

  /** Reads the files of a local repository that have changed since the last scan. Runs once. */
  scanForListing(): Async<void> {
    return (this.#listing ??= this.#run(() => readChanged(this.#checked, 'listing')))
  }

  /** Reads the packs that restic rewrote while pruning a local repository. */
  scanAfterPrune(): Async<void> {
    return this.#run(() => readChanged(this.#checked, 'pruned'))
  }

  /** Checks the repository, and returns the damage of a snapshot. */
  verify(id: string, depth: 'full' | 'routine'): Async<Damage | undefined> {
    return this.#check(depth)
      .andThen(() => this.checkSnapshot(id))
      .map((damage) => damage ?? this.damageOf()(id))
  }

  /** Checks that the index has all the data of a snapshot. A snapshot recovers if a later backup stores its lost data again. */
  checkSnapshot(id: string): Async<Damage | undefined> {
    const {memory, repository} = this.#checked
    const {folder} = repository
    return this.#queue.add(() =>
      safeTry(async function* () {
        const found = yield* completeness(repository, id)
        if (found === 'deleted') return ok(deleted(id))
        const damaged = folder?.damagedSnapshots() ?? new Set()
        if (found === 'complete') {
          // Before the repair, the index still lists the data in damaged packs.
          if (memory.damage === 'no' && damaged.delete(id)) folder?.setDamagedSnapshots(damaged)
          return ok(undefined)
        }

        const isRecorded = damaged.has(id) || folder?.setDamagedSnapshots([...damaged, id]).isOk() === true
        if (!isRecorded) memory.recordDamage(lostData(id).message)
        return ok(lostData(id))
      }),
    )
  }

  /** Fails with `check-failed` if there is unrepaired damage, because new backups would reuse the damaged data. */
  prepareWrite(): Async<void> {
    const checked = this.#checked
    return this.#check('routine').andThen(() =>
      safeTry(async function* () {
        if (checked.memory.damage !== 'no') {
          return fail('check-failed', damageMessage(checked), {
            hint: `New backups would refer to the damage. To repair it: ${TROUBLESHOOTING}`,
          })
        }

        if (checked.repository.folder === undefined) checked.knownPacks ??= yield* listPacks(checked.repository)
        return ok()
      }),
    )
  }

  /** Reads what was written since `prepareWrite`. Fails with `check-failed` if that found damage. */
  readBack(): Async<void> {
    const checked = this.#checked
    return this.#queue.add(() =>
      safeTry(async function* () {
        const {folder, name} = checked.repository
        if (folder === undefined) yield* readNewPacks(checked)
        else if ((yield* readChanged(checked, 'routine')).length > 0) return err(damagedWrite(name))
        return checked.memory.damage === 'no' ? ok() : fail('check-failed', damageMessage(checked))
      }),
    )
  }

  /**
   * Checks the structure and reads data once, because restic does not notice damaged packs otherwise. Then reads changed files.
   * @param depth `full` reads all data; `routine` reads the slices of today and of missed days
   */
  #check(depth: 'full' | 'routine'): Async<void> {
    const checked = this.#checked
    const read =
      depth === 'full'
        ? (this.#full ??= this.#run(() => check(checked, 'all')))
        : (this.#daily ??= this.#full ?? this.#run(() => checkSlices(checked, Math.floor(this.clock.now() / DAY_MS))))
    return read.andThen(() => this.#run(() => readChanged(checked, 'routine')))
  }

  /** If the repair fails, as on a read-only disk, the recorded damage is the result. */
  #run(work: () => Async<unknown>): Async<void> {
    const {memory, repository} = this.#checked
    return this.#queue
      .add(work)
      .map(() => undefined)
      .orElse((failed) => {
        const isFailedRepair =
          repository.folder !== undefined && failed.kind === 'task-failed' && memory.damage === 'yes'
        return repository.checkMarker().andThen(() => (isFailedRepair ? ok() : err(failed)))
      })
  }
}

export function deleted(id: string): Damage {
  return {message: `backup ${id} does not exist any more`}
}

export function damagedWrite(repository: string): Failure {
  return failure('check-failed', `what was written to ${repository} is damaged`, {
    hint: 'Its disk may be failing. The next backup stores the data again',
  })
}

function lostData(id: string): Damage {
  return {message: `backup ${shortId(id)} lacks data that was damaged`}
}

function damageMessage({memory, repository}: Checked): string {
  return `${repository.name} is damaged: ${memory.cause}`
}
