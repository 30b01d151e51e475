import fs from 'node:fs'
import path from 'node:path'
import {codeOf} from '../../shared-folder.js'
import {isSelected, type Selection} from './slices.js'

/**
 * A separate restic cache for checking a remote repository. It holds only downloaded files. restic's normal cache also
 * holds uploaded files, so a check that used it would not read the server's copies.
 */
export class CheckCache {
  /**
   * Creates a cache in a folder.
   * @param folder undefined if nothing may be cached
   */
  constructor(private folder: string | undefined) {}

  /** The option that makes restic use this cache. */
  get option(): string {
    return this.folder === undefined ? '--no-cache' : `--cache-dir=${path.join(this.folder, 'cache')}`
  }

  /** The options that make `restic check` use this cache. By default, it starts with an empty one. */
  get checkOptions(): string[] {
    return this.folder === undefined ? [this.option] : [this.option, '--with-cache']
  }

  /**
   * Removes the selected files from the cache, so that restic downloads them again. Disables the cache if they cannot
   * be removed.
   */
  evict(selection: Selection): void {
    if (this.folder === undefined || selection === 'none') return
    const cache = path.join(this.folder, 'cache')
    try {
      for (const file of fs.readdirSync(cache, {recursive: true, encoding: 'utf8'})) {
        const [, kind, id] = /\/(data|index|snapshots)\/[\da-f]{2}\/([\da-f]{64})$/.exec(file) ?? []
        // Download indexes and snapshots again for every check, because one damaged index blocks every restore on
        // another machine.
        if (id !== undefined && (kind !== 'data' || isSelected(selection, id)))
          fs.rmSync(path.join(cache, file), {force: true})
      }
    } catch (error) {
      if (codeOf(error) !== 'ENOENT' || fs.existsSync(cache)) this.folder = undefined
    }
  }

  /** Returns an empty folder for the copies that `restic repair packs` makes. Returns undefined if it cannot be created. */
  emptyRepairFolder(): string | undefined {
    if (this.folder === undefined) return undefined
    const folder = path.join(this.folder, 'damaged')
    try {
      fs.rmSync(folder, {recursive: true, force: true})
      fs.mkdirSync(folder, {recursive: true, mode: 0o700})
      return folder
    } catch {
      return undefined
    }
  }
}
