import type {SshSettings} from '../../domain/shell/ssh-command.js'

/** A guest whose backups belong to the installation. */
export interface BundledGuest {
  readonly service: string
  readonly vmid: number
  readonly type: 'lxc' | 'qemu'
  /** The node that the guest was on. Empty if the bundle was made from a recovery kit alone. */
  readonly node: string
  readonly wasRunning: boolean
  /**
   * The guest's configuration in its newest backup, as `vzdump/extractconfig` prints it. Empty if it could not be read.
   */
  readonly savedConfig: string
}

/** A Proxmox storage on a server, with the secrets that only the lost nodes had. */
export interface BackupStorage {
  readonly storage: string
  readonly type: string
  /** The storage options, by their API names: `server`, `datastore`, `export`, `username`, `fingerprint`. */
  readonly options: Readonly<Record<string, string>>
  readonly password?: string
  /** The contents of the key file of a Proxmox Backup Server storage. */
  readonly encryptionKey?: string
  /** The command that adds the storage. It is set once the bundle was opened. */
  readonly command?: string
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
  /** When the bundle was stored, in ms since 1970. */
  readonly time: number
  /** Name of the destination that the bundle was read from; `backup` for the primary one. */
  readonly destination: string
  /** The export of the cluster, by relative path. Empty for an installation without Proxmox VE. */
  readonly exportFiles: ReadonlyMap<string, string>
  readonly guests: readonly BundledGuest[]
  /** The storages that a new cluster needs before it can read the backups on them. */
  readonly storages: readonly BackupStorage[]
  /** The folder with one subfolder of saved system files per node. Absent if the bundle has none. */
  readonly nodeFolder?: string
  /** The items that the bundle lacks and the user has to supply, such as `the secret notifications.0.token`. */
  readonly lacks: readonly string[]
  /** The client context of the lost cluster, without its login. */
  readonly context?: {readonly endpoints: readonly string[]; readonly ssh?: SshSettings}
  /** Set if the autopilot ran in the container that `deploy` creates. */
  readonly deployment?: {readonly vmid: number; readonly node: string}
}
