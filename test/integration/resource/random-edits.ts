import {isDocument, type Document, type FileValue} from '../../../src/domain/resource/resource.js'
import {parseSize} from '../../../src/domain/text/size.js'

/** Edits exported documents at random, as a user might. Some edits are impossible, and `apply` must refuse them. */

/** Returns a number in [0, 1). */
type Random = () => number
type Editable = Record<string, FileValue>

const pick = <T>(random: Random, items: readonly T[]): T => items[Math.floor(random() * items.length)]!

const accept = (port: number) => ({direction: 'in', action: 'ACCEPT', protocol: 'tcp', port})
const COMMENTS = ['plain', '007', 'yes: no # maybe', 'größer & 100%', null]
const GUEST = {
  cores: [1, 2, 3, null],
  memory: [768, '1GiB', '1536MiB'],
  description: [...COMMENTS, 'two\nlines\n'],
  tags: [['Web', 'db', 'web'], 'single', [], null],
  onBoot: [true, false, null],
  startup: ['order=2,up=30', 'up=3,order=1', null],
  protection: [false, null],
  pool: ['lab', 'home/media', null],
}

/** Values to try for the keys of each kind. */
const VALUES: Readonly<Record<string, Readonly<Record<string, readonly FileValue[]>>>> = {
  vm: {
    ...GUEST,
    agent: [true, false, null],
    balloon: [512, 'off', null],
    cpu: ['host', 'x86-64-v2-AES', null],
    cloudInit: [{user: 'ops'}, {ip: '192.0.2.9/24', gateway: '192.0.2.1'}, {dns: ['192.0.2.53', '192.0.2.54']}],
    options: [{hotplug: 'disk,network'}, {tablet: false}, {cpulimit: 1.5}, {keyboard: 'de'}],
  },
  lxc: {
    ...GUEST,
    swap: [0, '1GiB'],
    dns: ['192.0.2.53', null],
    nesting: [true, false],
    options: [{tty: 1}, {cpuunits: 50}],
  },
  user: {
    comment: COMMENTS,
    email: ['a@example.org', null],
    groups: [['guests'], ['guests', 'family'], null],
    expiresAt: ['2099-01-31', 'never'],
  },
  group: {comment: COMMENTS},
  role: {privileges: [['VM.Audit'], ['VM.Console', 'VM.Audit', 'Sys.Audit']]},
  token: {comment: COMMENTS, expiresAt: ['2099-01-31', 'never']},
  realm: {comment: COMMENTS},
  acl: {users: [{'ann@pve': ['PVEVMUser']}, {'ann@pve': null}, {'bob@office': [{role: 'Operator', propagate: false}]}]},
  pool: {comment: COMMENTS, storages: [['files'], ['local', 'smb'], null]},
  storage: {keep: ['keep-last=2', 'keep-daily=3,keep-last=1', null], bwlimit: ['restore=50', null]},
  cluster: {keyboard: ['fr', null], description: COMMENTS, options: [{max_workers: 5}, {bwlimit: null}]},
  node: {
    description: COMMENTS,
    timeZone: ['UTC', 'Europe/Paris'],
    dnsServers: [['192.0.2.9'], ['192.0.2.9', '192.0.2.8']],
  },
  interface: {comment: COMMENTS, mtu: [1400, null]},
  'sdn-zone': {mtu: [1400, null]},
  'sdn-vnet': {comment: ['Visitors', null], isolated: [true, false]},
  'sdn-subnet': {snat: [true, false, null], gateway: ['10.9.0.2', '10.9.0.254']},
  'backup-job': {
    schedule: ['daily', 'mon..fri 3:00'],
    enabled: [true, false],
    vmids: [[100], [201, 101]],
    keep: ['keep-last=1', null],
  },
  'ha-resource': {comment: COMMENTS, maxRestart: [2, null]},
  'ha-rule': {comment: COMMENTS},
  'ha-group': {comment: COMMENTS, nodes: [['pve1', 'pve2:3'], ['pve2']]},
  replication: {schedule: ['*/5', null], comment: COMMENTS},
  'metric-server': {port: [2004, 9000], enabled: [true, false]},
  'notification-target': {comment: COMMENTS, enabled: [true, false]},
  'notification-matcher': {comment: COMMENTS, mode: ['all', 'any'], severity: [['error'], null]},
  'usb-mapping': {comment: COMMENTS, map: [['node=pve2,id=10c4:ea60']]},
  firewall: {
    policyOut: ['ACCEPT', 'DROP', null],
    aliases: [{lan: {address: '10.0.0.0/8'}}],
    ipsets: [{trusted: ['192.0.2.7/32']}],
  },
}

/** Changes one to three things in a copy of the document. */
export function edited(original: Document, random: Random): Document {
  const document = structuredClone(original) as Editable
  const kind = String(document['kind'])
  const isGuest = kind === 'vm' || kind === 'lxc'
  if (!isGuest && random() < 0.1) return {...document, absent: true}

  const edits = [
    setValue,
    setValue,
    ...(isGuest ? [editDisk, editNic] : []),
    ...(isGuest || /^(firewall|node)$/.test(kind) ? [editRules] : []),
  ]
  for (let count = 1 + Math.floor(random() * 3); count > 0; count--) pick(random, edits)(document, random)
  return document
}

/** A resource that does not exist yet. */
export function invented(random: Random): Document {
  return pick<Document>(random, [
    {kind: 'group', name: 'new', comment: 'New'},
    {kind: 'user', name: 'new@pve', groups: ['family']},
    {kind: 'pool', name: 'home/new', storages: ['files']},
    {kind: 'acl', name: '/storage/files', groups: {guests: ['PVEDatastoreUser']}},
    {kind: 'storage', name: 'new', type: 'dir', path: '/srv/new/', content: ['iso', 'backup']},
    {kind: 'interface', name: 'vmbr9', node: 'pve2', type: 'bridge', autostart: true, address: '10.99.0.1/24'},
    {kind: 'backup-job', name: 'new', schedule: 'daily', storage: 'nas', all: true},
  ])
}

function mapAt(document: Editable, key: string): Editable {
  if (!isDocument(document[key])) document[key] = {}
  return document[key] as Editable
}

function setValue(document: Editable, random: Random): void {
  const [key, values] = pick(random, Object.entries(VALUES[String(document['kind'])] ?? {comment: COMMENTS}))
  const value = structuredClone(pick(random, values))
  if (isDocument(value)) Object.assign(mapAt(document, key), value)
  else document[key] = value
}

function editDisk(document: Editable, random: Random): void {
  // A replication job cannot be created again once the disks have left ZFS.
  if (document['name'] === 'replica') return

  const isVm = document['kind'] === 'vm'
  const slots = mapAt(document, isVm ? 'disks' : 'mounts')
  const main = isVm ? mapAt(slots, 'scsi0') : mapAt(document, 'rootfs')
  const sizeMiB = parseSize(String(main['size'])).unwrapOr(0) / 2 ** 20
  const extra = isVm ? 'scsi1' : 'mp0'
  pick(random, [
    () => (main['size'] = `${sizeMiB + pick(random, [-1024, 1024, 1500])}MiB`),
    () => (main['storage'] = pick(random, ['local-lvm', 'tank'])),
    () => (main['replicate'] = pick(random, [false, null])),
    () =>
      (slots[extra] = isDocument(slots[extra])
        ? null
        : {storage: 'local-lvm', size: '1GiB', ...(!isVm && {mp: '/data'})}),
  ])()
}

function editNic(document: Editable, random: Random): void {
  const nets = mapAt(document, 'nets')
  const first = mapAt(nets, 'net0')
  // Without its address in the file, a NIC must still keep it.
  delete first['mac']
  pick(random, [
    () => (first['vlan'] = pick(random, [20, null])),
    () => (first['firewall'] = pick(random, [true, false, null])),
    () => (nets['net1'] = {bridge: 'vmbr0'}),
  ])()
}

function editRules(document: Editable, random: Random): void {
  const firewall = document['kind'] === 'firewall' ? document : mapAt(document, 'firewall')
  const rules = [...((firewall['rules'] ?? []) as FileValue[]), accept(pick(random, [22, 80])), accept(443)]
  const kept = rules.filter(() => random() < 0.8).map((rule) => ({rule, order: random()}))
  firewall['rules'] = kept.sort((a, b) => a.order - b.order).map(({rule}) => rule)
}
