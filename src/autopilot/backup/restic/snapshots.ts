import {deflateRawSync, inflateRawSync} from 'node:zlib'
import * as z from 'zod/mini'
import type {BackupPart, ServiceBackup} from '../../settings/run.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {defined} from '../../../domain/defined.js'
import {partsFrom, partsSchema} from '../manifest.js'
import type {SigningKey} from '../signing.js'

export const snapshotSchema = z.object({
  id: z.string(),
  time: z.string(),
  /** Checksum of all files. */
  tree: z.string(),
  hostname: z.optional(z.string()),
  tags: z.optional(z.array(z.string())),
  paths: z.array(z.string()),
  /** Available since restic 0.17. */
  summary: z.optional(z.object({total_bytes_processed: z.int()})),
})
export type Snapshot = z.infer<typeof snapshotSchema>

export const COMPLETE = 'homelab'
export const UNFINISHED = 'homelab-unfinished'

const SIGNATURE = 'signature'
const PARTS = 'parts'
const NOTES = 'notes'
/** Anybody may have made a tag that becomes very large. */
const MOST_BYTES = 2 ** 22

/** The name of the only file in a snapshot that restic did not read itself. */
export function archiveOf({name}: Pick<ServiceSettings, 'name'>): string {
  return `/${name}.tar`
}

/**
 * Returns the tags of a snapshot, with a signature of the snapshot and the others. restic itself protects only the contents: who
 * has the password, which may be beside the repository, can store anything.
 */
export function signedTags(snapshot: Snapshot, tags: readonly string[], key: SigningKey | undefined): string[] {
  const others = tags.filter((tag) => !tag.startsWith(`${SIGNATURE}=`))
  return key === undefined ? others : [...others, `${SIGNATURE}=${key.sign(signedPart(snapshot, others))}`]
}

/** Returns a tag with what each part had, so that later backups can also be compared on another computer. */
export function partsTag(parts: readonly BackupPart[]): string {
  return packed(PARTS, parts)
}

/** Returns a tag with the notes of the backup of a guest. */
export function notesTag(notes: string): string {
  return packed(NOTES, notes)
}

/** restic splits tags at commas, so that they cannot have any text. */
function packed(name: string, value: unknown): string {
  return `${name}=${deflateRawSync(JSON.stringify(value)).toString('base64url')}`
}

function unpacked<T>(schema: z.ZodMiniType<T>, value: string | undefined): T | undefined {
  if (value === undefined) return undefined
  try {
    const text = inflateRawSync(Buffer.from(value, 'base64url'), {maxOutputLength: MOST_BYTES}).toString()
    return z.parse(schema, JSON.parse(text))
  } catch {
    return undefined
  }
}

export function backupFrom(service: ServiceSettings, snapshot: Snapshot, key: SigningKey | undefined): ServiceBackup {
  const {hostname, id, paths, summary, tags = [], time} = snapshot
  const valueOf = (name: string): string | undefined =>
    tags.find((tag) => tag.startsWith(`${name}=`))?.slice(name.length + 1)
  const sizeBytes = Number(valueOf('size') ?? summary?.total_bytes_processed) || 0
  const others = tags.filter((tag) => !tag.startsWith(`${SIGNATURE}=`))
  const folders = paths[0] === archiveOf(service) ? undefined : paths.map((name) => ({name}))
  const parts = unpacked(partsSchema, valueOf(PARTS)) ?? folders
  const notes = unpacked(z.string(), valueOf(NOTES))
  return {
    ...{id, service: service.name, run: valueOf('run') ?? '', time: Date.parse(time), sizeBytes, checksum: id},
    trust: key?.check(signedPart(snapshot, others), valueOf(SIGNATURE)) ?? 'unsigned',
    ...defined({
      computer: hostname,
      host: valueOf('host'),
      volume: valueOf('volume'),
      notes,
      parts: parts && partsFrom(parts),
    }),
    ...(valueOf('counts') !== undefined && {counts: valueOf('counts') === 'true'}),
  }
}

function signedPart({hostname, paths, time, tree}: Snapshot, tags: readonly string[]): object {
  return {hostname, paths, tags: [...tags].sort(), time, tree}
}
