/** The kit's steps that add the surviving storages to a reinstalled node. */

import {compact} from '../../../domain/compact.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {StorageDefinition} from '../../../domain/storage/definition.js'
import {homelab, type Prose} from '../../../domain/text/advice.js'
import {parsePropertyString} from '../../../domain/text/property-string.js'

export interface KitStep {
  readonly why: string
  readonly command: Prose
}

/** The options that find a storage again, by type. Mount options are left out, because they may have a password. */
const OPTIONS = dictionary<readonly string[]>({
  btrfs: ['path', 'is_mountpoint'],
  cifs: ['server', 'share', 'subdir', 'domain', 'username', 'smbversion'],
  dir: ['path', 'is_mountpoint'],
  lvm: ['vgname'],
  lvmthin: ['vgname', 'thinpool'],
  nfs: ['server', 'export'],
  pbs: ['server', 'port', 'datastore', 'namespace', 'username', 'fingerprint'],
  zfspool: ['pool', 'mountpoint'],
})

/**
 * Returns a step for each storage, or one that points to the help if a command would be incomplete.
 * @param definitions the storages that the login can see
 */
export function storageSteps(names: readonly string[], definitions: readonly StorageDefinition[]): KitStep[] {
  const known = definitions.filter(({storage, type}) => names.includes(storage) && OPTIONS[type] !== undefined)
  const others = names.filter((name) => !known.some(({storage}) => storage === name))
  const fallback = (others.length > 0 || names.length === 0) && {
    why: `Add the old storages (${others.join(', ') || 'all that survived'}) with their old names and content types, without formatting their disks. To see how`,
    command: homelab`proxmox storage add --help`,
  }
  return compact([...known.map((definition) => stepFor(definition)), fallback])
}

function stepFor({content, options, storage, type}: StorageDefinition): KitStep {
  const set = OPTIONS[type]!.filter((option) => options[option] !== undefined)
  // A guest login has no domain.
  const used = set.filter((option) => option !== 'domain' || set.includes('username'))
  const words = used.flatMap((option) => [`--${option.replace('_', '-')}`, String(options[option])])
  if (type === 'zfspool' && Number(options['sparse']) === 1) words.push('--sparse')
  if (options['encryption-key'] !== undefined) words.push('--encryption-key-file', 'KEY_FILE')

  words.push('--content', content.join(','))
  for (const [rule, count] of parsePropertyString(String(options['prune-backups'] ?? ''))) {
    if (/^keep-(?:last|hourly|daily|weekly|monthly|yearly)$/.test(rule)) words.push(`--${rule}`, count)
  }

  return {
    why: `${preparation(type, options)} the storage ${storage}, unless the new node has it`,
    command: homelab`proxmox storage add ${type} ${storage} ${words}`,
  }
}

function preparation(type: string, options: StorageDefinition['options']): string {
  if (type === 'zfspool') return 'Import the old pool with zpool import -f, and add'
  if (type === 'dir' || type === 'btrfs') {
    return `Mount the old disk of ${options['path']} without formatting it, and add`
  }

  return options['encryption-key'] === undefined ? 'Add' : 'Save the encryption key as KEY_FILE, and add'
}
