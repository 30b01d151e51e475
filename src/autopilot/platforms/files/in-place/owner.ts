/** Lets the owner of missing files write them where root cannot, as on a share with root_squash. */

import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {homelab, joinProse, prose} from '../../../../domain/text/advice.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {commonTree} from '../../../backup/changes/paths.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {Changes} from './compare.js'
import {queryScript, quote} from './host.js'
import {rootsForUser} from './roots.js'
import type {RestoreSite} from './survey.js'
import {parentOf, storedPath, type DesiredFile, type Tree} from './tree.js'
import {checkWritable} from './write-trial.js'

/** The ID after this one is -1 to the kernel, which means "stay root". */
const MAX_ID = 2 ** 32 - 2
/** How many single files and folders are tried for the advice in a refusal. */
const MAX_SUGGESTIONS = 5

const IF_LOCKED = String.raw`if_locked() { [ -w "$1" ] || [ ! -e "$1" ] || printf 'locked\0'; }`

/**
 * Returns the `UID:GID` that all of some files have. Returns undefined if they differ, or if switching to these IDs
 * would keep any of root's. They come from a backup, so an application may have chosen them.
 */
export function soleOwner(files: Iterable<Pick<DesiredFile, 'gid' | 'uid'>>): string | undefined {
  const isOrdinary = (id = 0): boolean => Number.isInteger(id) && id > 0 && id <= MAX_ID
  let owner: string | undefined
  for (const {gid, uid} of files) {
    // A folder that is only implied by its contents has no owner.
    if (uid === undefined) continue

    owner ??= `${uid}:${gid}`
    if (owner !== `${uid}:${gid}` || !isOrdinary(uid) || !isOrdinary(gid)) return undefined
  }

  return owner
}

/** Who writes missing files, and where they are staged. */
interface Writer {
  readonly site: RestoreSite
  readonly changes: Changes
}

/**
 * Returns how missing files can be written: through `site` itself, or else through one whose `user` is their owner.
 * Fails like `checkWritableOrAdvise`.
 */
export function chooseWriter(site: RestoreSite, tree: Tree, changes: Changes): ResultAsync<Writer, Failure> {
  return safeTry(async function* () {
    const checked = await checkWritable(site, tree, changes)
    if (checked.isOk()) return ok({site, changes})
    if (!isRootRefused(checked.error, changes)) return err(checked.error)

    const owner = yield* ownerWriter(site, missingIn(tree, '/'), changes)
    return owner === undefined ? err(yield* withPlainRestore(checked.error, site, tree, changes)) : ok(owner)
  })
}

/** Like `checkWritable`, but a refusal also names a plain restore that would work. */
export function checkWritableOrAdvise(site: RestoreSite, tree: Tree, changes: Changes): ResultAsync<void, Failure> {
  return checkWritable(site, tree, changes).orElse((failed) => {
    if (!isRootRefused(failed, changes)) return err(failed)
    return withPlainRestore(failed, site, tree, changes).andThen((refusal) => err(refusal))
  })
}

function isRootRefused({kind}: Failure, {isSuperuser}: Changes): boolean {
  return kind === 'refused' && isSuperuser
}

function missingIn(tree: Tree, folder: ByteString): Tree {
  const missing: Tree = new Map()
  for (const [path, file] of tree) if (file.state === 'missing' && isWithin(path, folder)) missing.set(path, file)
  return missing
}

function canWrite(site: RestoreSite, missing: Tree, changes: Changes): ResultAsync<boolean, Failure> {
  return checkWritable(site, missing, {...changes, adjusted: [], displaced: []})
    .map(() => true)
    .orElse((failed) => (failed.kind === 'refused' ? ok(false) : err(failed)))
}

/** Returns the sole owner of missing files, if that user can stage them and move them into place. */
function ownerWriter(site: RestoreSite, missing: Tree, changes: Changes): ResultAsync<Writer | undefined, Failure> {
  const user = soleOwner(missing.values())
  if (user === undefined) return okAsync(undefined)

  const parents = new Set([...missing.keys()].map((path) => parentOf(path)))
  const existing = [...parents].filter((path) => !missing.has(path))
  const commands = existing.map((path) => `if_locked ${quote(path)}`)
  // In a folder for several users, each can write only to their own. Files are staged at the nearest boundary.
  const nearby = {...changes, boundaries: new Set([...changes.boundaries, commonTree(existing)])}
  return safeTry(async function* () {
    const owner = {...site, user, roots: yield* rootsForUser({...site, user}, site.roots)}
    const locked = yield* queryScript(owner, 'inspect the folders of the service', [IF_LOCKED, ...commands])
    for (const candidate of locked.length === 0 ? [changes, nearby] : []) {
      if (yield* canWrite(owner, missing, candidate)) return ok({site: owner, changes: candidate})
    }

    return ok(undefined)
  }).orElse((failed) => {
    // The host may lack setpriv, or that ID. Root's refusal then says more than this failure.
    return failed.kind === 'task-failed' || failed.kind === 'not-supported' ? ok(undefined) : err(failed)
  })
}

/** Adds the widest plain restore to a refusal that would put back files which root cannot write. */
function withPlainRestore(
  refusal: Failure,
  site: RestoreSite,
  tree: Tree,
  changes: Changes,
): ResultAsync<Failure, Failure> {
  const {roots, service} = site
  const single = changes.incoming.filter((path) => tree.get(path)?.state === 'missing').slice(0, MAX_SUGGESTIONS)
  return safeTry(async function* () {
    const backupId = await site.plainBackupId?.()
    if (backupId === undefined) return ok(refusal)

    for (const folder of new Set(['/', ...roots.map(({path}) => path), ...single])) {
      const missing = missingIn(tree, folder)
      if ((yield* ownerWriter(site, missing, changes)) === undefined) continue
      if (yield* canWrite(site, missing, changes)) continue

      const part = folder === '/' ? [] : ['--path', toText(storedPath(folder, roots))]
      const command = homelab`autopilot restore ${service} --backup ${shortBackupId(backupId)} ${part}`
      const plain = prose`Missing files of one owner can be put back without root's rights: ${command}`
      return ok({...refusal, hint: joinProse(compact([plain, refusal.hint]), '\n')})
    }

    return ok(refusal)
  })
}
