import {Result} from 'neverthrow'
import * as z from 'zod/mini'

/**
 * The folder in a recovery bundle that holds everything except the exported cluster configuration. The `diff` and
 * `apply` commands skip it, because its name starts with a dot.
 */
export const BUNDLE_FOLDER = '.recovery'
export const BUNDLE_INDEX = `${BUNDLE_FOLDER}/bundle.json`

const text = z.string()
const name = text.check(z.regex(/^[A-Za-z0-9][\w.-]*$/))

/**
 * Schema for a file path in a recovery bundle. It rejects paths that would overwrite the CLI's own config, its saved
 * login or the signing key.
 */
export const configPath = text.check(
  z.regex(/^(?:homelab-autopilot\.yaml|(?:services\.d|plugins\.d|secrets\/recovered)\/.+)$/),
  z.refine((file) => file.split('/').every((part) => !/^\.{0,2}$/.test(part) && !/\p{Cc}/u.test(part))),
)
export const signingKey = text.check(z.regex(/^[\w-]{43}$/))
const guestType = z.enum(['lxc', 'qemu'])
export const storageSchema = z.object({
  storage: name,
  type: name,
  options: z.record(name, text),
  password: z.optional(text),
  encryptionKey: z.optional(text),
  keyFingerprint: z.optional(text),
})

const indexSchema = z.object({
  version: z.literal(1),
  destination: name,
  config: z.array(z.object({path: configPath, text, binary: z.optional(z.enum(['data', 'program']))})),
  signingKey: z.optional(signingKey),
  home: z.optional(text),
  guests: z.array(
    z.object({
      service: name,
      vmid: z.int(),
      type: guestType,
      node: name,
      wasRunning: z.boolean(),
      savedConfig: text,
      controllers: z.optional(z.array(name)),
      excludedPaths: z.optional(z.array(text)),
    }),
  ),
  storages: z.array(storageSchema),
  nodeFiles: z.optional(
    z.array(z.object({node: name, path: text.check(z.regex(/^(?:\/[\w@+-][\w.@+-]*)+$/)), base64: text})),
  ),
  lacks: z.array(text),
  auditIgnore: z.optional(z.array(text)),
  context: z.optional(
    z.object({
      endpoints: z.array(text),
      ssh: z.optional(
        z.object({user: z.optional(text), port: z.optional(z.int()), hosts: z.optional(z.record(name, text))}),
      ),
    }),
  ),
  deployment: z.optional(z.object({vmid: z.int(), node: name})),
})
export type BundleIndex = z.infer<typeof indexSchema>

/** Parses a recovery bundle's index. Returns undefined if the index is malformed or missing. */
export function parseIndex(json: string | undefined): BundleIndex | undefined {
  const value = Result.fromThrowable((): unknown => JSON.parse(json ?? ''))().unwrapOr(undefined)
  return indexSchema.safeParse(value).data
}
