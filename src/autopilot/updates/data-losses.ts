/** Stops the updates that would lose data which no rollback brings back. */

import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {sentences} from '../../domain/text/advice.js'
import type {AvailableUpdate, DataLoss, Updater} from '../core/settings/update.js'
import {isInstallable} from './found.js'

/** Gives the state `refused` to the updates that would lose data. Passes on the failure of `Updater.dataLosses`. */
export async function markRefused(
  updater: Updater,
  found: readonly AvailableUpdate[],
): Promise<Result<readonly AvailableUpdate[], Failure>> {
  const losses = await lossesOf(updater, found)
  return losses.map((all) =>
    found.map((update): AvailableUpdate => {
      const own = all.filter(({name}) => name === update.name)
      return own.length > 0 && isInstallable(update) ? {...update, state: 'refused', reason: lossText(own)} : update
    }),
  )
}

/** Fails with `refused` if one of the updates would lose data. Also passes on the failure of `Updater.dataLosses`. */
export async function checkKeepsData(
  service: string,
  updater: Updater,
  updates: readonly AvailableUpdate[],
): Promise<Result<void, Failure>> {
  return (await lossesOf(updater, updates)).andThen((losses) => {
    if (losses.length === 0) return ok()

    const message = `cannot update ${service} without losing data: ${lossText(losses)}`
    // Whoever recreates the project for one container may replace the others too.
    const hints = new Map(losses.map(({hint, problem}) => [problem, hint]))
    return err(failure('refused', message, {hint: sentences(...hints.values()), details: {reason: 'would-lose-data'}}))
  })
}

export function lossText(losses: readonly DataLoss[]): string {
  return [...new Set(losses.map(({problem}) => problem))].join('; ')
}

async function lossesOf(
  updater: Updater,
  found: readonly AvailableUpdate[],
): Promise<Result<readonly DataLoss[], Failure>> {
  const updates = found.filter((update) => isInstallable(update))
  return updates.length === 0 || updater.dataLosses === undefined ? ok([]) : updater.dataLosses(updates)
}
