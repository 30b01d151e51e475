import fs from 'node:fs'
import path from 'node:path'
import {LIMITS} from '../domain/limits.js'
import {runOn} from '../domain/text/advice.js'
import type {ConfigProblem} from './problem.js'

/**
 * Problems that would let another user change which commands run or where credentials are sent. The private group of
 * the owner, with the same ID, may write.
 * @param uid undefined on systems without user IDs
 */
export function guardFile(file: string, uid: number | undefined): ConfigProblem[] {
  const stats = fs.statSync(file)
  if (!stats.isFile()) return [{file, message: 'is not a file', remedy: 'remove it'}]
  return [...guardOwner(file, stats, uid), ...guardFolder(path.dirname(fs.realpathSync(file)), uid)]
}

/**
 * Checks a project file that may be untrusted, e.g. in a cloned repository. It could link to an endless device, or keep
 * the parser busy for minutes.
 */
export function guardProjectFile(file: string): ConfigProblem[] {
  const stats = fs.statSync(file)
  if (!stats.isFile()) return [{file, message: 'is not a file', remedy: 'remove it'}]
  return stats.size > LIMITS.projectFileBytes
    ? [{file, message: 'is larger than 64 KiB', remedy: 'shorten it, or use --no-project'}]
    : []
}

/** Like `guardFile`, for a folder. A folder that does not exist is fine. */
export function guardFolder(folder: string, uid: number | undefined): ConfigProblem[] {
  const stats = fs.statSync(folder, {throwIfNoEntry: false})
  return stats === undefined ? [] : guardOwner(folder, stats, uid)
}

/** Like `guardFile`, but a file with a secret must not be readable by others either. */
export function guardSecretFile(file: string, uid: number | undefined): ConfigProblem[] {
  if (uid === undefined || (fs.statSync(file).mode & 0o077) === 0) return []
  return [
    {
      file,
      message: 'contains a secret and is readable by other users',
      remedy: runOn('this-computer')`chmod 600 ${file}`,
    },
  ]
}

function guardOwner(file: string, {gid, mode, uid: owner}: fs.Stats, uid: number | undefined): ConfigProblem[] {
  if (uid === undefined) return []
  if (owner !== uid && owner !== 0) {
    return [
      {
        file,
        message: 'belongs to another user',
        remedy: 'remove the file, or set HOMELAB_CONFIG_DIR to another folder',
      },
    ]
  }

  const others = (mode & 0o002) !== 0 || ((mode & 0o020) !== 0 && gid !== owner)
  // In a folder with the sticky bit, such as /tmp, users cannot replace files of others.
  return others && (mode & 0o1000) === 0
    ? [{file, message: 'is writable by other users', remedy: runOn('this-computer')`chmod go-w ${file}`}]
    : []
}
