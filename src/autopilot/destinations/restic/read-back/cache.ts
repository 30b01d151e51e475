import fs from 'node:fs'
import path from 'node:path'
import {codeOf} from '../../shared-folder.js'
import {isSelected, type DataPortion} from './slices.js'

/**
 * A separate restic cache for checking a remote repository. The normal cache keeps copies of uploaded files, so restic
 * would check those instead of the files on the server.
 */
export class CheckCache {
  /**
   * Creates the restic cache for repository checks.
   * @param folder where the cache is stored; undefined disables caching
   */
  constructor(private folder: string | undefined) {}

  /** The command-line option that makes restic use this cache. */
  get option(): string {
    return this.folder === undefined ? '--no-cache' : `--cache-dir=${path.join(this.folder, 'cache')}`
  }

  /** The options that make `restic check` use this cache. By default, it starts with an empty one. */
  get checkOptions(): string[] {
    return this.folder === undefined ? [this.option] : [this.option, '--with-cache']
  }

  /**
   * Removes the selected repository files from restic's cache, so that restic downloads them again. Disables the cache
   * if they cannot be removed.
   */
  evict(selection: DataPortion): void {
    if (this.folder === undefined || selection === 'none') return

    const cache = path.join(this.folder, 'cache')
    try {
      for (const file of fs.readdirSync(cache, {recursive: true, encoding: 'utf8'})) {
        const [, kind, id] = /\/(data|index|snapshots)\/[\da-f]{2}\/([\da-f]{64})$/.exec(file) ?? []
        // Remove index and snapshot files from restic's cache, so that every repository check reads them from the
        // server. An intact cached copy would hide a damaged index file on the server, which prevents all restores on
        // other machines.
        if (id !== undefined && (kind !== 'data' || isSelected(selection, id))) {
          fs.rmSync(path.join(cache, file), {force: true})
        }
      }
    } catch (error) {
      if (codeOf(error) !== 'ENOENT' || fs.existsSync(cache)) this.folder = undefined
    }
  }
}
