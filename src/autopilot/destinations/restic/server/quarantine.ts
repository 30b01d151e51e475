import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {fingerprintOf, inFolder, listArrivals, type Arrival} from './arrivals.js'
import {restoreLinks, undoFolders} from './undo.js'

const NEEDED = ['snapshots', 'keys', 'index'] as const

export interface Quarantine {
  /** The files that were uploaded to the restic repository after an attacker gained access. */
  readonly late: readonly Arrival[]
  /**
   * The restic snapshots that were uploaded before the attacker gained access, in upload order. They stay in the
   * repository.
   */
  readonly snapshots: readonly Arrival[]
  readonly fingerprint: string
}

/**
 * Selects the repository files to quarantine: those uploaded after `time` (ms since 1970). Reads only modification
 * times, so it needs no password and cannot be misled by forged contents. Fails with `refused` if no usable repository
 * would remain.
 */
export function planQuarantine(folder: string, time: number): Result<Quarantine, Failure> {
  return safeTry(function* () {
    const files = yield* listArrivals(folder)
    const early = files.filter(({arrivedAt}) => arrivedAt <= time)
    const isPruning = (yield* inFolder('read', folder, () => undoFolders(folder))).length > 0
    const needed = NEEDED.filter((kind) => kind !== 'index' || !isPruning)
    const lacking = needed.find((kind) => !early.some((file) => file.kind === kind))
    if (lacking !== undefined) {
      return fail(
        'refused',
        `cannot quarantine the files uploaded after ${new Date(time).toISOString()}: the repository would be unusable, with no files left in ${path.join(folder, lacking)}`,
        {
          hint: 'Check the time given in --after. The quarantine relies on file modification times, which are lost if the repository is copied without cp -a or pruned directly with restic',
        },
      )
    }

    const snapshots = early.filter(({kind}) => kind === 'snapshots')
    const ids = snapshots.map(({name}) => name).filter((name) => /^[\da-f]{64}$/.test(name))
    return ok({late: files.filter(({arrivedAt}) => arrivedAt > time), snapshots, fingerprint: fingerprintOf(ids, time)})
  })
}

/**
 * Rolls a restic repository back to the given time (ms since 1970). Files uploaded after that time are moved into a new
 * folder inside the repository. Nothing is deleted, and an interrupted call can be repeated. Fails with `refused`.
 * @returns `movedTo` is absent if no files had to be moved
 */
export function quarantine(folder: string, time: number): Result<Quarantine & {readonly movedTo?: string}, Failure> {
  return safeTry(function* () {
    const interrupted = yield* inFolder('change', folder, () => {
      const found = undoFolders(folder)
      for (const undo of found) restoreLinks(folder, undo.path, time)
      return found.map((undo) => path.basename(undo.path))
    })
    const plan = yield* planQuarantine(folder, time)
    // Move the snapshot files out of the repository before the data files, so that an interruption leaves no snapshot
    // without its data.
    const late = plan.late.toSorted((a, b) => b.kind.localeCompare(a.kind)).map((file) => file.path)
    if (late.length + interrupted.length === 0) return ok(plan)
    return inFolder('change', folder, () => {
      const movedTo = fs.mkdtempSync(path.join(folder, 'quarantine-'))
      for (const file of [...late, ...interrupted]) {
        fs.mkdirSync(path.dirname(path.join(movedTo, file)), {recursive: true})
        fs.renameSync(path.join(folder, file), path.join(movedTo, file))
      }

      return {...plan, movedTo}
    })
  })
}
