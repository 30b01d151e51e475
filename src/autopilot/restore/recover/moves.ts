/** Restores the folders of this machine to other paths, for example into the home folder of another user. */

import fs from 'node:fs'
import path from 'node:path'
import {ok, Result} from 'neverthrow'
import {parseAllDocuments, visit, type Document, type YAMLMap} from 'yaml'
import type {AppEnvironment} from '../../../config/locations.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {CONFIG_ALIASES} from '../../../domain/limits.js'
import {isWithin, localPath, outermost, overlaps} from '../../core/programs/paths.js'
import {addressOf, hostOf} from '../../core/programs/remote-host.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import {YAML_STYLE} from '../bundle/portable-config.js'

/** New absolute paths by old ones. An entry also moves everything below its folder, unless a deeper entry applies. */
export type Moves = Readonly<Record<string, string>>

/** The prefix of a `--map` value that moves a folder. */
export const FOLDER_PREFIX = 'folder:'
/** The settings of a service that can name its folders. */
const PATH_KEYS = ['backup_paths', 'databases', 'exclude', 'not_backed_up', 'volatile']

/** True for plain folders on this machine. Other services have programs or hosts that expect the old paths. */
export function isMovable({backup, host, type}: ServiceSettings): boolean {
  return backup && type === 'generic' && host === undefined
}

/** Returns the folders that a recovery can move, without those that are inside another one. */
export function movableFolders(services: readonly ServiceSettings[]): string[] {
  return outermost(services.filter((service) => isMovable(service)).flatMap(({paths}) => paths))
}

/** Returns the primary backup folder if this machine lacks it, for example because only a copy has survived. */
export function lostRoot({backup: {repository, root}}: AutopilotSettings): string | undefined {
  return root === undefined || repository !== undefined || fs.existsSync(root) ? undefined : root
}

/** Fails with `usage` if a folder cannot replace the `lostRoot`. */
export function checkNewRoot(root: string, {copies, services}: AutopilotSettings, moves: Moves): Result<void, Failure> {
  const sources = movableFolders(services).map((folder) => movedPath(folder, moves))
  const taken = [...sources, ...compact(copies.map(({backup}) => backup.repository ?? backup.root))]
  const overlap = taken.find((other) => overlaps(root, other))
  if (overlap === undefined && isWritable(root)) return ok()

  const reason = overlap === undefined ? 'it is not writable' : `it overlaps with ${overlap}`
  return fail('usage', `cannot store backups in ${root}: ${reason}`, {hint: 'Choose another folder'})
}

export function movedPath(old: string, moves: Moves = {}): string {
  const [from] = Object.keys(moves)
    .filter((folder) => isWithin(old, folder))
    .sort((a, b) => b.length - a.length)
  return from === undefined ? old : path.join(moves[from]!, old.slice(from.length))
}

/** Proposes this user's home folder in place of the old user's. With `sudo`, that would hide the files in /root. */
export function homeMove(oldHome: string | undefined, {home}: AppEnvironment): Moves {
  return oldHome === undefined || oldHome === home || oldHome === '/' || home === '/root' ? {} : {[oldHome]: home}
}

/** Reads the `folder:OLD=NEW` values of `--map`. Fails with `usage` if one is malformed, or OLD cannot be moved. */
export function parseMoves(
  map: readonly string[],
  settings: AutopilotSettings,
  environment: AppEnvironment,
): Result<Moves, Failure> {
  const folders = movableFolders(settings.services).concat(lostRoot(settings) ?? [])
  const moves: Record<string, string> = {}
  for (const value of map.filter((entry) => entry.startsWith(FOLDER_PREFIX))) {
    const [, from, to] = /^folder:(\/[^=]*)=(.+)$/.exec(value) ?? []
    if (from === undefined || to === undefined || !folders.some((folder) => isWithin(folder, path.resolve(from)))) {
      return fail('usage', `--map: invalid value "${value}": expected folder:OLD=NEW`, {
        hint: `OLD must be or contain a folder that was backed up on this machine, or a lost backup folder: ${folders.join(', ') || 'none'}`,
      })
    }

    moves[path.resolve(from)] = localPath(to, environment)
  }

  return ok(moves)
}

/** Fails with `usage` if a folder would be mixed with another one, now or in the restore of an old backup. */
export function checkMoves(folders: readonly string[], moves: Moves): Result<void, Failure> {
  for (const folder of folders) {
    const target = movedPath(folder, moves)
    const taken = folders.filter((other) => other !== folder).flatMap((other) => [other, movedPath(other, moves)])
    const overlap = taken.find((other) => overlaps(target, other))
    if (overlap !== undefined) {
      return fail('usage', `cannot restore ${folder} to ${target}: it overlaps with ${overlap}`, {
        hint: 'Choose a separate path for each folder',
      })
    }
  }

  return ok()
}

/** True if this user may create a folder, or write to it. */
export function isWritable(folder: string): boolean {
  if (!fs.existsSync(folder)) return isWritable(path.dirname(folder))
  return Result.fromThrowable(() => fs.accessSync(folder, fs.constants.W_OK))().isOk()
}

/**
 * Writes new paths into the text of a config file. A moved service also gets `moved_paths`, so that its earlier backups
 * are restored to the new folders.
 */
export function withMoves(text: string, moves: Moves, {services}: AutopilotSettings): string {
  if (Object.keys(moves).length === 0) return text

  const documents = parseAllDocuments(text, {merge: true})
  for (const document of documents) {
    visit(document, {
      Map(_, map) {
        const values = map.toJS(document, CONFIG_ALIASES) as Record<string, unknown>
        const service = services.find(({name}) => name === values['name'] && 'backup_paths' in values)
        if (service !== undefined && isMovable(service)) moveService(document, map, service, moves)

        // A backup folder in the old home folder could not be created again.
        const {root} = values
        if (typeof root === 'string' && !fs.existsSync(root)) map.set('root', movedPath(root, moves))
      },
    })
  }

  return yamlOf(documents)
}

/**
 * Adds `sudo://` to the hosts in the text of a config file that have it in `current`. The owner can thus give a recovery
 * the root access that the backed-up config lacks.
 */
export function withSudo(text: string, current: readonly ServiceSettings[]): string {
  const addresses = current.filter(({host}) => host?.sudo).map(({host}) => addressOf(host))
  const documents = parseAllDocuments(text, {merge: true})
  let isChanged = false
  for (const document of documents) {
    visit(document, {
      Map(_, map) {
        const host = hostOf(String(map.get('host')))
        const address = addressOf(host)
        if (!map.has('name') || host.sudo || !addresses.includes(address)) return

        map.set('host', `sudo://${address}`)
        isChanged = true
      },
    })
  }

  return isChanged ? yamlOf(documents) : text
}

function yamlOf(documents: readonly Document[]): string {
  return documents.map((document) => document.toString({...YAML_STYLE, directives: false})).join('---\n')
}

function moveService(document: Document, map: YAMLMap, {movedPaths, paths}: ServiceSettings, moves: Moves): void {
  if (paths.every((folder) => movedPath(folder, moves) === folder)) return

  const values = map.toJS(document, CONFIG_ALIASES) as Record<string, unknown>
  const move = (_key: string, value: unknown): unknown => (typeof value === 'string' ? movedPath(value, moves) : value)
  for (const key of PATH_KEYS) {
    if (key in values) map.set(key, document.createNode(JSON.parse(JSON.stringify(values[key]), move)))
  }

  const history = [...Object.entries(movedPaths ?? {}), ...paths.map((folder) => [folder, folder] as const)]
  const moved = history.map(([old, last]) => [old, movedPath(last, moves)]).filter(([old, current]) => old !== current)
  map.set('moved_paths', document.createNode(Object.fromEntries(moved)))
}
