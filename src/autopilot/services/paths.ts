import {ok} from 'neverthrow'
import * as z from 'zod/mini'
import {fail} from '../../domain/failure.js'
import {optional} from '../../domain/described.js'
import {path, sshAddress, text} from '../settings/fields.js'
import type {ServiceFiles} from '../sources/kind.js'
import {checkPaths, withLinkTargets} from '../sources/paths.js'
import type {Fields, Missing} from './kind.js'

/** Settings of services whose files are on a host. */
export const fileSettings = {
  host: optional(
    sshAddress,
    'Host on which the service runs, such as `root@pve1`. The autopilot must be able to log in to the host over SSH without a password. Default: this machine.',
  ),
  pre: optional(
    text,
    'Shell command to run before the backup, for example to dump a database. If the `pre` command fails, no backup is stored.',
  ),
  post: optional(text, 'Shell command to run after the backup, even if the backup failed.'),
  backup_paths: optional(
    z.array(path),
    'Folders and files to back up. The service types `generic` and `systemd` require `backup_paths` unless `backup` is `false`.',
  ),
  sqlite: optional(
    z.string().check(z.regex(/^[\w.-]+$/)),
    'File name of an SQLite database among the backed-up files, such as `db.sqlite3`. The autopilot uses `sqlite3` to copy the database safely while it is in use.',
  ),
  exclude: optional(
    z.array(text),
    'Files to exclude from the backup, as name patterns such as `*.tmp` or as absolute paths.',
  ),
  volatile: optional(
    z.array(text),
    'Folders whose contents routinely come and go, as name patterns such as `inbox` or as absolute paths. The autopilot backs up these folders, but does not report files that disappear from them.',
  ),
}

/** Returns a problem if a service has no `backup_paths` although it is backed up. */
export function missingPaths({backup, backup_paths: paths}: Fields): readonly Missing[] {
  const isListed = Array.isArray(paths) && paths.length > 0
  return backup === false || isListed ? [] : [{path: ['backup_paths'], remedy: 'list the folders to back up'}]
}

/** The files of services whose `backup_paths` are in the config file. */
export const listedFiles: ServiceFiles = {
  paths: async (service, programs) =>
    service.paths.length === 0
      ? fail('config-invalid', `${service.name} has no backup_paths`, {hint: 'List the folders to back up'})
      : checkPaths(service, service.paths, programs),
  // A folder that is gone is created again.
  restorable: async ({host, paths}, programs) => ok(await withLinkTargets(paths, host, programs)),
}
