import {posix} from 'node:path'
import type {MountedPath, StorageLayout} from '../../core/settings/platform.js'
import {isSystemPath} from '../docker/compose/types.js'
import {sharePath} from './shares.js'

/** Matches the Unraid folders that hold all shares, or the data of all containers. */
const OVERVIEW = /^\/mnt(?:\/[^/]+|\/user\/appdata)?$/
/** Matches the paths inside a container where Docker images usually keep their settings and databases. */
const STATE_FOLDER = /^\/(?:config|data\/db|var\/lib\/.+)$/

export const storage: StorageLayout = {
  canonicalPath: sharePath,
  isOverview,
  sharedMounts(application, mounts) {
    const binds = mounts
      .filter(({source, type}) => type === 'bind' && !isSystemPath(source))
      .map((mount) => ({...mount, source: posix.resolve(mount.source)}))
    const own = binds.filter((mount) => isOwnData(application, mount)).map(({source}) => source)
    return [...new Set(binds.map(({source}) => source))].filter((source) => !own.includes(source)).sort()
  },
}

function isOverview(path: string): boolean {
  return OVERVIEW.test(sharePath(path))
}

function isOwnData(application: string, {destination, source}: MountedPath): boolean {
  // On Unraid, everything outside /mnt and /boot is in RAM and is rebuilt at each boot.
  if (!/^\/(?:mnt|boot)\//.test(source) || isOverview(source)) return false

  const folders = source.toLowerCase().split('/').slice(2)
  const isNamed = folders.some((folder) => folder.includes('appdata') || folder === application.toLowerCase())
  return isNamed || STATE_FOLDER.test(destination)
}
