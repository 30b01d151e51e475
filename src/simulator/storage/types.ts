import {dictionary} from '../../domain/dictionary.js'

/** How a storage keeps volumes: as files below a directory, or as named devices. */
type Layout = 'device' | 'file'

/** The state of a volume for which a feature is checked: a base image, the current state, or a snapshot. */
export type VolumeState = 'base' | 'current' | 'snap'
export type Feature = 'clone' | 'copy' | 'rename' | 'replicate' | 'snapshot' | 'sparseinit' | 'template'

type FeatureTable = Readonly<Partial<Record<Feature, Readonly<Partial<Record<VolumeState, readonly string[]>>>>>>

/** Properties of a storage type, from the release notes and the storage chapter of the manual. */
interface StorageType {
  readonly layout: Layout
  /** Supported content types, and below the default ones. */
  readonly content: readonly string[]
  readonly defaultContent: readonly string[]
  /** Image formats, with the default first; empty if the storage supports no images. */
  readonly formats: readonly string[]
  /** True if all nodes always see the same content. */
  readonly shared?: true
  /** True if a volume uses its whole size immediately. */
  readonly thick?: true
  readonly features: FeatureTable
  /** Required options of a new storage. */
  readonly required: readonly string[]
  /** Optional options of a new storage; null if they cannot be changed later (`required` ones never can, unless they are listed here). */
  readonly noun: string
}

const FILES = ['raw', 'qcow2', 'vmdk'] as const
const ALL = ['raw', 'qcow2', 'vmdk', 'subvol'] as const
const FILE_CONTENT = ['images', 'rootdir', 'vztmpl', 'iso', 'backup', 'snippets', 'import'] as const

const FILE_FEATURES: FeatureTable = {
  snapshot: {current: ['qcow2'], snap: ['qcow2']},
  clone: {base: FILES},
  template: {current: ALL},
  copy: {base: FILES, current: FILES, snap: ['qcow2']},
  sparseinit: {base: FILES, current: FILES},
  rename: {current: FILES},
}
const RAW = ['raw']
const ZFS = ['raw', 'subvol']

export const TYPES = dictionary<StorageType>({
  dir: {
    layout: 'file',
    content: [...FILE_CONTENT, 'none'],
    defaultContent: ['images', 'rootdir'],
    formats: ALL,
    features: FILE_FEATURES,
    required: ['path'],
    noun: 'directory',
  },
  nfs: {
    layout: 'file',
    content: FILE_CONTENT,
    defaultContent: ['images'],
    formats: FILES,
    shared: true,
    features: FILE_FEATURES,
    required: ['export', 'server'],
    noun: 'directory',
  },
  cifs: {
    layout: 'file',
    content: FILE_CONTENT,
    defaultContent: ['images'],
    formats: FILES,
    shared: true,
    features: FILE_FEATURES,
    required: ['server', 'share'],
    noun: 'directory',
  },
  glusterfs: {
    layout: 'file',
    content: ['images', 'vztmpl', 'iso', 'backup', 'snippets', 'import'],
    defaultContent: ['images'],
    formats: FILES,
    features: FILE_FEATURES,
    required: ['volume'],
    noun: 'directory',
  },
  cephfs: {
    layout: 'file',
    content: ['vztmpl', 'iso', 'backup', 'snippets', 'import'],
    defaultContent: ['backup'],
    formats: [],
    shared: true,
    features: {},
    required: [],
    noun: 'directory',
  },
  btrfs: {
    layout: 'file',
    content: [...FILE_CONTENT, 'none'],
    defaultContent: ['images', 'rootdir'],
    formats: ALL,
    features: {
      snapshot: {current: ['qcow2', 'raw', 'subvol'], snap: ['qcow2', 'raw', 'subvol']},
      clone: {base: ALL, current: RAW, snap: RAW},
      template: {current: ALL},
      copy: {base: ALL, current: ALL, snap: ['qcow2', 'raw', 'subvol']},
      sparseinit: {base: FILES, current: FILES},
      replicate: {base: ['qcow2', 'raw', 'subvol'], current: ['qcow2', 'raw', 'subvol']},
    },
    required: ['path'],
    noun: 'directory',
  },
  lvm: {
    layout: 'device',
    content: ['images', 'rootdir'],
    defaultContent: ['images'],
    formats: RAW,
    thick: true,
    features: {copy: {base: RAW, current: RAW}, rename: {current: RAW}},
    required: ['vgname'],
    noun: 'lvm',
  },
  lvmthin: {
    layout: 'device',
    content: ['images', 'rootdir'],
    defaultContent: ['images', 'rootdir'],
    formats: RAW,
    features: {
      snapshot: {current: RAW},
      clone: {base: RAW, snap: RAW},
      template: {current: RAW},
      copy: {base: RAW, current: RAW, snap: RAW},
      sparseinit: {base: RAW, current: RAW},
      rename: {current: RAW},
    },
    required: ['thinpool', 'vgname'],
    noun: 'lvm',
  },
  zfspool: {
    layout: 'device',
    content: ['images', 'rootdir'],
    defaultContent: ['images', 'rootdir'],
    formats: ZFS,
    thick: true,
    features: {
      snapshot: {current: ZFS, snap: ZFS},
      clone: {base: ZFS},
      template: {current: ZFS},
      copy: {base: ZFS, current: ZFS},
      sparseinit: {base: ZFS, current: ZFS},
      replicate: {base: ZFS, current: ZFS},
      rename: {base: ZFS, current: ZFS},
    },
    required: ['pool'],
    noun: 'zfs',
  },
  zfs: {
    layout: 'device',
    content: ['images'],
    defaultContent: ['images'],
    formats: RAW,
    shared: true,
    thick: true,
    features: {
      snapshot: {current: RAW, snap: RAW},
      clone: {base: RAW},
      template: {current: RAW},
      copy: {base: RAW, current: RAW},
    },
    required: ['blocksize', 'iscsiprovider', 'pool', 'portal', 'target'],
    noun: 'zfs',
  },
  rbd: {
    layout: 'device',
    content: ['images', 'rootdir'],
    defaultContent: ['images'],
    formats: RAW,
    shared: true,
    features: {
      snapshot: {current: RAW, snap: RAW},
      clone: {base: RAW, snap: RAW},
      template: {current: RAW},
      copy: {base: RAW, current: RAW, snap: RAW},
      sparseinit: {base: RAW, current: RAW},
      rename: {current: RAW},
    },
    required: [],
    noun: 'rbd',
  },
  iscsi: {
    layout: 'device',
    content: ['images', 'none'],
    defaultContent: ['images'],
    formats: RAW,
    shared: true,
    features: {copy: {current: RAW}},
    required: ['portal', 'target'],
    noun: 'iscsi',
  },
  iscsidirect: {
    layout: 'device',
    content: ['images'],
    defaultContent: ['images'],
    formats: RAW,
    shared: true,
    features: {copy: {current: RAW}},
    required: ['portal', 'target'],
    noun: 'iscsi',
  },
  pbs: {
    layout: 'device',
    content: ['backup', 'none'],
    defaultContent: ['backup'],
    formats: [],
    shared: true,
    features: {},
    required: ['datastore', 'server'],
    noun: 'PBS',
  },
  esxi: {
    layout: 'device',
    content: ['import'],
    defaultContent: ['import'],
    formats: [],
    features: {},
    required: ['server', 'username'],
    noun: 'esxi',
  },
})

const UNKNOWN: StorageType = {
  layout: 'device',
  content: [],
  defaultContent: [],
  formats: [],
  features: {},
  required: [],
  noun: 'storage',
}

/** Properties of a storage type; an unknown type supports nothing. */
export function storageType(type: string): StorageType {
  return TYPES[type] ?? UNKNOWN
}

/** True if volumes of this format support a feature in the given state. */
export function supports(type: string, format: string, feature: Feature, state: VolumeState = 'current'): boolean {
  return storageType(type).features[feature]?.[state]?.includes(format) ?? false
}

/** True for LVM and LVM-thin. */
export function isLvm({type}: {readonly type: string}): boolean {
  return type === 'lvm' || type === 'lvmthin'
}
