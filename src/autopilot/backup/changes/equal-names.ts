/** Tells apart the files that have equal names in a lossy file list, by their number, contents, sizes and times. */

import {posix} from 'node:path'
import {isLossy, lossyForms} from '../../core/programs/file-names.js'
import type {FileEntry} from '../../core/state/catalog-records.js'

/** Starts the name of a file that shares its listed name with others. */
const NUMBER = /(?<=\/)\uFFFD#\d+#/g
/** What two files must share besides their name, strictest first. */
const LIKENESSES: readonly ((file: FileEntry) => string)[] = [
  ({modifiedAt, sha256, sizeBytes}) => `${sizeBytes} ${modifiedAt} ${sha256}`,
  ({modifiedAt, sizeBytes}) => `${sizeBytes} ${modifiedAt}`,
  () => '',
]

/** Pairs files with the candidates that may be the same file, because one of the two names is a lossy form of the other. */
export function pairByName<T extends FileEntry>(
  files: readonly FileEntry[],
  candidates: readonly T[],
): Map<FileEntry, T> {
  const pairs = new Map<FileEntry, T>()
  const free = new Set(candidates)
  for (const likeness of LIKENESSES) {
    const keysOf = (file: FileEntry, kinds: readonly boolean[]): string[] =>
      kinds.flatMap((kind) => lossyForms(file.path).map((form) => `${kind} ${likeness(file)} ${form}`))
    const waiting = new Map<string, T[]>()
    for (const candidate of [...free].reverse()) {
      for (const key of keysOf(candidate, [isLossy(candidate.path)])) waiting.getOrInsert(key, []).push(candidate)
    }

    for (const file of files) {
      // Two exact names that differ are two files.
      for (const key of keysOf(file, isLossy(file.path) ? [true, false] : [true])) {
        const queue = waiting.get(key) ?? []
        while (!pairs.has(file) && queue.length > 0) {
          const candidate = queue.pop()!
          if (free.delete(candidate)) pairs.set(file, candidate)
        }
      }
    }
  }

  return pairs
}

/** Gives each file whose name is not plain a path of its own, which is the same in all lists that are compared. */
export class EqualNames {
  /** The files as they were first listed, by the path that they got. */
  readonly #known = new Map<string, FileEntry & {readonly ownPath: string}>()

  /** @param files all such files of one list */
  rename(files: readonly FileEntry[]): FileEntry[] {
    const exact = new Set(files.map(({path}) => path).filter((path) => !isLossy(path)))
    const pairs = pairByName(
      files.filter(({path}) => !exact.has(path) || !this.#known.has(path)),
      [...this.#known.values()].filter(({ownPath}) => !exact.has(ownPath)),
    )
    // A deleted file must stay beside its neighbors, or its folder would seem to have lost everything.
    const folders = new Map([...pairs].map(([file, {ownPath}]) => [posix.dirname(file.path), posix.dirname(ownPath)]))
    const byName = Map.groupBy(files, ({path}) => path)
    return files.map((file) => {
      const {path} = file
      const paired = pairs.get(file)?.ownPath
      if (paired !== undefined || (exact.has(path) && this.#known.has(path))) return {...file, path: paired ?? path}

      const folder = (exact.has(path) ? undefined : folders.get(posix.dirname(path))) ?? posix.dirname(path)
      const named = (prefix: string): string => `${folder === '/' ? '' : folder}/${prefix}${posix.basename(path)}`
      const isShared = !exact.has(path) && (byName.get(path)!.length > 1 || this.#known.has(named('')))
      const ownPath = named(isShared ? `\uFFFD#${this.#known.size}#` : '')
      this.#known.set(ownPath, {...file, ownPath})
      return {...file, path: ownPath}
    })
  }
}

/** True if `EqualNames` has numbered a path. restic cannot say which of those files has changed. */
export function isNumbered(path: string): boolean {
  return path.includes('/\uFFFD#')
}

/** Removes the numbers of `EqualNames` from a text for users. */
export function withoutNumber(text: string): string {
  return text.replaceAll(NUMBER, '')
}
