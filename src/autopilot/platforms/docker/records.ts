/** Keeps JSON records about Docker hosts in the state folder. An unwritable folder must not prevent a backup, so nothing fails. */

import {createHash, randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {replaceFile} from '../../../config/replace-file.js'
import type {Programs} from '../../core/programs/program.js'

export class DockerRecords<T> {
  /** @param keepMs how long a record lasts without being saved again. Default: forever. */
  constructor(
    private readonly folder: string,
    private readonly keepMs?: number,
  ) {}

  /** Returns undefined if the record is missing or damaged. */
  load(key: unknown, programs: Programs): T | undefined {
    const file = this.fileOf(key, programs)
    try {
      return file === undefined ? undefined : (JSON.parse(fs.readFileSync(file, 'utf8')) as T)
    } catch {
      return undefined
    }
  }

  save(key: unknown, record: T, programs: Programs): void {
    const file = this.fileOf(key, programs)
    if (file === undefined) return

    const folder = path.dirname(file)
    try {
      fs.mkdirSync(folder, {recursive: true, mode: 0o700})
      replaceFile(file, JSON.stringify(record), randomUUID())
      if (this.keepMs === undefined) return

      const expiry = fs.statSync(file).mtimeMs - this.keepMs
      const all = fs.readdirSync(folder).map((name) => path.join(folder, name))
      for (const expired of all.filter((other) => fs.statSync(other).mtimeMs < expiry)) fs.rmSync(expired)
    } catch {
      // The next run saves the record again.
    }
  }

  private fileOf(key: unknown, {memory}: Programs): string | undefined {
    const hash = createHash('sha256').update(JSON.stringify(key)).digest('hex')
    return memory && path.join(memory.folder, this.folder, `${hash.slice(0, 32)}.json`)
  }
}
