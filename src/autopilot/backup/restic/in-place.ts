import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {exactly, TarListing} from '../../programs/tar.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {foreignFile, isBelow, restorableRoots} from '../places.js'
import {sealOf} from '../sealed-file.js'
import type {Entry, ResticRepository} from './repository.js'

/** The number of files that are named in one command of restic. */
const MOST_NAMES = 2000
/** What stands for the bytes of a name that are not UTF-8. */
const ODD = /\uFFFD+/g

/** Overwrites the files of a service with those of a snapshot: first `check`, then `read`, then `overwrite`. */
export class FilesInPlace {
  #roots: readonly string[] = []
  /** The regular files in the snapshot, in the order in which restic restores them. */
  readonly #files: string[] = []
  /** The links, pipes and devices in the snapshot. */
  readonly #special: Entry[] = []
  /** Its folders above those of the service. */
  readonly #above: string[] = []
  /** Where its symbolic links lead. */
  readonly #targets = new Map<string, string>()
  /** The SHA-256 that it has for the files that are hard links now. */
  readonly #checksums = new Map<string, string>()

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
    this.#roots = roots.value
    let outside: string | undefined
    const listed = await this.repository.entries(this.id, (entry) => {
      const {path: name, type} = entry
      const isOutside = !isBelow(name, roots.value)
      if (isOutside && type === 'dir' && roots.value.some((root) => isBelow(root, [name]))) this.#above.push(name)
      else if (isOutside) outside ??= name
      if (type === 'file') this.#files.push(name)
      if (!['dir', 'file', 'socket'].includes(type)) this.#special.push(entry)
    })
    if (listed.isErr()) return listed
    if (outside !== undefined) return err(foreignFile(service, outside))
    const link = this.#above.find((name) => statsOf(name)?.isSymbolicLink())
    return link !== undefined && (await this.repository.isSince(17))
      ? fail('refused', `${link} is a symbolic link, which restic would replace with a folder`, {
          hint: 'Restore to another folder with --to DIR. For later backups, name the real path in the autopilot file',
        })
      : this.#checkLinks()
  }

  /** Lists the files of one type that the service has now, as `comparable` names. */
  async #find(type: 'f' | 'l'): Promise<Result<string[], Failure>> {
    const existing = this.#roots.filter((one) => statsOf(one) !== undefined)
    if (existing.length === 0) return ok([])
    const found = await this.repository.programs.run({command: 'find', args: [...existing, '-type', type, '-print0']})
    return found.map((names) => names.split('\0').map((name) => comparable(name)))
  }

  /** Fails if a file or folder was replaced by a symbolic link since the backup: restic would follow it, and write to another place. */
  async #checkLinks(): Promise<Result<void, Failure>> {
    const found = await this.#find('l')
    if (found.isErr()) return err(found.error)
    const links = new Set(found.value)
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
    const listing = new TarListing(({link, path: relative, sha256, type}) => {
      const name = path.resolve('/', relative)
      if (type === 'symlink' && link !== undefined) this.#targets.set(name, link)
      if (sha256 !== undefined && (statsOf(name)?.nlink ?? 0) > 1) this.#checksums.set(name, sha256)
    })
    for await (const _ of listing.through(tar));
    await listing.end()
  }

  /**
   * Restores the files. Older versions of restic fail to replace links, pipes and devices, so these are removed first. Links that
   * have not changed are left alone instead: restic itself may need them, e.g. /etc/resolv.conf.
   */
  async overwrite(options: readonly string[]): Promise<Result<void, Failure>> {
    // Targets that are not UTF-8 cannot be compared. Older versions of restic have not stored them correctly either.
    const isExact = await this.repository.isSince(17)
    const isSure = ({path: name}: Entry): boolean => !isExact || !isOdd(this.#targets.get(name) ?? '')
    const unchanged = this.#special.flatMap((entry) => (this.#isUnchanged(entry) && isSure(entry) ? entry.path : []))
    const kept = new Set(unchanged.sort((a, b) => a.length - b.length).slice(0, MOST_NAMES))
    const linked = await this.#inTheWay()
    // If one cannot be removed, restic says so.
    for (const name of [...this.#special.map((entry) => entry.path), ...linked])
      if (!kept.has(name)) await fs.promises.unlink(name).catch(() => {})
    const excludes = [...kept].map((name) => `--exclude=${exactly(name)}`)
    const before = this.#above.map((name) => ({name, stats: fs.statSync(name, {throwIfNoEntry: false})}))
    const restore = ['restore', this.id, '--target', '/', ...options]
    const first = await this.repository.run([...restore, ...excludes])
    const restored = first.isErr() ? err(first.error) : await this.#complete(restore)
    // restic gives every folder on the way the owner and mode that the snapshot has for it.
    for (const {name, stats} of before) if (stats !== undefined) putBack(name, stats)
    return restored
  }

  /**
   * Returns the hard links to remove: what is written to one would also change its other names. A file that has not changed keeps
   * its first name, so that it takes no more room than before, and stays linked to files outside of the service.
   */
  async #inTheWay(): Promise<string[]> {
    const [names, seen]: [string[], Set<string>] = [[], new Set()]
    for (const name of this.#files) {
      const stats = statsOf(name)
      if (stats?.isFile() !== true || stats.nlink === 1) continue
      const inode = `${stats.dev} ${stats.ino}`
      const now = seen.has(inode) ? undefined : await sealOf(name).catch(() => undefined)
      if (now === undefined || now.sha256 !== this.#checksums.get(name)) names.push(name)
      seen.add(inode)
    }

    return names
  }

  /** Restores what is still missing: restic 0.14 deletes a file that is in the place of a hard link, and says nothing. */
  async #complete(restore: readonly string[]): Promise<Result<void, Failure>> {
    const missing = await this.#missing()
    if (missing.isErr()) return err(missing.error)
    if (missing.value.length === 0) return ok()
    for (let at = 0; at < missing.value.length; at += MOST_NAMES) {
      const patterns = missing.value.slice(at, at + MOST_NAMES).map((name) => exactly(name).replaceAll(ODD, '*'))
      const restored = await this.repository.run([...restore, ...patterns.map((one) => `--include=${one}`)])
      if (restored.isErr()) return err(restored.error)
    }

    return (await this.#missing()).andThen(([lost]) =>
      lost === undefined
        ? ok()
        : fail('task-failed', `restic has not restored ${lost}`, {hint: 'Restore to another folder with --to DIR'}),
    )
  }

  /** Returns the files of the snapshot that are not there. Names that are not UTF-8 cannot be looked up, so they are counted. */
  async #missing(): Promise<Result<string[], Failure>> {
    const found = this.#files.some((name) => isOdd(name)) ? await this.#find('f') : ok([])
    return found.map((names) => {
      const left = new Map<string, number>()
      const count = (name: string, by: number): number => left.set(name, (left.get(name) ?? 0) + by).get(name)!
      for (const name of names) if (isOdd(name)) count(name, 1)
      return this.#files.filter((name) => (isOdd(name) ? count(comparable(name), -1) < 0 : statsOf(name) === undefined))
    })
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
  return name.replaceAll(ODD, '\uFFFD')
}

function isOdd(name: string): boolean {
  return name.includes('\uFFFD')
}
