import * as z from 'zod/mini'
import {compact} from '../../domain/compact.js'
import {SEVERITIES} from '../../domain/finding.js'
import {FINDING_CODES, type Summary} from '../core/state/catalog-records.js'

const text = z.optional(z.string())
const flag = z.optional(z.literal(true))

const componentSchema = z.object({
  name: z.string(),
  files: z.optional(z.int()),
  sizeBytes: z.optional(z.int()),
  paths: z.optional(z.array(z.string())),
  identity: text,
  mountPoint: text,
  mounts: z.optional(
    z.array(z.object({service: z.string(), path: z.string(), destination: z.string(), isReadOnly: flag})),
  ),
  uid: text,
  mayBeEmpty: flag,
  rootSettings: z.optional(z.array(z.string())),
  database: z.optional(
    z.object({
      engine: z.string(),
      method: z.string(),
      tables: z.optional(z.int()),
      filledTables: z.optional(z.int()),
      rows: z.optional(z.int()),
      liveBytes: z.optional(z.number()),
      databases: z.optional(z.array(z.object({name: z.string(), rows: z.int(), filledTables: z.optional(z.int())}))),
    }),
  ),
  leftOut: text,
  isIntended: flag,
  problem: text,
  remedy: text,
})

const holdSchema = z.object({run: z.string(), time: z.number()})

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
  ignore: z.optional(z.object({setting: z.enum(['not_backed_up', 'volatile']), subject: z.string(), parent: text})),
  openedAt: z.number(),
})

const summarySchema = z.object({
  components: z.optional(z.array(componentSchema)),
  warnings: z.optional(z.array(z.string())),
  findings: z.optional(z.array(z.unknown())),
  baselines: z.optional(z.array(holdSchema)),
  protections: z.optional(z.array(z.object({run: z.string(), at: z.number(), isProtected: z.boolean()}))),
})

/**
 * Parses a backup's summary, which is stored in its manifest or in a restic snapshot tag. Returns an empty summary if
 * the value is malformed.
 */
export function parseSummary(value: unknown): Summary {
  const {findings, ...rest} = summarySchema.safeParse(value).data ?? {}
  // A newer homelab version may have recorded kinds of problems that this version cannot parse. Skip only those
  // entries, because the others may protect older backups from pruning.
  const known = findings && compact(findings.map((finding) => findingSchema.safeParse(finding).data))
  return {...rest, ...(known && {findings: known})} as Summary
}
