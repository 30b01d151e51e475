import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result, ResultAsync} from 'neverthrow'
import {freeBytes} from '../../config/process/disk-space.js'
import {readTextBytes} from '../../config/read-text.js'
import {renameWhenClosed, replaceFile} from '../../config/replace-file.js'
import {fail, type Failure} from '../../domain/failure.js'
import {LIMITS} from '../../domain/limits.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {textTooLarge} from '../../domain/text/decode.js'
import type {LocalArchive} from '../../services/backup/download.js'
import {unreadable} from '../../services/file/hashed-source.js'
import {checkUnused, unwritable} from './download.js'

const PRIVATE = 0o600
/** Windows has no `O_NOFOLLOW`, but creating a link needs a privilege there. */
const NO_FOLLOW = fs.constants.O_NOFOLLOW ?? 0
const OPEN_PARTIAL = fs.constants.O_CREAT | fs.constants.O_RDWR | NO_FOLLOW

/**
 * Reads `ARCHIVE.notes`, the file in which Proxmox VE also keeps the notes. Returns undefined if there is none. Fails
 * with `refused` for a link: the folder may come from a stranger, and an upload shows the notes to the server's users.
 */
export function readNotes(archive: string): Result<string | undefined, Failure> {
  const file = `${archive}.notes`
  try {
    const stats = fs.lstatSync(file, {throwIfNoEntry: false})
    if (stats === undefined) return ok(undefined)
    if (!stats.isFile()) {
      return fail('refused', `${file} is a link, or not a regular file`, {
        hint: 'Delete it, or replace it with a text file',
      })
    }

    const descriptor = fs.openSync(file, fs.constants.O_RDONLY | NO_FOLLOW)
    try {
      const bytes = readTextBytes(descriptor)
      return bytes.length > LIMITS.textBytes ? err(textTooLarge(file)) : ok(bytes.toString())
    } finally {
      fs.closeSync(descriptor)
    }
  } catch (error) {
    return err(unreadable(file, error))
  }
}

/**
 * Inspects the target of a download, without changing anything. Unfinished data is kept in `FILE.part`. Errors of the
 * file system are `usage` or `no-capacity`. Call `close` in the end.
 * @param file absolute path; its folder is created by the first write
 */
export function localArchive(file: string): Result<LocalArchive & {close(): void}, Failure> {
  const partial = `${file}.part`
  const attempt = <T>(work: () => T) => Result.fromThrowable(work, (error) => unwritable(file, error))()
  let descriptor: number | undefined
  const opened = (): number => (descriptor ??= openPartial(partial))
  function close(): void {
    if (descriptor !== undefined) fs.closeSync(descriptor)

    descriptor = undefined
  }

  const exists = checkUnused(file).isErr()
  const stored = exists ? file : partial
  const size = attempt(() => fs.statSync(stored, {throwIfNoEntry: false})?.size ?? 0)
  return Result.combine([size, readNotes(file)]).map(([storedBytes, notes]) => ({
    path: file,
    exists,
    storedBytes,
    notes,
    freeBytes: freeBytesAt(path.dirname(file)),
    close,
    readStored: ResultAsync.fromThrowable(
      async (onData: (bytes: Uint8Array) => void) => {
        for await (const bytes of fs.createReadStream(stored, {end: storedBytes - 1})) onData(bytes as Buffer)
      },
      (error) => unreadable(stored, error),
    ),
    // With positions, two downloads at the same time write the same file instead of mixing their data.
    write: (bytes, position) =>
      attempt(() => {
        for (let done = 0; done < bytes.length;) {
          done += fs.writeSync(opened(), bytes, done, bytes.length - done, position + done)
        }
      }),
    writeNotes: (text) => attempt(() => replaceFile(`${file}.notes`, text, String(process.pid))),
    commit: () =>
      attempt(() => {
        fs.fsyncSync(opened())
        const {nlink} = fs.fstatSync(opened())
        close()
        if (nlink === 0) throw new Error(`${partial} was deleted during the download`)
      })
        .andThen(() => checkUnused(file))
        .andThen(() => attempt(() => renameWhenClosed(partial, file))),
    discard: () =>
      attempt(() => {
        close()
        fs.rmSync(partial, {force: true})
      }),
  }))
}

/** @throws for an existing file that another user could read, as they may have put it into a folder such as /tmp */
function openPartial(partial: string): number {
  const folder = path.dirname(partial)
  fs.mkdirSync(folder, {recursive: true})
  const isNew = !fs.existsSync(partial)
  const descriptor = fs.openSync(partial, OPEN_PARTIAL | (isNew ? fs.constants.O_EXCL : 0), PRIVATE)
  const {nlink, uid} = fs.fstatSync(descriptor)
  // On Windows, shares and FAT, all files have the same owner as their folder.
  const isOwn = uid === process.getuid?.() || uid === fs.statSync(folder).uid
  if (!isNew && (!isOwn || nlink > 1)) {
    fs.closeSync(descriptor)
    throw new Error(`${partial} is a link, or belongs to another user`)
  }

  ignoreFailure(Result.fromThrowable(fs.fchmodSync)(descriptor, PRIVATE), 'some file systems have no permissions')
  return descriptor
}

/** The folder may not exist yet. */
function freeBytesAt(folder: string): number | undefined {
  const parent = path.dirname(folder)
  return fs.existsSync(folder) || parent === folder ? freeBytes(folder) : freeBytesAt(parent)
}
