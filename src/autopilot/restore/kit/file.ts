import {ok, Result} from 'neverthrow'
import {LineCounter, parseDocument, stringify} from 'yaml'
import * as z from 'zod/mini'
import {readTextBytes} from '../../../config/read-text.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {decodeText} from '../../../domain/text/decode.js'
import {didYouMean} from '../../../domain/text/suggest.js'
import {configPath, signingKey, storageSchema} from '../bundle/bundle-index.js'

const text = z.optional(z.string())
const name = z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/))
const variables = z.optional(z.record(z.string().check(z.regex(/^\w+$/)), z.string()))

const accessSchema = z.strictObject({
  destination: z.optional(name),
  folder: text,
  repository: text,
  password: text,
  /** The generated repository password, which is also stored next to the repository. */
  generated_password: text,
  /** The environment variables for restic. */
  variables,
  /** The contents of the files that environment variables point to, such as a certificate, by variable name. */
  files: variables,
  /** `config` has lines for ~/.ssh/config. */
  ssh: z.optional(z.strictObject({config: text, known_hosts: text, key: text})),
})
/** The address and credentials of one destination. */
export type KitAccess = z.infer<typeof accessSchema>

const otherSchema = z.extend(accessSchema, {destination: name})
/** A destination besides the kit's first one. Without a password, only its SSH login is of use. */
export type OtherDestination = z.infer<typeof otherSchema>

const kitSchema = z.strictObject({
  ...accessSchema.shape,
  others: z.optional(z.array(otherSchema)),
  /** The container of a deployed autopilot, if backups are on one of its disks. Unknown facts are absent. */
  container: z.optional(
    z.strictObject({
      name,
      vmid: text,
      /** The storage and the volume of that disk, and the folder of the backups on it. */
      storage: text,
      volume: text,
      path: text,
      /** The storage that has the backups of the container itself. */
      backed_up_to: text,
    }),
  ),
  signing_key: z.optional(signingKey),
  storages: z.optional(z.array(storageSchema)),
  /**
   * The contents of the config files. Included only if the recovery kit is for a local backup folder, which a disaster
   * may destroy too. With the config, guests can still be restored from a Proxmox Backup Server.
   */
  config: z.optional(z.record(configPath, z.string())),
})
export type KitContent = z.infer<typeof kitSchema>

/** Formats a recovery kit as YAML. Every value is read back as a string, so a password such as 007 needs no quotes. */
export function kitYaml(content: KitContent): string {
  return stringify(content, {schema: 'failsafe', lineWidth: 0, aliasDuplicateObjects: false})
}

/**
 * Lists what someone who finds the recovery kit could do with it.
 * @param hasEncryptedBundle true if the kit's first destination is encrypted, so that its recovery bundle has secrets
 */
export function kitRisks(content: KitContent, hasEncryptedBundle: boolean): string[] {
  const {config, others = [], signing_key: key, storages = []} = content
  const unlocked = others.filter(({password}) => password !== undefined)
  const all = [content, ...others]
  const servers = storages.filter(({encryptionKey, password}) => encryptionKey ?? password).map(({storage}) => storage)
  const hasLogin = all.some(({files, variables}) => variables ?? files)
  return [
    ...[content, ...unlocked].map((access) => readRisk(access)),
    hasLogin && 'use your account at the storage provider, as far as the credentials in this kit allow',
    all.some(({ssh}) => ssh?.key) && 'log in wherever an SSH key in the kit is accepted',
    (hasEncryptedBundle || unlocked.length > 0 || config !== undefined) &&
      'get every secret that your config file refers to, including the logins of your other destinations',
    servers.length > 0 &&
      `read the guest backups on ${servers.join(', ')}, and delete them if the credentials in this kit allow deletion`,
    key !== undefined && 'sign forged backups, which a restore would accept',
  ].filter((risk) => risk !== false)
}

function readRisk({destination = 'its destination', folder, repository}: KitAccess): string | false {
  if (repository !== undefined && !repository.startsWith('/')) {
    return `read all backups at ${destination}, and delete them unless the storage refuses deletion`
  }

  const isLocal = (folder ?? repository) !== undefined
  return isLocal && `read all backups at ${destination} (this also needs access to the backup disk)`
}

/**
 * Reads a recovery kit, which may have been retyped from paper. Fails with `not-found` or `config-invalid`. Errors
 * never quote its values, because they may be secret.
 */
export function readKit(file: string): Result<KitContent, Failure> {
  return Result.fromThrowable(
    () => readTextBytes(file),
    (error) =>
      failure('not-found', `cannot read the recovery kit ${file} (${(error as NodeJS.ErrnoException).code})`, {
        hint: 'Type the printed recovery kit into a file, and pass its path to --kit',
      }),
  )()
    .andThen((bytes) => decodeText(bytes, file))
    .andThen((content) => parseKit(content, file))
}

/** Parses the text of a recovery kit. Fails with `config-invalid`. */
export function parseKit(content: string, file: string): Result<KitContent, Failure> {
  const invalid = (problem: string, hint = 'Compare the file with the printed recovery kit to find typing errors') =>
    fail('config-invalid', `the recovery kit ${file} is not valid: ${problem}`, {hint})
  const lineCounter = new LineCounter()
  const document = parseDocument(content, {schema: 'failsafe', lineCounter, prettyErrors: false})
  const [error] = document.errors
  if (error !== undefined) {
    return invalid(`check the spaces and quotes in line ${lineCounter.linePos(error.pos[0]).line}`)
  }

  const parsed = kitSchema.safeParse(Result.fromThrowable((): unknown => document.toJS())().unwrapOr(undefined))
  if (parsed.success) {
    const {config, folder, repository} = parsed.data
    return (config ?? folder ?? repository) === undefined
      ? invalid('it has no "folder" or "repository" line that says where the backups are')
      : ok(parsed.data)
  }

  const issue = parsed.error.issues[0]!
  const field = issue.path.map(String).join('.')
  if (issue.code === 'unrecognized_keys') {
    const [key = ''] = issue.keys
    return invalid(`unknown key ${key.slice(0, 20)}`, didYouMean(key, Object.keys(kitSchema.shape)) || undefined)
  }

  if (field === 'signing_key') {
    return invalid('signing_key must have 43 characters (letters, digits, dashes or underscores)')
  }

  return invalid(
    field === '' ? 'each line must have the form "key: value"' : `the key ${field} is missing or has an invalid value`,
  )
}
