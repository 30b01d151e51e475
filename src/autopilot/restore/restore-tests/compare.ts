import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {setImmediate} from 'node:timers/promises'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {fsPath, isLossy} from '../../core/programs/file-names.js'
import {pacedCollection} from '../../core/programs/garbage.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {tryFiles} from '../../platforms/files/unpack.js'

/**
 * The file types that a restore test compares. Other types, such as sockets, may be listed in a backup but are not
 * restored.
 */
export const COMPARED_TYPES: ReadonlySet<string> = new Set(['directory', 'file', 'link', 'symlink'])

/** A file up to this size is read in a single call, because setting up a stream would take longer than reading it. */
const SMALL_FILE_BYTES = 2 ** 16
/** Yield to the event loop after this many files, because small files are compared synchronously. */
const FILES_PER_TURN = 200

/**
 * Compares restored files with the file list of their backup: by checksum if the list has one, otherwise by size. Returns the
 * number of regular files. Fails with `check-failed` at the first difference.
 */
export function compareFiles(entries: readonly FileEntry[], folder: string): ResultAsync<number, Failure> {
  // If the backed-up paths overlap, the archive contains some files twice. Compare only the later entry, because it
  // overwrites the earlier one.
  const latest = new Map([...COMPARED_TYPES].map((type) => [type, new Map<string, FileEntry>()]))
  for (const entry of entries) {
    if (!isLossy(entry.path)) latest.get(entry.type)?.set(entry.path, entry)
  }

  return safeTry(async function* () {
    const collect = pacedCollection()
    let count = 0
    for (const entry of entries) {
      if (latest.get(entry.type)?.get(entry.path) !== entry) continue
      if (++count % FILES_PER_TURN === 0) await setImmediate()

      collect()
      const missingOrDifferent = yield* tryFiles(`read ${entry.path}`, () => differenceOf(entry, folder))
      if (missingOrDifferent !== undefined) {
        return fail('check-failed', `${entry.path} is ${missingOrDifferent} in the restored files`)
      }
    }

    return ok(latest.get('file')?.size ?? 0)
  })
}

async function differenceOf(entry: FileEntry, folder: string): Promise<'different' | 'missing' | undefined> {
  // Normalize the path first, so that `..` in a file name cannot point outside the test folder.
  const file = path.resolve(folder, `.${path.resolve('/', entry.path)}`)
  const stats = fs.lstatSync(fsPath(file), {throwIfNoEntry: false})
  if (stats === undefined) return 'missing'
  // A restored symbolic link may point outside the test folder. A file that is found that way does not count as
  // restored.
  if (file !== folder && !isWithin(fs.realpathSync.native(fsPath(path.dirname(file))), folder)) return 'missing'
  if (entry.type !== 'file') return undefined
  if (!stats.isFile() || stats.size !== (entry.sizeBytes ?? stats.size)) return 'different'
  if (entry.sha256 === undefined) return undefined

  const hash = createHash('sha256')
  if (stats.size <= SMALL_FILE_BYTES) hash.update(fs.readFileSync(fsPath(file)))
  else for await (const piece of fs.createReadStream(fsPath(file))) hash.update(piece as Buffer)
  return hash.digest('hex') === entry.sha256 ? undefined : 'different'
}
