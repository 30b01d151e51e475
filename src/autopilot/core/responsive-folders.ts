import {isFolderResponsive} from './backup-folder.js'

/** How long a folder that has answered is not asked again. Its server can fail just as well right after a new answer. */
const ANSWER_VALID_MS = 1000

/** Shares the probes of folders, because each backup asks about the same few several times within a moment. */
export class ResponsiveFolders {
  /** The probes that are running or have just succeeded. */
  readonly #probes = new Map<string, Promise<boolean>>()

  /** Like `isFolderResponsive`. */
  readonly check = async (folder: string): Promise<boolean> => {
    const recent = this.#probes.get(folder)
    if (recent !== undefined) return recent

    const probe = isFolderResponsive(folder)
    this.#probes.set(folder, probe)
    const isResponsive = await probe
    if (isResponsive) setTimeout(() => this.#probes.delete(folder), ANSWER_VALID_MS).unref()
    else this.#probes.delete(folder)

    return isResponsive
  }
}
