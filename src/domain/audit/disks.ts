/** The disks and folders in a guest's configuration that hold data. */

import {nodeFolders} from '../backup/coverage.js'
import {readDisk, type DiskLine} from '../device/disks.js'
import {isDiskKey} from '../guest-config/keys.js'
import type {GuestType} from '../guest.js'
import type {GuestConfig} from './facts.js'

/** Paths whose contents the system creates again. Removable disks are mounted under `/run/media`. */
const SYSTEM_PATH =
  /^\/(?:proc|sys|(?:var\/)?(?:tmp|run(?!\/media))|dev\/(?:dri|shm|snd)|(?:usr\/)?lib\/modules|etc\/(?:localtime|timezone))(?:\/|$)/

export function isSystemPath(path: string): boolean {
  return SYSTEM_PATH.test(path)
}

export function disksIn(type: GuestType, config: GuestConfig): DiskLine[] {
  return Object.keys(config)
    .filter((key) => isDiskKey(type, key))
    .map((key) => readDisk(type, key, String(config[key])))
}

/** The attached disks and bind mounts that hold data, whether or not backups contain them. */
export function dataDisks(type: GuestType, config: GuestConfig): DiskLine[] {
  return disksIn(type, config).filter(({kind, mountPath, volume}) =>
    kind === 'bind'
      ? !isSystemPath(volume) && !isDeviceNode(volume, mountPath)
      : !['cdrom', 'cloudinit', 'unused'].includes(kind),
  )
}

/** Those of `nodeFolders` that hold data. */
export function dataFolders(config: GuestConfig): string[] {
  return nodeFolders(config).filter((path) => !isSystemPath(path))
}

/** A device that is mounted outside the container's `/dev` is a disk with data. */
function isDeviceNode(source: string, target = ''): boolean {
  return [source, target].every((path) => /^\/dev(?:\/|$)/.test(path))
}
