import type {Fixture} from '../../../../src/simulator/fixtures/fixture.js'
import type {TestCluster} from '../../proxmox/cluster.js'
import {clientOf} from '../../proxmox/simulator-client.js'
import {send} from '../../resources/resource-lab.js'
import {ODD_GUESTS} from '../../resources/whole-cluster.js'

const TIB = 2 ** 40

export const ROOT_PASSWORD = 'demo-root-password'

/** The tests and the stand-in for ssh use this token. The commands under test log in themselves. */
const TEST_TOKEN = {tokenid: 'root@pam!test', secret: 'aaaaaaaa-0000-4000-8000-000000000002', privsep: 0} as const

/** Three nodes with `local-lvm`, `tank`, `nas`, `vmbr0` and `vmbr1`. */
export const OLD_CLUSTER: Fixture = {...ODD_GUESTS, tokens: [TEST_TOKEN, ...ODD_GUESTS.tokens!]}

/** A fresh installation on ZFS, with another name, address and network card. */
export const NEW_NODE: Fixture = {
  nodes: [{node: 'phoenix', ip: '127.0.0.1', cores: 16, memoryBytes: TIB / 4}],
  users: [{userid: 'root@pam', password: ROOT_PASSWORD}],
  tokens: [TEST_TOKEN],
  networks: [
    {iface: 'enp1s0', type: 'eth', method: 'manual', families: ['inet'], active: 1},
    {
      iface: 'vmbr0',
      type: 'bridge',
      bridge_ports: 'enp1s0',
      method: 'static',
      address: '192.0.2.9',
      netmask: '24',
      cidr: '192.0.2.9/24',
      gateway: '192.0.2.1',
      families: ['inet'],
      autostart: 1,
      active: 1,
    },
  ],
  storages: [
    {
      storage: 'local',
      type: 'dir',
      path: '/var/lib/vz',
      content: ['iso', 'vztmpl', 'backup', 'import'],
      totalBytes: TIB,
    },
    {
      storage: 'local-zfs',
      type: 'zfspool',
      content: ['images', 'rootdir'],
      totalBytes: 8 * TIB,
      options: {pool: 'rpool/data', sparse: 1},
    },
  ],
}

const rule = (values: Record<string, number | string>) => ({type: 'in', action: 'ACCEPT', enable: 1, ...values})

const SETTINGS: readonly [string, Record<string, number | string>][] = [
  ['PUT /cluster/options', {keyboard: 'de', email_from: 'pve@example.org'}],
  ['POST /storage', {storage: 'isos', type: 'dir', path: '/srv/isos', content: 'iso,vztmpl'}],
  ['POST /access/roles', {roleid: 'Operator', privs: 'VM.PowerMgmt,VM.Audit,VM.Console'}],
  ['POST /access/groups', {groupid: 'family', comment: 'At home'}],
  ['POST /access/users', {userid: 'ann@pve', password: 'correct-horse', groups: 'family', email: 'ann@example.org'}],
  ['POST /access/users/ann@pve/token/scripts', {comment: 'Cron'}],
  ['POST /pools', {poolid: 'media', comment: 'Films and music'}],
  ['PUT /pools', {poolid: 'media', vms: '106,200', storage: 'nas'}],
  ['PUT /access/acl', {path: '/vms/100', users: 'ann@pve', roles: 'Operator'}],
  ['PUT /access/acl', {path: '/pool/media', groups: 'family', roles: 'PVEVMUser'}],
  ['PUT /access/acl', {path: '/', tokens: 'ann@pve!scripts', roles: 'PVEAuditor'}],
  ['POST /cluster/backup', {id: 'yearly', schedule: '2099-01-01', storage: 'nas', vmid: '100,202', mode: 'snapshot'}],
  ['POST /cluster/firewall/aliases', {name: 'office', cidr: '192.0.2.0/24', comment: 'Desks'}],
  ['POST /cluster/firewall/ipset', {name: 'trusted'}],
  ['POST /cluster/firewall/ipset/trusted', {cidr: '198.51.100.7'}],
  ['POST /cluster/firewall/groups', {group: 'web'}],
  ['POST /cluster/firewall/groups/web', rule({macro: 'HTTPS'})],
  ['POST /cluster/firewall/rules', rule({proto: 'tcp', dport: '8006', source: 'dc/office'})],
  ['POST /cluster/firewall/rules', rule({macro: 'SSH', source: '+dc/trusted'})],
  ['POST /nodes/pve1/qemu/100/firewall/rules', {type: 'group', action: 'web', enable: 1}],
  ['PUT /nodes/pve1/qemu/100/firewall/options', {enable: 1, dhcp: 1}],
  ['POST /nodes/pve2/lxc/202/firewall/rules', rule({macro: 'DNS', source: 'dc/office'})],
]

/** Adds the settings that people make in the web UI to `OLD_CLUSTER`. */
export async function configureOldCluster(cluster: TestCluster): Promise<void> {
  for (const [request, values] of SETTINGS) {
    const answer = await send(cluster, request, values)
    if (String(answer).startsWith('UPID:')) await clientOf(cluster.simulator).exitStatus(answer)
  }
}
