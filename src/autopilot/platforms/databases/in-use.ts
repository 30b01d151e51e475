import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import {checkLinks, findDatabases, type Search} from './detect.js'
import {titleOf, type Titled} from './list.js'
import {Shell} from './shell.js'

/**
 * Shell script that prints the inodes of all files that other processes have open. It uses inodes because paths differ
 * inside containers. The timeout guards against hanging network mounts.
 */
const OPEN_FILES = String.raw`{
  timeout 20 find -L /proc/[0-9]*/fd -maxdepth 1 -printf '%D:%i %p\n'
  timeout 20 find -L /proc/[0-9]*/cwd -maxdepth 0 -printf '%D:%i %p\n'
} 2>/dev/null | grep -v " /proc/$PPID/"; true`
/**
 * Shell script that reads paths from stdin. It prints the inode of each path, and of everything below it. InfluxDB, for
 * example, has open files only in subfolders.
 */
const INODES = String.raw`xargs -0 sh -c 'for path; do find -H "$path" -printf "%D:%i\n"; echo next; done' sh`

/**
 * Looks for databases among the files to restore, and fails with `refused` if a process has one open. That process
 * would keep using the old files after the restore.
 * @param directories known database directories, which are checked even if their contents no longer look like a
 * database
 */
export function checkNotInUse(
  search: Search,
  programs: Programs,
  directories: readonly string[] = [],
): ResultAsync<void, Failure> {
  const host = new Shell(programs, search.host, undefined)
  const known = directories.map((path) => ({name: path, path}))
  return checkLinks(directories, search, programs)
    .andThen(() => findDatabases(search, programs))
    .andThen((found) => checkClosed([...known, ...found], host))
}

/** Fails with `refused` if a process has one of these databases open. */
export function checkClosed(databases: readonly Titled[], host: Shell): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (databases.length === 0) return ok()

    const open = [...(yield* host.run(OPEN_FILES)).matchAll(/^(\S+) \/proc\/(\d+)\//gm)]
    const users = new Map(open.map(([, inode, pid]) => [inode, pid]))
    const inodes = (yield* host.run(INODES, {input: databases.map(({name}) => `${name}\0`).join('')})).split('next\n')
    for (const [index, database] of databases.entries()) {
      const [pid] = compact((inodes[index] ?? '').split('\n').map((inode) => users.get(inode)))
      if (pid === undefined) continue
      return fail('refused', `${titleOf(database)} is in use by process ${pid}`, {
        hint: prose`Stop the application, and run the same command again. To stop it without an alert: ${homelab`autopilot stop SERVICE`}`,
      })
    }

    return ok()
  })
}
