import * as z from 'zod/mini'
import {compact} from '../../domain/compact.js'
import {SEVERITIES} from '../../domain/finding.js'
import type {Component, ComposeMount} from '../core/settings/component.js'
import type {DatabaseSummary, RowTotals} from '../core/settings/database.js'
import {
  FINDING_CODES,
  type FindingRecord,
  type Hold,
  type IgnoreRule,
  type Protection,
  type Summary,
} from '../core/state/catalog-records.js'
import {storedMapping} from '../core/stored-mapping.js'

const text = z.optional(z.string())
const flag = z.optional(z.literal(true))

const mountSchema = z.object({service: z.string(), path: z.string(), destination: z.string(), isReadOnly: flag})

const totalsSchema = z.object({name: z.string(), rows: z.int(), filledTables: z.optional(z.int())})

const databaseSchema = z.object({
  engine: z.string(),
  method: z.string(),
  tables: z.optional(z.int()),
  filledTables: z.optional(z.int()),
  rows: z.optional(z.int()),
  liveBytes: z.optional(z.number()),
  databases: z.optional(z.array(totalsSchema)),
})

const componentSchema = z.object({
  name: z.string(),
  files: z.optional(z.int()),
  sizeBytes: z.optional(z.int()),
  paths: z.optional(z.array(z.string())),
  identity: text,
  mountPoint: text,
  mounts: z.optional(z.array(mountSchema)),
  uid: text,
  mayBeEmpty: flag,
  rootSettings: z.optional(z.array(z.string())),
  database: z.optional(databaseSchema),
  containerPath: text,
  leftOut: text,
  isIntended: flag,
  problem: text,
  remedy: text,
})

const holdSchema = z.object({run: z.string(), time: z.number()})

const ignoreSchema = z.object({setting: z.enum(['not_backed_up', 'volatile']), subject: z.string(), parent: text})

const protectionSchema = z.object({
  service: z.optional(z.string()),
  run: z.string(),
  at: z.number(),
  isProtected: z.boolean(),
})

const findingSchema = z.object({
  id: z.string(),
  service: z.string(),
  destination: text,
  kind: z.enum(FINDING_CODES),
  subject: z.string(),
  severity: z.enum(SEVERITIES),
  isCritical: flag,
  message: z.string(),
  nextStep: z.string(),
  holds: z.optional(z.array(holdSchema)),
  ignore: z.optional(ignoreSchema),
  openedAt: z.number(),
})

const summarySchema = z.object({
  components: z.optional(z.array(componentSchema)),
  warnings: z.optional(z.array(z.string())),
  findings: z.optional(z.array(z.unknown())),
  baselines: z.optional(z.array(holdSchema)),
  protections: z.optional(z.array(protectionSchema)),
})

/** `isRepeat` is written, but never read. */
type FindingInSummary = z.infer<typeof findingSchema> & {isRepeat?: true}
type StoredSummary = Omit<z.infer<typeof summarySchema>, 'findings'> & {findings?: FindingInSummary[] | undefined}

/** A summary has only unacknowledged findings about the backup's contents, so these fields are never set. */
type UnusedField = 'acknowledgedAt' | 'audit' | 'fix' | 'guestDisk' | 'loss'

const MOUNT = storedMapping<ComposeMount, z.infer<typeof mountSchema>>({
  service: 'service',
  path: 'path',
  destination: 'destination',
  isReadOnly: 'isReadOnly',
})

const TOTALS = storedMapping<RowTotals & {readonly name: string}, z.infer<typeof totalsSchema>>({
  name: 'name',
  rows: 'rows',
  filledTables: 'filledTables',
})

const DATABASE = storedMapping<DatabaseSummary, z.infer<typeof databaseSchema>>({
  engine: 'engine',
  method: 'method',
  tables: 'tables',
  filledTables: 'filledTables',
  rows: 'rows',
  liveBytes: 'liveBytes',
  databases: ['databases', TOTALS],
})

const COMPONENT = storedMapping<Component, z.infer<typeof componentSchema>>({
  name: 'name',
  files: 'files',
  sizeBytes: 'sizeBytes',
  paths: 'paths',
  identity: 'identity',
  mountPoint: 'mountPoint',
  mounts: ['mounts', MOUNT],
  uid: 'uid',
  mayBeEmpty: 'mayBeEmpty',
  rootSettings: 'rootSettings',
  database: ['database', DATABASE],
  containerPath: 'containerPath',
  leftOut: 'leftOut',
  isIntended: 'isIntended',
  problem: 'problem',
  remedy: 'remedy',
})

const HOLD = storedMapping<Hold, z.infer<typeof holdSchema>>({run: 'run', time: 'time'})

const IGNORE = storedMapping<IgnoreRule, z.infer<typeof ignoreSchema>>({
  setting: 'setting',
  subject: 'subject',
  parent: 'parent',
})

const PROTECTION = storedMapping<Protection, z.infer<typeof protectionSchema>>({
  service: 'service',
  run: 'run',
  at: 'at',
  isProtected: 'isProtected',
})

const FINDING = storedMapping<Omit<FindingRecord, UnusedField>, FindingInSummary>({
  id: 'id',
  service: 'service',
  destination: 'destination',
  kind: 'kind',
  subject: 'subject',
  severity: 'severity',
  isCritical: 'isCritical',
  isRepeat: 'isRepeat',
  message: 'message',
  nextStep: 'nextStep',
  holds: ['holds', HOLD],
  ignore: ['ignore', IGNORE],
  openedAt: 'openedAt',
})

const SUMMARY = storedMapping<Summary, StoredSummary>({
  components: ['components', COMPONENT],
  warnings: 'warnings',
  findings: ['findings', FINDING],
  baselines: ['baselines', HOLD],
  protections: ['protections', PROTECTION],
})

/** Returns a summary in the form that a manifest or a restic snapshot tag stores as JSON. */
export function toStoredSummary(summary: Summary): StoredSummary {
  return SUMMARY.toStored(summary)
}

/**
 * Parses a backup's summary, which is stored in its manifest or in a restic snapshot tag. Returns an empty summary if
 * the value is malformed.
 */
export function parseSummary(value: unknown): Summary {
  const {findings, ...rest} = summarySchema.safeParse(value).data ?? {}
  // A newer homelab version may have recorded kinds of problems that this version cannot parse. Skip only those
  // entries, because the others may protect older backups from pruning.
  const known = findings && compact(findings.map((finding) => findingSchema.safeParse(finding).data))
  return SUMMARY.fromStored({...rest, ...(known && {findings: known})})
}
