/** Storage types that can be added here; `pvesm` supports a few more. */
export const STORAGE_TYPES = [
  'dir',
  'nfs',
  'cifs',
  'lvm',
  'lvmthin',
  'zfspool',
  'btrfs',
  'iscsi',
  'rbd',
  'cephfs',
  'pbs',
  'esxi',
] as const
export type StorageTypeName = (typeof STORAGE_TYPES)[number]

/** See `pvesm add --help`. */
export interface StorageType {
  readonly content: readonly string[]
  readonly defaultContent: readonly string[]
  readonly shared: 'always' | 'as-defined' | 'never'
  /** Options that a new storage needs. They cannot be changed later, unless they are also in `changeable`. */
  readonly required: readonly string[]
  /** Options that cannot be changed later. */
  readonly fixed: readonly string[]
  readonly changeable: readonly string[]
  /** Options that replies never contain, such as passwords. */
  readonly secret: readonly string[]
  /** The first release with this type; absent if all have it. */
  readonly since?: `${number}.${number}`
}

export const CONTENT_TYPES = ['images', 'rootdir', 'iso', 'vztmpl', 'backup', 'snippets', 'import'] as const

const FILES = ['images', 'rootdir', 'vztmpl', 'iso', 'backup', 'snippets', 'import'] as const
const DISKS = ['images', 'rootdir'] as const
const FOLDER_OPTIONS = ['content-dirs', 'create-base-path', 'create-subdirs', 'mkdir'] as const
const FILE_OPTIONS = [...FOLDER_OPTIONS, 'preallocation'] as const
const BACKUP_OPTIONS = ['prune-backups', 'max-protected-backups'] as const
const CHAIN = 'snapshot-as-volume-chain'

const TYPES: Readonly<Record<StorageTypeName, StorageType>> = {
  dir: {
    content: FILES,
    defaultContent: DISKS,
    shared: 'as-defined',
    required: ['path'],
    fixed: [],
    changeable: [...FILE_OPTIONS, ...BACKUP_OPTIONS, 'format', 'is_mountpoint', CHAIN],
    secret: [],
  },
  nfs: {
    content: FILES,
    defaultContent: ['images'],
    shared: 'always',
    required: ['server', 'export'],
    fixed: ['path'],
    changeable: [...FILE_OPTIONS, ...BACKUP_OPTIONS, 'format', 'options', CHAIN],
    secret: [],
  },
  cifs: {
    content: FILES,
    defaultContent: ['images'],
    shared: 'always',
    required: ['server', 'share'],
    fixed: ['path'],
    changeable: [
      ...FILE_OPTIONS,
      ...BACKUP_OPTIONS,
      'domain',
      'format',
      'options',
      'smbversion',
      'subdir',
      'username',
      CHAIN,
    ],
    secret: ['password'],
  },
  lvm: {
    content: DISKS,
    defaultContent: ['images'],
    shared: 'as-defined',
    required: ['vgname'],
    fixed: ['base'],
    changeable: ['saferemove', 'saferemove-stepsize', 'saferemove_throughput', 'tagged_only', CHAIN],
    secret: [],
  },
  lvmthin: {
    content: DISKS,
    defaultContent: DISKS,
    shared: 'never',
    required: ['vgname', 'thinpool'],
    fixed: [],
    changeable: [],
    secret: [],
  },
  zfspool: {
    content: DISKS,
    defaultContent: DISKS,
    shared: 'never',
    required: ['pool'],
    fixed: ['mountpoint'],
    changeable: ['blocksize', 'sparse'],
    secret: [],
  },
  btrfs: {
    content: FILES,
    defaultContent: DISKS,
    shared: 'as-defined',
    required: ['path'],
    fixed: [],
    changeable: [...FILE_OPTIONS, ...BACKUP_OPTIONS, 'format', 'is_mountpoint', 'nocow'],
    secret: [],
  },
  iscsi: {
    content: ['images'],
    defaultContent: ['images'],
    shared: 'always',
    required: ['portal', 'target'],
    fixed: [],
    changeable: [],
    secret: [],
  },
  rbd: {
    content: DISKS,
    defaultContent: ['images'],
    shared: 'always',
    required: [],
    fixed: [],
    changeable: ['data-pool', 'krbd', 'monhost', 'namespace', 'pool', 'username'],
    secret: ['keyring'],
  },
  cephfs: {
    content: ['vztmpl', 'iso', 'backup', 'snippets', 'import'],
    defaultContent: ['backup'],
    shared: 'always',
    required: [],
    fixed: ['path'],
    changeable: [...FOLDER_OPTIONS, ...BACKUP_OPTIONS, 'fs-name', 'fuse', 'monhost', 'options', 'subdir', 'username'],
    secret: ['keyring'],
  },
  pbs: {
    content: ['backup'],
    defaultContent: ['backup'],
    shared: 'always',
    required: ['server', 'datastore'],
    fixed: [],
    changeable: [...BACKUP_OPTIONS, 'fingerprint', 'namespace', 'port', 'username'],
    secret: ['encryption-key', 'master-pubkey', 'password'],
  },
  esxi: {
    content: ['import'],
    defaultContent: ['import'],
    shared: 'always',
    required: ['server', 'username'],
    fixed: [],
    changeable: ['port', 'server', 'skip-cert-verification', 'username'],
    secret: ['password'],
    since: '8.2',
  },
}

export function storageTypeOf(type: string): StorageType | undefined {
  return (TYPES as Readonly<Record<string, StorageType | undefined>>)[type]
}

/** Types that are always shared. */
export const SHARED_TYPES: ReadonlySet<string> = new Set([
  ...STORAGE_TYPES.filter((type) => TYPES[type].shared === 'always'),
  'glusterfs',
  'iscsidirect',
  'zfs',
])

/** Options that are only yes or no; `is_mountpoint` can be a path too. */
export const BOOLEAN_OPTIONS: ReadonlySet<string> = new Set([
  'create-base-path',
  'create-subdirs',
  'fuse',
  'krbd',
  'mkdir',
  'nocow',
  'saferemove',
  'shared',
  'skip-cert-verification',
  'sparse',
  'tagged_only',
  CHAIN,
])

/** The first release with an option; undefined if all have it. */
export function releaseOf(option: string): {readonly what: string; readonly since: `${number}.${number}`} | undefined {
  return {
    'create-base-path': {what: '--create-base-path', since: '8.0' as const},
    'create-subdirs': {what: '--create-subdirs', since: '8.0' as const},
    'saferemove-stepsize': {what: '--saferemove-stepsize', since: '9.1' as const},
    [CHAIN]: {what: 'snapshots as a chain of volumes', since: '9.0' as const},
  }[option]
}
