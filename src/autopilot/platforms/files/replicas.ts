/** Reads a backup from another replica if one turns out to be unreadable. Tests and `verify` do not use this. */

import {ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {copiesOf} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {isReplicaAtFault} from './unpack.js'

export type ReplicaReader = <T>(
  backup: Backup,
  use: (replica: Backup) => PromiseLike<Result<T, Failure>>,
) => ResultAsync<T, Failure>

/** Uses only the given replica, as `--from` asks. */
export const onlyReplica: ReplicaReader = (backup, use) => new ResultAsync(Promise.resolve(use(backup)))

/**
 * Returns a reader that tries the other replicas of a backup in turn, while they are damaged or unreadable. It never
 * falls back to an older backup.
 * @param warn receives a warning before each further attempt
 */
export function anyReplica(
  autopilot: Autopilot,
  service: ServiceSettings,
  warn: (text: string) => unknown = () => {},
): ReplicaReader {
  const faultOf = (result: Result<unknown, Failure>): Failure | undefined =>
    result.isErr() && isReplicaAtFault(result.error) && !autopilot.signal.aborted ? result.error : undefined

  async function useInTurn<T>(backup: Backup, use: (replica: Backup) => PromiseLike<Result<T, Failure>>) {
    let replica = backup
    let result = await use(replica)
    if (faultOf(result) === undefined) return result

    for await (const copy of copiesOf(autopilot, service, backup)) {
      const next = copy.place === undefined ? 'the primary backup' : `the copy in ${copy.place}`
      await warn(`${replica.place ?? replica.id}: ${faultOf(result)?.message}; using ${next}`)
      replica = copy
      result = await use(replica)
      if (faultOf(result) === undefined) break
    }

    return result
  }

  return (backup, use) => new ResultAsync(useInTurn(backup, use))
}
