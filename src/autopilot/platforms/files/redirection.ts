import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
import {query} from '../../core/programs/paths.js'
import {runOnHost} from '../../core/programs/sudo.js'
import {confinedMounts} from '../databases/containers.js'
import {Shell} from '../databases/shell.js'
import {PERMIT} from '../docker/backup/roots.js'
import {traceRoutes} from '../docker/compose/routes.js'
import type {Host} from './in-place/host.js'

const IF_FILE = String.raw`[ ! -f "$1" ] || printf '%s\0' "$1"`

/**
 * Checks a path that a restore has resolved. Fails with `refused` if a container could have planted a link on the way,
 * and the link leads to a place that this container cannot write to. See `checkPermitted`. Also fails like `Shell.run`.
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
    return route.intruder === undefined ? ok() : checkPermitted({path, realPath}, route.intruder, {host, programs})
  })
}

/** Fails with `refused` unless the owner has allowed the target of a link that `container` can change. */
export function checkPermitted(
  {path, realPath}: {readonly path: string; readonly realPath: string},
  container: string,
  {host, programs}: Host,
): ResultAsync<void, Failure> {
  const permit = realPath + PERMIT
  return query(IF_FILE, ['sh', permit], host, programs).andThen((found) => {
    if (found.length > 0) return ok()

    const allow = runOnHost(host)`mkdir -p ${posix.dirname(realPath)} && touch ${permit}`
    return fail('refused', `${path} leads to ${realPath}, through a link that the container ${container} can change`, {
      hint: prose`If you did not make that link, delete it, and restore a backup from before it. If you did, allow it on the host: ${allow}`,
    })
  })
}
