/** In place, a store comes back only as a whole. `core/stores.ts` says why. */

import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {homelab, prose, type Advice, type Prose} from '../../../../domain/text/advice.js'
import {shellLine} from '../../../../domain/text/shell-words.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import {withoutSuffix} from '../../../backup/changes/paths.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import {collecting} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import {findStores, STORE_KINDS, storeOf, StoreSizes, type StoreKind, type Stores} from '../../../core/stores.js'
import {queryScript, quote} from './host.js'
import kindOfStore from './scripts/kind-of-store.sh'
import type {Context} from './steps.js'
import type {LiveFile, RestoreSite} from './survey.js'
import {copyString, innermost, parentOf, rebase, storedPath, upwardsFrom, type Tree} from './tree.js'

const KIND_OF = shellScript([kindOfStore])
const SIGNS = shellLine(STORE_KINDS.flatMap(({signs}) => signs))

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
  private readonly sizes: StoreSizes
  /** For each store with files on the host: those that the backup lacks, without their last extension. */
  private readonly added = new Map<ByteString, Set<ByteString>>()

  constructor(private readonly tree: Tree) {
    this.stores = storesIn(tree)
    this.sizes = new StoreSizes(this.stores)
  }

  /** Takes each file that the survey finds on the host. */
  add({path, size, type}: LiveFile): void {
    const folder = type === 'directory' ? undefined : this.sizes.add(path, size)
    if (folder === undefined) return

    if (!this.added.has(folder)) this.added.set(copyString(folder), new Set())
    if (!this.tree.has(path)) this.added.get(folder)!.add(copyString(withoutSuffix(path)))
  }

  contains(path: ByteString): boolean {
    return storeOf(path, this.added) !== undefined
  }

  /**
   * Describes the stores that lack files of the backup, once the survey has ended. A store that has only replaced files
   * is `tidied`, by the rule that compares backups. Any other is a problem.
   */
  report({roots, service}: RestoreSite, backup: Backup): Record<'problems' | 'tidied', Prose[]> {
    const storedSizes = new StoreSizes(this.stores)
    const incomplete = new Set<ByteString>()
    const renamed = new Set<ByteString>()
    for (const [path, {size = 0, state, type}] of this.added.size === 0 ? [] : collecting(this.tree)) {
      const folder = type === 'directory' ? undefined : storedSizes.add(path, size)
      if (folder === undefined || state !== 'missing' || !this.added.has(folder)) continue

      incomplete.add(folder)
      if (this.added.get(folder)!.has(path)) renamed.add(folder)
    }

    const problems: Prose[] = []
    const tidied: Prose[] = []
    for (const folder of incomplete) {
      const hasNewFiles = this.added.get(folder)!.size > 0
      const stored = toText(storedPath(folder, roots))
      const name = nameOf(this.stores.get(folder)!, stored)
      const command = wholeCommand(stored, service, backup)
      if (hasNewFiles && !renamed.has(folder) && this.sizes.hasKeptEnough(folder, storedSizes)) {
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
  const commands = parents.map((path) => `kind_of ${quote(toBytes(rebase(path, root, roots.get(root)!)))} ${SIGNS}`)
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
