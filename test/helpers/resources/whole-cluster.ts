import fs from 'node:fs'
import {isDeepStrictEqual} from 'node:util'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import type {TestCluster} from '../proxmox/cluster.js'
import {clientOf} from '../proxmox/simulator-client.js'
import {buildResources, rawResources, send} from './resource-lab.js'

/** Builds and reads everything that resource files can describe, with raw API requests. */

export const ODD_GUESTS = JSON.parse(
  fs.readFileSync(new URL('../../fixtures/odd-guests.json', import.meta.url), 'utf8'),
) as Fixture

/** The environment for root@pam with a password, who alone may pass devices through. */
export const ROOT_LOGIN = {
  HOMELAB_TOKEN_ID: '',
  HOMELAB_TOKEN_SECRET: '',
  HOMELAB_USER: 'root@pam',
  HOMELAB_PASSWORD: 'demo-root-password',
}

const rule = (values: Record<string, number | string>) => ({type: 'in', action: 'ACCEPT', enable: 1, ...values})

const NETWORK: readonly [string, Record<string, number | string>][] = [
  ['PUT /cluster/options', {fencing: 'watchdog'}],
  ['PUT /nodes/pve2/dns', {search: 'home.arpa', dns1: '192.0.2.53', dns2: '192.0.2.54'}],
  ['PUT /nodes/pve2/time', {timezone: 'Asia/Tokyo'}],
  ['PUT /nodes/pve2/config', {description: 'In the closet', 'startall-onboot-delay': 0}],
  ['POST /nodes/pve1/network', {iface: 'vmbr7', type: 'bridge', bridge_vlan_aware: 1, autostart: 1, mtu: 1400}],
  ['POST /nodes/pve1/network', {iface: 'vmbr7.20', type: 'vlan', cidr: '10.20.0.2/24', comments: 'Cameras'}],
  ['PUT /nodes/pve1/network', {}],
  ['POST /cluster/sdn/zones', {zone: 'lab', type: 'simple', ipam: 'pve'}],
  ['POST /cluster/sdn/vnets', {vnet: 'guests', zone: 'lab', alias: 'Guests'}],
  ['POST /cluster/sdn/vnets/guests/subnets', {subnet: '10.9.0.0/24', type: 'subnet', gateway: '10.9.0.1', snat: 1}],
  ['PUT /cluster/sdn', {}],
  ['POST /cluster/firewall/aliases', {name: 'Office', cidr: '192.0.2.0/24', comment: 'Desks'}],
  ['POST /cluster/firewall/ipset', {name: 'trusted'}],
  ['POST /cluster/firewall/ipset/trusted', {cidr: '198.51.100.7', nomatch: 1}],
  ['POST /cluster/firewall/groups', {group: 'web'}],
  ['POST /cluster/firewall/groups/web', rule({macro: 'HTTPS'})],
  ['POST /cluster/firewall/rules', rule({proto: 'tcp', dport: '8006', source: 'dc/office'})],
  ['POST /cluster/firewall/rules', rule({action: 'DROP', enable: 0, log: 'nolog'})],
  ['PUT /cluster/firewall/options', {policy_in: 'DROP', enable: 0}],
  ['POST /nodes/pve1/firewall/rules', rule({macro: 'SSH', source: '+dc/trusted'})],
  ['POST /nodes/pve1/qemu/100/firewall/rules', {type: 'group', action: 'web', enable: 1}],
  ['PUT /nodes/pve1/qemu/100/firewall/options', {enable: 1, dhcp: 1}],
]

/** Adds resources of every kind to the `demo` cluster. */
export async function buildWholeCluster(cluster: TestCluster): Promise<void> {
  await buildResources(cluster)
  for (const [request, values] of NETWORK) {
    const answer = await send(cluster, request, values)
    if (String(answer).startsWith('UPID:')) await clientOf(cluster.simulator).exitStatus(answer)
  }
}

/** The same nodes, disks, network cards and files, without guests, pools, and storages that the files do not need. */
export function withoutGuests(fixture: Fixture): Fixture {
  const volumes = fixture.volumes?.filter(({content}) => content !== 'backup') ?? []
  const isNeeded = (name: string) => volumes.some(({volid}) => volid.startsWith(`${name}:`))
  const storages =
    fixture.storages?.filter(
      ({storage, type}) => storage.startsWith('local') || type === 'zfspool' || isNeeded(storage),
    ) ?? []
  return {...fixture, guests: [], pools: [], storages, volumes}
}

type Row = Record<string, unknown>

/** The values that a server generates. The guide "Keep your cluster in Git" lists them. */
const GENERATED = /^(digest|meta|parent|priority|unused\d+|vmgenid)$/
const ORIGIN = /\s*<!-- homelab[^>]*-->\s*/

function withoutGenerated(row: Row): Row {
  const kept = Object.entries(row).filter(([key]) => !GENERATED.test(key))
  return Object.fromEntries(kept.sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Removes the name of a volume, and the sizes that the server measures. */
function withoutVolume(text: string): string {
  const isMeasured = text.startsWith('/dev/') || text.includes('cloudinit')
  const [volume = '', ...parts] = text.split(',')
  // The hand-written fixtures do not sort the parts of a mount point as the server does.
  const kept = parts.filter((part) => !isMeasured || !part.startsWith('size=')).sort()
  return [volume.replace(/:(\d+\/)?(vm|base|subvol|basevol)-\d+-disk-\d+/, ':VOLUME'), ...kept].join()
}

/** The configuration as texts, because the types of its values are not stable, and without the mark in the notes. */
function guestConfig(config: Row): Row {
  const entries = Object.entries(withoutGenerated(config)).map(([key, value]) => {
    const text = String(value).replace(ORIGIN, '').trimEnd()
    return [key, /^(ide|mp|rootfs|sata|scsi|virtio|efidisk|tpmstate)\d*$/.test(key) ? withoutVolume(text) : text]
  })
  return Object.fromEntries(entries.filter(([, text]) => text !== ''))
}

/** The raw answers of the whole cluster by path, without generated values. */
export async function rawCluster(cluster: TestCluster): Promise<Record<string, unknown>> {
  const answers = await rawResources(cluster)
  const get = (path: string) => send(cluster, `GET ${path}`)
  async function list(path: string, isOrdered = false): Promise<Row[]> {
    const rows = ((await get(path)) as Row[]).map(withoutGenerated)
    answers[path] = isOrdered ? rows : rows.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
    return rows
  }

  async function firewall(owner: string, hasAddresses: boolean): Promise<void> {
    answers[`${owner}/firewall/options`] = withoutGenerated(await get(`${owner}/firewall/options`))
    await list(`${owner}/firewall/rules`, true)
    if (!hasAddresses) return

    await list(`${owner}/firewall/aliases`)
    for (const {name} of await list(`${owner}/firewall/ipset`)) await list(`${owner}/firewall/ipset/${String(name)}`)
  }

  await firewall('/cluster', true)
  for (const {group} of await list('/cluster/firewall/groups')) {
    await list(`/cluster/firewall/groups/${String(group)}`, true)
  }

  await list('/cluster/sdn/zones')
  for (const {vnet} of await list('/cluster/sdn/vnets')) await list(`/cluster/sdn/vnets/${String(vnet)}/subnets`)

  for (const {node} of await get('/nodes')) {
    await list(`/nodes/${node}/network`)
    await firewall(`/nodes/${node}`, false)
    answers[`/nodes/${node}/time`] = (await get(`/nodes/${node}/time`)).timezone
    for (const part of ['config', 'dns']) {
      answers[`/nodes/${node}/${part}`] = withoutGenerated(await get(`/nodes/${node}/${part}`))
    }
  }

  for (const {node, type, vmid} of await send(cluster, 'GET /cluster/resources', {type: 'vm'})) {
    answers[`/nodes/${node}/${type}/${vmid}/config`] = guestConfig(await get(`/nodes/${node}/${type}/${vmid}/config`))
    await firewall(`/nodes/${node}/${type}/${vmid}`, true)
  }

  return answers
}

/** Describes each value in which two sets of answers differ, as `PATH key: expected != actual`. */
export function differencesBetween(expected: unknown, actual: unknown, path = ''): string[] {
  if (isDeepStrictEqual(expected, actual)) return []
  if (typeof expected !== 'object' || typeof actual !== 'object' || expected === null || actual === null) {
    return [`${path.trim()}: ${JSON.stringify(expected)} != ${JSON.stringify(actual)}`]
  }

  const keys = Object.keys({...expected, ...actual})
  return keys.flatMap((key) => differencesBetween((expected as Row)[key], (actual as Row)[key], `${path} ${key}`))
}
