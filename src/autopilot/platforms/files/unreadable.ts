import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {commonTree} from '../../backup/changes/paths.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'

/** With more unreadable paths than this below one backed-up path, their common folder is reported instead. */
const MAX_PATHS = 5
const REMEDY = 'Make it readable for the user that makes the backup, or add its path to exclude'

/** The files and folders that a backup had to skip: the reason, such as `permission denied`, by path. */
type Unreadable = ReadonlyMap<string, string>

/**
 * Fails with `task-failed` if a backup without the unreadable files is useless: none of its paths could be read, or a
 * file that was generated for it, such as a database dump.
 */
export function checkReadable(
  service: string,
  unreadable: Unreadable,
  {paths, stagingFolder}: {readonly paths: readonly string[]; readonly stagingFolder: string},
): Result<void, Failure> {
  const isEmpty = paths.every((root) => unreadable.has(root))
  for (const [file, reason] of unreadable) {
    if (isEmpty || isWithin(file, stagingFolder) || !paths.some((root) => isWithin(file, root))) {
      return fail('task-failed', `cannot back up ${service}: cannot read ${file} (${reason})`, {
        hint: 'Make it readable for the user that makes the backup',
      })
    }
  }

  return ok()
}

/**
 * Adds a problem for each unreadable path to the components of a backup. The path is also marked as left out, so that
 * a restore in place does not move it aside.
 */
export function withUnreadable(
  components: readonly Component[],
  unreadable: Unreadable,
  paths: readonly string[],
): Component[] {
  const result = new Map(components.map((component) => [component.name, component]))
  const sorted = [...unreadable.keys()].sort()
  for (const root of paths) {
    const files = sorted.filter((file) => isWithin(file, root))
    const first = files[0]
    if (first !== undefined && files.length > MAX_PATHS) {
      const name = commonTree(files)
      const problem = `cannot read ${files.length} files or folders in it, such as ${first} (${unreadable.get(first)})`
      result.set(name, {...(result.get(name) ?? {name, leftOut: problem}), problem, remedy: REMEDY})
      continue
    }

    for (const name of files) {
      const reason = unreadable.get(name)
      const problem = `cannot read ${name} (${reason})`
      result.set(name, {...result.get(name), name, leftOut: `it cannot be read (${reason})`, problem, remedy: REMEDY})
    }
  }

  return [...result.values()]
}
