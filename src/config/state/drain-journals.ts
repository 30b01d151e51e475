import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {SavedDrainPlan} from '../../domain/migration/drain.js'
import type {DrainJournal} from '../../domain/migration/journal.js'
import {stateFolder, type AppEnvironment} from '../locations.js'
import {replaceFile} from '../replace-file.js'
import {readChecked, writing} from './state-file.js'

const who = {
  vmid: z.int(),
  name: z.optional(z.string()),
  type: z.enum(['lxc', 'qemu']),
}
const move = {
  ...who,
  to: z.string(),
  manner: z.enum(['offline', 'online', 'restart']),
  memoryBytes: z.number(),
  copies: z.optional(z.literal(true)),
  with: z.optional(z.array(z.int())),
}
const state = z.enum(['begun', 'done', 'planned', 'returning'])
const journal = z.object({
  version: z.literal(1),
  node: z.string(),
  run: z.string(),
  begunAt: z.string(),
  phase: z.enum(['drained', 'draining', 'returning']),
  blocked: z.enum(['fail', 'leave', 'shutdown']),
  withStopped: z.optional(z.literal(true)),
  left: z.optional(z.array(z.int())),
  memoryBytes: z.optional(z.number()),
  maintenance: z.optional(z.literal(true)),
  steps: z.array(
    z.discriminatedUnion('action', [
      z.object({...move, action: z.literal('move'), state}),
      z.object({...who, action: z.literal('shutdown'), state}),
      z.object({...who, action: z.literal('ha'), state}),
    ]),
  ),
})
const plan = z.object({
  node: z.string(),
  moves: z.array(z.object({...move, from: z.string()})),
  shutdowns: z.array(z.object(who)),
})

/** The journals of one context, by node. */
export function journalsOf(environment: AppEnvironment, context: string): (node: string) => DrainJournalFile {
  return (node) => new DrainJournalFile(environment, context, node)
}

export class DrainJournalFile {
  readonly #file: string
  readonly #unique: () => string

  constructor(environment: AppEnvironment, context: string, node: string) {
    // Context names may contain characters that file names may not.
    const key = createHash('sha256').update(`${context}\n${node}`).digest('hex').slice(0, 12)
    const name = node.replace(/[^\w.-]/g, '_')
    this.#file = path.join(stateFolder(environment), 'drains', `${name}-${key}.json`)
    this.#unique = () => environment.unique()
  }

  get path(): string {
    return this.#file
  }

  read(): Result<DrainJournal | undefined, Failure> {
    return readChecked(this.#file, journal) as Result<DrainJournal | undefined, Failure>
  }

  write(next: DrainJournal): Result<void, Failure> {
    return writing(this.#file, () => {
      fs.mkdirSync(path.dirname(this.#file), {mode: 0o700, recursive: true})
      replaceFile(this.#file, `${JSON.stringify(next, undefined, 2)}\n`, this.#unique())
    })
  }

  remove(): Result<void, Failure> {
    return writing(this.#file, () => fs.rmSync(this.#file, {force: true}))
  }
}

/**
 * Reads a saved drain plan; undefined if the file does not exist. Fails with `unexpected` if it is unreadable, and with
 * `config-invalid` if its content is invalid.
 */
export function readDrainPlan(file: string): Result<SavedDrainPlan | undefined, Failure> {
  return readChecked(file, plan) as Result<SavedDrainPlan | undefined, Failure>
}

/** Saves a drain plan. Fails with `unexpected` if the file cannot be written. */
export function writeDrainPlan(file: string, saved: SavedDrainPlan, unique: string): Result<void, Failure> {
  const checked = plan.parse(saved)
  return writing(file, () => replaceFile(file, `${JSON.stringify(checked, undefined, 2)}\n`, unique))
}
