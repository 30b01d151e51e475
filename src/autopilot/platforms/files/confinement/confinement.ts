/** Keeps a backup from reading through the links that a container plants while it runs. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {homelab, prose, type Prose} from '../../../../domain/text/advice.js'
import {automountPoints} from '../../../core/backup-folder.js'
import type {Remedies} from '../../../core/drivers/destination.js'
import type {FileTree} from '../../../core/drivers/payload.js'
import {FORBID_LINKS} from '../../../core/programs/no-follow.js'
import {isWithin, outermost, overlaps, query} from '../../../core/programs/paths.js'
import {toBytes} from '../../../core/programs/tar-format.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import type {Host} from '../in-place/host.js'
import {writableFolders} from '../redirection.js'
import {backupFilter} from '../selection.js'
import confine from './confine.sh'
import inspectHost from './inspect-host.sh'

const CONFINE = shellScript([FORBID_LINKS, confine], {UNPROTECTED: 125})
const INSPECT_HOST = shellScript([inspectHost], {CONFINE, TEMPORARY})

/** Shell script that triggers the automounts before `--`, and runs the command after it. Listing one is enough. */
const AUTOMOUNT = 'while [ "$1" != -- ]; do : "$1"/*/.; shift; done; shift; exec "$@"'

/** Programs follow links in here, such as those to certificates and libraries. */
const SYSTEM_FOLDERS = ['/etc', '/usr']

export interface Confinement {
  /** See `Program.wrapper`. Empty if the files are read without protection. */
  readonly wrapper: readonly string[]
  /** The warning for the backup if a container could redirect its reading, and what to do about it. */
  readonly remedies: Remedies
}

export const UNCONFINED: Confinement = {wrapper: [], remedies: new Map()}

/**
 * Returns the wrapper with which root reads the files of a Docker service through private mounts. Other logins get none,
 * because a user namespace would hide the owners of the files. Fails like `Programs.run`.
 * @param tree its paths must be free of links
 */
export function planConfinement(tree: FileTree, {host, programs}: Host): ResultAsync<Confinement, Failure> {
  return safeTry(async function* () {
    const [ability, mountTable = '', ...programPaths] = yield* query(INSPECT_HOST, [], host, programs)
    if (ability === undefined) return ok(UNCONFINED)

    // A stopped container may start during the backup.
    const mounts = yield* writableFolders({host, programs}, 'also stopped')
    const writable = mounts
      .map(({realPath}) => realPath)
      .filter((source) => tree.paths.some((root) => overlaps(source, root)))
    if (ability !== 'able') {
      const remedies = warningsAbout(writable, 'the host cannot make a private mount', mountRemedy(host))
      return ok({wrapper: [], remedies})
    }

    const folders = foldersToConfine(tree.paths, writable, programPaths)
    const exposed = writable.filter((source) => !folders.some((folder) => isWithin(source, folder)))
    const remedy = 'Acknowledge this notice to accept that, or mount only the folders that the container needs'
    return ok({
      wrapper: wrapperFor(folders, neededAutomounts(tree, mountTable)),
      remedies: warningsAbout(exposed, 'the programs of the backup use that folder', remedy),
    })
  })
}

/**
 * Returns the outermost folders in which a backup must follow no links. A container's mount above a root is among them,
 * because that container can replace the root. So is a root that no container mounts, because it may have a second path,
 * as in a storage pool.
 * @param writable the mounts through which containers can write in or above the roots
 * @param programPaths the places that our programs need. A folder that has one keeps its links.
 */
export function foldersToConfine(
  roots: readonly string[],
  writable: readonly string[],
  programPaths: readonly string[],
): string[] {
  const data = roots.filter((root) => !SYSTEM_FOLDERS.some((folder) => isWithin(root, folder)))
  const hasPrograms = (folder: string): boolean => programPaths.some((path) => isWithin(path, folder))
  return outermost([...data, ...writable].filter((folder) => !hasPrograms(folder)))
}

/** An excluded share is left out, because it may be switched off, and each program would wait for it. */
function neededAutomounts(tree: FileTree, mountTable: string): string[] {
  const isBackedUp = backupFilter(tree)
  return automountPoints(mountTable).filter(
    (point) => isBackedUp(toBytes(point)) || tree.paths.some((root) => isWithin(root, point)),
  )
}

function wrapperFor(folders: readonly string[], automounts: readonly string[]): string[] {
  if (folders.length === 0) return []

  // Outside of the folders, the host's later mounts must still arrive, such as an automounted destination.
  const confined = ['unshare', '--mount', '--propagation', 'slave', 'sh', '-c', CONFINE, 'sh', ...folders, '--']
  // An idle automount expires, so each program triggers them again.
  return automounts.length === 0 ? confined : ['sh', '-c', AUTOMOUNT, 'sh', ...automounts, '--', ...confined]
}

function mountRemedy(host: Host['host']): Prose {
  const needs =
    'Private mounts need Linux 5.10, util-linux 2.36 and the right to mount. Acknowledge this notice to do without them, or provide these'
  if (host !== undefined) return needs

  return prose`A daemon that version 0.11.0 or older has installed may not mount. Renew its unit, and restart it: ${homelab`autopilot install --start`}. ${needs}`
}

function warningsAbout([folder]: readonly string[], reason: string, remedy: Prose): Remedies {
  if (folder === undefined) return new Map()

  return new Map([
    [`a container could get other files of the host into the backup through links in ${folder}: ${reason}`, remedy],
  ])
}
