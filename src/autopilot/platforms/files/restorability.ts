/** Tells the owner of a service before a loss that its files could not be written back. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import type {RestoreObstacle} from '../../core/drivers/restorer.js'
import {literalPattern} from '../../core/programs/exclude-patterns.js'
import {isWithin} from '../../core/programs/paths.js'
import {toBytes, toText, type ByteString} from '../../core/programs/tar-format.js'
import {isRootOn, Shell} from '../databases/shell.js'
import {queryScript, quote, runScript, type Host} from './in-place/host.js'
import type {Context} from './in-place/steps.js'
import {innermost} from './in-place/tree.js'
import {tryWriting} from './in-place/write-trial.js'
import {disksOf} from './mounts.js'
import {backupFilter, selectFiles, type FileSelection} from './selection.js'
import stagingBase from './staging-base.sh'

const BASE_OF = shellScript([stagingBase])

/** Asks each host only once in a run whether its login is root. */
class Logins {
  readonly #answers = new Map<string, ResultAsync<boolean, Failure>>()

  isRoot(shell: Shell): ResultAsync<boolean, Failure> {
    const login = JSON.stringify(shell.host ?? null)
    const answer = this.#answers.get(login) ?? isRootOn(shell).orTee(() => this.#answers.delete(login))
    this.#answers.set(login, answer)
    return answer
  }
}

/**
 * Returns what would keep a restore from writing to the project folder and the writable mounts of an application, or
 * from restoring their owners. For plain folders, only the owners are tried. Skips what is not backed up or not mounted. Fails like `selectFiles` and `runCommand`.
 * @param scope `owners` tries only what a login other than root cannot restore. It includes read-only mounts, because a
 * restore refuses their owners too.
 */
export function findRestoreObstacles(
  {autopilot, files, service}: Context,
  scope: 'all' | 'owners',
): ResultAsync<RestoreObstacle[], Failure> {
  const {programs} = autopilot
  const {compose, host, name} = service
  const site = {host, programs, service: name}
  return safeTry(async function* () {
    const isApplication = files.needsOwners === true
    const isPlain = !isApplication && files.write === undefined && files.hasDiskImages !== true
    if (!isApplication && !(isPlain && scope === 'owners')) return ok([])

    const shell = new Shell(programs.outsideView(), host, undefined)
    if (scope === 'owners' && (yield* autopilot.part(Logins).isRoot(shell))) return ok([])

    const selection = yield* selectFiles(service, files, autopilot)
    const {writable = []} = isApplication && files.sharing ? yield* files.sharing(service, [], programs) : {}
    const project = selection.paths.filter((root) => compose !== undefined && isWithin(compose, root))
    const {missing} = yield* disksOf(host, selection.paths, programs)
    const isBackedUp = backupFilter(selection)
    const written = [...project, ...writable]
    const paths = [...new Set([...written, ...(scope === 'owners' ? selection.paths : [])])]
      .filter((path) => !missing.some((disk) => isWithin(path, disk)))
      .map((path) => toBytes(path))
      .filter((path) => isBackedUp(path))
    const owners = yield* otherOwners(site, paths, selection, isApplication)
    const tried = paths.filter((path) => scope === 'all' || owners.get(path)!.size > 0)
    const bases = yield* queryScript(site, 'inspect the folders of the service', [
      BASE_OF,
      ...tried.map((path) => `base_of ${quote(path)}`),
    ])

    const obstacles: RestoreObstacle[] = []
    for (const [index, path] of tried.entries()) {
      const base = bases[index]
      const [obstacle] = base ? yield* tryWriting(site, new Map([[base, owners.get(path)!]])) : []
      const isRelevant = obstacle?.needsRoot === true || written.includes(toText(path))
      if (obstacle !== undefined && isRelevant) {
        obstacles.push({...obstacle, path: toText(path), ...(isPlain && {isRootless: false, isOptional: true})})
      }
    }

    return ok(obstacles)
  })
}

/**
 * Returns the owners besides the login that the backed-up files at or below each path have, as `UID:GID`.
 * @param isExact false to ignore groups, and root's files in another user's folder, which `sudo` leaves in any home
 */
function otherOwners(
  site: Host,
  paths: readonly ByteString[],
  selection: FileSelection,
  isExact: boolean,
): ResultAsync<Map<ByteString, Set<string>>, Failure> {
  const owners = new Map(paths.map((path) => [path, new Set<string>()]))
  const isBackedUp = backupFilter(selection)
  const excluded = [...selection.excludedPaths, ...selection.exclude.filter((pattern) => pattern.startsWith('/'))]
  const pruning = excluded.map((path) => `-path ${quote(toBytes(literalPattern(path)))} -prune -o`).join(' ')
  // One folder of another user is enough to decide, so its contents are skipped.
  const ofUsers = String.raw`'!' -uid "$(id -u)" -printf '%U:%G %p\0' -prune`
  const testsFor = (path: ByteString): string =>
    isExact
      ? String.raw`${ofUsers} -o '!' -gid "$(id -g)" -printf '%U:%G %p\0'`
      : `'(' '!' -uid 0 -o -path ${quote(literalPattern(path))} ')' ${ofUsers}`
  const commands = paths.map((path) => `find ${quote(path)} -xdev ${pruning} ${testsFor(path)} 2>/dev/null || :`)
  const listed = runScript(site, 'list the owners of files', commands, (record) => {
    const [, owner, path = '/'] = /^(\d+:\d+) (\/.*)$/s.exec(record) ?? []
    if (owner !== undefined && isBackedUp(path)) owners.get(innermost(path, owners) ?? '')?.add(owner)
  })
  return listed.map(() => owners)
}
