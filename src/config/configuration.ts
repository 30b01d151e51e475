import type {IgnoreRule} from '../domain/audit/ignore.js'
import type {CreationDefaults} from '../domain/create/defaults.js'
import type {SshSettings} from '../domain/shell/ssh-command.js'
import type {CloudImage} from '../domain/template/image-catalog.js'
import type {Secret} from '../domain/text/secret.js'

/** Where a secret comes from. Only `value` holds one; it hides itself when printed. */
export type SecretSource =
  | {readonly kind: 'command'; readonly argv: readonly string[]}
  | {readonly kind: 'env'; readonly variable: string}
  | {readonly kind: 'file'; readonly path: string}
  | {readonly kind: 'value'; readonly value: Secret}

/** Without a password source, each use prompts for the password. */
export type Login =
  | {readonly kind: 'token'; readonly id: string; readonly secret: SecretSource}
  | {readonly kind: 'password'; readonly username: string; readonly password?: SecretSource}

/** How the server's certificate is verified. */
export type TrustSetting =
  /** `others` are the fingerprints of further nodes. */
  | {readonly kind: 'pin'; readonly fingerprint: string; readonly others?: readonly string[]}
  | {readonly kind: 'ca'; readonly file: string}
  | {readonly kind: 'system'}

export interface MachineClass extends CreationDefaults {
  readonly template?: string
  /** Volume or URL of a disk image, instead of a template. */
  readonly image?: string
  /** Node for new guests; no other node is used. */
  readonly node?: string
  /** Default number of guests. */
  readonly count?: number
  /** Never place two guests whose names differ only in their number (`cp-1`, `cp-2`) on one node. */
  readonly spread?: boolean
}

/** One cluster, and how to reach it. */
export interface ContextSettings {
  readonly name: string
  /** Configuration file that defines the context; absent if it comes from environment variables. */
  readonly file?: string
  /** Addresses `https://host:port`, in the order they are tried. */
  readonly endpoints: readonly string[]
  readonly trust: TrustSetting
  readonly login?: Login
  /** True if a project file defines the context. Its login is sent only to its own endpoints, and these get no other login. */
  readonly project?: true
  readonly defaults: CreationDefaults
  /** Overrides of the defaults, by node. */
  readonly nodes: Readonly<Record<string, CreationDefaults>>
  /** Findings of the backup audit that are intended. */
  readonly auditIgnore?: readonly IgnoreRule[]
  /** Maximum fraction of a node's memory to allocate to guests (1 means all); see `PlacementPolicy`. */
  readonly memoryCeiling?: number
  /** SSH settings, for the few tasks that the API cannot do. */
  readonly ssh?: SshSettings
}

/** The content of one configuration file, validated and normalized. */
export interface FileSettings {
  /** SHA-256 of the file's text, in hex. */
  readonly digest?: string
  readonly currentContext?: string
  /** Defaults of new guests in every context. */
  readonly defaults?: CreationDefaults
  /** Overrides of the defaults, by node, in every context. */
  readonly nodes?: Readonly<Record<string, CreationDefaults>>
  readonly contexts: Readonly<Record<string, ContextSettings>>
  readonly machineClasses: Readonly<Record<string, MachineClass>>
  /** The user's own images for templates, by name. */
  readonly images?: Readonly<Record<string, CloudImage>>
}

/** Settings of a project file that are ignored until the user approves its exact content. */
export interface UnapprovedFile {
  readonly file: string
  readonly contexts: readonly string[]
  readonly images: readonly string[]
  /** Machine classes that have an image. */
  readonly machineClasses: readonly string[]
}

/** The merged configuration of all files. A project file sets defaults and machine classes; it never replaces a context of the user. */
export interface Configuration extends FileSettings {
  /** The files that were read, most important first. */
  readonly files: readonly string[]
  /** Absent if all settings are in effect. */
  readonly unapproved?: UnapprovedFile
}

/** The file contains a secret, so it must not be copied or readable by others. */
export function holdsSecret(settings: FileSettings): boolean {
  return Object.values(settings.contexts).some(({login}) => {
    const source = login?.kind === 'token' ? login.secret : login?.password
    return source?.kind === 'value'
  })
}
