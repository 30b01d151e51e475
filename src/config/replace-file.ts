import fs from 'node:fs'
import os from 'node:os'

type Access = Pick<fs.Stats, 'mode'> & Partial<Pick<fs.Stats, 'gid' | 'uid'>>

const RETRY_MS = 50
/** Five seconds in all, which is less than the age at which a file lock counts as abandoned. */
const RETRIES = 100

/**
 * Replaces a file atomically, with mode 0600. Devices and pipes are written directly.
 * @param unique for the name of the temporary file
 * @param access another owner and mode; ignored if this user may not set that owner
 * @throws errors of the file system
 */
export function replaceFile(file: string, text: Uint8Array | string, unique: string, access?: Access): void {
  const existing = fs.statSync(file, {throwIfNoEntry: false})
  if (existing !== undefined && !existing.isFile() && !existing.isDirectory()) {
    fs.writeFileSync(file, text)
    return
  }

  const temporary = `${file}.${unique}.tmp`
  const descriptor = fs.openSync(temporary, 'wx', 0o600)
  try {
    fs.writeFileSync(descriptor, text)
    if (access !== undefined) setAccess(descriptor, access)

    fs.fsyncSync(descriptor)
    renameWhenClosed(temporary, file)
  } catch (error) {
    fs.rmSync(temporary, {force: true})
    throw error
  } finally {
    fs.closeSync(descriptor)
  }
}

/** True if the error may mean that another program has the file open. Only Windows refuses to replace such a file. */
export function mayBeInUse(error: unknown): boolean {
  const {code = '', syscall} = error as NodeJS.ErrnoException
  return os.platform() === 'win32' && syscall === 'rename' && ['EACCES', 'EBUSY', 'EPERM'].includes(code)
}

/** Renames a file. On Windows, waits for readers such as a virus scanner, a sync client or another homelab command. */
export function renameWhenClosed(from: string, to: string): void {
  for (let retry = 0; ; retry++) {
    try {
      return fs.renameSync(from, to)
    } catch (error) {
      if (retry === RETRIES || !mayBeInUse(error)) throw error

      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS)
    }
  }
}

function setAccess(descriptor: number, {gid, mode, uid}: Access): void {
  try {
    if (uid !== undefined && gid !== undefined) fs.fchownSync(descriptor, uid, gid)

    fs.fchmodSync(descriptor, mode)
  } catch {
    // The file stays private, because the mode was meant for another owner or group.
  }
}
