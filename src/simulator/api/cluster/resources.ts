import {isAtLeast} from '../../../schema/release.js'
import {identityIn} from '../../guest/identity.js'
import type {} from '../../ha/records.js'
import type {Call, Routes} from '../../kernel/call.js'
import type {Json} from '../../kernel/pve-error.js'
import type {GuestRecord, NodeRecord, StorageRecord} from '../../kernel/state.js'
import {runningObjects} from '../../network/sdn-state.js'
import {isActiveOn} from '../../storage/activation.js'
import {guestLimits, guestUsage} from '../../views/guest-figures.js'
import {sentStatus} from '../../views/guest-status.js'
import {Figures, isEnabledOn, isShared} from '../../views/node-figures.js'

type Entry = {[key: string]: Json}

export const clusterResourcesRoutes: Routes = {
  /**
   * Lists only what the caller may see. The last values of a silent node are shown for five minutes, then only its name
   * (docs/proxmox/stale-views.md, "Silent nodes").
   */
  'GET /cluster/resources'(call) {
    const type = call.text('type')
    const {world, via, user} = call
    const reading = world.broadcasts.read(call.worker)
    const seen = world.members().filter((node) => world.sees(via, node)).length
    const question = `resources ${world.broadcasts.latest(reading)} ${seen} ${via} ${user} ${type ?? ''}`
    return world.answerOnce(question, () => resources(call, type, reading))
  },
}

function resources(call: Call, type: string | undefined, reading: number): readonly Entry[] {
  const wants = (name: string): boolean => type === undefined || type === name
  const figures = new Figures(call.world, reading)
  const pools = poolByGuest(call)
  return [
    ...(type === undefined ? poolEntries(call) : []),
    ...(wants('vm') ? guestEntries(call, pools, reading) : []),
    ...(wants('node') ? nodeEntries(call, figures, reading) : []),
    ...(wants('storage') ? storageEntries(call, figures) : []),
    ...(wants('sdn') ? sdnEntries(call, type) : []),
  ]
}

/** A guest as `/cluster/resources` and pools show it. */
export function guestEntry(call: Call, guest: GuestRecord, node: NodeRecord | undefined, reading: number): Entry {
  const {world} = call
  const entry: Entry = {
    id: `${guest.type}/${guest.vmid}`,
    vmid: guest.vmid,
    type: guest.type,
    node: guest.node,
    status: 'unknown',
  }
  const sent = world.broadcasts.guest(guest, reading)
  if (!node || !sent) return entry

  const limits = world.derived(sent.guest, guestLimits)
  const {name, maxcpu, maxmem, maxdisk, template} = limits
  const usage = guestUsage(sent.guest, sent.at, limits)
  return Object.assign(
    entry,
    {status: sentStatus(sent.guest), name, template: template ? 1 : 0, maxmem, maxdisk},
    {maxcpu: maxcpu || node.sockets * node.cores},
    usage,
    {
      ...(isAtLeast(world.release, '9.2') && {memhost: sent.guest.run ? Math.floor(usage.mem * 1.1) : 0}),
    },
  )
}

/** A storage on a node as `/cluster/resources` and pools show it. */
export function storageEntry(figures: Figures, storage: StorageRecord, node: NodeRecord): Entry {
  const entry: Entry = {
    id: `storage/${node.node}/${storage.storage}`,
    type: 'storage',
    storage: storage.storage,
    node: node.node,
    plugintype: storage.type,
    content: storage.config['content'] ?? '',
    shared: isShared(storage) ? 1 : 0,
    status: 'unknown',
  }
  const isKnown = figures.knows(node.node) && figures.knowsStorage(storage, node.node)
  if (!isKnown || !(figures.wasJustLost(storage) || isActiveOn(storage, node.node))) return entry

  const {total, used} = figures.storage(storage, node.node)
  return {...entry, status: 'available', maxdisk: total, disk: used}
}

function guestEntries(call: Call, pools: ReadonlyMap<number, string>, reading: number): readonly Entry[] {
  const {world} = call
  const nodes = world.store.of('nodes')
  const entries: Entry[] = []
  for (const guest of world.store.of('guests').values()) {
    if (!call.has(`/vms/${guest.vmid}`, 'VM.Audit')) continue

    const entry = guestEntry(call, guest, nodes.get(guest.node), reading)
    const {lock} = guest.config
    const sent = isAtLeast(world.release, '9.2') ? world.broadcasts.guest(guest, reading) : undefined
    const {tags} = sent?.isOther === true ? sent.guest.config : guest.config
    Object.assign(entry, identityIn(guest.config))
    if (lock !== undefined) entry['lock'] = lock
    if (tags !== undefined && tags !== '') entry['tags'] = tags

    const pool = pools.get(guest.vmid)
    if (pool !== undefined && call.has(`/pool/${pool}`, 'Pool.Audit')) entry['pool'] = pool

    const ha = haState(call, guest)
    if (ha !== undefined) entry['hastate'] = ha

    entries.push(entry)
  }

  return entries
}

function nodeEntries(call: Call, figures: Figures, reading: number): readonly Entry[] {
  const {world} = call
  return world.members().map((node) => {
    const status = world.nodeStatus(call.via, node, reading)
    const base: Entry = {id: `node/${node.node}`, type: 'node', node: node.node, status, level: node.level}
    const ha = world.store.of('haManager').get('manager')?.nodes[node.node]
    if (ha !== undefined) base['hastate'] = ha
    if (!figures.knows(node.node)) {
      const {level: _, ...known} = base
      return {...known, 'cgroup-mode': 2}
    }

    const seen: Entry = {...base, 'cgroup-mode': 2}
    if (!call.has(`/nodes/${node.node}`, 'Sys.Audit')) return seen

    const {maxcpu, maxmem, maxdisk, cpu, mem, disk, uptime} = figures.node(node)
    const limits = {...seen, maxcpu, maxmem, maxdisk}
    return status === 'offline' ? limits : {...limits, cpu, mem, disk, uptime}
  })
}

function storageEntries(call: Call, figures: Figures): readonly Entry[] {
  const {world} = call
  return [...world.store.of('storages').values()]
    .filter((storage) => call.has(`/storage/${storage.storage}`, 'Datastore.Audit'))
    .flatMap((storage) =>
      world
        .members()
        .filter((node) => isEnabledOn(storage, node.node))
        .map((node) => storageEntry(figures, storage, node)),
    )
}

/**
 * SDN zones of each online node. The zone of plain bridges is always listed for every node. Since 9.0 these entries are networks,
 * which a request with `type=sdn` does not return.
 */
function sdnEntries(call: Call, type: string | undefined): readonly Entry[] {
  const {release} = call.world
  if (isAtLeast(release, '9.2') && type !== undefined) return []

  const zones = runningObjects(call.world, 'zones')
  return call.world.members().flatMap((member) => {
    const {node} = member
    const isOnline = call.world.nodeStatus(call.via, member) === 'online'
    const here = [...zones].filter(([, {nodes}]) => nodes === undefined || String(nodes).split(',').includes(node))
    return ['localnetwork', ...(isOnline ? here.map(([zone]) => zone) : [])]
      .filter((zone) => call.hasAny(`/sdn/zones/${zone}`, 'SDN.Audit', 'SDN.Allocate'))
      .map((zone) => {
        const status = zone === 'localnetwork' ? 'ok' : 'available'
        if (!isAtLeast(release, '9.2')) return {id: `sdn/${node}/${zone}`, type: 'sdn', sdn: zone, node, status}

        const kind = zones.get(zone)?.['type']
        return {
          id: `network/${node}/zone/${zone}`,
          type: 'network',
          'network-type': 'zone',
          network: zone,
          node,
          status,
          ...(kind !== undefined && {'zone-type': kind}),
        }
      })
  })
}

function poolEntries(call: Call): readonly Entry[] {
  return [...call.world.store.of('pools').values()]
    .filter(({poolid}) => call.has(`/pool/${poolid}`, 'Pool.Audit'))
    .map(({poolid}) => ({id: `/pool/${poolid}`, type: 'pool', pool: poolid}))
}

function poolByGuest({world}: Call): ReadonlyMap<number, string> {
  return new Map(
    [...world.store.of('pools').values()].flatMap((pool) => pool.vms.map((vmid) => [vmid, pool.poolid] as const)),
  )
}

function haState({world}: Call, guest: GuestRecord): Json | undefined {
  const resources = world.store.of('haResources')
  if (resources.size === 0) return undefined

  const sid = `${guest.type === 'lxc' ? 'ct' : 'vm'}:${guest.vmid}`
  const record = resources.get(sid)
  if (!record) return undefined
  return world.store.of('haManager').get('manager')?.services[sid]?.state ?? record['state'] ?? null
}
