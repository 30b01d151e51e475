import path from 'node:path'
import type {ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {patternTest} from '../../../core/programs/exclude-patterns.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import {KIT_FILES, USUAL_SECRETS} from '../../../core/secret-paths.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {backupFolders, excludedFolders, namesOf} from '../backup-folders.js'
import {findMarkedFolders} from '../marked-folders.js'
import {workFolders} from '../temporary.js'
import type {Host} from './host.js'
import {journalFolder} from './journal.js'
import type {FilePlacement} from './roots.js'
import {rebase, type Root} from './tree.js'

/** The path suffixes of the secrets of any homelab installation, which are never backed up. */
const SECRETS = ['secrets/backup-key', ...USUAL_SECRETS]

/** Returns the local files and folders with this installation's secrets. Some may not exist yet. */
export async function secretPaths({installation, state}: Autopilot): Promise<string[]> {
  const kits = KIT_FILES.get(state, '') ?? []
  return [...new Set(compact([installation.keyFile, ...kits, ...((await installation.ownSecrets?.()) ?? [])]))]
}

/** Returns a function that checks whether a path on the host matches a service's `exclude` patterns. */
export function excludedBy(
  patterns: readonly string[],
  roots: readonly Pick<Root, 'name' | 'path'>[],
): (path: ByteString) => boolean {
  const names = roots.map(({name}) => toText(name))
  const isSecret = patternTest(SECRETS, [])
  const matches = patternTest(patterns, names)
  return (file) => {
    const root = roots.find((candidate) => isWithin(file, candidate.path))
    const name = toText(root === undefined ? file : rebase(file, root.path, root.name))
    return isSecret(name) || matches(name)
  }
}

/** Returns the host paths of the autopilot's own files and folders. A restore must not move or overwrite them. */
export async function ownPaths(
  service: ServiceSettings,
  {roots, tree}: FilePlacement,
  autopilot: Autopilot,
): Promise<ByteString[]> {
  const {keyFile, stateFolder} = autopilot.installation
  const names = roots.map(({name}) => toText(name))
  // Resolve symbolic links only for a service on this machine. A remote host's links cannot be read from here, so its
  // paths are compared as they are written.
  const searched = service.host === undefined ? names : []
  const locate = (file: string | undefined): ByteString[] =>
    file === undefined ? [] : namesOf(path.resolve(file), searched).flatMap((name) => pathsBelow(toBytes(name), roots))

  const folders = service.host === undefined ? await backupFolders(autopilot) : []
  const backups = folders.flatMap((folder) => excludedFolders(service, names, [folder]).unwrapOr([]))
  // Backups of earlier versions contain the secrets, and restore them.
  const secrets = service.host === undefined ? await secretPaths(autopilot) : []
  const state = [stateFolder, ...secrets].flatMap((file) => locate(file)).filter((file) => !tree.has(file))
  const others = [...backups, keyFile, ...(await workFolders(autopilot)), journalFolder(stateFolder)]
  return [...state, ...others.flatMap((file) => locate(file))]
}

/** Returns the host paths of the backups of any installation below the restored paths. Fails like `Programs.run`. */
export function markedPaths(roots: readonly Root[], {host, programs}: Host): ResultAsync<ByteString[], Failure> {
  const searched = roots.map((root) => toText(root.path))
  return findMarkedFolders(searched, host, programs).map(({paths}) => paths.map((file) => toBytes(file)))
}

/**
 * Resolves a path from the config file to its real paths on the host. Returns an empty list if the path is outside the
 * folders being restored.
 */
function pathsBelow(name: ByteString, roots: readonly Root[]): ByteString[] {
  const paths: ByteString[] = []
  for (const root of roots) {
    if (isWithin(name, root.name)) paths.push(rebase(name, root.name, root.path))
    else if (isWithin(name, root.path)) paths.push(name)
  }

  return paths
}
