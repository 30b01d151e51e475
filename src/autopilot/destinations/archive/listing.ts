import {defined} from '../../../domain/defined.js'
import type {Listed} from '../../core/drivers/destination.js'
import {storedName} from '../../core/settings/settings.js'
import type {Replica} from '../../core/state/catalog-records.js'
import type {SharedFolder} from '../shared-folder.js'
import {signingKeyOf} from '../signing.js'
import type {ServiceFolder} from './folder.js'
import {fingerprintFrom, listedFrom, readManifest} from './manifest.js'

/**
 * Lists the backups in a service's folder. A manifest is read and verified only if it, its archive or the key has changed
 * since it was recorded. Restores and verifications always read it.
 */
export function listArchives(
  {autopilot, disk, target}: ServiceFolder,
  folder: SharedFolder,
  recorded: readonly Replica[],
): Listed[] {
  const key = signingKeyOf(autopilot)
  const service = storedName(target.service)
  const byFile = new Map(recorded.map((replica) => [`${replica.receipt.id}.json`, replica]))

  function list(file: string): Listed | undefined {
    // This comes before the read, so that a change in between shows next time.
    const manifestStamp = key && stampOf(folder.stat(file))
    const stampWith = (archive: string, stats = folder.stat(archive)): string | undefined => {
      const archiveStamp = manifestStamp && stampOf(stats)
      return archiveStamp && `${archive} ${archiveStamp} ${manifestStamp} ${key?.id} ${service}`
    }

    const {objectId, receipt, stamp} = byFile.get(file) ?? {}
    if (receipt !== undefined && stamp !== undefined) {
      const archive = stamp.slice(0, stamp.indexOf(' '))
      const stats = folder.stat(archive)
      if (stampWith(archive, stats) === stamp) {
        return {receipt, isAuthentic: true, fingerprint: fingerprintFrom(stats), stamp, ...defined({objectId})}
      }
    }

    const manifest = readManifest(folder, file, service, key)
    if (manifest === undefined) return undefined

    const newStamp = stampWith(manifest.archive)
    const listed = listedFrom(folder, manifest, disk.medium)
    return {...listed, ...defined({stamp: listed.isAuthentic && listed.damage === undefined ? newStamp : undefined})}
  }

  return folder.names().flatMap((name) => (name.endsWith('.json') ? (list(name) ?? []) : []))
}

/** Returns undefined on filesystems such as FAT, whose times are too coarse to show every change. */
function stampOf(stats: ReturnType<SharedFolder['stat']>): string | undefined {
  return stats === undefined || stats.ctimeMs % 1000 === 0 ? undefined : `${stats.size}:${stats.ino}:${stats.ctimeMs}`
}
