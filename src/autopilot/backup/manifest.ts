import fs from 'node:fs'
import path from 'node:path'
import * as z from 'zod/mini'
import type {BackupPart, ServiceBackup} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import {defined} from '../../domain/defined.js'
import {readRegular} from '../state/regular-file.js'
import type {SigningKey} from './signing.js'

/** Enough for an archive of 40 TiB. Larger files in the backup folder are not read into memory. */
const MOST_BYTES = 2 ** 26

/** The parts of a service with what they had. */
export const partsSchema = z.array(
  z.object({
    ...{name: z.string(), files: z.optional(z.int()), sizeBytes: z.optional(z.int())},
    ...{leftOut: z.optional(z.string()), remedy: z.optional(z.string())},
  }),
)

/** The description of an archive. It is written last, so an archive without one is incomplete. */
const manifestSchema = z.object({
  version: z.literal(1),
  service: z.string(),
  run: z.string(),
  computer: z.optional(z.string()),
  host: z.optional(z.string()),
  createdAt: z.string().check(z.refine((text) => !Number.isNaN(Date.parse(text)))),
  archive: z.string(),
  compression: z.enum(['zstd', 'gzip', 'lz4', 'none']),
  /** Checksum of the archive file. */
  sha256: z.string(),
  /** Checksums of the parts of the archive file; absent in older backups. */
  seal: z.optional(z.object({bytes: z.int(), blocks: z.array(z.string())})),
  storedBytes: z.int(),
  /** Total size of the files in the archive. */
  sizeBytes: z.int(),
  files: z.int(),
  /** Name of the archive on the storage of the cluster, for a copy of a guest. */
  volume: z.optional(z.string()),
  notes: z.optional(z.string()),
  warnings: z.optional(z.array(z.string())),
  parts: z.optional(partsSchema),
  counts: z.optional(z.boolean()),
})
export type Manifest = z.infer<typeof manifestSchema>

/** A manifest from the backup folder, with what its signature says. */
export interface StoredManifest extends Manifest {
  readonly trust: ReturnType<SigningKey['check']>
}

/** Reads the manifests of a service. Whoever can write to their folder may have put anything there. */
export function manifestsIn(folder: string, {name}: ServiceSettings, key: SigningKey | undefined): StoredManifest[] {
  if (!fs.existsSync(folder)) return []
  const files = fs.readdirSync(folder).filter((one) => one.endsWith('.json'))
  return files.sort().flatMap((file): StoredManifest[] => {
    const document = documentIn(path.join(folder, file))
    const manifest = manifestSchema.safeParse(document).data
    // The name of the archive could otherwise lead to another backup, or out of the folder.
    if (manifest === undefined || `${idOf(manifest)}.json` !== file) return []
    const {signature, ...signed} = document as {readonly signature?: unknown}
    const trust = key?.check(signed, signature) ?? 'unsigned'
    // Genuine backups of another service do not belong here either.
    return [{...manifest, trust: trust === 'signed' && manifest.service !== name ? 'unsigned' : trust}]
  })
}

export function manifestText(manifest: Manifest, key: SigningKey | undefined): string {
  // As it is read again: without fields that are undefined.
  const plain = JSON.parse(JSON.stringify(manifest)) as object
  return `${JSON.stringify({...plain, ...defined({signature: key?.sign(plain)})}, undefined, 2)}\n`
}

export function idOf({archive}: Pick<Manifest, 'archive'>): string {
  return archive.replace(/\.(?:tar|vma)(?:\.\w+)?$/, '')
}

/** Uses the present name of the service, which may have been renamed since the backup. */
export function backupFrom({name}: ServiceSettings, manifest: StoredManifest): ServiceBackup {
  const {
    computer,
    counts,
    createdAt,
    host,
    notes,
    parts,
    run,
    sha256,
    sizeBytes,
    trust,
    volume,
    warnings = [],
  } = manifest
  return {
    ...{id: idOf(manifest), service: name, run, time: Date.parse(createdAt), sizeBytes, checksum: sha256, trust},
    ...defined({computer, counts, host, notes, volume, parts: parts && partsFrom(parts)}),
    ...(warnings.length > 0 && {warnings}),
  }
}

export function partsFrom(parts: z.infer<typeof partsSchema>): readonly BackupPart[] {
  return parts.map(({name, ...known}) => ({name, ...defined(known)}))
}

/** The problem of a backup whose signature does not fit. */
export function changed(id: string): string {
  return `the description of ${id} has changed since it was written`
}

function documentIn(file: string): unknown {
  try {
    return JSON.parse(readRegular(file, MOST_BYTES))
  } catch {
    return undefined
  }
}
