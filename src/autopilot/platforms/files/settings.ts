import * as z from 'zod/mini'
import {described, optional} from '../../../domain/described.js'
import {fail} from '../../../domain/failure.js'
import {CONSISTENCIES, ENGINE_NAMES} from '../../core/settings/database.js'
import {hostName, path, port, secretKeys, sshAddress, text} from '../../core/settings/fields.js'
import type {Fields, Missing} from '../service-kind.js'
import type {ServiceFiles} from './kind.js'
import {listedPaths, restorablePaths} from './paths.js'

const database = z.strictObject({
  engine: described(z.enum(ENGINE_NAMES), 'The database engine. `mysql` includes MariaDB.'),
  path: optional(
    path,
    'Data directory or file of the database on the host of the service. Set either `path` or `server`.',
  ),
  server: optional(hostName, 'Host name of a PostgreSQL, MariaDB or MySQL server that is dumped through the network.'),
  port: optional(port, 'Port of the `server`. Default: the standard port of the engine.'),
  user: optional(
    text,
    'Database user that creates the dump. Default: the user that is configured in the database container.',
  ),
  ...secretKeys('password', 'Password of the database user.'),
  run_as: optional(
    z.string().check(z.regex(/^(?:\d+:\d+|\w[\w.-]*)$/)),
    'Account of a server that runs without a container, as a user name or `UID:GID`. A restore loads the dump as this account, which then owns the data directory. Default: `postgres` or `mysql`.',
  ),
  database: optional(text, 'Name of a single database to dump from the `server`. Default: all databases.'),
  image: optional(
    z.string().check(z.regex(/^\w[\w./:@-]*$/)),
    'Docker image with the client programs that dump the database `server` and test the dump, such as `postgres:17`. Default: the programs installed on the host. With `path`, a restore loads the dump with this image if the server runs in a container that is not part of a Docker service.',
  ),
})
export type RawDatabase = z.infer<typeof database>

/** The config keys for services whose backups consist of files on a host. */
export const fileSettings = {
  host: optional(
    sshAddress,
    'Host on which the service runs, such as `root@pve1`. With `sudo://ops@apps`, everything there runs as root through sudo. The autopilot must be able to log in to the host over SSH without a password. Default: this machine.',
  ),
  pre: optional(
    text,
    'Hook: a shell command or script to run before the backup, for example to export data. If the `pre` command fails, no backup is stored.',
  ),
  post: optional(text, 'Hook: a shell command or script to run after the backup, even if the backup failed.'),
  backup_paths: optional(
    z.array(path),
    'Folders and files to include in the backup. The service types `generic` and `systemd` require `backup_paths` unless `backup` is `false`.',
  ),
  moved_paths: optional(
    z.record(path, path),
    'Former paths of the folders in `backup_paths`, as `OLD: NEW`. Earlier backups are restored to the new paths. Set it after you move or rename a folder. `recover` sets this key when it moves a folder.',
  ),
  sqlite: optional(
    z.string().check(z.regex(/^[\w.-]+$/)),
    'File name of an SQLite database that must be among the backed-up files, such as `db.sqlite3`. If the file is missing, the backup fails. SQLite databases are detected and copied safely even if you do not set this key.',
  ),
  databases: optional(
    z.array(database),
    'Databases to back up that are not detected automatically, such as a server on another host. Also use this list to give a login to a detected database.',
  ),
  consistency: optional(
    z.enum(CONSISTENCIES),
    'How to get a consistent copy of a database that cannot be dumped, or of other files that keep changing: `pause` or `stop` the containers or systemd unit while the files are copied. A service without a known database is paused or stopped while all of its files are read.',
  ),
  exclude: optional(
    z.array(text),
    'Files to ignore or skip in the backup, as name patterns such as `*.tmp` or as absolute paths.',
  ),
  allowed_link_targets: optional(
    z.array(path),
    'Targets of your own symbolic links in folders that a container can write to, as real paths. Folders inside a target are allowed too. Backups and restores follow no other such link to a place where that container cannot write.',
  ),
  volatile: optional(
    z.array(text),
    'Folders whose contents routinely come and go, as name patterns such as `inbox`, as absolute paths, or as a Compose service and mount point such as `redis:/data`. Patterns follow the rules of `exclude`. The autopilot backs up these folders, but does not report files that disappear from them.',
  ),
}

/** Reports the `backup_paths` setting as missing if a service has backups enabled but lists no paths or databases. */
export function missingPaths({backup, backup_paths: paths, databases}: Fields): readonly Missing[] {
  const isListed = [paths, databases].some((list) => Array.isArray(list) && list.length > 0)
  return backup === false || isListed ? [] : [{path: ['backup_paths'], remedy: 'list the folders to back up'}]
}

/** Determines the files to back up for service types that simply use the `backup_paths` setting. */
export const listedFiles: ServiceFiles = {
  paths: async (service, programs, onRedirected) =>
    service.paths.length === 0 && service.databases === undefined
      ? fail('config-invalid', `${service.name} has no backup_paths`, {
          hint: 'List the folders to back up under backup_paths',
        })
      : listedPaths(service, programs, onRedirected),
  // A restore does not require the paths to exist, because it recreates deleted folders.
  restorable: async (service, programs) => restorablePaths(service.paths, service, programs),
}
