import type {Json} from '../kernel/pve-error.js'
import type {FirewallRecord, GuestBehaviour, GuestConfig, VolumeRecord} from '../kernel/state.js'
import type {GuestType} from './guests.js'

/** The contents of a backup archive, stored in the field `inside` of its volume. */
export interface BackupContents {
  readonly type: GuestType
  readonly vmid: number
  /** Configuration of the guest at the time of the backup, without lock, snapshots and pending changes. */
  readonly config: GuestConfig
  /** Size, written bytes and stamp of each saved volume, by option. */
  readonly disks: {readonly [key: string]: {readonly size: number; readonly used: number; readonly stamp?: string}}
  readonly firewall?: FirewallRecord
  /** How the restored guest behaves. */
  readonly behaviour?: GuestBehaviour
}

/** The raw LXC options of a container as lines of its file. The configuration keeps them under `lxc`, as pairs of key and value. */
export function rawLxcLines(config: GuestConfig): string[] {
  const pairs: unknown = config['lxc']
  return Array.isArray(pairs) ? (pairs as string[][]).map(([key, value]) => `${key}: ${value}`) : []
}

/** Converts the contents for the volume's record. */
export function backupInside(contents: BackupContents): Json {
  return contents as unknown as Json
}

/** The contents of a backup; undefined for other volumes. */
export function backupContents({content, inside}: VolumeRecord): BackupContents | undefined {
  if (content !== 'backup' || typeof inside !== 'object' || inside === null || !('config' in inside)) return undefined
  return inside as unknown as BackupContents
}
