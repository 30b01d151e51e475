import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Remedies} from '../../core/drivers/destination.js'
import {DESTINATION_MARKER, DISPLACED_FOLDER} from '../../core/drivers/metadata.js'
import type {FileTree} from '../../core/drivers/payload.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {isWithin, query, tagged} from '../../core/programs/paths.js'
import {toBytes, type ByteString} from '../../core/programs/tar-format.js'
import {USUAL_SECRETS} from '../../core/secret-paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {backupFolders, excludedFolders, foldersInside, namesOf, realPath} from './backup-folders.js'
import {excludedBy, secretPaths} from './in-place/exclusions.js'
import {innermost} from './in-place/tree.js'
import type {ServiceFiles} from './kind.js'
import {markedFolders} from './marked-folders.js'
import type {Redirection} from './redirection.js'
import scanFiles from './scan-files.sh'
import {workFolders} from './temporary.js'

const SCAN = shellScript([scanFiles], {DESTINATION_MARKER})

/**
 * Path patterns that find backup signing keys, which must stay out of backups. The pattern for SSH hosts is broader,
 * because the name of their config folder is unknown.
 */
const LOCAL_KEYS = '*/homelab/secrets/backup-key'
const REMOTE_KEYS = '*/secrets/backup-key'

/** The files of a service that go into a backup. */
export interface FileSelection extends FileTree {
  /** The backup destinations inside the paths to back up, which are excluded as a whole. */
  readonly backupFolders: readonly string[]
  /** Those of `backupFolders` that were recognized by their marker, and not by the config file. */
  readonly markedFolders: readonly string[]
  /**
   * homelab's own secrets among the paths to back up. They are excluded, because anyone who read them from a backup
   * could log in to the cluster, open encrypted copies or forge backups.
   */
  readonly secrets: readonly string[]
  /** The targets of all symbolic links among the files to back up. */
  readonly linkTargets: readonly string[]
  /** The paths that are left out, because a container may have redirected them. */
  readonly redirected: readonly Redirection[]
  /** A warning with its remedy if the files cannot be protected from the links of a container. */
  readonly exposure: Remedies
}

/**
 * Finds the paths of a service, and the files below them that must never be backed up. Fails with `not-found` for a
 * missing path, and with `config-invalid` if the backups would be stored among the files or there are only secrets.
 * Also returns the failures of
 * `Programs.run`.
 */
export function selectFiles(
  service: ServiceSettings,
  files: ServiceFiles,
  autopilot: Autopilot,
): ResultAsync<FileSelection, Failure> {
  return safeTry(async function* () {
    const {programs} = autopilot
    const {host} = service
    const exclude = [...service.exclude, DISPLACED_FOLDER]
    const isLocal = host === undefined
    const redirected: Redirection[] = []
    const listed = yield* await files.paths(service, programs.outsideView(), (found) => redirected.push(found))
    const own = isLocal ? await secretPaths(autopilot) : []
    const secretRoots = listed.filter((root) => own.some((secret) => isWithin(realPath(root), realPath(secret))))
    const paths = listed.filter((root) => !secretRoots.includes(root))
    if (paths.length === 0 && secretRoots.length > 0) {
      return fail('config-invalid', `cannot back up ${service.name}: ${secretRoots[0]} holds homelab's own secrets`, {
        hint: 'Remove the service. The recovery kit and encrypted recovery bundles have the secrets that a recovery needs',
      })
    }

    const folders = isLocal ? await backupFolders(autopilot) : []
    const excluded = yield* excludedFolders(service, paths, folders)
    // Exclude the autopilot's own copies of files. Do this on SSH hosts too, in case the SSH host is this machine.
    const cached = (await workFolders(autopilot))
      .flatMap((folder) => namesOf(folder, isLocal ? paths : []))
      .filter((folder) => paths.some((root) => isWithin(folder, root)))
      .filter((folder) => !excluded.some((parent) => isWithin(folder, parent)))

    const tree = {paths, exclude, excludedPaths: [...excluded, ...cached]}
    const exposure = yield* programs.view?.coverTree(tree, programs) ?? ok(new Map())

    // Let `find` skip excluded paths, but only those without wildcards, because it matches wildcards differently than
    // tar.
    const skipped = [...tree.excludedPaths, ...exclude.filter((pattern) => /^\/[^*?[\\]*$/.test(pattern))]
    const tests = [['-name', DISPLACED_FOLDER], ...skipped.map((file) => ['-path', literalPattern(file)])]
    const pruning = tests.flatMap((test) => [...test, '-prune', '-o'])
    const sought = [...own, ...USUAL_SECRETS.map((name) => `*/${name}`)]
    const args = [isLocal ? LOCAL_KEYS : REMOTE_KEYS, String(sought.length), ...sought, ...paths, ...pruning]
    const records = paths.length === 0 ? [] : yield* query(SCAN, args, host, programs)
    const secrets = [...secretRoots, ...tagged(records, 'secret')]
    // Also exclude the secrets that do not exist yet. Another service's backup may create the signing key meanwhile.
    const ownNames = own
      .flatMap((secret) => namesOf(secret, paths))
      .filter((name) => paths.some((root) => isWithin(name, root)))
    const marked = yield* markedFolders(records, paths, host, programs)
    const isExcluded = excludedBy(
      exclude,
      paths.map((root) => ({name: toBytes(root), path: toBytes(root)})),
    )
    const unlisted = marked.folders.filter((folder) => !isExcluded(toBytes(`${folder}/`)))
    return ok({
      paths,
      exclude,
      excludedPaths: [...new Set([...excluded, ...marked.paths, ...secrets, ...ownNames, ...cached])],
      backupFolders: [...foldersInside(paths, folders), ...unlisted],
      markedFolders: unlisted,
      secrets,
      redirected,
      exposure,
      linkTargets: records.filter((record) => record.startsWith('/')),
    })
  })
}

/** Returns a function that tells whether a backup of these files includes a path. */
export function backupFilter({exclude, excludedPaths, paths}: FileTree): (path: ByteString) => boolean {
  const roots = paths.map((root) => toBytes(root))
  const skipped = new Set(excludedPaths.map((path) => toBytes(path)))
  const isExcluded = excludedBy(
    exclude,
    roots.map((root) => ({name: root, path: root})),
  )
  return (path) => roots.some((root) => isWithin(path, root)) && !innermost(path, skipped) && !isExcluded(path)
}
