import path from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {commonTree} from '../../backup/changes/paths.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isLossy} from '../../core/programs/file-names.js'
import {absoluteName} from '../../core/programs/tar.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {FileEntry, Backup} from '../../core/state/catalog-records.js'
import {listFiles} from '../../platforms/files/restore-part.js'
import {withoutChecksum} from './listing.js'

export interface FolderEntry {
  readonly name: string
  readonly isFolder: boolean
  /**
   * The size in bytes. Undefined for a folder whose contents were not listed, and for entries without data, such as
   * symbolic links.
   */
  readonly sizeBytes: number | undefined
  /** Set if several files are listed under this name, because it is lossy. */
  readonly equalNames?: number
}

export interface Folder {
  /** The folder's absolute path in the backup. */
  readonly path: string
  /** The entries of the folder, with subfolders first. */
  readonly entries: readonly FolderEntry[]
}

const KEPT_MS = 5 * 60_000
const BY_NAME = new Intl.Collator('en', {numeric: true})

/** Lists one folder of a backup at a time. */
export class FolderBrowser {
  /**
   * Some backups must be read in full just to list their files. This caches the most recent such list, so that opening
   * another folder is fast.
   */
  #scanned: {readonly key: string; readonly files: readonly FileEntry[]} | undefined
  #timer: NodeJS.Timeout | undefined

  /**
   * Lists one folder of a backup.
   * @param wanted the folder's absolute path in the backup. Default: the deepest folder that contains all backed-up
   * files.
   */
  open(
    autopilot: Autopilot,
    service: ServiceSettings,
    backup: Backup,
    wanted: string | undefined,
  ): ResultAsync<Folder, Failure> {
    const list = (folder: string): ResultAsync<Folder, Failure> =>
      this.#list(autopilot, service, backup, folder).map((entries) => ({path: folder, entries}))
    if (wanted !== undefined) return list(absoluteName(path.join('/', wanted)))

    const descend = (folder: Folder): ResultAsync<Folder, Failure> => {
      const [first] = folder.entries
      if (folder.entries.length > 1 || first?.isFolder !== true) return okAsync(folder)

      const below = path.join(folder.path, first.name)
      // Descend only if the path gets longer, so that a forged name such as `..` cannot cause an endless loop.
      return below.length > folder.path.length ? list(below).andThen(descend) : okAsync(folder)
    }

    // Start browsing at the common parent of the backed-up paths. Starting at `/` would cost an extra request for each
    // folder level.
    return list(commonFolder(backup))
      .andThen((folder) => (folder.entries.length > 0 ? okAsync(folder) : list('/')))
      .andThen(descend)
  }

  #list(
    autopilot: Autopilot,
    service: ServiceSettings,
    backup: Backup,
    folder: string,
  ): ResultAsync<FolderEntry[], Failure> {
    const key = `${service.name} ${backup.id}`
    const {add, sorted} = entriesIn(folder)
    if (this.#scanned?.key === key) {
      this.#timer?.refresh()
      for (const file of this.#scanned.files) add(file)
      return okAsync(sorted())
    }

    const files: FileEntry[] = []
    const onScanned = (file: FileEntry): void => void files.push(withoutChecksum(file))
    return listFiles(autopilot, service, backup, {paths: [folder], isShallow: true, select: add, onScanned}).map(() => {
      if (files.length > 0) this.#keep(key, files)
      return sorted()
    })
  }

  #keep(key: string, files: readonly FileEntry[]): void {
    this.#scanned = {key, files}
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => (this.#scanned = undefined), KEPT_MS).unref()
  }
}

/**
 * Returns the deepest path that contains all backed-up paths. If only one file was backed up, that is the file itself.
 */
function commonFolder({components = []}: Backup): string {
  return commonTree(components.map(({name}) => name).filter((name) => path.isAbsolute(name)))
}

/** Sums up file counts and sizes for each entry of a folder, without keeping the files in memory. */
export function entriesIn(folder: string): {
  readonly add: (file: FileEntry) => undefined
  readonly sorted: () => FolderEntry[]
} {
  const start = folder === '/' ? '/' : `${folder}/`
  const entries = new Map<string, FolderEntry>()
  return {
    add({path: file, sizeBytes, type}) {
      if (!file.startsWith(start) || file === start) return

      const [name = '', below] = file.slice(start.length).split('/', 2)
      const known = entries.get(name)
      const isFolder = below !== undefined || type === 'directory' || known?.isFolder === true
      const total = sizeBytes === undefined ? known?.sizeBytes : sizeBytes + (known?.sizeBytes ?? 0)
      const isShared = known !== undefined && !isFolder && isLossy(name)
      entries.set(name, {name, isFolder, sizeBytes: total, ...(isShared && {equalNames: (known.equalNames ?? 1) + 1})})
    },
    sorted: () =>
      [...entries.values()].sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || BY_NAME.compare(a.name, b.name)),
  }
}
