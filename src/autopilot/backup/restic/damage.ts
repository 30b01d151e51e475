import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import * as z from 'zod/mini'
import {openRegular, readRegular} from '../../state/regular-file.js'

const MOST_BYTES = 2 ** 24
const ID = /\b[\da-f]{64}\b/g

interface DataFile {
  readonly id: string
  /** When the file was last written, renamed or given to somebody else, by the clock of its disk. Programs cannot set it. */
  readonly changedAt: number
  readonly sizeBytes: number
}

/**
 * Damage in a restic repository on this computer. Later backups refer to data that is there already, so that one damaged file
 * would damage all of them. Such files are moved to the folder `damaged`, which restic ignores, and their data is stored again.
 */
export class ResticDamage {
  constructor(private readonly repository: string) {}

  /** Returns all files with data. The id of each is its SHA-256. */
  files(): DataFile[] {
    const folder = path.join(this.repository, 'data')
    const names = fs.existsSync(folder) ? fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}) : []
    return names.flatMap((name) => {
      const [id] = idsIn(path.basename(name))
      const found = id === undefined ? undefined : fs.lstatSync(this.#file(id), {throwIfNoEntry: false})
      return id === undefined || found === undefined ? [] : {id, changedAt: found.ctimeMs, sizeBytes: found.size}
    })
  }

  /** Returns when each index was last changed. Without them, restic does not find the data. */
  indexTimes(): number[] {
    const folder = path.join(this.repository, 'index')
    const names = fs.existsSync(folder) ? fs.readdirSync(folder).filter((name) => idsIn(name)[0] === name) : []
    return names.flatMap((name) => fs.lstatSync(path.join(folder, name), {throwIfNoEntry: false})?.ctimeMs ?? [])
  }

  /** Reads these files, except for those that do not exist, and returns the damaged ones. */
  async among(ids: Iterable<string>): Promise<readonly string[]> {
    const damaged: string[] = []
    for (const id of new Set(ids)) if (!(await hasHash(this.#file(id), id))) damaged.push(id)
    return damaged
  }

  setAside(ids: readonly string[]): void {
    fs.mkdirSync(path.join(this.repository, 'damaged'), {recursive: true, mode: 0o700})
    for (const id of ids) fs.renameSync(this.#file(id), path.join(this.repository, 'damaged', id))
  }

  /** The ids of the backups that have lost data. */
  get lacking(): ReadonlySet<string> {
    try {
      return new Set(z.parse(z.array(z.string()), JSON.parse(readRegular(this.#list, MOST_BYTES))))
    } catch {
      return new Set()
    }
  }

  set lacking(ids: ReadonlySet<string>) {
    fs.mkdirSync(path.dirname(this.#list), {recursive: true, mode: 0o700})
    // A file is renamed, because there may be a link to another one in its place.
    const unfinished = `${this.#list}.part`
    fs.rmSync(unfinished, {force: true})
    fs.writeFileSync(unfinished, JSON.stringify([...ids]), {flag: 'wx', mode: 0o600})
    fs.renameSync(unfinished, this.#list)
  }

  /** Does nothing on a disk that cannot be written to any more. */
  addLacking(id: string): void {
    try {
      this.lacking = new Set([...this.lacking, id])
    } catch {
      // The state knows of the damage, too.
    }
  }

  get #list(): string {
    return path.join(this.repository, 'damaged', 'backups.json')
  }

  #file(id: string): string {
    return path.join(this.repository, 'data', id.slice(0, 2), id)
  }
}

/** Returns the ids of files that restic mentions. */
export function idsIn(text: string): string[] {
  return text.match(ID) ?? []
}

async function hasHash(file: string, expected: string): Promise<boolean> {
  const hash = createHash('sha256')
  try {
    await pipeline(fs.createReadStream('', {fd: openRegular(file)}), hash)
  } catch (error) {
    const {code} = error as NodeJS.ErrnoException
    // A bad sector is damage as well. If the whole disk is gone, the file cannot be moved either.
    if (code === 'EIO') return false
    // Another process may have deleted data that no backup needs any more.
    if (code === 'ENOENT') return true
    throw error
  }

  return hash.digest('hex') === expected
}
