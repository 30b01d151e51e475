/** Finds out whether a restore could write its files, because being able to read them says nothing about that. */

import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import type {RestoreObstacle} from '../../../core/drivers/restorer.js'
import {collecting} from '../../../core/programs/garbage.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {rootAdvice} from '../../../core/programs/sudo.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {IS_ROOTLESS} from '../host-login.js'
import {exportAdvice} from '../share-advice.js'
import type {Changes} from './compare.js'
import {queryScript, quote} from './host.js'
import {checkNotLocked} from './locked.js'
import tryWritingScript from './scripts/try-writing.sh'
import {DISCARD} from './staging.js'
import {displacementBase, type RestoreSite} from './survey.js'
import {OPEN_STORE} from './swap.js'
import {parentOf, type DesiredFile, type Tree} from './tree.js'

/** Prints the kind of login: `root`, `rootless` for a user with rootless Docker, or `user`. */
const LOGIN = String.raw`if is_root; then login=root; elif ${IS_ROOTLESS}; then login=rootless; else login=user; fi
printf '%s\0' "$login"`

/** The owners to try in each folder, as `UID:GID`. */
type Trials = ReadonlyMap<ByteString, ReadonlySet<string>>

interface Obstacle extends RestoreObstacle {
  /** The owner that files cannot get. Absent if no file can be created at all. */
  readonly owner?: string
  /** Set if the login is to blame, and not the filesystem. */
  readonly needsRoot?: true
}

type Site = Pick<RestoreSite, 'host' | 'programs' | 'service'>

/** Tries to create a file for some owners in each folder, and leaves nothing behind. Fails like `runCommand`. */
export function tryWriting(site: Site, trials: Trials): ResultAsync<Obstacle[], Failure> {
  if (trials.size === 0) return okAsync([])

  const variables = {DISPLACED_FOLDER, TRIAL: `trial-${encodeURIComponent(site.service)}`}
  const functions = shellScript([NO_FOLLOW, OPEN_STORE, DISCARD, tryWritingScript], variables)
  const commands = [...trials].map(([folder, owners]) => `try_writing ${quote(folder)} ${[...owners].join(' ')}`)
  const lasting = {...site, programs: site.programs.uninterruptible()}
  const action = `try to write the files of ${site.service}`
  return safeTry(async function* () {
    const records = yield* queryScript(lasting, action, [functions, ...commands])
    if (records.every((record) => record === '')) return ok([])

    const [login = 'user'] = yield* queryScript(site, action, [NO_FOLLOW, LOGIN])
    const failed = [...trials.keys()].map((folder, index) => ({folder, record: records[index] ?? ''}))
    return ok(failed.filter(({record}) => record !== '').map((result) => obstacleOf(result, login, site)))
  })
}

function obstacleOf({folder, record}: {folder: ByteString; record: ByteString}, login: string, {host}: Site): Obstacle {
  const owner = /^owner (\d+:\d+)$/.exec(record)?.[1]
  const error = toText(record.replace(/^file /, ''))
  const facts = {path: toText(folder), isRootless: login === 'rootless', ...(owner !== undefined && {owner})}
  if (owner === undefined && !/Permission denied|not permitted/.test(error)) {
    return {...facts, reason: `no file can be created (${error})`, advice: 'Make the folder writable'}
  }

  const action = owner === undefined ? 'create files' : `give files to their owner ${owner}`
  if (login !== 'root') {
    return {...facts, reason: `this login cannot ${action}`, advice: rootAdvice(host), needsRoot: true}
  }

  return {
    ...facts,
    reason: `root cannot ${action}, as on a share with root_squash`,
    advice: exportAdvice(host),
  }
}

/**
 * Fails with `refused` if a restore could not write the files that it has to change, or could not give them their
 * owners. A login other than root need not restore owners, unless the site `needsOwners`. Also fails like `runCommand`.
 */
export function checkWritable(site: RestoreSite, tree: Tree, found: Changes): ResultAsync<void, Failure> {
  const trials = new Map<ByteString, Set<string>>()
  function add(path: ByteString, {gid, uid}: Partial<DesiredFile> = {}): void {
    const base = displacementBase(path, site.roots, found)
    const owners = trials.get(base) ?? new Set()
    trials.set(base, owners)
    if (uid !== undefined && (found.isSuperuser || site.needsOwners)) owners.add(`${uid}:${gid}`)
  }

  for (const [path, file] of collecting(tree)) if (file.state !== 'same') add(path, file)

  // A folder that stays is on the filesystem of its contents, also if it is a mount point.
  for (const path of found.adjusted) add(found.boundaries.has(path) ? `${path}/.` : path, tree.get(path))

  // Only root can move files out of someone else's folder.
  for (const path of found.displaced) add(path, found.isSuperuser ? undefined : tree.get(parentOf(path)))

  return tryWriting(site, trials).andThen((obstacles) => {
    const obstacle = obstacles.find(({isRootless, owner}) => owner === undefined || !isRootless)
    if (obstacle === undefined) return checkNotLocked(site, tree, found)

    const {advice, path, reason} = obstacle
    const hint = prose`${advice}. Or restore to another folder: ${homelab`autopilot restore ${site.service} --to DIR`}`
    return err(failure('refused', `cannot restore ${site.service} in ${path}, because ${reason}`, {hint}))
  })
}
