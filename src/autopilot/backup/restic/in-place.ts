import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {exactly, TarListing} from '../../programs/tar.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {foreignFile, isBelow, restorableRoots} from '../places.js'
import type {Entry, ResticRepository} from './repository.js'

/** The number of files that are named in one command of restic. */
const MOST_NAMES = 2000

/** Overwrites the files of a service with those of a snapshot: first `check`, then `read`, then `overwrite`. */
export class FilesInPlace {
  /** The regular files in the snapshot, apart from those whose names are not UTF-8, which cannot be looked up. */
  readonly #files: string[] = []
  /** The links, pipes and devices in the snapshot. */
  readonly #special: Entry[] = []
  /** Its folders that do not belong to the service, such as those above its own. */
  readonly #others: string[] = []
  /** Where its symbolic links lead. */
  readonly #targets = new Map<string, string>()

  constructor(
    private readonly repository: ResticRepository,
    private readonly id: string,
  ) {}

  /**
   * Fails if the snapshot has files outside of the folders of its service: whoever can write to the repository could have put them
   * there.
   */
  async check(service: ServiceSettings): Promise<Result<void, Failure>> {
    const roots = await restorableRoots(service, this.repository.programs)
    if (roots.isErr()) return err(roots.error)
    let outside: string | undefined
    const listed = await this.repository.entries(this.id, (entry) => {
      const {path: name, type} = entry
      const isOutside = !isBelow(name, roots.value)
      if (isOutside && type === 'dir') this.#others.push(name)
      else if (isOutside) outside ??= name
      if (type === 'file' && !name.includes('\uFFFD')) this.#files.push(name)
      if (!['dir', 'file', 'socket'].includes(type)) this.#special.push(entry)
    })
    if (listed.isErr()) return listed
    return outside === undefined ? this.#checkLinks(roots.value) : err(foreignFile(service, outside))
  }

  /** Fails if a file or folder was replaced by a symbolic link since the backup: restic would follow it, and write to another place. */
  async #checkLinks(paths: readonly string[]): Promise<Result<void, Failure>> {
    const existing = paths.filter((one) => fs.lstatSync(one, {throwIfNoEntry: false}) !== undefined)
    if (existing.length === 0) return ok(undefined)
    const found = await this.repository.programs.run({command: 'find', args: [...existing, '-type', 'l', '-print0']})
    if (found.isErr()) return err(found.error)
    const links = new Set(found.value.split('\0').map((name) => comparable(name)))
    let changed: string | undefined
    const listed = await this.repository.entries(this.id, ({path: name, type}) => {
      if (type !== 'symlink' && links.has(comparable(name))) changed ??= name
    })
    if (listed.isErr()) return err(listed.error)
    return changed === undefined
      ? ok(undefined)
      : fail(
          'refused',
          `${changed} was not a symbolic link when it was backed up, and restic would write to its target`,
          {
            hint: 'Remove the link first, or restore to another folder with --to DIR',
          },
        )
  }

  /** Reads the snapshot as an archive of tar. */
  async read(tar: AsyncIterable<Uint8Array>): Promise<void> {
    const listing = new TarListing(({link, path: name, type}) => {
      if (type === 'symlink' && link !== undefined) this.#targets.set(path.resolve('/', name), link)
    })
    for await (const _ of listing.through(tar));
    await listing.end()
  }

  /**
   * Restores the files. Older versions of restic fail to replace links, pipes and devices, so these are removed first. Links that
   * have not changed are left alone instead: restic itself may need them, e.g. /etc/resolv.conf.
   */
  async overwrite(options: readonly string[]): Promise<Result<void, Failure>> {
    const unchanged = this.#special.flatMap((entry) => (this.#isUnchanged(entry) ? entry.path : []))
    const kept = new Set(unchanged.sort((a, b) => a.length - b.length).slice(0, MOST_NAMES))
    // What is written to a hard link would also change its other names.
    const linked = this.#files.filter((name) => (statsOf(name)?.nlink ?? 0) > 1)
    // If one cannot be removed, restic says so.
    for (const name of [...this.#special.map((entry) => entry.path), ...linked])
      if (!kept.has(name)) await fs.promises.unlink(name).catch(() => {})
    const excludes = [...kept].map((name) => `--exclude=${exactly(name)}`)
    const before = this.#others.map((name) => ({name, stats: fs.statSync(name, {throwIfNoEntry: false})}))
    const restore = ['restore', this.id, '--target', '/', ...options]
    const first = await this.repository.run([...restore, ...excludes])
    const restored = first.isErr() ? err(first.error) : await this.#complete(restore)
    // restic gives every folder on the way the owner and mode that the snapshot has for it.
    for (const {name, stats} of before) if (stats !== undefined) putBack(name, stats)
    return restored
  }

  /** Restores what is still missing: restic 0.14 deletes a file that is in the place of a hard link, and says nothing. */
  async #complete(restore: readonly string[]): Promise<Result<void, Failure>> {
    const missing = this.#files.filter((name) => statsOf(name) === undefined)
    for (let at = 0; at < missing.length; at += MOST_NAMES) {
      const includes = missing.slice(at, at + MOST_NAMES).map((name) => `--include=${exactly(name)}`)
      const restored = await this.repository.run([...restore, ...includes])
      if (restored.isErr()) return err(restored.error)
    }

    const lost = missing.find((name) => statsOf(name) === undefined)
    return lost === undefined
      ? ok()
      : fail('task-failed', `restic has not restored ${lost}`, {hint: 'Restore to another folder with --to DIR'})
  }

  #isUnchanged({gid = 0, path: name, uid = 0}: Entry): boolean {
    const now = statsOf(name)
    return (
      now?.isSymbolicLink() === true &&
      now.uid === uid &&
      now.gid === gid &&
      fs.readlinkSync(name) === this.#targets.get(name)
    )
  }
}

/** Returns undefined also if a folder on the way is a file now, or may not be read. */
function statsOf(name: string): fs.Stats | undefined {
  try {
    return fs.lstatSync(name)
  } catch {
    return undefined
  }
}

function putBack(folder: string, {gid, mode, uid}: fs.Stats): void {
  const now = fs.statSync(folder, {throwIfNoEntry: false})
  if (now === undefined) return
  if (now.uid !== uid || now.gid !== gid) fs.chownSync(folder, uid, gid)
  if (now.mode !== mode) fs.chmodSync(folder, mode)
}

/** Replaces invalid characters in a file name by a single one, because programs print different numbers of them. */
function comparable(name: string): string {
  return name.replaceAll(/\uFFFD+/g, '\uFFFD')
}
