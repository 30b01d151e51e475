/** Restores files to a separate folder on the host of their service. */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {DISPLACED_FOLDER, METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {withCleanup} from '../../core/drivers/payload.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import {ENTER} from '../../core/programs/paths.js'
import type {TarEntry} from '../../core/programs/tar-entries.js'
import {toBytes, toText, type ByteString} from '../../core/programs/tar-format.js'
import {DUMPS} from '../databases/manifest.js'
import {queryScript, quote, runScript, withOpenDirectory, type Host} from './in-place/host.js'
import {DISCARD} from './in-place/staging.js'
import type {Context} from './in-place/steps.js'
import {displacedFolderIn, moveIntoGaps, OPEN_STORE} from './in-place/swap.js'
import {isPlainPath, parentOf} from './in-place/tree.js'
import {tarOfPart} from './restore-part.js'
import {unpackConfined} from './unpack-confined.js'

const SET_ID_BITS = 0o6000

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

/**
 * Returns the absolute path of a folder on a host. Fails with `already-exists` if the restored files would meet existing
 * ones, and like `runCommand`.
 */
export function checkHostFolder(
  site: Host,
  typed: string,
  {part, target}: RestoreRequest,
): ResultAsync<string, Failure> {
  const action = `inspect ${target}`
  return safeTry(async function* () {
    // The folder itself is not resolved, because another account could have put a link at a suggested name.
    const resolve = `cd 2>/dev/null || :; readlink -mz -- ${quote(toBytes(posix.dirname(typed)))}`
    const [parent = ''] = yield* queryScript(site, action, [resolve])
    if (!parent.startsWith('/')) return fail('task-failed', `cannot resolve the path ${target}`)

    const folder = posix.join(toText(parent), posix.basename(typed))
    if (!isPlainPath(part?.path ?? '/')) return fail('refused', `${part?.path} is not a valid path in a backup`)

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
  {autopilot: {programs}, service}: Context,
  typed: string,
  request: RestoreRequest,
): ResultAsync<{readonly folder: string; readonly hasDumps: boolean}, Failure> {
  const {backup, part, target} = request
  const site = {host: service.host, programs, service: service.name}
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
    const name = `incoming-${encodeURIComponent(service.name)}`
    const staging = displacedFolderIn(base, name)
    const discard = [DISCARD, `discard ${quote(parentOf(staging))} ${quote(name)}`]
    const create = `mkdir -p -m 700 ${quote(base)}; open_store ${quote(base)}; mkdir ${quote(name)}`
    const unpacked = withOpenDirectory(site, [...discard, ENTER, OPEN_STORE, create], (store) =>
      unpackConfined(site, stream, `${store}/${name}`, select),
    )
    const moved = unpacked.andThen(() => {
      const paths = part === undefined || part.path === '/' ? [...topPaths] : [toBytes(part.path)]
      return moveIntoGaps(site, new Map(paths.map((path) => [posix.join(base, posix.basename(path)), staging + path])))
    })
    const [taken] = yield* withCleanup(moved, async () => {
      const lasting = {...site, programs: programs.uninterruptible()}
      warnOnFailure(await runScript(lasting, 'clean up', discard), `delete the temporary files in ${target}`, programs)
    })
    if (taken === undefined) return ok({folder, hasDumps})
    return fail('already-exists', `${toText(taken)} appeared during the restore`, {hint: 'Choose a new folder'})
  })
}
