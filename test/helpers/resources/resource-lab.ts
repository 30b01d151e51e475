import fs from 'node:fs'
import path from 'node:path'
import type {TestCluster} from '../proxmox/cluster.js'
import {clientOf} from '../proxmox/simulator-client.js'
import type {ResourceFolder} from './resources.js'

/** Builds and reads the configuration of the `demo` cluster with raw API requests, independently of the resource kinds. */

type Values = Readonly<Record<string, number | string | readonly string[]>>

/** The kinds that `buildResources` and `rawResources` cover. */
export const LAB_KINDS = (
  'role realm group user token cluster storage pci-mapping usb-mapping directory-mapping pool acl ha-group ha-resource ' +
  'ha-rule replication backup-job realm-sync-job notification-target notification-matcher metric-server'
).split(' ')

/** The value of every secret in the lab. It must never appear in an export, a plan or the history. */
export const LAB_SECRET = 'correct-horse-battery'

const base64 = (text: string): string => Buffer.from(text).toString('base64')
const FINGERPRINT = Array.from({length: 32}, () => 'ab').join(':')
const ENCRYPTION_KEY = `{\n  "data": "${LAB_SECRET}",\n  "fingerprint": "${FINGERPRINT}"\n}`

/** The variables that the references of `addSecretReferences` name. */
export const LAB_ENV = {LAB_SECRET, LAB_KEY: ENCRYPTION_KEY}

/** Sends a request, and throws unless it succeeds. */
export async function send(cluster: TestCluster, request: string, values: Values = {}) {
  const [method = '', to = ''] = request.split(' ')
  if (method === 'GET') {
    // Tests compare hundreds of answers, which takes much longer through HTTPS.
    const {router, tokenId: user, world} = cluster.simulator
    const [via = 'pve1'] = world.store.of('nodes').keys()
    const answer = await router.handle(world, {method, path: to, params: values, user, via})
    return JSON.parse(JSON.stringify('data' in answer ? answer.data : null))
  }

  const pairs = Object.entries(values).flatMap(([key, value]) => [value].flat().map((item) => [key, String(item)]))
  const form = new URLSearchParams(pairs as [string, string][]).toString()
  const {data, status, text} = await clientOf(cluster.simulator).ask(method, to, form)
  if (status !== 200) throw new Error(`${request}: ${status} ${text}`)
  return data
}

const hasRules = async (cluster: TestCluster): Promise<boolean> =>
  !String((await send(cluster, 'GET /version')).version).startsWith('8')

const ACCESS: readonly [string, Values][] = [
  ['POST /access/roles', {roleid: 'Operator', privs: 'VM.PowerMgmt,VM.Audit,VM.Console'}],
  ['POST /access/roles', {roleid: 'Nothing'}],
  [
    'POST /access/domains',
    {
      realm: 'office',
      type: 'ldap',
      server1: 'ldap.lan',
      port: 636,
      mode: 'ldaps',
      verify: 1,
      base_dn: 'dc=example,dc=org',
      bind_dn: 'cn=reader,dc=example,dc=org',
      password: LAB_SECRET,
      user_attr: 'uid',
      'case-sensitive': 0,
      group_classes: 'posixGroup,group',
      'sync-defaults-options': 'enable-new=0,scope=both',
      tfa: `type=yubico,id=7,key=${LAB_SECRET}`,
      default: 1,
    },
  ],
  [
    'POST /access/domains',
    {
      realm: 'sso',
      type: 'openid',
      'issuer-url': 'https://sso.lan',
      'client-id': 'pve',
      'client-key': LAB_SECRET,
      'username-claim': 'email',
      scopes: 'email groups',
      autocreate: 1,
    },
  ],
  ['PUT /access/domains/pam', {comment: 'Accounts of the nodes'}],
  ['POST /access/groups', {groupid: 'family', comment: 'At home'}],
  ['POST /access/groups', {groupid: 'guests'}],
  [
    'POST /access/users',
    {
      userid: 'ann@pve',
      password: LAB_SECRET,
      groups: 'guests,family',
      email: 'ann@example.org',
      firstname: 'Ann',
      lastname: '007',
      expire: 4_102_444_801,
      comment: 'yes: no # maybe',
    },
  ],
  ['POST /access/users', {userid: 'bob@office', enable: 0, keys: 'x!oath'}],
  ['PUT /access/users/root@pam', {email: 'root@example.org'}],
  ['POST /access/users/ann@pve/token/scripts', {comment: 'Cron', expire: 4_102_444_800}],
  ['POST /access/users/ann@pve/token/full', {privsep: 0}],
  ['POST /cluster/jobs/realm-sync/nightly', {realm: 'office', schedule: 'daily', scope: 'users', 'enable-new': 0}],
]

const CLUSTER: readonly [string, Values][] = [
  [
    'PUT /cluster/options',
    {
      description: 'Line 1\nLine 2',
      keyboard: 'de',
      email_from: 'pve@example.org',
      http_proxy: `http://ann:${LAB_SECRET}@proxy.lan:3128`,
      mac_prefix: '02:00:01',
      max_workers: 3,
      migration: 'insecure,network=10.0.0.0/24',
      bwlimit: 'restore=1024,clone=2048',
      ha: 'shutdown_policy=migrate',
      crs: 'ha=static,ha-rebalance-on-start=1',
      'next-id': 'lower=100,upper=5000',
      'registered-tags': 'backup;secure',
      'tag-style': 'shape=full,color-map=db:ff0000;web:00ff00:000000',
      'user-tag-access': 'user-allow=list,user-allow-list=dev;web',
    },
  ],
  [
    'POST /storage',
    {
      storage: 'files',
      type: 'dir',
      path: '/srv/files/',
      content: 'iso,backup',
      nodes: 'pve2,pve1',
      shared: 0,
      is_mountpoint: 'yes',
      'prune-backups': 'keep-weekly=2,keep-last=3',
      'max-protected-backups': 4,
      bwlimit: 'restore=100',
      preallocation: 'off',
    },
  ],
  [
    'POST /storage',
    {storage: 'smb', type: 'cifs', server: 'nas.lan', share: 'pve', username: 'ann', password: LAB_SECRET, disable: 1},
  ],
  [
    'POST /storage',
    {
      storage: 'vault',
      type: 'pbs',
      server: 'pbs.lan',
      datastore: 'main',
      namespace: 'home',
      username: 'pve@pbs',
      password: LAB_SECRET,
      fingerprint: FINGERPRINT,
      'encryption-key': ENCRYPTION_KEY,
    },
  ],
  [
    'POST /cluster/mapping/pci',
    {id: 'gpu', mdev: 1, map: ['pve2', 'pve1'].map((node) => `node=${node},path=0000:01:00.0,id=10de:1c03`)},
  ],
  ['POST /cluster/mapping/usb', {id: 'zigbee', description: 'Stick', map: ['node=pve1,id=10c4:ea60']}],
  ['POST /cluster/mapping/dir', {id: 'media', map: ['node=pve1,path=/srv/media']}],
  ['POST /pools', {poolid: 'home', comment: 'Family'}],
  ['POST /pools', {poolid: 'home/media'}],
  ['PUT /pools', {poolid: 'home/media', storage: 'smb,files'}],
  ['PUT /access/acl', {path: '/vms/100', users: 'ann@pve,bob@office', roles: 'Operator,PVEAuditor'}],
  ['PUT /access/acl', {path: '/pool/home/media', groups: 'family', roles: 'PVEVMUser', propagate: 0}],
  ['PUT /access/acl', {path: '/', tokens: 'ann@pve!scripts', roles: 'PVEAuditor'}],
  ['POST /cluster/ha/resources', {sid: 'vm:101', max_restart: 3, max_relocate: 0, comment: 'Git'}],
  ['POST /cluster/ha/resources', {sid: 'ct:201', state: 'ignored'}],
  ['POST /cluster/replication', {id: '150-0', type: 'local', target: 'pve2', schedule: '*/30', rate: 2.5, disable: 1}],
]

const JOBS: readonly [string, Values][] = [
  [
    'POST /cluster/backup',
    {
      id: 'nightly',
      schedule: 'sat 2:00',
      storage: 'files',
      vmid: '200,100',
      mode: 'snapshot',
      compress: 'zstd',
      'prune-backups': 'keep-last=3,keep-daily=7',
      performance: 'max-workers=2',
      fleecing: 'enabled=0',
      'exclude-path': ['/var/tmp', '/srv/a b'],
      'notes-template': '{{guestname}}',
      mailto: 'b@example.org,a@example.org',
      'repeat-missed': 1,
      bwlimit: 0,
    },
  ],
  ['POST /cluster/backup', {id: 'rest', schedule: 'daily', storage: 'vault', all: 1, exclude: '100', enabled: 0}],
  ['POST /cluster/backup', {id: 'pooled', schedule: 'monthly', storage: 'nas', pool: 'home', node: 'pve1'}],
  ['POST /cluster/notifications/endpoints/gotify', {name: 'phone', server: 'https://gotify.lan', token: LAB_SECRET}],
  [
    'POST /cluster/notifications/endpoints/smtp',
    {
      name: 'mail',
      server: 'smtp.lan',
      port: 587,
      mode: 'starttls',
      username: 'ann',
      password: LAB_SECRET,
      'from-address': 'pve@example.org',
      mailto: ['b@example.org', 'a@example.org'],
      disable: 1,
    },
  ],
  [
    'POST /cluster/notifications/endpoints/webhook',
    {
      name: 'hook',
      method: 'post',
      url: `https://chat.lan/send?room=1&token=${LAB_SECRET}`,
      header: [`name=Accept,value=${base64('text/plain')}`, `name=Authorization,value=${base64(LAB_SECRET)}`],
      secret: [`name=signature,value=${base64(LAB_SECRET)}`],
      body: base64('{{ message }}'),
    },
  ],
  ['PUT /cluster/notifications/endpoints/sendmail/mail-to-root', {author: 'Cluster'}],
  [
    'POST /cluster/notifications/matchers',
    {
      name: 'failures',
      target: ['phone', 'hook'],
      'match-severity': ['warning,error'],
      'match-field': ['exact:type=vzdump'],
      'match-calendar': ['mon..fri 8-17'],
      mode: 'any',
      'invert-match': 1,
    },
  ],
  ['PUT /cluster/notifications/matchers/default-matcher', {disable: 1}],
  [
    'POST /cluster/metrics/server/influx',
    {
      type: 'influxdb',
      server: 'influx.lan',
      port: 8086,
      influxdbproto: 'https',
      bucket: 'pve',
      organization: 'home',
      token: LAB_SECRET,
      'verify-certificate': 0,
    },
  ],
  [
    'POST /cluster/metrics/server/carbon',
    {type: 'graphite', server: 'carbon.lan', port: 2003, proto: 'tcp', disable: 1},
  ],
]

const RELEASE_8: readonly [string, Values][] = [
  ['POST /cluster/ha/groups', {group: 'fast', nodes: 'pve2:2,pve1', restricted: 1, nofailback: 1, comment: 'NVMe'}],
  ['PUT /cluster/ha/resources/vm:101', {group: 'fast'}],
]

const RELEASE_9: readonly [string, Values][] = [
  [
    'POST /cluster/ha/rules',
    {rule: 'fast', type: 'node-affinity', resources: 'vm:101', nodes: 'pve2:2,pve1', strict: 1},
  ],
  [
    'POST /cluster/ha/rules',
    {rule: 'near', type: 'resource-affinity', resources: 'vm:101,ct:201', affinity: 'positive', disable: 1},
  ],
  [
    'POST /cluster/metrics/server/otel',
    {type: 'opentelemetry', server: 'otel.lan', port: 4318, 'otel-timeout': 9, 'otel-headers': base64(LAB_SECRET)},
  ],
]

/** Creates VM 150 on the ZFS storage `tank`. The lab's replication job needs it. */
export async function buildReplicableGuest(cluster: TestCluster): Promise<void> {
  await send(cluster, 'POST /storage', {storage: 'tank', type: 'zfspool', pool: 'rpool', sparse: 1, blocksize: '16k'})
  const task = await send(cluster, 'POST /nodes/pve1/qemu', {vmid: 150, name: 'replica', scsi0: 'tank:1'})
  await clientOf(cluster.simulator).exitStatus(task)
}

/** Adds objects of all `LAB_KINDS`, with many parameters each. */
export async function buildResources(cluster: TestCluster): Promise<void> {
  await buildReplicableGuest(cluster)
  const requests = [...ACCESS, ...CLUSTER, ...JOBS, ...((await hasRules(cluster)) ? RELEASE_9 : RELEASE_8)]
  for (const [request, values] of requests) await send(cluster, request, values)
}

const SECRET_REFERENCES = {
  'realms/office.yaml': 'passwordEnv: LAB_SECRET\nyubicoKeyEnv: LAB_SECRET',
  'realms/sso.yaml': 'clientKeyEnv: LAB_SECRET',
  'users/bob@office.yaml': 'tfaKeysCommand: echo x!oath',
  'cluster/options.yaml': 'proxyPasswordEnv: LAB_SECRET',
  'storages/smb.yaml': 'passwordEnv: LAB_SECRET',
  'storages/vault.yaml': 'passwordEnv: LAB_SECRET\nencryptionKeyEnv: LAB_KEY',
  'notification-targets/phone.yaml': 'tokenEnv: LAB_SECRET',
  'notification-targets/hook.yaml': 'urlSecretEnv: LAB_SECRET\nheaderSecretEnv: LAB_SECRET\nsecretEnv: LAB_SECRET',
  'metric-servers/otel.yaml': `otelHeadersCommand: echo ${base64(LAB_SECRET)}`,
}

/** Completes an export of the lab, so that it can be applied to another cluster with `LAB_ENV` and a `PATH`. */
export function addSecretReferences(folder: ResourceFolder): void {
  for (const [name, lines] of Object.entries(SECRET_REFERENCES)) {
    if (fs.existsSync(path.join(folder.path, name))) folder.write(name, `${folder.read(name)}${lines}\n`)
  }
}

/** Lists, and the path of each of their rows if it has more settings. */
const LISTS: Readonly<Record<string, ((row: Record<string, string>) => string) | undefined>> = {
  '/access/roles': undefined,
  '/access/domains': ({realm}) => `/access/domains/${realm}`,
  '/access/groups': undefined,
  '/access/users': ({userid}) => `/access/users/${userid}`,
  '/access/acl': undefined,
  '/storage': undefined,
  '/cluster/mapping/pci': undefined,
  '/cluster/mapping/usb': undefined,
  '/cluster/mapping/dir': undefined,
  '/cluster/ha/resources': undefined,
  '/cluster/replication': undefined,
  '/cluster/backup': undefined,
  '/cluster/jobs/realm-sync': undefined,
  '/cluster/notifications/targets': ({name, type}) => `/cluster/notifications/endpoints/${type}/${name}`,
  '/cluster/notifications/matchers': undefined,
  '/cluster/metrics/server': ({id}) => `/cluster/metrics/server/${id}`,
}

/** Values that the server generates. `order` is the position of an HA rule in its file. */
const GENERATED = new Set(['digest', 'next-run', 'order', 'allowed-tags'])
/** Lists in one text whose order means nothing. */
const SETS = new Set(['content', 'nodes', 'privs', 'resources', 'users'])

function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable)
  if (typeof value !== 'object' || value === null) return value

  const entries = Object.entries(value)
    .filter(([key]) => !GENERATED.has(key))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, part]) => [key, SETS.has(key) && typeof part === 'string' ? part.split(',').sort() : comparable(part)])
  return Object.fromEntries(entries)
}

/** The raw answers about all `LAB_KINDS` by path, without generated values and without the order of rows. */
export async function rawResources(cluster: TestCluster): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {'/cluster/options': comparable(await send(cluster, 'GET /cluster/options'))}
  const lists = {...LISTS, [(await hasRules(cluster)) ? '/cluster/ha/rules' : '/cluster/ha/groups']: undefined}
  for (const [list, pathOf] of Object.entries(lists)) {
    const rows: Record<string, string>[] = await send(cluster, `GET ${list}`)
    answers[list] = rows.map((row) => JSON.stringify(comparable(row))).sort()
    for (const single of pathOf === undefined ? [] : rows.map(pathOf)) {
      answers[single] = comparable(await send(cluster, `GET ${single}`))
    }
  }

  for (const {poolid} of await send(cluster, 'GET /pools')) {
    const [{comment, members}] = await send(cluster, 'GET /pools', {poolid})
    const names = members.map(({storage, vmid}: Record<string, unknown>) => String(vmid ?? storage))
    answers[`/pools/${poolid}`] = {comment, members: names.sort()}
  }

  return answers
}
