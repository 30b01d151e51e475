import {expect} from 'chai'
import type {QuorumDevice} from '../../../src/domain/cluster/votes.js'
import type {Diagnosis} from '../../../src/domain/doctor/finding.js'
import {
  diskFindings,
  haFindings,
  lockFindings,
  orphanedDisks,
  snapshotFindings,
  unusedDiskFindings,
  unusedDisks,
  type GuestLock,
} from '../../../src/domain/doctor/guest-rules.js'
import {
  certificateFindings,
  clockFindings,
  nodeFindings,
  permissionFindings,
  quorumFindings,
  seesVolumes,
  serviceFindings,
  supportFindings,
  updateFindings,
  versionFindings,
} from '../../../src/domain/doctor/node-rules.js'
import {fullStorages, unavailableStorages, type StorageOnNode} from '../../../src/domain/doctor/storage-rules.js'
import type {Guest} from '../../../src/domain/guest.js'
import {clockOffset, type PackageSource} from '../../../src/domain/node/info.js'
import {Advice} from '../../../src/domain/text/advice.js'
import {plain} from '../../helpers/cli/plain.js'

const NOW = Date.parse('2027-01-31T12:00:00Z')
const daysAgo = (days: number) => new Date(NOW - days * 86_400_000).toISOString()
const onNode = (line: string, node = 'server') => new Advice([`${node}$ ${line}`])
const brief = (found: readonly Diagnosis[]) =>
  found.map(({evidence, fix, message, severity, subject}) => [
    ...[severity, subject, evidence === undefined ? message : `${message} (${evidence})`],
    ...(fix === undefined ? [] : [String(fix)]),
  ])

const guest = (vmid: number, name: string, more: Partial<Guest> = {}): Guest => ({
  vmid,
  name,
  type: 'qemu',
  node: 'pve1',
  status: 'running',
  template: false,
  tags: [],
  ...more,
})
const DB = guest(100, 'db')
const GIT = guest(101, 'git', {node: 'pve2'})
const DNS = guest(200, 'dns', {type: 'lxc'})

const storage = (name: string, node: string, more: Partial<StorageOnNode> = {}): StorageOnNode => ({
  storage: name,
  node,
  available: true,
  shared: false,
  content: ['backup'],
  totalBytes: 1000,
  usedBytes: 100,
  volumes: [],
  ...more,
})

describe('doctor: nodes', () => {
  it('doctor reports offline and unresponsive nodes', () => {
    const nodes = [
      {node: 'pve1', status: 'online'},
      {node: 'pve2', status: 'online'},
      {node: 'pve3', status: 'offline'},
    ] as const
    const found = nodeFindings(nodes, [DNS, DB], new Map([['pve1', 'no answer']]), onNode)
    expect(brief(found)).to.deep.equal([
      [
        'problem',
        'pve1',
        'online, but its API does not answer (no answer)',
        'pve1$ systemctl restart pvedaemon pveproxy',
      ],
      ['problem', 'pve3', 'offline (no guests on it)', 'homelab proxmox node wake pve3'],
    ])
  })

  const members = (...online: readonly boolean[]) => online.map((on, index) => ({node: `pve${index + 1}`, online: on}))
  const device = (connected: boolean): QuorumDevice => ({
    host: '192.0.2.9:5403',
    state: connected ? 'Connected' : 'Connect failed',
    connected,
    votes: 1,
  })
  for (const [title, quorate, nodes, qdevice, expected] of [
    ['all there', true, members(true, true, true), undefined, []],
    [
      'two nodes',
      true,
      members(true, true),
      undefined,
      ['notice quorum is lost if pve1 or pve2 fails (2 of 2 votes, 2 needed; a quorum device adds a vote)'],
    ],
    ['two nodes and a device', true, members(true, true), device(true), []],
    [
      'two nodes and a device that is away',
      true,
      members(true, true),
      device(false),
      [
        'warning quorum device not connected (192.0.2.9: Connect failed)',
        'notice quorum is lost if pve1 or pve2 fails (2 of 3 votes, 2 needed)',
      ],
    ],
    [
      'one of three is off',
      true,
      members(true, true, false),
      undefined,
      ['warning quorum is lost if pve1 or pve2 fails (2 of 3 votes, 2 needed)'],
    ],
    [
      'no quorum',
      false,
      members(true, false, false),
      undefined,
      ['problem no quorum: guests cannot be started or changed (1 of 3 votes, 2 needed)'],
    ],
  ] as const) {
    it(`doctor checks the quorum: ${title}`, () => {
      const cluster = {name: 'lab', quorate}
      const found = quorumFindings({cluster, members: nodes}, new Map(), qdevice)
      expect(found.map(({evidence, message, severity}) => `${severity} ${message} (${evidence})`)).to.deep.equal(
        expected,
      )
    })
  }

  const times = (...offsets: readonly number[]) =>
    offsets.map((clockOffsetSeconds, index) => ({
      node: `pve${index + 1}`,
      timezone: 'UTC',
      time: '',
      utcOffsetSeconds: 0,
      clockOffsetSeconds,
    }))
  for (const [offsets, expected] of [
    [[0, 1, 2], []],
    [[0, 42, 1], ['pve2: clock is 42s ahead of pve1']],
    [[600, 601, 558], ['pve3: clock is 42s behind pve1']],
    [[-90, 0], ['pve1: clock is 1m 30s behind pve2']],
    // Those that differ by up to 2 seconds agree with each other.
    [
      [0, 2, 4, 9, 10],
      ['pve4: clock is 7s ahead of pve2', 'pve5: clock is 8s ahead of pve2'],
    ],
    [[299], []],
    [[400], ['pve1: clock is 6m 40s ahead of this machine']],
    [[400, 400], ['this machine: clock is 6m 40s behind the nodes']],
    [[], []],
  ] as const) {
    it(`doctor compares the node clocks: ${offsets.join(', ') || 'none'}`, () => {
      expect(clockFindings(times(...offsets)).map(({message, subject}) => `${subject}: ${message}`)).to.deep.equal(
        expected,
      )
    })
  }

  it('doctor does not mistake a slow answer for a wrong clock', () => {
    const noon = Date.parse('2026-11-21T12:00:00Z')
    const measured = (node: string, readAfterMs: number, roundTripMs: number) => {
      const time = new Date(noon + readAfterMs).toISOString()
      return {node, time, timezone: 'UTC', utcOffsetSeconds: 0, ...clockOffset(time, noon, noon + roundTripMs)}
    }

    const correct = [measured('pve1', 0, 20), measured('pve2', 7000, 7100), measured('pve3', 0, 40_000)]
    expect(clockFindings(correct)).to.deep.equal([])
    const found = clockFindings([...correct, measured('pve4', 60_000, 7000), measured('pve5', -9000, 20)])
    expect(found.map(({subject}) => subject)).to.deep.equal(['pve4', 'pve5'])
  })

  it('doctor compares the node versions', () => {
    const versions = (...all: readonly string[]) =>
      versionFindings(
        all.map((version, index) => ({node: `pve${index + 1}`, version})),
        onNode,
      ).map(({fix}) => plain(fix))
    expect(versions('8.4.1', '8.4.1')).to.deep.equal([])
    expect(versions('8.4.9', '8.4.14')).to.deep.equal(['pve1$ apt update && apt full-upgrade'])
    expect(versions('9.0.3', '8.4.14')).to.deep.equal(['pve2$ pve8to9 --full'])
  })

  it('doctor warns about a release without security updates, and names its checklist', () => {
    const nodes = ['7.4-18', '8.4.14', '9.0.3', '10.0.1'].map((version, index) => ({node: `pve${index + 1}`, version}))
    expect(
      supportFindings([...nodes, {node: 'pve5'}], onNode).map(({fix, message}) => [message, plain(fix)]),
    ).to.deep.equal([
      ['Proxmox VE 7 gets no more security updates', 'pve1$ pve7to8 --full'],
      ['Proxmox VE 8 gets no more security updates', 'pve2$ pve8to9 --full'],
    ])
  })

  it('doctor reports stopped node services', () => {
    const service = (name: string, state: string, unitState = 'enabled') => ({service: name, state, unitState})
    const services = [
      service('corosync', 'dead'),
      service('pvestatd', 'dead'),
      service('postfix', 'dead'),
      service('cron', 'running'),
      service('syslog', 'dead', 'not-found'),
    ]
    const found = (standalone: boolean) =>
      serviceFindings([{node: 'pve1', services}], standalone).map(({message, severity}) => `${severity} ${message}`)
    const others = ['problem service pvestatd is not running', 'warning service postfix is not running']
    expect(found(true)).to.deep.equal(others)
    expect(found(false)).to.deep.equal(['problem service corosync is not running', ...others])
  })

  it('doctor describes the stopped services', () => {
    const down = {service: 'cron', state: 'dead', unitState: 'enabled'}
    const services = [down, {...down, description: 'Regular background programs'}]
    expect(serviceFindings([{node: 'pve1', services}], true).map(({evidence}) => evidence)).to.deep.equal([
      ...['dead', 'dead: Regular background programs'],
    ])
  })

  it('a node cannot inject a command into a fix', () => {
    const services = [{service: 'x;reboot', state: 'dead', unitState: 'enabled'}]
    expect(serviceFindings([{node: 'pve1', services}], true).map(({fix}) => plain(fix))).to.deep.equal([
      "homelab proxmox api post '/nodes/pve1/services/x;reboot/start' --wait",
    ])
  })

  it('doctor reports nodes that get no updates', () => {
    const source = (url: string, enabled = true) => ({path: '/etc/apt/x.list', index: 1, enabled, urls: [url]})
    const enterprise = 'https://enterprise.proxmox.com/debian/pve'
    const found = (sources: readonly PackageSource[], status = 'notfound', ...nodes: readonly string[]) =>
      updateFindings(['pve1', ...nodes].map((node) => ({node, sources, subscription: {status}}))).map(({fix}) =>
        plain(fix),
      )
    expect(found([source(enterprise)], 'active')).to.deep.equal([])
    expect(found([source(enterprise, false), source('http://download.proxmox.com/debian/pve')])).to.deep.equal([])
    expect(found([source(enterprise)])).to.deep.equal(['homelab proxmox node no-subscription pve1'])
    expect(found([source(enterprise)], 'notfound', 'pve2')).to.deep.equal([
      'homelab proxmox node no-subscription pve1 pve2',
    ])
  })

  it('doctor reports certificates that expire soon', () => {
    const found = (file: string, days: number, issuer = '/CN=Proxmox Virtual Environment') =>
      brief(certificateFindings([{node: 'pve1', file, issuer, notAfter: daysAgo(-days)}], NOW, onNode)).flat()
    expect(found('pve-ssl.pem', 14)).to.deep.equal([])
    expect(found('pve-ssl.pem', 13)).to.include.members([
      ...['warning', 'certificate expires in 13d (pve-ssl.pem, valid until 2027-02-13 04:00:00 -08:00)'],
    ])
    expect(found('pve-ssl.pem', -3)).to.deep.equal([
      ...['problem', 'pve1', 'certificate expired 3d ago (pve-ssl.pem, valid until 2027-01-28 04:00:00 -08:00)'],
      'pve1$ pvecm updatecerts --force && systemctl restart pveproxy',
    ])
    expect(found('pveproxy-ssl.pem', 1).at(-1)).to.contain('delete /nodes/pve1/certificates/custom')
    expect(found('pveproxy-ssl.pem', 1, "/O=Let's Encrypt/CN=R11").at(-1)).to.contain('acme')
  })
})

describe('doctor: permissions', () => {
  const ALL = {'/': {'Sys.Audit': 1}, '/vms': {'VM.Audit': 1}, '/storage': {'Datastore.Allocate': 1}}

  it('doctor reports permissions that hide part of the cluster', () => {
    expect(permissionFindings('a@pve!t', ALL, onNode)).to.deep.equal([])
    expect(seesVolumes({'/storage': {'Datastore.Audit': 1}})).to.be.false
    const user = {
      '/storage': {'Datastore.Audit': 1, 'Datastore.AllocateSpace': 1},
      '/vms': {'VM.Backup': 1, 'VM.Config.Disk': 1},
    }
    expect(seesVolumes(user)).to.be.true
    expect(seesVolumes({...user, '/vms': {'VM.Backup': 1}})).to.be.false
  })

  it('the suggested permissions go to a token and its user', () => {
    const fix = (login: string) => permissionFindings(login, {}, onNode).map((found) => plain(found.fix))
    const grant = 'server$ pveum acl modify / --roles PVEAuditor,PVEDatastoreAdmin'
    expect(fix('a@pve!t')).to.deep.equal([`${grant} --users a@pve --tokens a@pve!t`])
    expect(fix('a@pve')).to.deep.equal([`${grant} --users a@pve`])
    expect(fix('root@pam!t')).to.deep.equal([`${grant} --tokens root@pam!t`])
    expect(permissionFindings('a@pve', {}, onNode)[0]?.severity).to.equal('problem')
    expect(permissionFindings('a@pve', {...ALL, '/': {}}, onNode)[0]).to.include({
      severity: 'warning',
      evidence: 'missing: Sys.Audit on /',
    })
  })
})

describe('doctor: storages', () => {
  it('doctor reports unavailable and full storages', () => {
    const storages = [
      {...storage('nas', 'pve3', {shared: true}), totalBytes: undefined as never},
      storage('nas', 'pve1', {shared: true, usedBytes: 970}),
      storage('nas', 'pve2', {shared: true, usedBytes: 970, available: false, reason: 'not online'}),
      storage('pbs', 'pve1', {shared: true, reason: 'no answer within 8 s'}),
      storage('local', 'pve1', {usedBytes: 899}),
      storage('local', 'pve2', {usedBytes: 900}),
      storage('new', 'pve2', {totalBytes: 0, usedBytes: 0}),
    ]
    expect(brief([...unavailableStorages(storages), ...fullStorages(storages)])).to.deep.equal([
      ['problem', 'nas', 'not available on pve2 (not online)', 'homelab proxmox storage show nas'],
      ['warning', 'pbs', 'too slow to check on pve1 (no answer within 8 s)', 'homelab doctor --timeout 2m'],
      ['problem', 'nas', '97% full (30 B of 1000 B free)', 'homelab proxmox storage usage nas'],
      ['warning', 'local on pve2', '90% full (100 B of 1000 B free)', 'homelab proxmox storage usage local'],
    ])
  })

  it('doctor reports disks without a guest', () => {
    const disk = (vmid: number, content = 'images') => ({volume: `nas:${vmid}/vm-${vmid}-disk-0.raw`, content, vmid})
    const nas = storage('nas', 'pve1', {shared: true, volumes: [disk(100), disk(999), disk(998, 'backup')]})
    expect(diskFindings(orphanedDisks([nas], [DB])).map(({fix}) => plain(fix))).to.deep.equal([
      'homelab proxmox backup list 999',
    ])
  })

  for (const [volume, topics] of Object.entries({
    'tank:vm-999-disk-0': ['vm', 'lxc'],
    'tank:subvol-999-disk-0': ['lxc'],
    'tank:999/vm-999-disk-0.qcow2': ['vm'],
    'tank:999/vm-999-cloudinit.qcow2': [],
  })) {
    it(`doctor suggests attaching ${volume} only to the guest types that can use it`, () => {
      const [finding] = diskFindings([{volume, vmid: 999, on: storage('tank', 'pve1', {})}])
      expect(String(finding!.evidence).match(/\w+(?= disk attach 999 )/g) ?? []).to.deep.equal(topics)
    })
  }
})

describe('doctor: guests', () => {
  it('doctor reports stale locks', () => {
    const lock = (lockedGuest: Guest, code?: string): GuestLock => ({
      guest: lockedGuest,
      lock: 'backup',
      ...(code !== undefined && {refused: {code}}),
    })
    const locks = [lock(DB), lock(DNS, 'not-supported'), lock(GIT, 'refused'), {guest: GIT}]
    const fixes = (mayUnlock: boolean) =>
      lockFindings(locks, [DB, DNS, GIT], mayUnlock, onNode).map(({fix}) => plain(fix))
    expect(fixes(true)).to.deep.equal(['homelab proxmox vm unlock db', 'pve1$ pct unlock 200'])
    expect(fixes(false)).to.deep.equal(['pve1$ qm unlock 100', 'pve1$ pct unlock 200'])
  })

  it('doctor reports unused disks', () => {
    const volume = 'nas:200/vm-200-disk-1.raw'
    const nas = storage('nas', 'pve1', {volumes: [{volume, content: 'rootdir', sizeBytes: 1024}]})
    const config = {rootfs: 'nas:200/vm-200-disk-0.raw,size=4G', unused0: volume}
    expect(plain(unusedDiskFindings(unusedDisks(DNS, config), [DNS], [nas]))).to.deep.equal([
      {
        code: 'disk-unused',
        severity: 'notice',
        subject: 'dns',
        part: 'unused0',
        message: 'unused disk unused0',
        evidence: `${volume}, 1 KiB. It may hold the only copy of its data, for example after a restore or rollback. Attach it, unless it is an old copy of a disk in use`,
        fix: `homelab proxmox lxc disk attach dns ${volume} --mount /PATH`,
      },
    ])
  })

  it('doctor reports forgotten snapshots', () => {
    const snapshot = (name: string, days: number, more = {}) => ({
      name,
      createdAt: daysAgo(days),
      ram: false,
      automatic: false,
      ...more,
    })
    const snapshots = [
      snapshot('old', 31),
      snapshot('older', 90),
      snapshot('young', 30),
      snapshot('auto', 90, {automatic: true}),
      snapshot('cut', 0, {snapState: 'prepare'}),
    ]
    const busy = snapshotFindings([{guest: {...DB, lock: 'snapshot'}, set: {snapshots}}], [DB], NOW)
    expect(busy.map(({severity}) => severity)).to.deep.equal(['notice'])
    expect(brief(snapshotFindings([{guest: DB, set: {snapshots}}], [DB], NOW))).to.deep.equal([
      [
        'warning',
        'db',
        'incomplete snapshot (cut (2027-01-31 04:00:00 -08:00))',
        'homelab proxmox snapshot delete db cut',
      ],
      [
        'notice',
        'db',
        '2 snapshots older than 30 days (old (2026-12-31 04:00:00 -08:00), older (2026-11-02 04:00:00 -08:00))',
        'homelab proxmox snapshot delete db old older',
      ],
    ])
  })

  it('doctor reports guests that are not on their HA node', () => {
    const service = (id: string, state: string) => ({id, node: 'pve1', state})
    const services = [service('vm:100', 'error'), service('ct:200', 'started'), service('vm:101', 'fence')]
    const nodes = [{node: 'pve2', status: 'online', haState: 'maintenance'}] as const
    expect(brief(haFindings({quorate: true, services}, {guests: [DB, GIT, DNS], nodes}))).to.deep.equal([
      [
        ...['problem', 'db', 'HA has given up on it (state error on pve1)'],
        'homelab proxmox ha set 100 --state disabled',
      ],
      ['problem', 'git', 'HA waits for node pve1 (fence) (state fence on pve1)', 'homelab proxmox ha status'],
      [
        'notice',
        'pve2',
        'in HA maintenance mode (HA starts no guests on it)',
        'homelab proxmox node maintenance off pve2',
      ],
    ])
  })
})
