import type {EngineName} from '../../core/settings/database.js'
import type {Database, Engine} from './engine.js'
import {mongodb} from './engines/mongodb.js'
import {mysql} from './engines/mysql.js'
import {postgresql} from './engines/postgresql.js'

/** The database engines that keep their data in a directory. SQLite is handled separately, in `engines/sqlite.ts`. */
export const ENGINES: readonly Engine[] = [postgresql, mysql, mongodb]

export function engineOf(name: EngineName): Engine | undefined {
  return ENGINES.find((engine) => engine.name === name)
}

/** Returns a database's display name, such as `PostgreSQL in /srv/immich/postgres`. */
export function titleOf({
  engine,
  name,
  path,
}: Pick<Database, 'engine' | 'name'> & {readonly path?: string | undefined}): string {
  if (path === undefined) return name
  return `${engine === 'sqlite' ? 'SQLite' : (engineOf(engine)?.title ?? 'database')} in ${path}`
}
