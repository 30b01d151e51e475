import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {formatSizeMismatch} from '../../../domain/text/size.js'
import type {Listed} from '../../core/drivers/destination.js'
import type {Label, Receipt, ReceiptFields} from '../../core/state/catalog-records.js'
import {storedMapping} from '../../core/stored-mapping.js'
import {codeOf, type SharedFolder} from '../shared-folder.js'
import type {SigningKey, SignatureState} from '../signing.js'
import {parseSummary} from '../summary.js'
import type {Checksums, Seal} from './sealed-file.js'

/** Size limit for a manifest. It is enough for the block checksums of a 40 TiB archive. */
const MAX_BYTES = 2 ** 26
/** Matches an archive name, `ID.FORMAT` or `ID.FORMAT.COMPRESSION`. A matching name cannot point outside the folder. */
const ARCHIVE_NAME = /^[\w-]+\.\w+(?:\.\w+)?$/
/** Error codes for running out of memory or file descriptors. They do not mean that the file being read is damaged. */
const RESOURCE_ERRORS = new Set(['EMFILE', 'ENFILE', 'ENOMEM'])

const text = z.optional(z.string())
const sealSchema = z.object({bytes: z.int(), blocks: z.array(z.string()), cumulative: z.literal(true)})
const checksumsSchema = z.object({sha256: z.string(), seal: sealSchema})

/** The manifest is written last, so an archive without one is incomplete. */
const manifestSchema = z.object({
  version: z.literal(1),
  service: z.string(),
  run: z.string(),
  /**
   * A random ID for this copy of the backup. It helps to tell a real second copy from the same file seen through
   * another mount point.
   */
  nonce: z.string(),
  configFile: text,
  computer: text,
  host: text,
  createdAt: z.string().check(z.refine((date) => !Number.isNaN(Date.parse(date)))),
  archive: z.string().check(z.regex(ARCHIVE_NAME)),
  compression: z.enum(['zstd', 'gzip', 'lz4', 'none']),
  /** Checksum of the archive file. */
  sha256: z.string(),
  /** The block checksums of the archive. */
  seal: sealSchema,
  storedBytes: z.int(),
  /** Total size of the files in the archive. */
  sizeBytes: z.int(),
  files: z.int(),
  /** Checksums of the archive's file list, which is stored as `ID.files.gz`. */
  fileList: z.optional(checksumsSchema),
  /** Set for the backup of a guest, which has no file list. */
  opaque: z.optional(z.boolean()),
  /** File name and notes of a guest's backup on its Proxmox storage. */
  volume: text,
  notes: text,
  summary: z.optional(z.unknown()),
})
export type Manifest = z.infer<typeof manifestSchema>

/** How a manifest stores the block checksums of a file. */
export const SEAL = storedMapping<Seal, z.infer<typeof sealSchema>>({
  bytes: 'bytes',
  blocks: 'blocks',
  cumulative: 'cumulative',
})

/** How a manifest stores the checksums of its file list. */
export const CHECKSUMS = storedMapping<Checksums, z.infer<typeof checksumsSchema>>({
  sha256: 'sha256',
  seal: ['seal', SEAL],
})

/** A manifest from the folder, with the result of checking its signature. */
export interface StoredManifest extends Manifest {
  readonly trust: SignatureState
}

/**
 * Returns the ID of a backup, which is the prefix of all its file names. The run ID in it is sanitized, because it may
 * come from the notes of a Proxmox backup, which others can edit.
 */
export function idFor({run, time}: Label): string {
  const timestamp = new Date(time).toISOString().slice(0, 19).replaceAll(':', '-')
  return `${timestamp}Z-${run.replaceAll(/[^\w-]/g, '_').slice(0, 100)}`
}

function idOf({archive}: Pick<Manifest, 'archive'>): string {
  return archive.slice(0, archive.indexOf('.'))
}

export function formatOf({archive}: Pick<Manifest, 'archive'>): string {
  return archive.split('.')[1] ?? ''
}

export function isOpaque(manifest: Manifest): boolean {
  return manifest.opaque === true || manifest.volume !== undefined || formatOf(manifest) !== 'tar'
}

/**
 * Reads a manifest. Returns undefined if the file is missing or unreadable, or if its contents do not match its file
 * name.
 */
export function readManifest(
  folder: SharedFolder,
  file: string,
  service: string,
  key: SigningKey | undefined,
): StoredManifest | undefined {
  try {
    const {signature, ...signed} = JSON.parse(folder.readText(file, MAX_BYTES)) as Record<string, unknown>
    const manifest = manifestSchema.safeParse(signed).data
    if (manifest === undefined || `${idOf(manifest)}.json` !== file) return undefined

    const trust = key?.check(signed, signature) ?? 'unsigned'
    // Treat a manifest that names a different service as unsigned. Otherwise, one service's signed backup could be
    // passed off as another's.
    return {...manifest, trust: trust === 'signed' && manifest.service !== service ? 'unsigned' : trust}
  } catch (error) {
    if (RESOURCE_ERRORS.has(codeOf(error) ?? '')) throw error
    return undefined
  }
}

export function manifestText(manifest: Manifest, key: SigningKey | undefined): string {
  return `${JSON.stringify({...manifest, signature: key?.sign(manifest)}, undefined, 2)}\n`
}

/**
 * Describes a backup from its manifest, without reading its archive.
 * @param medium the ID of the backup disk
 */
export function listedFrom(folder: SharedFolder, manifest: StoredManifest, medium: string | undefined): Listed {
  const stats = folder.stat(manifest.archive)
  const message = visibleDamage(folder, manifest)
  // Build an ID for the archive file, so that a disk mounted twice does not count as two copies. The ID includes the
  // file's ctime. On filesystems such as FAT, ctime is too coarse to tell copies apart, so add the disk ID.
  const disk = stats !== undefined && stats.ctimeMs % 1000 === 0 ? ` ${medium}` : ''
  return {
    receipt: receiptFrom(manifest),
    isAuthentic: manifest.trust === 'signed',
    fingerprint: fingerprintOf(folder, manifest.archive),
    ...(stats !== undefined && {
      objectId: `${manifest.archive} ${stats.size} ${Math.floor(stats.ctimeMs)}${disk} ${manifest.nonce}`,
    }),
    ...(message !== undefined && {damage: {message}}),
  }
}

/**
 * Returns a fingerprint that changes when a file is modified. Its format must not change, because it is compared with
 * fingerprints in the state database.
 */
export function fingerprintOf(folder: SharedFolder, archive: string): string {
  return fingerprintFrom(folder.stat(archive))
}

export function fingerprintFrom(stats: ReturnType<SharedFolder['stat']>): string {
  return `${stats?.size} ${stats?.ctimeMs ?? 0}`
}

/**
 * Checks a backup for damage that is visible without reading its archive, such as a wrong file size. Returns a
 * description of the damage, if any.
 */
export function visibleDamage(folder: SharedFolder, manifest: StoredManifest): string | undefined {
  const {archive, storedBytes, trust} = manifest
  if (trust === 'changed') return `the manifest of backup ${idOf(manifest)} has changed since it was written`

  const stats = folder.stat(archive)
  if (stats === undefined) return `${archive} is gone`
  if (!stats.isFile()) return `${archive} is not a regular file`
  return stats.size === storedBytes ? undefined : `${archive} has ${formatSizeMismatch(stats.size, storedBytes)}`
}

function receiptFrom(manifest: Manifest): Receipt {
  const {computer, configFile, host, notes, run, sizeBytes, volume} = manifest
  return {
    id: idOf(manifest),
    run,
    time: Date.parse(manifest.createdAt),
    sizeBytes,
    storedBytes: manifest.storedBytes,
    checksum: manifest.sha256,
    ...defined({computer, configFile, host, notes, volume} satisfies ReceiptFields),
    ...defined(parseSummary(manifest.summary)),
  }
}
