import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import type {Component} from '../../core/settings/component.js'
import {filesOf} from './activity.js'
import {dumpFolder} from './capture-server.js'
import {titleOf} from './list.js'
import {totalsByDatabase, totalsOf, type Manifest} from './manifest.js'
import type {DatabaseCapture} from './outcome.js'

/**
 * Maximum number of SQLite databases that a backup's record lists individually. A browser profile alone has hundreds.
 */
export const MAX_SQLITE_COMPONENTS = 20

/**
 * Describes each database as a separate component of the backup, so that a lost database is noticed even if its
 * directory still exists.
 * @param isRequired tells whether the SQLite database at a path must be reported if it disappears
 */
export function databaseComponents(
  outcomes: readonly DatabaseCapture[],
  previous: readonly Component[],
  isRequired: (path: string) => boolean,
): Component[] {
  const live = outcomes.filter((outcome) => !isColdCopy(outcome, previous))
  const components = live.map(({database, liveBytes, method, problem, tables}): Component => {
    const {declared, engine, name, path} = database
    const databases = engine === 'sqlite' ? undefined : tables && totalsByDatabase(tables)
    const summary = {engine, method, ...(tables && totalsOf(tables)), ...defined({databases, liveBytes})}
    const common = {database: summary, ...problem}
    if (engine === 'sqlite') {
      return {name, ...common, ...(declared === undefined && !isRequired(name) && {mayBeEmpty: true})}
    }

    return {name: titleOf(database), paths: [dumpFolder(database), ...(path === undefined ? [] : [path])], ...common}
  })
  const rank = ({database, mayBeEmpty, problem}: Component): number => {
    if (problem !== undefined) return 2 ** 52
    return mayBeEmpty === undefined ? 2 ** 51 : (database?.rows ?? 0)
  }

  const files = components.filter(({database}) => database?.engine === 'sqlite')
  const dropped = new Set(files.toSorted((a, b) => rank(b) - rank(a)).slice(MAX_SQLITE_COMPONENTS))
  return [...components.filter((component) => !dropped.has(component)), ...compact(outcomes.map(foreignComponent))]
}

function foreignComponent({database, foreignFiles = []}: DatabaseCapture): Component | undefined {
  if (foreignFiles.length === 0) return undefined

  return {
    name: `other files in ${database.name}`,
    leftOut: `a dump replaces this data directory, and lacks files such as ${foreignFiles[0]}`,
    remedy: 'move your own files out of the data directory, to a folder that is backed up',
    mayBeEmpty: true,
  }
}

/**
 * True for a database directory whose server was never seen running, such as an old copy of the data. Such a directory
 * is backed up as ordinary files, and may be deleted without an alert.
 */
function isColdCopy({database, method, problem}: DatabaseCapture, previous: readonly Component[]): boolean {
  const isKnown = database.declared !== undefined || previous.some(({name}) => name === titleOf(database))
  return database.engine !== 'sqlite' && method === 'files' && problem === undefined && !isKnown
}

/**
 * Returns the database manifest to store in a backup, which tells a restore how to load the dumps. Undefined if no
 * manifest is needed.
 */
export function manifestOf(outcomes: readonly DatabaseCapture[]): Manifest | undefined {
  const dumps = compact(outcomes.map(({dump}) => dump))
  const sqlite = []
  for (const {database, method, tables} of outcomes) {
    if (method === 'copy' && tables !== undefined) sqlite.push({path: database.name, tables})
  }

  return dumps.length + sqlite.length === 0 ? undefined : {dumps, sqlite}
}

/** Returns the original database files to omit from the backup, because a dump or a copy replaces them. */
export function replacedFiles(outcomes: readonly DatabaseCapture[]): string[] {
  return outcomes.flatMap(({database, method, staged = []}) => {
    if (method === 'files') return []

    const index = database.engine === 'sqlite' ? [`${database.name}-shm`] : []
    return [...filesOf(database), ...index].filter((file) => !staged.includes(file))
  })
}
