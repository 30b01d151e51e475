import {isWithin} from '../../core/programs/paths.js'
import type {EngineName} from '../../core/settings/database.js'
import {SQLITE_HEADER} from './engines/sqlite.js'
import {ENGINES} from './list.js'

interface ListedFile {
  readonly path: string
  readonly type: string
  /** The first bytes of the file. */
  readonly head: string
}

/** Detects databases by the same signs as `findDatabases`, among files that no program on a host can reach. */
export function databasesAmong(files: readonly ListedFile[]): {readonly engine: EngineName; readonly path: string}[] {
  const names = new Set(files.map(({path, type}) => (type === 'directory' ? `${path}/` : path)))
  const foldersWith = ([first, ...others]: readonly string[]): string[] =>
    [...names]
      .filter((name) => name.endsWith(`/${first}`))
      .map((name) => name.slice(0, -`/${first}`.length))
      .filter((folder) => others.every((sign) => names.has(`${folder}/${sign}`)))

  const directories = ENGINES.flatMap(({name: engine, signs}) =>
    [...new Set(signs.flatMap((all) => foldersWith(all)))].map((path) => ({engine, path: path || '/'})),
  )
  const sqlite = files
    .filter(
      ({head, path}) => head.startsWith(SQLITE_HEADER) && !directories.some((other) => isWithin(path, other.path)),
    )
    .map(({path}) => ({engine: 'sqlite' as const, path}))
  return [...directories, ...sqlite]
}
