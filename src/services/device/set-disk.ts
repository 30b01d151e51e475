import {err, ok, safeTry, type Result} from 'neverthrow'
import {checkKind, NOT_SET} from '../../domain/device/disk-rules.js'
import {withDiskOptions} from '../../domain/device/disk-spec.js'
import {diskMountedAt, mountTaken, readDisk, requireDisk} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, commandTopic} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {parsePropertyString, type PropertyPart} from '../../domain/text/property-string.js'
import {checkUnlocked, type DeviceTarget, type PlannedChange} from './change.js'

/**
 * Plans `disk set`, on top of any pending change. Fails with `conflict` if the disk is about to be detached, with
 * `already-exists` if the mount path is taken, and like `checkKind` and `withDiskOptions`.
 */
export function planDiskOptions(
  target: DeviceTarget,
  key: string,
  options: readonly PropertyPart[],
): Result<PlannedChange, Failure> {
  const {guest, settings} = target
  return safeTry(function* () {
    yield* checkUnlocked(target, `set ${key}`)
    const disk = yield* requireDisk(guest, settings, key)
    yield* checkKind(guest, disk, `set ${key}`, NOT_SET)
    if (disk.pending === 'remove') {
      return fail('conflict', `${key} of ${guestLabel(guest)} will be detached at the next restart`, {
        hint: prose`To keep it: ${homelab`proxmox ${commandTopic(guest.type)} set ${guest.vmid} --revert ${key}`}`,
      })
    }

    const current = settings.next[key] ?? ''
    const value = yield* withDiskOptions(guest.type, key, current, options)
    if (value === current) {
      return ok<PlannedChange>({
        action: 'set',
        key,
        facts: {disk, ...(disk.pending !== undefined && {restartNeeded: true})},
      })
    }

    const path = parsePropertyString(value).get('mp')
    if (path !== undefined) {
      const rival = diskMountedAt(settings, path)
      if (rival !== undefined && rival.key !== key) return err(mountTaken(guest, rival, path))
    }

    const changed = {...readDisk(guest.type, key, value), unused: false}
    return ok<PlannedChange>({action: 'set', key, facts: {disk: changed}, set: {[key]: value}})
  })
}
