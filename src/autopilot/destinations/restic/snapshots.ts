import {randomUUID} from 'node:crypto'
import {deflateRawSync, inflateRawSync} from 'node:zlib'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import type {ExternalSnapshot} from '../../core/drivers/destination.js'
import type {Label, Receipt, ReceiptFields, Summary} from '../../core/state/catalog-records.js'
import type {SigningKey, SignatureState} from '../signing.js'
import {parseSummary, toStoredSummary} from '../summary.js'

/** Validates a snapshot ID. IDs become arguments of restic, so they must not look like options. */
export const idSchema = z.string().check(z.regex(/^[\da-f]+$/))

export const snapshotSchema = z.object({
  id: idSchema,
  time: z.string().check(z.refine((text) => !Number.isNaN(Date.parse(text)))),
  /** The ID of the snapshot's root tree, which is a checksum over all its files. */
  tree: z.string(),
  hostname: z.optional(z.string()),
  tags: z.optional(z.array(z.string())),
  paths: z.array(z.string()),
  /** The ID of the original snapshot, if restic created this one by copying or modifying it. */
  original: z.optional(z.string()),
  /** Statistics of the backup. Available since restic 0.17. */
  summary: z.optional(z.object({total_bytes_processed: z.int()})),
})

/** A snapshot as restic describes it. Its ID is the checksum of these fields. */
export type SnapshotRecord = z.infer<typeof snapshotSchema>

/**
 * The tag that marks a snapshot as a complete backup. It is needed because restic saves a snapshot even if its input
 * was cut off halfway.
 */
export const COMPLETE = 'homelab'
export const UNFINISHED = 'homelab-unfinished'

/** What a snapshot contains: individual files, or one archive in a format such as `tar`. */
export interface Contents {
  readonly format: string
  readonly isOpaque?: true
}
export const FILES = 'files'
/**
 * The format name for a snapshot of files fetched from another host. The files are stored individually, and their exact
 * metadata is in an index file.
 */
export const INDEXED = 'indexed'
/** The tag of an intermediate snapshot from which an interrupted backup of remote files can resume. */
export const CHECKPOINT = 'homelab-checkpoint'

const SIGNATURE = 'signature'
/**
 * The tag for restic snapshots whose signature was computed before the data was uploaded. Its value is random, which
 * makes each signature unique.
 */
const PRESIGNED = 'presigned'
/** The tag with the SHA-256 (hex) of an archive that was signed before its upload. A guest's archive has none. */
export const CHECKSUM = 'sha256'
/**
 * Limits the decompressed size of a snapshot tag, because anyone with the repository password could write a huge one.
 */
const MAX_VALUE_BYTES = 2 ** 22
/**
 * Limits the length of tags, which are passed as arguments. Linux allows 128 KiB per argument, and usually 2 MiB for
 * all arguments.
 */
const MAX_TAG_LENGTH = 2 ** 16
const MAX_SUMMARY_TAGS = 8

/**
 * Returns the file name under which an archive is stored in a snapshot. It ends in `.tar` even for other archive
 * formats.
 */
export function streamFile(service: string): string {
  return `/${service}.tar`
}

export function tagValue({tags = []}: SnapshotRecord, name: string): string | undefined {
  return tags.find((tag) => tag.startsWith(`${name}=`))?.slice(name.length + 1)
}

export function hasTags({tags = []}: SnapshotRecord, ...wanted: readonly string[]): boolean {
  return wanted.every((tag) => tags.includes(tag))
}

export function isSnapshotOf(snapshot: SnapshotRecord, service: string): boolean {
  return hasTags(snapshot, COMPLETE, `service=${service}`)
}

/** True if no autopilot made the snapshot. The tag `homelab` alone proves nothing, because owners choose it too. */
export function isExternal(snapshot: SnapshotRecord): boolean {
  const isTagged = hasTags(snapshot, COMPLETE) || hasTags(snapshot, UNFINISHED)
  return !isTagged || tagValue(snapshot, 'service') === undefined
}

/** Describes a snapshot that no autopilot made. */
export function externalSnapshot({hostname, id, paths, summary, time}: SnapshotRecord): ExternalSnapshot {
  return {
    id,
    time: Date.parse(time),
    paths,
    ...defined({computer: hostname, sizeBytes: summary?.total_bytes_processed}),
  }
}

export function isCheckpointOf(snapshot: SnapshotRecord, service: string, {computer}: Label): boolean {
  return hasTags(snapshot, UNFINISHED, CHECKPOINT, `service=${service}`) && snapshot.hostname === computer
}

/** Returns the tags of a snapshot that is still being written. */
export function unfinishedTags(service: string, {run}: Label): string[] {
  return [UNFINISHED, ...plainTags({service, run})]
}

/** Returns the tags of a complete backup, without the signature. */
export function backupTags(service: string, receipt: Omit<Receipt, 'id'>, contents: Contents): string[] {
  const {addedBytes, configFile, host, notes, run, sizeBytes, volume} = receipt
  return [
    COMPLETE,
    ...plainTags({service, run, host, volume, size: sizeBytes, added: addedBytes}),
    ...plainTags({format: contents.format, opaque: contents.isOpaque}),
    ...packedTags('config', configFile),
    ...packedTags('notes', notes),
    ...summaryTags(receipt),
  ]
}

export function receiptOf(snapshot: SnapshotRecord): Receipt {
  const size = Number(tagValue(snapshot, 'size') ?? snapshot.summary?.total_bytes_processed)
  const added = Number(tagValue(snapshot, 'added'))
  return {
    id: snapshot.id,
    run: tagValue(snapshot, 'run') ?? '',
    time: Date.parse(snapshot.time),
    sizeBytes: Number.isSafeInteger(size) && size > 0 ? size : 0,
    checksum: snapshot.id,
    ...defined({
      addedBytes: Number.isSafeInteger(added) && added >= 0 ? added : undefined,
      computer: snapshot.hostname,
      configFile: z.string().safeParse(unpack(snapshot, 'config')).data,
      host: tagValue(snapshot, 'host'),
      signature: tagValue(snapshot, SIGNATURE),
      volume: tagValue(snapshot, 'volume'),
      notes: z.string().safeParse(unpack(snapshot, 'notes')).data,
    } satisfies ReceiptFields),
    ...parseSummary(unpack(snapshot, 'summary')),
  }
}

export function contentsOf(snapshot: SnapshotRecord): Contents {
  const format = tagValue(snapshot, 'format')
  // A snapshot that someone made with restic itself has no format tag.
  if (format === undefined || !/^\w+$/.test(format)) return {format: FILES}
  return {format, ...(tagValue(snapshot, 'opaque') !== undefined && {isOpaque: true})}
}

/**
 * Adds a signature to a snapshot's tags, to prove that this installation made it. restic's encryption does not prove
 * that, because the password may be stored next to the repository.
 */
export function withSignature(snapshot: SnapshotRecord, tags: readonly string[], key?: SigningKey): readonly string[] {
  return key === undefined ? tags : [...tags, `${SIGNATURE}=${key.sign(manifestOf(snapshot, tags))}`]
}

/**
 * Signs a restic snapshot's metadata before the upload, when its tree is not known yet. An attacker could copy this
 * signature to a snapshot with other contents. The `CHECKSUM` tag and `isContested` detect such forgeries.
 */
export function signedInAdvance(
  planned: Pick<SnapshotRecord, 'hostname' | 'paths' | 'time'>,
  tags: readonly string[],
  key?: SigningKey,
): readonly string[] {
  return withSignature({...planned, id: '', tree: ''}, [...tags, `${PRESIGNED}=${randomUUID()}`], key)
}

/**
 * True if another snapshot has the same signature but different contents, so one of them is forged. A signature made
 * before the upload covers only metadata, so an attacker can copy it to another snapshot.
 */
export function isContested(snapshot: SnapshotRecord, all: readonly SnapshotRecord[]): boolean {
  if (tagValue(snapshot, PRESIGNED) === undefined) return false

  const signed = signedText(snapshot)
  const signature = tagValue(snapshot, SIGNATURE)
  return all.some(
    (other) => other.tree !== snapshot.tree && tagValue(other, SIGNATURE) === signature && signedText(other) === signed,
  )
}

export function trustOf(snapshot: SnapshotRecord, key: SigningKey | undefined): SignatureState {
  if (tagValue(snapshot, PRESIGNED) !== undefined) {
    // This signature does not cover the tree, so `restic rewrite` could remove data without breaking it.
    if (snapshot.original !== undefined) return 'unsigned'
    if (tagValue(snapshot, CHECKSUM) === undefined && !contentsOf(snapshot).isOpaque) return 'unsigned'
  }

  const signedTags = (snapshot.tags ?? []).filter((tag) => !tag.startsWith(`${SIGNATURE}=`))
  return key?.check(manifestOf(snapshot, signedTags), tagValue(snapshot, SIGNATURE)) ?? 'unsigned'
}

/**
 * True if a restic snapshot was modified or replaced after this installation stored it.
 * @param known the metadata that was recorded for this snapshot ID
 */
export function isTampered(snapshot: SnapshotRecord, key: SigningKey | undefined, known: Receipt | undefined): boolean {
  const isSubstitute = known?.signature !== undefined && known.signature !== tagValue(snapshot, SIGNATURE)
  return isSubstitute || trustOf(snapshot, key) === 'changed'
}

/**
 * Returns a comparison key for a snapshot. Two snapshots have the same key only if their contents, signed fields and
 * signature match.
 */
export function snapshotIdentity(snapshot: SnapshotRecord): string {
  return `${snapshot.tree} ${signedText(snapshot)}`
}

function signedText(snapshot: SnapshotRecord): string {
  return JSON.stringify(manifestOf(snapshot, snapshot.tags ?? []))
}

function manifestOf({hostname, paths, time, tree}: SnapshotRecord, tags: readonly string[]): object {
  // Sort the paths as `restic snapshots` does. The raw snapshot has them unsorted, and the signature must be the same
  // for both forms.
  const sorted = paths.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
  const fields = {hostname, paths: sorted, tags: tags.toSorted()}
  // If a snapshot is signed before restic creates it, sign its time as a number. restic may format the time
  // differently, which would invalidate a signature of the text.
  const isPresigned = tags.some((tag) => tag.startsWith(`${PRESIGNED}=`))
  return isPresigned ? {...fields, time: Date.parse(time)} : {...fields, time, tree}
}

/**
 * Encodes a backup's metadata as restic tags. Long lists are shortened until the tags fit on a command line. `findings`
 * and `protections` are shortened last, because they record which backups must be kept.
 */
function summaryTags({baselines, components, findings, protections, warnings}: Summary): string[] {
  let summary: Summary = defined({baselines, components, findings, protections, warnings})
  for (const field of ['warnings', 'components', 'baselines', 'findings', 'protections'] as const) {
    for (let kept = summary[field]?.length ?? 0; kept > 0 && !fits(summary);) {
      kept = Math.floor(kept / 2)
      summary = {...summary, [field]: summary[field]?.slice(0, kept)}
    }
  }

  return packedTags('summary', toStoredSummary(summary))
}

function fits(summary: Summary): boolean {
  const stored = toStoredSummary(summary)
  const isReadable = Buffer.byteLength(JSON.stringify(stored)) <= MAX_VALUE_BYTES
  return isReadable && packedTags('summary', stored).length <= MAX_SUMMARY_TAGS
}

/**
 * Builds `name=value` tags. Commas in values are replaced, because restic splits tags at commas, so a value could
 * inject another tag.
 */
function plainTags(values: Readonly<Record<string, boolean | number | string | undefined>>): string[] {
  return Object.entries(defined(values)).map(([name, value]) => `${name}=${String(value).replaceAll(/[,\0]/g, '_')}`)
}

/** Compresses a JSON value and splits it into restic snapshot tags, named `name`, `name.1`, `name.2` and so on. */
function packedTags(name: string, value: unknown): string[] {
  if (value === undefined) return []

  const text = deflateRawSync(JSON.stringify(value)).toString('base64url')
  return Array.from(
    {length: Math.ceil(text.length / MAX_TAG_LENGTH)},
    (_, index) => `${chunkName(name, index)}=${text.slice(index * MAX_TAG_LENGTH, (index + 1) * MAX_TAG_LENGTH)}`,
  )
}

function unpack(snapshot: SnapshotRecord, name: string): unknown {
  const chunks = Array.from({length: MAX_SUMMARY_TAGS}, (_, index) => tagValue(snapshot, chunkName(name, index)) ?? '')
  if (chunks[0] === '') return undefined

  try {
    const packed = Buffer.from(chunks.join(''), 'base64url')
    return JSON.parse(inflateRawSync(packed, {maxOutputLength: MAX_VALUE_BYTES}).toString())
  } catch {
    return undefined
  }
}

function chunkName(name: string, index: number): string {
  return index === 0 ? name : `${name}.${index}`
}
