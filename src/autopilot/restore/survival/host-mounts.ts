import {compact} from '../../../domain/compact.js'
import type {Autopilot} from '../../core/autopilot.js'
import {localMountTables, type MountTables} from '../../core/backup-folder.js'
import {parseMounts} from '../../core/programs/mountinfo.js'
import {isWithin} from '../../core/programs/paths.js'
import {addressOf, type RemoteHost} from '../../core/programs/remote-host.js'
import {mountedShare, shareServer} from '../../core/settings/location.js'
import {mountTablesOf} from '../../platforms/files/mounts.js'

/** The mount tables of hosts, by `addressOf`. A host that did not answer is absent. */
export type HostMounts = ReadonlyMap<string, MountTables>

/** Reads the mount tables of this machine and of some SSH hosts. Never fails. */
export async function readHostMounts({programs}: Autopilot, hosts: readonly RemoteHost[]): Promise<HostMounts> {
  const tables = new Map([[addressOf(undefined), localMountTables()]])
  const byAddress = new Map(hosts.map((host) => [addressOf(host), host]))
  await Promise.all(
    [...byAddress].map(async ([address, host]) => {
      const read = await mountTablesOf(host, programs)
      if (read.isOk()) tables.set(address, read.value)
    }),
  )
  return tables
}

/** Returns the server of the network share that holds a path, or undefined if it is on a local disk. */
export function serverOfPath(path: string, {fstab, mounts}: MountTables): string | undefined {
  const share = mountedShare(path, mounts, fstab)
  return share && shareServer(share)
}

/** Returns the servers of the shares that are mounted at or below a folder. */
export function serversBelow(folder: string, tables: MountTables): string[] {
  const points = parseMounts(tables.mounts).filter(({point}) => isWithin(point, folder))
  return [...new Set(compact(points.map(({point}) => serverOfPath(point, tables))))]
}
