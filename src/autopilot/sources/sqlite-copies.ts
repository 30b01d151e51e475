import {ok, safeTry} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import type {Async} from '../catalog/payload.js'
import type {Program, Programs} from '../programs/program.js'
import {packingProgram} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {FileSetSelection} from './file-set/file-set.js'
import {query} from './paths.js'

/**
 * Copies SQLite databases with sqlite3, because a plain copy of a database in use may be damaged, and prints their paths. Each
 * copy gets empty journals: a restore then overwrites the current journals, which SQLite would otherwise apply to the restored
 * database. Opening a copy makes SQLite compare its size with its header. Copies left by killed backups are deleted after a
 * day.
 * $0: folder for the copies, $1: name pattern of the databases, other arguments: paths to search
 */
const COPY = `find "\${0%/*}" -maxdepth 1 -user "$(id -u)" -name "homelab-*-\${0#*homelab-*-*-*-}" -mmin +1440 -exec rm -rf {} +
rm -rf "$0" && mkdir -m 700 "$0" || exit
name=$1; shift; count=0
find "$@" -type f -name "$name" | while IFS= read -r file; do
  count=$((count + 1))
  sqlite3 -cmd '.timeout 30000' "$file" ".backup '$0/$count'" || exit
  sqlite3 "$0/$count" 'pragma schema_version' >/dev/null || { echo "the copy of $file is incomplete" >&2; exit 1; }
  : >"$0/$count-wal" && : >"$0/$count-journal" || exit
  chmod --reference="$file" "$0/$count" "$0/$count"-* && chown --reference="$file" "$0/$count" "$0/$count"-* || exit
  printf '%s\\0' "$file"
done`

export interface DatabaseSearch {
  /** File name pattern. */
  readonly name: string
  readonly paths: readonly string[]
}

/** Copies the databases of a service into a folder on its host, and returns their paths. Fails with `not-found` without any. */
export function copyDatabases(
  service: ServiceSettings,
  {name, paths}: DatabaseSearch,
  folder: string,
  programs: Programs,
): Async<readonly string[]> {
  return safeTry(async function* () {
    const databases = yield* query(COPY, [folder, name, ...paths], service.host, programs)
    if (databases.length > 0) return ok(databases)
    return fail('not-found', `cannot back up ${service.name}: no ${name} found in ${paths.join(', ')}`, {
      hint: 'Check whether its disk is mounted',
    })
  })
}

/** Returns a selection in which the copies in `folder` replace the original databases, and the tar program that packs it. */
export function packingWithCopies(
  {exclude, host, paths}: Pick<ServiceSettings, 'exclude' | 'host' | 'paths'>,
  excludedPaths: readonly string[],
  databases: readonly string[],
  folder: string,
): {readonly program: Program; readonly selection: FileSetSelection} {
  const copies = databases.map((_, index) => `${folder}/${index + 1}`)
  const replaced = withJournals(databases)
  const originals = [...replaced, ...databases.map((database) => `${database}-shm`)]
  const selection = {
    exclude,
    host,
    paths: paths.filter((path) => !originals.includes(path)),
    excludedPaths: [...excludedPaths, ...originals],
    extraFiles: new Map(withJournals(copies).map((copy, index) => [copy, replaced[index]!])),
  }
  const packing = packingProgram({...selection, always: withJournals(copies)}, selection.excludedPaths)
  const renames = databases.map((database, index) => {
    const escaped = database.replaceAll(/[\\&,]/g, String.raw`\$&`)
    return `--transform=s,^\\.${copies[index]}\\(-[a-z]*\\)*$,.${escaped}\\1,`
  })
  return {program: {...packing, args: [...renames, ...packing.args]}, selection}
}

function withJournals(databases: readonly string[]): string[] {
  return databases.flatMap((database) => [database, `${database}-journal`, `${database}-wal`])
}
