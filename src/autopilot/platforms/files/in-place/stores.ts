/** In place, a store comes back only as a whole. `core/stores.ts` says why. */

import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Advice, type Prose} from '../../../../domain/text/advice.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {withoutSuffix} from '../../../backup/changes/paths.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import {collecting} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import {findStores, MIN_KEPT_SHARE, STORE_KINDS, storeOf, type StoreKind, type Stores} from '../../../core/stores.js'
import {queryScript, quote} from './host.js'
import type {Context} from './steps.js'
import type {LiveFile, RestoreSite} from './survey.js'
import {copyString, innermost, parentOf, rebase, storedPath, upwardsFrom, type Tree} from './tree.js'

/** Shell function that prints the index in `STORE_KINDS` of the store in the folder `$1`, or `none`. */
const KIND_OF = String.raw`has() { for sign in "$1"/$2; do [ -e "$sign" ] && return; done; return 1; }
kind_of() {
  kind=none
  ${STORE_KINDS.map(({signs}, index) => `has "$1" '${signs[0]}' && has "$1" '${signs[1]}' && kind=${index}`).join('\n')}
  printf '%s\0' "$kind"
}`

/** What a store has on the host. */
interface LiveStore {
  bytes: number
  /** The files that the backup lacks, without their last extension. */
  readonly added: Set<ByteString>
}

/** Returns the folders of the stores that count as databases, among the files to restore. */
export function databaseStoresIn(tree: Tree): ByteString[] {
  return [...storesIn(tree)].filter(([, {standsAlone}]) => !standsAlone).map(([folder]) => folder)
}

function storesIn(tree: Tree): Stores {
  return findStores({
    *[Symbol.iterator]() {
      for (const [path, {type}] of collecting(tree)) yield {path, type}
    },
  })
}

/** Learns from a survey which stores still have files on the host. Their missing files must not be put back. */
export class OccupiedStores {
  private readonly stores: Stores
  private readonly live = new Map<ByteString, LiveStore>()

  constructor(private readonly tree: Tree) {
    this.stores = storesIn(tree)
  }

  /** Takes each file that the survey finds on the host. */
  add({path, size, type}: LiveFile): void {
    const folder = type === 'directory' ? undefined : storeOf(path, this.stores)
    if (folder === undefined) return

    if (!this.live.has(folder)) this.live.set(copyString(folder), {bytes: 0, added: new Set()})

    const store = this.live.get(folder)!
    store.bytes += size
    if (!this.tree.has(path)) store.added.add(copyString(withoutSuffix(path)))
  }

  contains(path: ByteString): boolean {
    return storeOf(path, this.live) !== undefined
  }

  /**
   * Describes the stores that lack files of the backup, once the survey has ended. A store that has only replaced files
   * is `tidied`, by the rule that compares backups. Any other is a problem.
   */
  report({roots, service}: RestoreSite, backup: Backup): Record<'problems' | 'tidied', Prose[]> {
    const storedBytes = new Map<ByteString, number>()
    const incomplete = new Set<ByteString>()
    const renamed = new Set<ByteString>()
    for (const [path, {size = 0, state, type}] of this.live.size === 0 ? [] : collecting(this.tree)) {
      const folder = storeOf(path, this.live)
      if (folder === undefined || type === 'directory') continue

      storedBytes.set(folder, (storedBytes.get(folder) ?? 0) + size)
      if (state !== 'missing') continue

      incomplete.add(folder)
      if (this.live.get(folder)!.added.has(path)) renamed.add(folder)
    }

    const problems: Prose[] = []
    const tidied: Prose[] = []
    for (const folder of incomplete) {
      const {added, bytes} = this.live.get(folder)!
      const stored = toText(storedPath(folder, roots))
      const name = nameOf(this.stores.get(folder)!, stored)
      const command = wholeCommand(stored, service, backup)
      if (added.size > 0 && !renamed.has(folder) && bytes >= storedBytes.get(folder)! * MIN_KEPT_SHARE) {
        tidied.push(prose`left alone: ${name}, which has replaced some of its files. If it is damaged: ${command}`)
      } else {
        problems.push(prose`${name} has missing files, and comes back only as a whole. To restore it: ${command}`)
      }
    }

    return {problems, tidied}
  }
}

/**
 * Fails with `refused` if a path of a backup is a part of a store on the host. Also fails like `queryScript`.
 * @param roots the result of `rootsOf`
 */
export function checkOutsideStores(
  {autopilot: {programs}, service}: Context,
  backup: Backup,
  chosen: string,
  roots: ReadonlyMap<string, string>,
): ResultAsync<void, Failure> {
  const root = innermost(chosen, roots)
  if (root === undefined || root === chosen) return okAsync()

  const parents = [...upwardsFrom(parentOf(chosen))].filter((path) => isWithin(path, root))
  const commands = parents.map((path) => `kind_of ${quote(toBytes(rebase(path, root, roots.get(root)!)))}`)
  const host = {host: service.host, programs}
  return queryScript(host, 'inspect the folders of the service', [KIND_OF, ...commands]).andThen((answers) => {
    const stores = new Map<string, StoreKind>()
    for (const [index, parent] of parents.entries()) {
      const kind = STORE_KINDS[Number(answers[index])]
      if (kind !== undefined) stores.set(parent, kind)
    }

    const folder = storeOf(chosen, stores)
    if (folder === undefined) return ok()
    return fail('refused', `${nameOf(stores.get(folder)!, folder)} comes back only as a whole`, {
      hint: prose`To get single files, add --to DIR. To restore all of it: ${wholeCommand(folder, service.name, backup)}`,
    })
  })
}

function nameOf({title}: StoreKind, folder: string): string {
  return `the ${title} ${quotedPath(folder)}`
}

function wholeCommand(folder: string, service: string, {id}: Backup): Advice {
  return homelab`autopilot restore ${service} --in-place --backup ${shortBackupId(id)} --path ${folder}`
}
