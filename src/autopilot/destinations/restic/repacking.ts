import {ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Repository} from './repository.js'

/** Fails with the reason `repacked` if the repository has been pruned, or like `Restic.run` if it cannot tell. */
export type RepackCheck = () => ResultAsync<void, Failure>

/**
 * Prepares a read without a lock, to which a pack that a prune has replaced looks like lost data. The returned check
 * tells them apart: before restic deletes a pack, it deletes the index file that lists it. Fails like `Restic.run`.
 */
export function watchRepacking(repository: Repository): ResultAsync<RepackCheck, Failure> {
  const compareWith = (before: readonly string[]): ResultAsync<void, Failure> =>
    indexFiles(repository).andThen((current) => {
      if (before.every((id) => current.includes(id))) return ok()
      return fail('conflict', `${repository.name} was pruned while it was being read`, {details: {reason: 'repacked'}})
    })

  return indexFiles(repository).map((before) => () => compareWith(before))
}

function indexFiles({restic}: Repository): ResultAsync<string[], Failure> {
  return restic.run(['list', '--no-lock', 'index']).map((text) => text.match(/^[\da-f]{64}$/gm) ?? [])
}
