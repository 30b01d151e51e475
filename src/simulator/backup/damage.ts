import {die} from '../kernel/pve-error.js'
import {volumeKey, type VolumeRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {storageConfig} from '../storage/volumes.js'

/**
 * Checks that the configuration in a backup can be read. It comes first, so most damage does not affect it.
 * @throws PveError 500 for an empty archive or manifest, or if the storage lacks the key of a snapshot
 */
export function checkReadable(world: World, {damage, encrypted, storage}: VolumeRecord): void {
  const {config, type} = storageConfig(world, storage)
  const failed = 'proxmox-backup-client failed: Error:'
  if (damage === 'empty') {
    die(
      type === 'pbs'
        ? `${failed} unable to load blob 'index.json.blob'`
        : 'ERROR: archive contains no configuration file',
    )
  }

  if (encrypted === undefined) return

  const key = config['encryption-key']
  if (key === undefined) die(`${failed} missing key - manifest was created with key ${keyId(encrypted)}`)
  if (String(key) !== encrypted) {
    die(`${failed} wrong key - manifest's key ${keyId(encrypted)} does not match provided key ${keyId(String(key))}`)
  }
}

/**
 * Returns a new snapshot on a backup server, with the lost chunk of the snapshot that it builds on. After a failed
 * verification, the chunk is uploaded again instead. That repairs the older snapshots too, but they stay `failed`.
 */
export function withLostChunk(world: World, snapshot: VolumeRecord): VolumeRecord {
  const volumes = world.store.of('volumes')
  const group = [...volumes.values()]
    .filter(
      ({format, storage, vmid}) => storage === snapshot.storage && vmid === snapshot.vmid && format === snapshot.format,
    )
    .sort((a, b) => b.ctime - a.ctime)
  const [base] = group
  if (base?.damage === undefined || base.damage === 'empty') return snapshot
  if (base.verification !== 'failed') return {...snapshot, damage: base.damage}

  for (const older of group.filter(({damage}) => damage !== 'empty')) {
    volumes.update(volumeKey(older), {damage: undefined})
  }

  return snapshot
}

const keyId = (fingerprint: string): string => fingerprint.split(':', 8).join(':')

/**
 * The log line of the program that notices damage during a restore. Undefined for an intact backup, and for a flipped bit in an
 * uncompressed archive, whose data has no checksum.
 */
export function damageLine({damage, format}: VolumeRecord): string | undefined {
  if (damage === undefined) return undefined

  const isFlipped = damage === 'bit-flip'
  if (format.startsWith('pbs-')) return 'Error: unable to load chunk - No such file or directory (os error 2)'
  if (format.endsWith('.zst')) {
    const reason = isFlipped
      ? "Decoding error (36) : Restored data doesn't match checksum"
      : 'Read error (39) : premature end'
    return `/*stdin*\\ : ${reason} `
  }

  if (format.endsWith('.gz')) {
    return `gzip: stdin: ${isFlipped ? 'invalid compressed data--crc error' : 'unexpected end of file'}`
  }

  if (format.endsWith('.lzo')) return `lzop: <stdin>: ${isFlipped ? 'Checksum error' : 'premature end of file'}`
  if (isFlipped) return undefined
  return format === 'vma' ? 'vma: restore failed - short vma extent' : 'tar: Unexpected EOF in archive'
}
