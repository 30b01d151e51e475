import os from 'node:os'
import path from 'node:path'
import {parseSshAddress, sftpServer} from '../../../domain/shell/ssh-address.js'
import {isLinkLocal, isLoopback, isUniqueLocal, parseCidr, parseIp, contains} from '../../../domain/text/ip-address.js'
import {mountOf, parseMounts, type Mount} from '../programs/mountinfo.js'
import {isPublic} from './health-check.js'
import type {BackupSettings, ServiceSettings} from './settings.js'

/** The physical location of a service or destination, used to work out which backups survive a disaster. */
export interface Location {
  /** The machines, storages and sites that the data depends on. If any one of them is lost, so is the data. */
  readonly with: readonly string[]
  /** True if the location is off-site, and so survives the loss of everything at home. */
  readonly isElsewhere: boolean
  /** True if the data may depend on more, because a guest's settings or a host's mounts could not be read. */
  readonly isUncertain?: true
  /** What else the data may depend on. A disaster that hits one of these has an unknown outcome. */
  readonly suspicions?: readonly Suspicion[]
}

export interface Suspicion extends Pick<Location, 'isElsewhere' | 'with'> {
  readonly reason: string
  /** How the owner can settle it. */
  readonly hint: string
}

/** The name that disaster scenarios use for the machine that runs the autopilot. */
export const THIS_MACHINE = 'this-computer'
export const HOME = 'home'

export function isLost({isElsewhere, with: names}: Pick<Location, 'isElsewhere' | 'with'>, lost: string): boolean {
  return lost === HOME ? !isElsewhere : names.includes(lost)
}

/** Returns the location of data that needs several machines, such as a host and a NAS, and is lost with any of them. */
export function lostWithAny(locations: readonly Location[]): Location {
  const suspicions = [...new Set(locations.flatMap((location) => location.suspicions ?? []))]
  return {
    ...(suspicions.length > 0 && {suspicions}),
    with: [...new Set(locations.flatMap((location) => location.with))],
    isElsewhere: locations.every(({isElsewhere}) => isElsewhere),
    ...(locations.some(({isUncertain}) => isUncertain) && {isUncertain: true}),
  }
}

/** Networks that cannot be reached from the internet (IANA IPv4 Special-Purpose Address Registry). */
const HOME_NETWORKS = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '192.0.2.0/24',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
].map((text) => parseCidr(text)!)

/** Returns the physical location of a host. A host with a public name or address counts as off-site. */
export function hostLocation(host: string): Location {
  const ip = parseIp(host)
  const isHere = host === 'localhost' || (ip !== undefined && isLoopback(ip))
  const isNear =
    ip === undefined
      ? !isPublic(host)
      : isLinkLocal(ip) || isUniqueLocal(ip) || HOME_NETWORKS.some((network) => contains(network, ip))
  const short = host.split('.')[0] ?? host
  return isHere
    ? {with: [THIS_MACHINE], isElsewhere: false}
    : {with: ip === undefined && isNear && short !== host ? [host, short] : [host], isElsewhere: !isNear}
}

/**
 * For a service that runs outside the Proxmox cluster, returns the name or address of its host. Returns undefined if it
 * runs on this machine.
 */
export function serviceHost({host, runsOn}: ServiceSettings): string | undefined {
  return runsOn ?? (host && parseSshAddress(host.destination).host)
}

/** The short host name of this machine, by which a node or guest of the cluster may be known. */
export function ownName(): string {
  return os.hostname().split('.')[0] ?? ''
}

/** The name or address of the machine that runs a service outside the Proxmox cluster. */
export function machineOf(service: ServiceSettings): string {
  return serviceHost(service) ?? ownName()
}

/**
 * Returns the host of a remote restic repository. Returns undefined for local paths, and for backends such as `b2:`
 * whose address has no host.
 */
export function repositoryHost(repository: string): string | undefined {
  const [, url] = /^(?:s3|rest):(?:\w+:\/\/)?(.*)$/.exec(repository) ?? []
  return url === undefined ? sftpServer(repository)?.host : shareServer(url)
}

const SHARE_TYPES = /^(?:nfs4?|cifs|smb3|(?:fuse\.)?sshfs)$/

/**
 * Returns the network share that holds a folder, such as `nas.lan:/backups`, or undefined if the folder is on a local
 * disk.
 * @param mounts the contents of /proc/self/mounts
 * @param fstab the contents of /etc/fstab
 */
export function mountedShare(folder: string, mounts: string, fstab = ''): string | undefined {
  return shareMount(folder, mounts, fstab)?.source
}

/** Returns the network share that holds a folder, together with its mount point. */
export function shareMount(folder: string, mounts: string, fstab: string): Mount | undefined {
  const current = mountOf(folder, parseMounts(mounts))
  // An idle automount does not name its source, and triggering it would hang if the server is down.
  const isIdle = current?.type === 'autofs'
  const mount = isIdle ? parseMounts(fstab).findLast(({point}) => point === current.point) : current
  return mount !== undefined && SHARE_TYPES.test(mount.type) ? mount : undefined
}

/** Returns the server of a network share, or of a URL without its scheme. */
export function shareServer(share: string): string | undefined {
  const [, server] = /^(?:\/\/)?(?:[^/]*@)?(\[[^\]]+\]|[^:/]+)/.exec(share) ?? []
  return server === undefined ? undefined : parseSshAddress(server).host
}

/**
 * Returns the address of the restic repository, which may contain credentials. Returns undefined if restic is not
 * configured.
 */
export function repositoryAddress({backend, repository, root}: BackupSettings): string | undefined {
  if (backend !== 'restic') return undefined
  return repository ?? (root === undefined ? undefined : path.posix.join(root, 'restic'))
}

/** Matches the prefixes of restic's backends. */
export const REPOSITORY_URL = /^(?:azure|b2|gs|local|rclone|rest|s3|sftp|swift):/

/** Removes the user name and password from the address of a repository. */
export function withoutLogin(repository: string): string {
  return repository.replace(/\/\/[^/]*@/, '//')
}

export function hasPasswordInUrl(text: string): boolean {
  return /\/\/[^/]*:[^/]*@/.test(text)
}
