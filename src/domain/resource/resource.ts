import type {Dictionary} from '../dictionary.js'
import type {UserData} from '../guest-config/user-data.js'
import type {Origin} from '../guest/origin.js'
import type {Patch, Settings} from './settings.js'

/** A value in a resource file. Numbers that were read from a file arrive as text, so that `0900` keeps its zero. */
export type FileValue = boolean | number | string | null | readonly FileValue[] | Document

/** A YAML document, or a map inside one. */
export interface Document {
  readonly [key: string]: FileValue
}

export interface ResourceId {
  /** The `kind` in files, e.g. `vm` or `backup-job`. */
  readonly kind: string
  /** Unique within the kind, e.g. `ann@pve`, `pve1/vmbr0` or a VMID. */
  readonly id: string
}

/** An object in the cluster's configuration, as it is now. */
export interface Resource extends ResourceId {
  /** Name for messages, if it is not the ID: `web (120)`. */
  readonly title?: string
  /** The keys that identify the resource in a file, such as `name`, `vmid` and `node`. */
  readonly identity: Document
  /** The keys that say how the resource was created, such as `template`. They are exported, but never compared. */
  readonly source?: Document
  /** Includes the values that are still pending. */
  readonly settings: Settings
  /** State that a file can ask for, but that is neither exported nor recorded, such as the power state. */
  readonly transient?: Settings
  /** Keys of the settings that are saved but not in effect yet. */
  readonly pending?: readonly string[]
  /** Keys of the secrets that are known to be set. */
  readonly secrets?: readonly string[]
  readonly digest?: string
  /** The set of files that has created the resource, if it is marked with one. */
  readonly set?: string
  /** The mark of a guest that homelab has created. */
  readonly origin?: Origin
}

/** Where to get a secret. Files never contain the secret itself. */
export interface SecretReference {
  /** Name of the parameter in the API. */
  readonly key: string
  /** Key in the file, e.g. `passwordEnv`. */
  readonly field: string
  readonly from: 'command' | 'env' | 'file'
  readonly reference: string | readonly string[]
  /** True if all lines of the source belong to the secret. Default: only the first one. */
  readonly isMultiLine?: boolean
}

export interface Position {
  readonly file: string
  /** Line number, starting at 1. */
  readonly line?: number
  readonly column?: number
}

/** The state that a resource should have. Files, undo and recovery all describe their goal this way. */
export interface Desired extends ResourceId {
  /** True if the resource should not exist. */
  readonly isAbsent: boolean
  /** The validated document, which provides the identity and the keys that only apply at creation. */
  readonly document: Document
  /**
   * Returns the changes to make. It takes the current settings, because a file can set single parts of a property
   * string.
   */
  patch(present: Settings): Patch
  readonly secrets: readonly SecretReference[]
  /** True for a file that the user has written. An export, an undo or a recovery describes a resource exactly. */
  readonly takesDefaults?: boolean
  /** The content of the file that a guest names as `userData`. With `userDataCommand`, an empty stand-in for the checks. */
  readonly userData?: UserData
  readonly userDataCommand?: SecretReference
  /** Set for a guest that takes the place of another. See `Origin.replaces`. */
  readonly replaces?: number
  /** Position of a key of the document. Absent if the state does not come from a file. */
  locate?(path: readonly string[]): Position
}

/**
 * What has to happen to one resource. `finish` completes a change that an interrupted run has left half done, and
 * `replace` deletes a guest and creates it again.
 */
export interface Change extends ResourceId {
  readonly action: 'create' | 'delete' | 'finish' | 'replace' | 'update'
  readonly desired: Desired
  readonly present: Resource | undefined
  /** All settings after the change, including transient ones. */
  readonly settings: Settings
  /** Keys whose values change. A key that `settings` lacks is removed. */
  readonly keys: readonly string[]
  /** The secrets to send. */
  readonly secrets: readonly SecretReference[]
  /** True if an interrupted run has left something undone. All secrets of the document are then available. */
  readonly isUnfinished?: boolean
}

/** A setting that differs, with the key and the values as a file writes them. A missing value is not set. */
export interface Difference {
  /** Path in the file, e.g. `disks.scsi0.size`. */
  readonly key: string
  readonly before?: FileValue
  readonly after?: FileValue
}

export function isDocument(value: unknown): value is Document {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

export function resourceTitle({id, kind, title}: Pick<Resource, 'id' | 'kind' | 'title'>): string {
  return kind === id ? kind : `${kind} ${title ?? id}`
}

/** Returns a key that is unique across all resource kinds, for maps and sets. */
export function keyOf({id, kind}: ResourceId): string {
  return `${kind} ${id}`
}

/** The settings of a resource together with its transient state. */
export function stateOf(resource: Resource | undefined): Dictionary<Settings[string]> {
  return Object.assign(Object.create(null) as object, resource?.settings, resource?.transient)
}
