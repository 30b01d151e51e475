import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {confinedWritersOf} from '../databases/containers.js'
import {Shell} from '../databases/shell.js'
import type {Host} from './in-place/host.js'

/**
 * Checks a path that a restore has resolved. Fails with `refused` if a container could have planted a link on the way,
 * and the link leads to a place that this container cannot write to. Also fails like `Shell.run`.
 */
export function checkNotRedirected(path: string, realPath: string, {host, programs}: Host): ResultAsync<void, Failure> {
  const shell = new Shell(programs, host, undefined)
  return safeTry(async function* () {
    if (path === realPath) return ok()

    // A link outlives the container that has planted it, so stopped containers count.
    const suspects = yield* confinedWritersOf(posix.dirname(path), shell, true)
    if (suspects.length === 0) return ok()

    const entitled = yield* confinedWritersOf(realPath, shell, true)
    const suspect = suspects.find(({id}) => !entitled.some((writer) => writer.id === id))
    if (suspect === undefined) return ok()
    return fail(
      'refused',
      `${path} leads to ${realPath}, through a link that the container ${suspect.name} can change`,
      {
        hint: `If you did not make that link, delete it. If you did, remove ${suspect.name} for this restore, or restore to another folder with --to DIR`,
      },
    )
  })
}
