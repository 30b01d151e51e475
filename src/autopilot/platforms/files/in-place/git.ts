/**
 * A Git directory is consistent only as a whole. For example, Git deletes a loose ref when it packs it. If that file came
 * back alone, it would override the packed ref and rewind the branch.
 */

import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Advice, type Prose} from '../../../../domain/text/advice.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {toBytes, type ByteString} from '../../../core/programs/tar-format.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import {queryScript, quote} from './host.js'
import type {Context} from './steps.js'
import {innermost, parentOf, rebase, upwardsFrom, type Tree} from './tree.js'

const IS_GIT = String.raw`is_git() {
  if [ -f "$1/HEAD" ] && [ -d "$1/refs" ]; then printf 'yes\0'; else printf 'no\0'; fi
}`

/**
 * Returns the Git directories of a surveyed tree that still have files on the host. They are recognized by `HEAD` and
 * `refs` (see gitrepository-layout(5)), because a bare repository can have any name.
 * @param extras the paths that are on the host but not in the backup
 */
export function occupiedGitDirectories(tree: Tree, extras: readonly ByteString[]): Set<ByteString> {
  const heads = [...tree.keys()].filter((path) => path.endsWith('/HEAD'))
  const folders = heads.map((path) => parentOf(path)).filter((path) => tree.get(`${path}/refs`)?.type === 'directory')
  const directories = new Set(outermost(folders))
  if (directories.size === 0) return directories

  const paths = [...extras]
  for (const [path, {state, type}] of tree) if (state !== 'missing' && type !== 'directory') paths.push(path)
  return new Set(compact(paths.map((path) => innermost(path, directories))))
}

/** Explains why the missing files of a Git directory do not come back. */
export function gitProblem(directory: string, service: string, backup: Backup): Prose {
  const reason = `the Git directory ${quotedPath(directory)} comes back only as a whole, and lacks files of the backup`
  return prose`${reason}. That is normal after git gc. If it is damaged: ${wholeCommand(directory, service, backup)}`
}

/**
 * Fails with `refused` if a path of a backup lies inside a Git directory on the host. Also fails like `queryScript`.
 * @param roots the result of `rootsOf`
 */
export function checkOutsideGit(
  {autopilot: {programs}, service}: Context,
  backup: Backup,
  chosen: string,
  roots: ReadonlyMap<string, string>,
): ResultAsync<void, Failure> {
  const root = innermost(chosen, roots)
  if (root === undefined || root === chosen) return okAsync()

  const parents = [...upwardsFrom(parentOf(chosen))].filter((path) => isWithin(path, root))
  const commands = parents.map((path) => `is_git ${quote(toBytes(rebase(path, root, roots.get(root)!)))}`)
  const host = {host: service.host, programs}
  return queryScript(host, 'inspect the folders of the service', [IS_GIT, ...commands]).andThen((answers) => {
    const directory = parents[answers.lastIndexOf('yes')]
    if (directory === undefined) return ok()
    return fail('refused', `the Git directory ${quotedPath(directory)} comes back only as a whole`, {
      hint: prose`To get single files, add --to DIR. To restore all of it: ${wholeCommand(directory, service.name, backup)}`,
    })
  })
}

function wholeCommand(directory: string, service: string, {id}: Backup): Advice {
  return homelab`autopilot restore ${service} --in-place --backup ${shortBackupId(id)} --path ${directory}`
}
