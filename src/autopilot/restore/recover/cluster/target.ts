import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Values} from '../../../../domain/entry/kind.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Settings} from '../../../../domain/resource/settings.js'
import {nodeCommand} from '../../../../domain/shell/node-commands.js'
import type {ClusterReader} from '../../../../repositories/resource/reader.js'
import {NodeStorageRepository, type StorageState} from '../../../../repositories/storage/node-storages.js'
import type {NodeShell} from '../../../../services/node/node-shell.js'
import {loginOf} from '../../../../services/resource/kinds/checks.js'
import {readAll} from '../../../../services/resource/read.js'
import {KINDS} from '../../../../services/resource/stages.js'
import {ofKind, type SavedResource} from './saved.js'

/** An online node of the new cluster. */
export interface TargetNode {
  readonly name: string
  /** The node's address in the cluster's member list. */
  readonly address: string
  readonly cpus: number
  readonly memoryBytes: number
  readonly interfaces: ReadonlyMap<string, Settings>
  readonly storages: readonly StorageState[]
  /**
   * The node's ZFS datasets, volume groups and thin pools, for example `zfspool tank`, `lvm pve` or `lvmthin pve/data`.
   */
  readonly pools: readonly string[]
  readonly pci: readonly Values[]
  readonly usb: readonly Values[]
}

/** The current state of the new cluster that a recovery restores to. */
export interface TargetCluster {
  readonly nodes: readonly TargetNode[]
  /** The resources that currently exist in the new cluster. Includes only the kinds that the recovery plan needs. */
  readonly present: readonly SavedResource[]
  /** The API token ID or user name with which the recovery logs in to the new cluster. */
  readonly login: string
}

/** Tells whether a file or folder exists on a node. Undefined if that cannot be checked. */
export type PathProbe = (node: string, path: string) => Promise<boolean | undefined>

/**
 * Returns a function that checks paths on nodes. It gives up on a node after one SSH failure, because each attempt can
 * run until its timeout.
 */
export function pathProbe(ssh: NodeShell | undefined): PathProbe {
  const unreachable = new Set<string>()
  return async (node, path) => {
    if (ssh === undefined || unreachable.has(node)) return undefined

    const answer = await ssh(node, nodeCommand('probePath', path))
    if (answer.isErr()) unreachable.add(node)
    return answer.isOk() ? answer.value.trim().endsWith('yes') : undefined
  }
}

const NEEDED_KINDS: ReadonlySet<string> = new Set(
  'acl firewall interface sdn-vnet storage user pci-mapping usb-mapping directory-mapping'.split(' '),
)

/**
 * Reads the current state of the new cluster. Fails with `node-offline` if no node is online, or with the failure of a
 * request.
 */
export function readTarget(reader: ClusterReader): ResultAsync<TargetCluster, Failure> {
  return safeTry(async function* () {
    const kinds = KINDS.filter(({kind}) => NEEDED_KINDS.has(kind))
    const {resources} = await readAll(reader, kinds, ({id, kind}) => kind !== 'firewall' || id === 'cluster')
    const members = yield* reader.rows('/cluster/status')
    const nodes: TargetNode[] = []
    for (const row of yield* reader.rows('/nodes')) {
      if (row['status'] === 'offline') continue

      const name = String(row['node'])
      const optional = (path: string) => reader.rows(`/nodes/${name}/${path}`).unwrapOr([])
      const interfaces = ofKind(resources, 'interface').filter(({id}) => id.startsWith(`${name}/`))
      nodes.push({
        name,
        address: String(members.find((member) => member['type'] === 'node' && member['name'] === name)?.['ip'] ?? ''),
        cpus: Number(row['maxcpu'] ?? Infinity),
        memoryBytes: Number(row['maxmem'] ?? Infinity),
        interfaces: new Map(interfaces.map(({id, settings}) => [id.slice(name.length + 1), settings])),
        storages: yield* reader.pve.repository(NodeStorageRepository).listAll(name),
        pools: await poolsOn(reader, name),
        pci: await optional('hardware/pci'),
        usb: await optional('hardware/usb'),
      })
    }

    if (nodes.length === 0) return fail('node-offline', 'no node of the new cluster is online')

    nodes.sort((a, b) => (a.name < b.name ? -1 : 1))
    return ok({nodes, present: resources, login: yield* loginOf(reader)})
  })
}

async function poolsOn(reader: ClusterReader, node: string): Promise<string[]> {
  const scan = (type: string, parameters = {}) => reader.rows(`/nodes/${node}/scan/${type}`, parameters).unwrapOr([])
  const pools = (await scan('zfs')).map(({pool}) => `zfspool ${String(pool)}`)
  for (const {vg} of await scan('lvm')) {
    const thinPools = await scan('lvmthin', {vg: String(vg)})
    pools.push(`lvm ${String(vg)}`, ...thinPools.map(({lv}) => `lvmthin ${String(vg)}/${String(lv)}`))
  }

  return pools
}
