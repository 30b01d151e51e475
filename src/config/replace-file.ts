import fs from 'node:fs'

type Access = Pick<fs.Stats, 'gid' | 'mode' | 'uid'>

/**
 * Replaces a file atomically, with mode 0600. Devices and pipes are written directly.
 * @param unique for the name of the temporary file
 * @param access another owner and mode; ignored if this user may not set that owner
 * @throws errors of the file system
 */
export function replaceFile(file: string, text: string, unique: string, access?: Access): void {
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
    fs.renameSync(temporary, file)
  } catch (error) {
    fs.rmSync(temporary, {force: true})
    throw error
  } finally {
    fs.closeSync(descriptor)
  }
}

function setAccess(descriptor: number, {gid, mode, uid}: Access): void {
  try {
    fs.fchownSync(descriptor, uid, gid)
    fs.fchmodSync(descriptor, mode)
  } catch {
    // The file stays private, because the mode was meant for another owner or group.
  }
}
