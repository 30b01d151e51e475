import type {EngineName} from '../../core/settings/database.js'
import type {Engine} from './engine.js'
import {mysql} from './engines/mysql.js'
import {postgresql} from './engines/postgresql.js'

/** The database engines that keep their data in a directory. SQLite is handled separately, in `engines/sqlite.ts`. */
export const ENGINES: readonly Engine[] = [postgresql, mysql]

export function engineOf(name: EngineName | undefined): Engine | undefined {
  return ENGINES.find((engine) => engine.name === name)
}

export interface Titled {
  readonly engine?: EngineName
  readonly name: string
  readonly path?: string | undefined
}

/** Returns a database's display name, such as `PostgreSQL in /srv/immich/postgres`. */
export function titleOf({engine, name, path}: Titled): string {
  if (path === undefined) return name

  const title = engine === 'sqlite' ? 'SQLite' : engineOf(engine)?.title
  return `${title ?? 'database'} in ${path}`
}
