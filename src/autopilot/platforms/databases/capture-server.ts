import {createHash} from 'node:crypto'
import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {DatabaseSession} from './connect.js'
import type {Database} from './engine.js'
import {DUMPS} from './manifest.js'
import type {DatabaseCapture, StagingArea} from './outcome.js'

/** Returns the folder inside a backup that holds a database's dump. The path is the same in every backup. */
export function dumpFolder({engine, name}: Database): string {
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 8)
  const label = posix.basename(name.replace(/\/_data(?:\/.*)?$/, '')).replaceAll(/[^\w.-]/g, '_')
  return `${METADATA_FOLDER}/${DUMPS}/${engine}-${label.slice(0, 40)}-${hash}`
}

/** Writes the dump of a database server to the staging folder. If that fails, the partial dump is removed. */
export function captureDump(
  database: Database,
  session: DatabaseSession,
  {folder, host}: StagingArea,
): ResultAsync<DatabaseCapture, Failure> {
  const {declared, engine, name, path} = database
  const {connection, container, user} = session
  const target = folder + dumpFolder(database)
  return safeTry(async function* () {
    yield* host.run('umask 077 && mkdir -p -- "$1"', {args: [target]})
    const dumped = await connection.dump(target)
    if (dumped.isErr()) {
      const removed = await host.run('rm -rf -- "$1"', {args: [target]})
      warnOnFailure(removed, `delete the incomplete dump ${target}`, host.programs)
      return err(dumped.error)
    }

    const {lacksAccounts, liveBytes, settings, skipped = [], tables} = dumped.value
    const contents = {settings, tables}
    const dump = {engine, name, folder: posix.basename(target), contents, ...defined({container, path, user})}
    const outcome: DatabaseCapture = {database, method: 'dump', dump, tables, ...defined({lacksAccounts, liveBytes})}
    if (skipped.length === 0 || declared?.database !== undefined) return ok(outcome)

    const problem = `the database user has no permission to read ${skipped.join(', ')}`
    return ok({
      ...outcome,
      problem: {problem, remedy: 'Under "databases" in the config file, set a user who can read all databases'},
    })
  })
}
