import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../domain/failure.js'
import {ENGINE_NAMES, type RowTotals} from '../../core/settings/database.js'
import type {RowCounts} from './engine.js'

/** The file in `METADATA_FOLDER` that describes the databases of a backup. */
export const MANIFEST = 'databases.json'
/** The subfolder of a backup's metadata folder that holds the database dumps, each in a folder of its own. */
export const DUMPS = 'databases'

const matching = (pattern: RegExp) => z.string().check(z.regex(pattern))
const absolutePath = matching(/^(?:\/(?!\.\.?(?:\/|$))[^/\0]+)+$/)
const imageName = matching(/^\w[\w./:@-]*$/)
const rowCounts = z.record(z.string(), z.int())

const dumpSchema = z.object({
  engine: z.enum(ENGINE_NAMES),
  name: z.string(),
  /** The data directory on the host. Absent for a server that was reached through the network. */
  path: z.optional(absolutePath),
  /** Name of the folder that holds this database dump. */
  folder: matching(/^\w[\w.-]*$/),
  /** The owner of the database's data directory as `UID:GID`, as seen by the database server. */
  user: z.optional(matching(/^\d+:\d+$/)),
  /**
   * The container in which the database was dumped. Absent if it was dumped directly on the host. `path` is the data
   * directory inside the container.
   */
  container: z.optional(z.object({image: imageName, digest: z.optional(imageName), path: z.optional(absolutePath)})),
  contents: z.object({tables: rowCounts, settings: z.record(z.string(), z.string())}),
})

const manifestSchema = z.object({
  dumps: z.array(dumpSchema),
  sqlite: z.array(z.object({path: absolutePath, tables: rowCounts})),
})

export type StoredDump = z.infer<typeof dumpSchema>
export type Manifest = z.infer<typeof manifestSchema>

/** Parses the manifest of a backup, which is empty if the backup has none. Fails with `refused` if it is malformed. */
export function parseManifest(text: string): Result<Manifest, Failure> {
  if (text === '') return ok({dumps: [], sqlite: []})

  try {
    return ok(z.parse(manifestSchema, JSON.parse(text)))
  } catch {
    return fail('refused', `cannot read ${MANIFEST} in the backup`, {
      hint: 'Restore the backup with --to DIR and load the dumps by hand, or update homelab',
    })
  }
}

export function totalsOf(tables: RowCounts): Record<'filledTables' | 'rows' | 'tables', number> {
  const counts = Object.values(tables)
  return {
    tables: counts.length,
    filledTables: counts.filter((count) => count > 0).length,
    rows: counts.reduce((sum, count) => sum + count, 0),
  }
}

/** Returns the totals of each database on a server, whose table names begin with the name of their database. */
export function totalsByDatabase(tables: RowCounts): (RowTotals & {readonly name: string})[] {
  const totals = new Map<string, {name: string; rows: number; filledTables: number}>()
  for (const [table, count] of Object.entries(tables)) {
    const name = table.split('.', 1)[0]!
    const {rows = 0, filledTables = 0} = totals.get(name) ?? {}
    totals.set(name, {name, rows: rows + count, filledTables: filledTables + Math.sign(count)})
  }

  return [...totals.values()]
}
