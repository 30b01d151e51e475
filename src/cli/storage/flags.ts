import {Flags} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import {formatRetention} from '../../domain/backup/retention.js'
import type {Failure} from '../../domain/failure.js'
import type {StorageValues} from '../../domain/storage/new-storage.js'
import {storageTypeOf, type StorageTypeName} from '../../domain/storage/types.js'
import {countFlag, dryRunFlag, keepExistingFlag, parallelFlags, textFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {keepFlags, retentionOf, type KeepFlagValues} from './keep-flags.js'

const flag = (description: string) => Flags.boolean({description})
const openFlag = (description: string) => Flags.boolean({description, allowNo: true})

export const bwlimitFlag = {
  bwlimit: textFlag(
    'Bandwidth limits in KiB/s, as OPERATION=LIMIT pairs. Bandwidth limits can be set for the operations clone, migration, move, restore and default.',
    'restore=102400,…',
  ),
}

export const nativeFlag = {
  'print-native': flag('Print the equivalent pvesm command instead of making the change.'),
}

/** The flags of `storage add` that all types have in common. */
export function addFlags(type: StorageTypeName) {
  const {content: types, defaultContent} = storageTypeOf(type) ?? {content: [], defaultContent: []}
  return {
    content: textFlag(
      `Content types that the storage can hold: ${types.join(', ')}. Default: ${defaultContent.join(',')}.`,
      'TYPE,TYPE',
    ),
    nodes: textFlag('Make the storage available only on these nodes.', 'NODE,NODE'),
    disabled: flag('Add the storage in a disabled state.'),
    ...keepExistingFlag,
    ...bwlimitFlag,
    ...dryRunFlag,
    ...nativeFlag,
    parallel: parallelFlags.parallel,
  }
}

export const sharedFlag = {
  shared: flag(
    'Mark the storage as shared. On a shared storage, all nodes must already see the same data, because Proxmox VE does not sync it.',
  ),
}

/** Flags for directories on the nodes. */
export const directoryFlags = {
  path: Flags.string({description: 'Path of the directory.', helpValue: 'PATH', required: true}),
  'is-mountpoint': textFlag(
    'Treat the storage as offline unless a file system is mounted at its path. --is-mountpoint accepts yes, no, or the path of the mount point that the storage needs.',
    'yes|no|PATH',
  ),
}

/** Flags for storages that are mounted as a directory. */
export const folderFlags = {
  'create-base-path': openFlag(
    'Create the storage directory if it does not exist (default). --create-base-path requires Proxmox VE 8 or later.',
  ),
  'create-subdirs': openFlag(
    'Create a subdirectory in the storage for each content type, such as ISO images and backups. On by default. The flag requires Proxmox VE 8 or later.',
  ),
}

export const mountFlags = {
  path: textFlag('Mount point on the nodes. Default: /mnt/pve/NAME.', 'PATH'),
  options: textFlag('Mount options, e.g. vers=4.2.', 'OPTIONS'),
}

/** Flags for directories with disk images. */
export const fileFlags = {
  ...folderFlags,
  preallocation: Flags.string({
    description: 'Preallocation mode for new raw and qcow2 images. Default: metadata.',
    options: ['off', 'metadata', 'falloc', 'full'],
  }),
}

export const formatFlag = {
  'disk-format': Flags.string({
    aliases: ['format'],
    description: 'Default format for new disks. Unless you specify a format, homelab always creates qcow2 disks.',
    options: ['raw', 'qcow2', 'vmdk'],
  }),
}

export const chainFlag = {
  'snapshot-as-volume-chain': openFlag(
    'Store snapshots as a chain of volumes. Volume chain snapshots require Proxmox VE 9 or later.',
  ),
}

/** Flags for storages that can hold backups. */
export const backupFlags = {
  ...keepFlags,
  'max-protected-backups': countFlag({description: 'Maximum number of protected backups per guest.', min: 0}),
}

export const passwordFlags = {
  'password-stdin': Flags.boolean({description: 'Read the password from stdin.', exclusive: ['password-file']}),
  'password-file': textFlag(
    'Read the password from the first line of this file. The password file must have mode 0600.',
    'FILE',
  ),
}

export const keyringFlag = {
  'keyring-file': textFlag('Read the keyring for an external Ceph cluster from this file.', 'FILE'),
}

export type StorageFlagValues = Readonly<Record<string, unknown>> &
  KeepFlagValues &
  Partial<FlagValues<ReturnType<typeof addFlags> & typeof passwordFlags & typeof sharedFlag>>

/**
 * The values of the flags by their names in the API, without secrets. Fails with `usage` for an invalid retention
 * policy.
 */
export function valuesFrom(type: StorageTypeName, flags: StorageFlagValues): Result<StorageValues, Failure> {
  const {changeable = [], fixed = [], required = []} = storageTypeOf(type) ?? {}
  const values: Record<string, boolean | number | string> = {}
  for (const option of [...required, ...fixed, ...changeable]) {
    const value = flags[option === 'format' ? 'disk-format' : option.replaceAll('_', '-')]
    if (typeof value === 'string' || typeof value === 'number') values[option] = value
    // A flag without a --no- form is false if it is absent.
    else if (value === true || (value === false && OPEN.has(option))) values[option] = value
  }

  for (const list of ['content', 'nodes'] as const) {
    const words = wordsOf(flags[list])
    if (words !== undefined) values[list] = words
  }

  if (flags.bwlimit !== undefined) values['bwlimit'] = flags.bwlimit
  if (flags.shared === true) values['shared'] = true
  if (flags.disabled === true) values['disable'] = true
  return (retentionOf(flags) ?? ok(undefined)).map((keep) => ({
    ...values,
    ...(keep !== undefined && {'prune-backups': formatRetention(keep)}),
  }))
}

const OPEN: ReadonlySet<string> = new Set(['create-base-path', 'create-subdirs', 'snapshot-as-volume-chain'])

/** Normalizes a comma-separated list: `a, b` -> `a,b`. */
export function wordsOf(text: string | undefined): string | undefined {
  return text
    ?.split(',')
    .map((word) => word.trim())
    .filter((word) => word !== '')
    .join(',')
}
