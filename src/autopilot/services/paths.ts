import {err, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Programs, RemoteHost} from '../programs/program.js'
import {optional} from '../../domain/described.js'
import {path, sshAddress, text} from '../settings/fields.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {Fields, Missing, ServiceFiles} from './kind.js'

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
}

/** Returns a problem if a service has no `backup_paths` although it is backed up. */
export function missingPaths({backup, backup_paths: paths}: Fields): readonly Missing[] {
  const isListed = Array.isArray(paths) && paths.length > 0
  return backup === false || isListed ? [] : [{path: ['backup_paths'], remedy: 'list the folders to back up'}]
}

const LOCATE = `for file; do
if [ ! -e "$file" ]; then printf 'missing %s\\n' "$file"
elif [ -L "$file" ]; then printf 'target %s\\n' "$(readlink -f -- "$file")"; fi
done`

/** Returns which paths do not exist on a host, and where symbolic links among them lead to. */
export async function locate(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<{readonly missing: readonly string[]; readonly targets: readonly string[]}, Failure>> {
  return (await programs.run({command: 'sh', args: ['-c', LOCATE, 'sh', ...paths], host})).map((text) => {
    const after = (mark: string): string[] =>
      text.split('\n').flatMap((line) => (line.startsWith(mark) ? line.slice(mark.length) : []))
    return {missing: after('missing '), targets: after('target ')}
  })
}

/** Returns the paths together with the targets of symbolic links among them. Fails if some do not exist. */
export async function checkPaths(
  {host, name}: ServiceSettings,
  paths: readonly string[],
  programs: Programs,
): Promise<Result<readonly string[], Failure>> {
  return (await locate(paths, host, programs)).andThen(({missing, targets}) =>
    missing.length === 0
      ? ok([...new Set([...paths, ...targets])])
      : err(
          failure('not-found', `cannot back up ${name}: ${missing.join(', ')} not found`, {
            hint: 'Check whether its disk is mounted, or remove it from backup_paths',
          }),
        ),
  )
}

/** Returns paths together with the targets of symbolic links among them, also if some do not exist any more. */
export async function withLinkTargets(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<readonly string[]> {
  return [...paths, ...(await locate(paths, host, programs)).map(({targets}) => targets).unwrapOr([])]
}

/** The files of services whose `backup_paths` are in the autopilot file. */
export const listedFiles: ServiceFiles = {
  paths: async (service, programs) =>
    service.paths.length === 0
      ? fail('config-invalid', `${service.name} has no backup_paths`, {hint: 'List the folders to back up'})
      : checkPaths(service, service.paths, programs),
  // A folder that is gone is created again.
  restorable: async ({host, paths}, programs) => ok(await withLinkTargets(paths, host, programs)),
}
