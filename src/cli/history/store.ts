import fs from 'node:fs'
import path from 'node:path'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {compact} from '../../domain/compact.js'
import type {HistoryRecord} from '../../domain/history/record.js'

const MAX_RECORDS = 1000

const settings = z.optional(z.record(z.string(), z.union([z.string(), z.array(z.string())])))
const change = z.object({
  kind: z.string(),
  id: z.string(),
  title: z.string(),
  identity: z.record(z.string(), z.unknown()),
  before: settings,
  after: settings,
  state: z.enum(['confirmed', 'unconfirmed', 'unreadable']),
  secrets: z.optional(z.array(z.string())),
  replacedData: z.optional(z.boolean()),
})
const stored = z.object({
  id: z.int(),
  startedAt: z.string().check(z.refine((time) => !Number.isNaN(Date.parse(time)))),
  command: z.string(),
  endpoints: z.array(z.string()),
  changes: z.array(change),
  undoOf: z.optional(z.int()),
  undoneAt: z.optional(z.string()),
})

/** The history of this machine: one private file per command, so that commands can run at the same time. Methods throw errors of the file system. */
export class HistoryStore {
  readonly folder: string

  constructor(private readonly environment: AppEnvironment) {
    this.folder = path.join(stateFolder(environment), 'history')
  }

  /**
   * The records of one cluster, newest first. Contexts that share an endpoint share their history.
   * @param onDamaged called with the path of each file that cannot be read
   */
  list(endpoints: readonly string[], onDamaged: (file: string) => void): HistoryRecord[] {
    const records: HistoryRecord[] = []
    for (const id of this.ids()) {
      const record = this.read(id)
      if (record === 'damaged') onDamaged(this.fileOf(id))
      if (typeof record === 'object') records.push(record)
    }

    return records.filter((record) => record.endpoints.some((endpoint) => endpoints.includes(endpoint)))
  }

  /** Reserves the next ID, and removes the oldest records. */
  reserve(): number {
    fs.mkdirSync(this.folder, {recursive: true, mode: 0o700})
    const ids = this.ids()
    for (const old of ids.slice(MAX_RECORDS - 1)) this.remove(old)

    for (let id = (ids[0] ?? 0) + 1; ; id++) {
      try {
        fs.writeFileSync(this.fileOf(id), '', {flag: 'wx', mode: 0o600})
        return id
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
      }
    }
  }

  write(record: HistoryRecord): void {
    replaceFile(this.fileOf(record.id), `${JSON.stringify(record)}\n`, this.environment.unique())
  }

  remove(id: number): void {
    fs.rmSync(this.fileOf(id), {force: true})
  }

  private ids(): number[] {
    const names = fs.existsSync(this.folder) ? fs.readdirSync(this.folder) : []
    const ids = compact(names.map((name) => /^(\d+)\.json$/.exec(name)?.[1])).map(Number)
    return ids.sort((a, b) => b - a)
  }

  /** Reads a record; undefined if its ID is only reserved, or if its command has changed nothing so far. */
  private read(id: number): HistoryRecord | 'damaged' | undefined {
    try {
      const text = fs.readFileSync(this.fileOf(id), 'utf8')
      const record = text === '' ? undefined : (stored.parse(JSON.parse(text)) as HistoryRecord)
      return record?.changes.length === 0 ? undefined : record
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'ENOENT' ? undefined : 'damaged'
    }
  }

  private fileOf(id: number): string {
    return path.join(this.folder, `${id}.json`)
  }
}
