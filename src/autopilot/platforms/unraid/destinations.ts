import {posix} from 'node:path'
import {compact} from '../../../domain/compact.js'
import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import {pathInShare} from '../../core/backup-folder.js'
import {
  THIS_MACHINE,
  hostLocation,
  repositoryAddress,
  repositoryHost,
  shareServer,
} from '../../core/settings/location.js'
import type {AutopilotSettings, BackupSettings, ServiceSettings} from '../../core/settings/settings.js'
import {isOnShare, sharePath} from './shares.js'

type Destinations = Pick<AutopilotSettings, 'backup' | 'copies'>

/** Returns the backup destinations that are on the same Unraid server as a service, as paths below /mnt/user. */
export function destinationFolders(service: Pick<ServiceSettings, 'host'>, {backup, copies}: Destinations): string[] {
  return compact([backup, ...copies.map((copy) => copy.backup)].map((settings) => folderOnServer(service, settings)))
}

/**
 * If a backup destination is a share on this Unraid server (over SFTP, NFS or SMB), returns its path below /mnt/user.
 * @param locate returns the network address of a locally mounted folder
 */
export function folderOnServer(
  {host}: Pick<ServiceSettings, 'host'>,
  settings: BackupSettings,
  locate = pathInShare,
): string | undefined {
  const address = repositoryAddress(settings) ?? settings.root ?? ''
  const [server, path] = address.startsWith('/') ? mountedFrom(address, locate(address)) : sftpFolder(address)
  const namesOf = (name: string): readonly string[] => hostLocation(name.toLowerCase()).with
  const own = host === undefined ? [THIS_MACHINE] : namesOf(parseSshAddress(host.destination).host)
  if (server === undefined || !namesOf(server).some((name) => own.includes(name))) return undefined
  return isOnShare(path) ? sharePath(posix.resolve(path)) : undefined
}

type HostPath = readonly [server: string | undefined, path: string]

function mountedFrom(folder: string, share: string | undefined): HostPath {
  if (share === undefined) return ['localhost', folder]

  const [, smbPath] = /^\/\/[^/]+(\/.*)$/.exec(share) ?? []
  return [shareServer(share), smbPath === undefined ? share.slice(share.indexOf(':/') + 1) : `/mnt/user${smbPath}`]
}

function sftpFolder(repository: string): HostPath {
  const [, path] = /^sftp:(?:\/\/[^/]+\/|[^/]*:)(\/.*)$/.exec(repository) ?? []
  return path === undefined ? [undefined, ''] : [repositoryHost(repository), path]
}
