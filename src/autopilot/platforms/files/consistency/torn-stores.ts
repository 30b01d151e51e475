/** Finds the stores whose files in a backup may be of different instants. */

import type {ListedFile} from '../../../core/drivers/payload.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {TORN_STORE} from '../../../core/settings/stored-messages.js'
import {browserProfileOf, findStores, storeOf} from '../../../core/stores.js'
import {stateOf} from '../file-set/file-set.js'
import type {PathProblem} from '../kind.js'
import {changedPaths, hasOnlyGrown, type LiveFiles} from './changes.js'

const JOURNAL = /-(?:journal|wal)$/

/** The listings around a read, and the paths that were read and changed between them. */
export interface ChangedRead {
  readonly before: LiveFiles
  readonly after: LiveFiles
  readonly paths: readonly ByteString[]
}

/**
 * Returns a problem for each store in which a file was replaced, rewritten or deleted during a read. A file with an
 * SQLite journal counts as a store too, because an encrypted database is recognized in no other way.
 */
export function tornStores({after, before, paths}: ChangedRead): PathProblem[] {
  const rewritten = paths.filter((path) => !hasOnlyGrown(before.get(path), after.get(path)))
  if (rewritten.length === 0) return []

  const files = [...before.values(), ...after.values()]
  const stores = findStores(files.map((file) => ({path: file.path, type: typeOf(file)})))
  const problems: PathProblem[] = []
  for (const [folder, changed] of Map.groupBy(rewritten, (path) => storeOf(path, stores))) {
    if (folder === undefined) {
      const hasJournal = (path: ByteString) =>
        [before, after].some((all) => all.has(`${path}-wal`) || all.has(`${path}-journal`))
      const databases = changed.filter(
        (path) => before.has(path) && after.has(path) && !JOURNAL.test(path) && hasJournal(path),
      )
      problems.push(...databases.map((path) => tornProblem(toText(path), 'SQLite database')))
      continue
    }

    // A store that has only deleted files has tidied up, whatever has changed beside it.
    const {title, toleratesChanges} = stores.get(folder)!
    const isBusy = changedPaths(before, after, (path) => storeOf(path, stores) === folder).length > 0
    if (isBusy && !toleratesChanges) problems.push(tornProblem(toText(folder), title))
  }

  return problems
}

function typeOf(file: ListedFile): string {
  return file.fingerprint !== undefined && stateOf(file).isDirectory ? 'directory' : 'file'
}

function tornProblem(path: string, title: string): PathProblem {
  const profile = browserProfileOf(path)
  return {
    path,
    problem: `the ${title} ${TORN_STORE}`,
    remedy:
      profile === undefined
        ? 'Pause or stop its program during backups, with the consistency setting or with pre and post hooks'
        : `If you can do without this browser profile, add ${profile} to volatile. Otherwise close the browser during backups`,
  }
}
