import type {SshSettings} from '../../../domain/shell/ssh-command.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {Backup} from '../../core/state/catalog-records.js'

/** One line of a recovery plan or recovery report. */
export interface Note {
  /** The cluster resource that this line of the recovery report is about, such as `storage nas` or `vm haos (100)`. */
  readonly subject: string
  readonly message: Prose
  /** What the user should do next, usually a command to run. */
  readonly hint?: Prose
  /**
   * Sorts the notes of a recovery. `failure`: something is not back, so the recovery is incomplete. `warning`: the user
   * has nothing to do. Any other note is a manual step.
   */
  readonly kind?: 'failure' | 'warning'
}

/** The facts about a guest that a recovery knows only from its backups on a Proxmox storage. */
export interface Discovery {
  /** Whether the guest was deleted before the disaster. Only a cluster export can prove that. */
  readonly deleted?: 'probably' | 'yes'
  /** Why the guest must not start until the user has checked it. Completes "It stays stopped, because …". */
  readonly doubt?: string
  /** Why the guest cannot be restored. */
  readonly problem?: string
}

/** A guest to recover: one that the recovery bundle lists, or one that was found on a Proxmox storage. */
export interface BundledGuest {
  readonly service: string
  readonly vmid: number
  readonly type: 'lxc' | 'qemu'
  /** The node that the guest was on. Empty if it is unknown. */
  readonly node: string
  readonly wasRunning: boolean
  /**
   * The guest's configuration in its newest backup, as `vzdump/extractconfig` prints it. Empty if it could not be read.
   */
  readonly savedConfig: string
  /** The keys of its passed-through storage controllers. Only the old node could tell them from other devices. */
  readonly controllers?: readonly string[] | undefined
  /** The paths that the `exclude-path` of its backup jobs leaves out. */
  readonly excludedPaths?: readonly string[] | undefined
  /** The guest's newest usable backup on any Proxmox storage. Set by `searchStorages`. */
  readonly backup?: Backup
  /** The other usable backups of its VMID, best first, in case `backup` cannot be read. Set by `searchStorages`. */
  readonly alternatives?: readonly Backup[]
  /** Set if the stored recovery bundle does not list the guest. */
  readonly discovery?: Discovery
}

/**
 * A Proxmox network storage that holds backups, with the password and key that are otherwise stored only on the nodes.
 */
export interface BackupStorage {
  readonly storage: string
  readonly type: string
  /** The storage options, by their API names: `server`, `datastore`, `export`, `username`, `fingerprint`. */
  readonly options: Readonly<Record<string, string>>
  readonly password?: string
  /** The contents of the key file of a Proxmox Backup Server storage. */
  readonly encryptionKey?: string
  /** Set if the storage encrypts its backups, even if the key is unknown. */
  readonly keyFingerprint?: string
  /** The command that adds the storage to a new cluster. Set only after the recovery bundle was read. */
  readonly command?: Prose
}

export interface NodeFile {
  readonly node: string
  readonly path: string
  readonly base64: string
}

/**
 * The recovery bundle: the data that a destination holds besides the backups, so that the homelab can be rebuilt from
 * it.
 */
export interface Bundle {
  /** When the recovery bundle was stored, in ms since 1970. */
  readonly time: number
  /** Name of the destination that the recovery bundle was read from, or `backup` for the primary one. */
  readonly destination: string
  /**
   * The files of the exported cluster configuration, by relative path. Empty for an installation without Proxmox VE.
   */
  readonly exportFiles: ReadonlyMap<string, string>
  readonly guests: readonly BundledGuest[]
  /**
   * The Proxmox storages that hold the backups. A rebuilt cluster must add them before it can restore anything from
   * them.
   */
  readonly storages: readonly BackupStorage[]
  /**
   * The folder with the saved system files of the nodes, in one subfolder per node. Absent if the recovery bundle has
   * none.
   */
  readonly nodeFolder?: string
  /**
   * What is missing from the recovery bundle and has to be supplied by the user, for example: `the secret
   * notifications.0.token`.
   */
  readonly lacks: readonly string[]
  /** The rules of `audit.ignore` that waive data. Absent without a stored bundle, and in those up to version 0.12.0. */
  readonly auditIgnore?: readonly string[] | undefined
  /** The storages that may hold more guests. Set by `searchStorages`. */
  readonly unsearched?: readonly Note[]
  /** Warnings about the backups on the storages. Set by `searchStorages`. */
  readonly warnings?: readonly Note[]
  /** The home folder of the user who made the backups. */
  readonly home?: string
  /** The API endpoints and SSH settings of the lost cluster, without credentials. */
  readonly context?: {readonly endpoints: readonly string[]; readonly ssh?: SshSettings}
  /** Set if the autopilot ran in its own container, created by the `autopilot deploy` command. */
  readonly deployment?: {readonly vmid: number; readonly node: string}
}
