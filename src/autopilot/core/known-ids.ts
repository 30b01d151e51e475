import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import * as z from 'zod/mini'
import {replaceFile} from '../../config/replace-file.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import type {Autopilot} from './autopilot.js'
import {StoredValue} from './state/stored-value.js'

/** The contents of `Installation.destinationsFile`: values by name and key. */
const fileSchema = z.record(z.string(), z.record(z.string(), z.unknown()))
type Contents = z.infer<typeof fileSchema>

/**
 * Remembers IDs that a scan cannot rebuild, both in the state database and in the config folder. An example is the disk
 * of a destination, because an empty mount point looks like a new destination. Either record is enough, so errors in
 * reading or writing the file are ignored.
 */
export class KnownIds<T> {
  private readonly stored: StoredValue<T>

  constructor(
    private readonly name: string,
    private readonly schema: z.ZodMiniType<T>,
  ) {
    this.stored = new StoredValue(name)
  }

  get({installation, state}: Autopilot, key: string): T | undefined {
    return (
      this.stored.get(state, key) ?? this.schema.safeParse(read(installation.destinationsFile)[this.name]?.[key]).data
    )
  }

  /** Stores a value. An unchanged value causes no disk write, and a read-only run never writes the file. */
  set({installation: {destinationsFile, folderUse}, state}: Autopilot, key: string, value: T): void {
    this.stored.set(state, key, value)
    if (destinationsFile === undefined || folderUse === 'read') return

    const contents = read(destinationsFile)
    const values = contents[this.name]
    if (JSON.stringify(values?.[key]) === JSON.stringify(value)) return

    const written = Result.fromThrowable(writeJsonFile)(destinationsFile, {
      ...contents,
      [this.name]: {...values, [key]: value},
    })
    ignoreFailure(written, 'the state database has the value too')
  }
}

function read(file: string | undefined): Contents {
  if (file === undefined) return {}
  return Result.fromThrowable(() => fileSchema.parse(JSON.parse(fs.readFileSync(file, 'utf8'))))().unwrapOr({})
}

/** Replaces a private file atomically, and flushes it to disk. Throws the errors of the file system. */
export function writeJsonFile(file: string, contents: object): void {
  fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
  replaceFile(file, `${JSON.stringify(contents, undefined, 2)}\n`, randomUUID())
}
