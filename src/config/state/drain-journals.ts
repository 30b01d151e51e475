import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {SavedDrainPlan} from '../../domain/migration/drain.js'
import type {DrainJournal} from '../../domain/migration/journal.js'
import type {StateFile} from '../../domain/state-file.js'
import type {AppEnvironment} from '../locations.js'
import {replaceFile} from '../replace-file.js'
import {readChecked, jsonStateFile, stateKey, writing} from './state-file.js'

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
export function journalsOf(environment: AppEnvironment, context: string): (node: string) => StateFile<DrainJournal> {
  return (node) => {
    const name = `drains/${node.replace(/[^\w.-]/g, '_')}-${stateKey([context, node])}`
    return jsonStateFile(environment, name, journal) as StateFile<DrainJournal>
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
