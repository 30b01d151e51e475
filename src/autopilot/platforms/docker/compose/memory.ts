import * as z from 'zod/mini'
import type {Programs} from '../../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../../core/programs/remote-host.js'
import {DockerRecords} from '../records.js'
import type {ComposeInvocation, ComposeLocation} from './types.js'

const RECORDS = new DockerRecords<unknown>('compose')

const strings = z.array(z.string())
const memorySchema = z.object({
  invocation: z.optional(
    z.object({
      name: z.string(),
      folder: z.string(),
      files: strings,
      envFiles: strings,
      profiles: strings,
      mountFolder: z.optional(z.string()),
    }),
  ),
  mounts: z.optional(z.array(z.object({service: z.string(), destination: z.string(), source: z.string()}))),
  stopped: z.optional(strings),
  stoppedStarts: z.optional(strings),
  isStopTemporary: z.optional(z.boolean()),
  leftStopped: z.optional(strings),
  suspended: z.optional(strings),
})

/**
 * The last seen state of a Compose project. It is saved because `docker compose down` deletes the containers, whose
 * labels are the only other record.
 */
interface ProjectMemory {
  readonly invocation?: ComposeInvocation | undefined
  readonly mounts?: z.infer<typeof memorySchema>['mounts']
  /** The names of the containers that `autopilot stop` or a restore has stopped. */
  readonly stopped?: readonly string[] | undefined
  /** Docker's `StartedAt` of those containers. Any later start changes it. */
  readonly stoppedStarts?: readonly string[] | undefined
  /** True if a restore has stopped them. */
  readonly isStopTemporary?: boolean | undefined
  /** The IDs of the containers that a restore has created in place of stopped ones. Saved under `hostLocation`. */
  readonly leftStopped?: readonly string[] | undefined
  /** The IDs of the containers that had `restart: always` before a recovery left them stopped. */
  readonly suspended?: readonly string[] | undefined
}

/** Returns the key of the saved state that belongs to a whole host. */
export function hostLocation(host: RemoteHost | undefined): ComposeLocation {
  return {host, path: ''}
}

/** Returns the saved state of a Compose project, or an empty object if the record is missing or damaged. */
export function loadProjectMemory(location: ComposeLocation, programs: Programs): ProjectMemory {
  return memorySchema.safeParse(RECORDS.load(keyOf(location), programs)).data ?? {}
}

/**
 * Updates the saved state of a Compose project. Never fails, because an unwritable state folder must not prevent a
 * backup.
 */
export function saveProjectMemory(location: ComposeLocation, seen: ProjectMemory, programs: Programs): void {
  const before = loadProjectMemory(location, programs)
  const after = {...before, ...seen}
  if (JSON.stringify(after) !== JSON.stringify(before)) RECORDS.save(keyOf(location), after, programs)
}

function keyOf({host, path, project}: ComposeLocation): unknown {
  return [addressOf(host), path, project]
}
