import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {commonTree} from '../../backup/changes/paths.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Component} from '../../core/settings/component.js'
import {findShareAdvice} from './share-advice.js'

/** With more unreadable paths than this below one backed-up path, their common folder is reported instead. */
const MAX_PATHS = 5

/** The files and folders that a backup had to skip: the reason, such as `permission denied`, by path. */
type Unreadable = ReadonlyMap<string, string>

/** Says how an unreadable file becomes readable. */
type Advise = (file: string) => string

/** Returns the advice for the unreadable files below the backed-up paths. Asks the host only if there are any. */
export async function unreadableAdvice(
  unreadable: Unreadable,
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Advise> {
  const ofShare = unreadable.size === 0 ? undefined : await findShareAdvice(paths, host, programs)
  return (file) => {
    const isDenied = /permission denied/i.test(unreadable.get(file) ?? '')
    return (isDenied ? ofShare?.(file) : undefined) ?? 'Make it readable for the user that makes the backup'
  }
}

/**
 * Fails with `task-failed` if a backup without the unreadable files is useless: none of its paths could be read, or a
 * file that was generated for it, such as a database dump.
 */
export function checkReadable(
  service: string,
  unreadable: Unreadable,
  {paths, stagingFolder}: {readonly paths: readonly string[]; readonly stagingFolder: string},
  advise: Advise,
): Result<void, Failure> {
  const isEmpty = paths.every((root) => unreadable.has(root))
  for (const [file, reason] of unreadable) {
    if (isEmpty || isWithin(file, stagingFolder) || !paths.some((root) => isWithin(file, root))) {
      return fail('task-failed', `cannot back up ${service}: cannot read ${file} (${reason})`, {hint: advise(file)})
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
  advise: Advise,
): Component[] {
  const remedyFor = (file: string): string => `${advise(file)}, or add its path to exclude`
  const result = new Map(components.map((component) => [component.name, component]))
  const sorted = [...unreadable.keys()].sort()
  for (const root of paths) {
    const files = sorted.filter((file) => isWithin(file, root))
    const first = files[0]
    if (first !== undefined && files.length > MAX_PATHS) {
      const name = commonTree(files)
      const problem = `cannot read ${files.length} files or folders in it, such as ${first} (${unreadable.get(first)})`
      result.set(name, {...(result.get(name) ?? {name, leftOut: problem}), problem, remedy: remedyFor(first)})
      continue
    }

    for (const name of files) {
      const reason = unreadable.get(name)
      const problem = `cannot read ${name} (${reason})`
      result.set(name, {
        ...result.get(name),
        name,
        leftOut: `it cannot be read (${reason})`,
        problem,
        remedy: remedyFor(name),
      })
    }
  }

  return [...result.values()]
}
