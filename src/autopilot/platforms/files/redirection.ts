import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {confinedMounts} from '../databases/containers.js'
import {Shell} from '../databases/shell.js'
import {traceRoutes} from '../docker/compose/routes.js'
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
    const confined = yield* confinedMounts(shell, true)
    const mounts = confined.map(({container, Source}) => ({name: container.name.replace(/^\//, ''), source: Source}))
    const [route] = yield* traceRoutes([path], mounts, {host, programs})
    if (route?.realPath !== realPath) return fail('refused', `a link on the way to ${path} changed during the restore`)
    if (route.intruder === undefined) return ok()
    return fail(
      'refused',
      `${path} leads to ${realPath}, through a link that the container ${route.intruder} can change`,
      {
        hint: `If you did not make that link, delete it. If you did, remove ${route.intruder} for this restore, or restore to another folder with --to DIR`,
      },
    )
  })
}
