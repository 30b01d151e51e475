import {posix} from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import {collecting} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {checkNotRedirected, type LinkSettings} from '../redirection.js'
import {queryScript, quote, type Host} from './host.js'
import inspectFolders from './scripts/inspect-folders.sh'
import {innermost, JOURNAL_SUFFIXES, parentOf, rebase, upwardsFrom, type Root, type Tree} from './tree.js'

const FUNCTIONS = shellScript([inspectFolders], {DISPLACED_FOLDER})

interface Limits {
  /** The folders of the service, as a map from the path in the backup to the current path on the host. */
  readonly allowed: ReadonlyMap<ByteString, ByteString>
  /**
   * The paths that were backed up. Their parent directories may appear in the backup too, but without their other
   * contents.
   */
  readonly backedUp: readonly ByteString[]
  readonly links: LinkSettings
  /** Returns the error for a backed-up file that lies outside the folders that a restore may write to. */
  foreign(path: string): Failure
}

export interface FilePlacement {
  /** The paths to restore. None of them is inside another. */
  readonly roots: readonly Root[]
  /**
   * The files to restore, by their paths on the host. Except for the top-level paths, each file's parent directory is
   * listed too.
   */
  readonly tree: Tree
  /** Returns the path on the host for a path in the backup. */
  pathOf(stored: ByteString): ByteString | undefined
}

/**
 * Decides which paths on the host a restore replaces. Fails with `refused` if it would have to write through a symbolic
 * link. Links above the service's folders are allowed, such as /srv for /srv/photos.
 * @param contents the files by their paths in the backup. This map is emptied to save memory.
 */
export function planPlacement(contents: Tree, limits: Limits, host: Host): ResultAsync<FilePlacement, Failure> {
  return safeTry(async function* () {
    const above = directoriesAbove(contents, limits)
    const starts = yield* anchorPaths(contents, limits)
    const located = yield* locate(starts, limits, host)
    const byStored = new Map(located.map((root) => [root.stored, root]))
    function pathOf(stored: ByteString): ByteString | undefined {
      const root = byStored.get(innermost(stored, byStored) ?? '')
      return root && rebase(stored, root.stored, root.path)
    }

    const tree: Tree = new Map()
    for (const [stored, wanted] of collecting(contents)) {
      const path = pathOf(stored)!
      if (!tree.has(path)) tree.set(path, wanted)

      contents.delete(stored)
    }

    const journals = located.filter(({path}) => tree.get(path)?.type === 'file').flatMap((root) => journalsOf(root))
    const byPath = new Map([...journals, ...located].map((root) => [root.path, root]))
    const isOutermost = ({path}: Root): boolean => path === '/' || innermost(parentOf(path), byPath) === undefined
    const roots = [...byPath.values()].filter((root) => isOutermost(root))
    for (const [stored, wanted] of above) {
      const path = pathOf(stored)
      if (path !== undefined && !tree.has(path)) tree.set(path, wanted)
    }

    yield* addMissingParents(tree, new Set(roots.map(({path}) => path)))
    return ok({roots, tree, pathOf})
  })
}

/**
 * Removes the directories above the backed-up paths from the list of files to restore, and returns them. For example,
 * /srv is removed from a backup of /srv/photos.
 */
function directoriesAbove(contents: Tree, {allowed, backedUp}: Limits): Tree {
  const complete = new Set(backedUp)
  const parents = new Set(backedUp.flatMap((path) => [...upwardsFrom(parentOf(path))]))
  const above: Tree = new Map()
  for (const [path, wanted] of contents) {
    if (wanted.type !== 'directory') continue

    const isPassed = parents.has(path) && innermost(path, complete) === undefined
    if (!isPassed && innermost(path, allowed) !== undefined) continue

    above.set(path, wanted)
    contents.delete(path)
  }

  return above
}

/**
 * Returns the paths in a backup that need their own restore location: the top-level paths, and folders that have moved
 * since the backup. Everything else is restored inside its parent folder.
 */
function anchorPaths(contents: Tree, {allowed, foreign}: Limits): Result<ByteString[], Failure> {
  const nameOf = (path: ByteString): ByteString | undefined => {
    const folder = innermost(path, allowed)
    return folder && rebase(path, folder, allowed.get(folder)!)
  }

  const starts: ByteString[] = []
  for (const path of collecting(contents.keys())) {
    const parent = parentOf(path)
    const hasParent = path !== '/' && contents.get(parent)?.type === 'directory'
    if (hasParent && (!allowed.has(path) || nameOf(path) === rebase(path, parent, nameOf(parent) ?? ''))) continue
    if (nameOf(path) === undefined) return err(foreign(toText(path)))

    starts.push(path)
  }

  return ok(starts)
}

function locate(starts: readonly ByteString[], {allowed, links}: Limits, host: Host): ResultAsync<Root[], Failure> {
  const routes = starts.map((stored) => {
    const folder = innermost(stored, allowed)!
    const between = [...upwardsFrom(stored)].filter((path) => path !== stored && isWithin(path, folder)).reverse()
    return {stored, folder, between, top: allowed.get(folder)!}
  })
  const commands = routes.flatMap(({between, folder, top}) => [
    `resolve ${quote(parentOf(top))}`,
    ...between.map((path) => `kind ${quote(rebase(path, folder, top))}`),
  ])
  return safeTry(async function* () {
    const records = yield* queryScript(host, 'inspect the folders of the service', [FUNCTIONS, ...commands])
    const roots: Root[] = []
    for (const {between, folder, stored, top: topName} of routes) {
      const [parent = '', isUsable, ...kinds] = records.splice(0, 2 + between.length)
      if (!parent.startsWith('/')) return fail('task-failed', `cannot resolve the path ${toText(topName)}`)

      const top = rebase(topName, parentOf(topName), parent)
      if (!roots.some((root) => root.top === top)) {
        const above = {path: toText(parentOf(topName)), realPath: toText(parent)}
        yield* checkNotRedirected(above, links, host.programs, posix.basename(toText(top)))
      }

      const gap = kinds.findIndex((kind) => kind !== 'directory')
      // If a parent directory of the path no longer exists on the host, restore that directory too.
      const start = between[gap] ?? stored
      const name = rebase(start, folder, topName)
      const fileType = kinds[gap]
      if (gap >= 0 && fileType !== 'missing') {
        return err(obstacle(stored, `${toText(name)} is now a ${fileType} instead of a folder`))
      }

      roots.push({stored: start, name, path: rebase(start, folder, top), top, hasUsableParent: isUsable === 'yes'})
    }

    return ok(roots)
  })
}

/** Decides `hasUsableParent` again, for the `user` of a host. Fails like `runCommand`. */
export function rootsForUser(host: Host, roots: readonly Root[]): ResultAsync<Root[], Failure> {
  const commands = roots.map(({top}) => `resolve ${quote(parentOf(top))}`)
  return queryScript(host, 'inspect the folders of the service', [FUNCTIONS, ...commands]).map((records) =>
    roots.map((root, index) => ({...root, hasUsableParent: records[2 * index + 1] === 'yes'})),
  )
}

/** Returns the journal files next to an SQLite database that is restored as a single file. */
function journalsOf(root: Root): Root[] {
  const {name, path, stored, top} = root
  return JOURNAL_SUFFIXES.map((suffix) => ({
    ...root,
    stored: stored + suffix,
    name: name + suffix,
    path: path + suffix,
    top: top === path ? path + suffix : top,
  }))
}

/** Adds any missing parent directories to the list of files to restore. Fails if a file lies below a symbolic link. */
function addMissingParents(tree: Tree, roots: ReadonlySet<ByteString>): Result<void, Failure> {
  for (const path of collecting(tree.keys())) {
    if (roots.has(path)) continue

    const parent = parentOf(path)
    const type = tree.get(parent)?.type
    // This loop also visits the entries that it adds, so missing grandparent directories are added too.
    if (type === undefined) tree.set(parent, {type: 'directory', state: 'missing'})
    else if (type !== 'directory') return err(obstacle(path, `${toText(parent)} is not a folder in the backup`))
  }

  return ok()
}

function obstacle(path: ByteString, reason: string): Failure {
  return failure('refused', `cannot restore ${toText(path)} in place: ${reason}`, {
    hint: 'Restore to another folder with --to DIR',
  })
}
