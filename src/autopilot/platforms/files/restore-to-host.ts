/** Restores files to a separate folder on the host of their service. */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {DISPLACED_FOLDER, METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import {NO_FOLLOW} from '../../core/programs/no-follow.js'
import type {Programs} from '../../core/programs/program.js'
import {LOGIN_HOME} from '../../core/programs/sudo.js'
import type {TarEntry} from '../../core/programs/tar-entries.js'
import {toBytes, toText, type ByteString} from '../../core/programs/tar-format.js'
import {confinedWritersOf} from '../databases/containers.js'
import {DUMPS} from '../databases/manifest.js'
import {Shell} from '../databases/shell.js'
import {SET_ID_BITS} from './in-place/attributes.js'
import {queryScript, quote, runScript, type Host} from './in-place/host.js'
import {discardStagedIn, stagingName, withStagingFolders} from './in-place/staging.js'
import {displacedFolderIn, moveIntoGaps} from './in-place/swap.js'
import {isPlainPath} from './in-place/tree.js'
import {checkNotRedirected, type LinkSettings} from './redirection.js'
import {tarOfPart} from './restore-part.js'
import {unpackConfined} from './unpack-confined.js'

/**
 * Shell function that prints a path if something is there. An empty folder does not count, and neither do the leftovers
 * of a killed restore.
 */
const IF_USED = String.raw`if_used() {
  if [ -d "$1" ] && [ ! -L "$1" ]; then find "$1" -mindepth 1 -maxdepth 1 '!' -name ${DISPLACED_FOLDER} -print0 -quit
  else if_exists "$1"; fi
}`
const IF_EXISTS = String.raw`if_exists() {
  if [ -e "$1" ] || [ -L "$1" ]; then printf '%s\0' "$1"; fi
}`

type FolderRequest = Pick<RestoreRequest, 'backup' | 'open' | 'part' | 'target'>

/**
 * True if a container can write to a folder on this machine, so that only `restoreToHost` is safe there. A stopped
 * container counts, because Docker may start it during the restore.
 */
export async function isInContainerMount(folder: string, programs: Programs): Promise<boolean> {
  const writers = await confinedWritersOf(folder, new Shell(programs, undefined, undefined), true)
  return writers.isOk() && writers.value.length > 0
}

/**
 * Returns the absolute path of a folder on a host. Fails with `already-exists` if the restored files would meet existing
 * ones, and like `runCommand`.
 */
export function checkHostFolder(
  site: Host & LinkSettings,
  typed: string,
  {part, target}: FolderRequest,
): ResultAsync<string, Failure> {
  const action = `inspect ${target}`
  return safeTry(async function* () {
    // The folder itself is not resolved, because another account could have put a link at a suggested name.
    const resolve = `cd "\${${LOGIN_HOME}:-$HOME}" 2>/dev/null || :; readlink -mz -- ${quote(toBytes(posix.dirname(typed)))}`
    const [parent = ''] = yield* queryScript(site, action, [resolve])
    if (!parent.startsWith('/')) return fail('task-failed', `cannot resolve the path ${target}`)

    const above = {path: posix.dirname(typed), realPath: toText(parent)}
    if (posix.isAbsolute(typed)) yield* checkNotRedirected(above, site, site.programs, posix.basename(typed))

    const folder = posix.join(toText(parent), posix.basename(typed))
    if (!isPlainPath(part?.path ?? '/')) return fail('refused', `${part?.path} is not a valid path in a backup`)

    site.programs.viewOn(site.host)?.coverTarget(folder)
    const name = posix.basename(part?.path ?? '/')
    const test = `${name === '' ? 'if_used' : 'if_exists'} ${quote(toBytes(posix.join(folder, name)))}`
    const found = yield* queryScript(site, action, [IF_EXISTS, IF_USED, test])
    if (found.length === 0) return ok(folder)

    const message = name === '' ? `${target} is not an empty folder` : `${name} already exists in ${target}`
    return fail('already-exists', message, {hint: 'Choose a new folder'})
  })
}

/**
 * Restores a backup with its full paths, or one part under its own name. The files appear only after all of them have
 * been verified. Returns the absolute path of the folder. Fails like `checkHostFolder` and `unpackConfined`.
 */
export function restoreToHost(
  site: Host & LinkSettings & {readonly service: string},
  typed: string,
  request: FolderRequest,
): ResultAsync<{readonly folder: string; readonly hasDumps: boolean}, Failure> {
  const {backup, part, target} = request
  const topPaths = new Set<ByteString>()
  let hasDumps = false

  function select(entry: TarEntry): TarEntry | undefined {
    // A forged backup must not give other accounts on the host a way to become root.
    if (backup.isUnauthenticated && entry.device !== undefined) return undefined
    if (entry.path !== '/') topPaths.add(`/${entry.path.split('/')[1]}`)

    hasDumps ||= part === undefined && entry.path.startsWith(`${METADATA_FOLDER}/${DUMPS}/`)
    return backup.isUnauthenticated ? {...entry, mode: entry.mode & ~SET_ID_BITS, attributes: []} : entry
  }

  return safeTry(async function* () {
    const folder = yield* checkHostFolder(site, typed, request)
    const stream = yield* tarOfPart(yield* request.open(), backup.id, part)

    const base = toBytes(folder)
    yield* runScript(site, `create ${target}`, [NO_FOLLOW, `make_and_enter ${quote(base)} -m 700`])
    yield* discardStagedIn(site, [base])

    const staging = displacedFolderIn(base, stagingName(site))
    const unpacked = withStagingFolders(site, [base], [], (folders) =>
      unpackConfined(site, stream, folders.get(base)!, select),
    )
    const moved = unpacked.andThen(() => {
      const paths = part === undefined || part.path === '/' ? [...topPaths] : [toBytes(part.path)]
      return moveIntoGaps(site, new Map(paths.map((path) => [posix.join(base, posix.basename(path)), staging + path])))
    })
    const [taken] = yield* withCleanup(moved, async () => {
      warnOnFailure(await discardStagedIn(site, [base]), `delete the temporary files in ${target}`, site.programs)
    })
    if (taken === undefined) return ok({folder, hasDumps})
    return fail('already-exists', `${toText(taken)} appeared during the restore`, {hint: 'Choose a new folder'})
  })
}
