/** Keeps a backup that does not fit from taking the space of those that do. */

import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import type {BackupTarget} from '../core/settings/target.js'
import {reclaimSpace} from './prune.js'
import type {StoreOptions} from './store.js'

/** The time in which one backup or copy writes to a destination. */
interface Turn {
  readonly run: string
  readonly destination: string
  readonly isAlone: boolean
  wasShared: boolean
}

/** The turns in progress, with their work. */
class Turns extends Map<Turn, Promise<unknown>> {}

/** True if the last backup or copy before this run failed for lack of space. */
export function didNotFit({state}: Autopilot, run: string, {destination, name}: BackupTarget): boolean {
  return state.lastStep(name, destination.isPrimary ? 'backup' : 'copy', run)?.result?.kind === 'no-capacity'
}

/**
 * Runs the step that stores a backup or a copy. If it fails with `no-capacity` beside other steps of this process, one
 * of those may have filled the disk, so it is repeated alone. A step that did not fit last time runs alone at once.
 * @param store also prunes, so that the next turn gets that space. It must free the space of a failed upload.
 */
export async function storeInTurn<T, Options extends StoreOptions>(
  autopilot: Autopilot,
  {options, run, target}: {readonly options: Options; readonly run: string; readonly target: BackupTarget},
  store: (options: Options) => Promise<Result<T, Failure>>,
): Promise<Result<T, Failure>> {
  const newTurn = (isAlone: boolean): Turn => ({run, destination: target.destination.name, isAlone, wasShared: false})
  const first = newTurn(didNotFit(autopilot, run, target))
  const stored = await takeTurn(autopilot, first, () => store(options))
  if (stored.isOk() || stored.error.kind !== 'no-capacity' || !first.wasShared) return stored

  // A cleanup can fail while another step fills the disk. It gets a turn of its own, so that all steps that have
  // failed together clean up before the first one tries again.
  const destination = await autopilot.drivers.destination(target)
  if (destination.isErr()) return stored

  await takeTurn(autopilot, newTurn(true), () => reclaimSpace(autopilot, target, destination.value))
  // The run's list of backups is out of date after a cleanup.
  const retry = async () => (options.signal.aborted ? stored : store({...options, batch: undefined}))
  return takeTurn(autopilot, newTurn(true), retry)
}

/**
 * An upload may take days, so a turn that is alone, or waits to be, does not delay the first attempts of other runs.
 * If they fail beside it, they are repeated.
 */
async function takeTurn<T>(autopilot: Autopilot, turn: Turn, work: () => Promise<T>): Promise<T> {
  const turns = autopilot.lastingPart(Turns)
  const others = () => [...turns.keys()].filter(({destination}) => destination === turn.destination)
  const findObstacle = () => others().find((other) => turn.isAlone || (other.isAlone && other.run === turn.run))
  for (let obstacle = findObstacle(); obstacle !== undefined; obstacle = findObstacle()) await turns.get(obstacle)

  for (const other of others()) {
    other.wasShared = true
    turn.wasShared = true
  }

  const working = work().finally(() => turns.delete(turn))
  turns.set(turn, working)
  return working
}
