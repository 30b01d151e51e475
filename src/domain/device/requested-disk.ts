import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {GuestSettings} from '../guest-config/pending.js'
import {guestLabel, type Guest} from '../guest.js'
import {parseDiskSpec, withBackupDefault, type DiskSpec} from './disk-spec.js'
import {diskAt, listGuestDisks} from './disks.js'

/** A disk to add to a guest. */
export interface RequestedDisk {
  /** The disk: `local-lvm:32GiB,ssd`, an existing volume, or `unused0`. For an import, the volume to copy and the options of the disk. */
  readonly text: string
  readonly action: 'add' | 'attach' | 'import'
  /** Slot (`scsi3`) or bus (`scsi`); for containers `mp3`. */
  readonly slot?: string
  /** Containers only: the mount path. */
  readonly mount?: string
  /** Storage of a new volume whose text names none. Default: that of the guest's first disk. */
  readonly storage?: string
  readonly overcommit: boolean
  /** Change nothing if the slot or the mount path already has a disk. */
  readonly keepExisting?: boolean
  /** Import only: where to unpack a file if the target storage cannot hold it. */
  readonly workingStorage?: string
}

/**
 * Parses the requested disk; `unused0` is replaced by its volume. Fails with `not-found` if the guest has no such
 * unused disk, and with `usage` for an invalid disk or mount path.
 */
export function readRequestedDisk(
  guest: Guest,
  settings: GuestSettings,
  desired: RequestedDisk,
): Result<DiskSpec, Failure> {
  const {action, mount, text} = desired
  const unused = /^unused\d+(?=,|$)/.exec(text)?.[0]
  if (unused !== undefined && diskAt(guest.type, settings, unused) === undefined) {
    const keys = listGuestDisks(guest.type, settings)
      .filter((disk) => disk.unused)
      .map(({key}) => key)
    return fail('not-found', `${guestLabel(guest)} has no "${unused}"`, {
      hint: `Unused disks: ${keys.join(', ') || 'none'}`,
      details: {disk: unused, disks: keys},
    })
  }

  const volume = unused === undefined ? undefined : diskAt(guest.type, settings, unused)?.volume
  const full = volume === undefined ? text : volume + text.slice(unused?.length)
  const read = action === 'import' ? readImport(full, desired) : parseDiskSpec(full, guest.type)
  return read.andThen((spec) => {
    const expected = {add: undefined, attach: 'volume', import: 'import'}[action]
    if (expected !== undefined && spec.source.kind !== expected) {
      return fail('usage', `"${text}" is not a volume`, {
        hint: 'Use STORAGE:NAME or unused0; to create a new disk: disk add',
      })
    }

    return guest.type === 'qemu' ? ok(spec) : withMount(withBackupDefault(spec), mount)
  })
}

/** Parses `VOLUME[,option…]`; VOLUME is the one to copy. */
function readImport(text: string, {storage}: RequestedDisk): Result<DiskSpec, Failure> {
  const [from = '', ...options] = text.split(',')
  return parseDiskSpec([`${storage ?? 'storage'}:0`, `import-from=${from}`, ...options].join(','), 'qemu').map(
    (spec) => {
      const {storage: _storage, ...rest} = spec
      return storage === undefined ? rest : spec
    },
  )
}

function withMount(spec: DiskSpec, mount: string | undefined): Result<DiskSpec, Failure> {
  const path = mount ?? spec.options.get('mp')
  if (path === undefined || !path.startsWith('/') || /[,\s]/.test(path) || path === '/') {
    return fail('usage', path === undefined ? 'no mount path given' : `invalid mount path "${path}"`, {
      hint: 'Use a path in the container: --mount /data',
      details: {field: 'mount'},
    })
  }

  return ok({...spec, options: new Map([['mp', path], ...[...spec.options].filter(([name]) => name !== 'mp')])})
}
