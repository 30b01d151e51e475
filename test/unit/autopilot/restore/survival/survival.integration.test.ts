import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import {variablesOf} from '../../../../../src/autopilot/core/config-context.js'
import {
  THIS_MACHINE,
  HOME,
  hostLocation,
  mountedShare,
  repositoryHost,
  shareServer,
} from '../../../../../src/autopilot/core/settings/location.js'
import type {BackupSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {targetsOf} from '../../../../../src/autopilot/core/settings/target.js'
import {accessTo} from '../../../../../src/autopilot/restore/kit/access.js'
import {rememberKit, sectionDigest} from '../../../../../src/autopilot/restore/kit/printed.js'
import {NO_CLUSTER} from '../../../../../src/autopilot/restore/survival/cluster-map.js'
import {Survival} from '../../../../../src/autopilot/restore/survival/survival.js'
import {Secret} from '../../../../../src/domain/text/secret.js'
import {BackupAuditService} from '../../../../../src/services/audit/audit.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../../helpers/result.js'

function targetNamed({settings}: StubAutopilot, name: string) {
  return settings.services.flatMap((service) => targetsOf(settings, service)).find((target) => target.name === name)!
}

/** Records an intact replica that was just seen. */
function store(
  autopilot: StubAutopilot,
  name: string,
  {id = 'a', ageMs = 0, device = undefined as number | undefined} = {},
): void {
  const target = targetNamed(autopilot, name)
  autopilot.catalog.recordScan(target, {address: name, replicas: [], ...(device !== undefined && {device})})
  autopilot.catalog.save(target, {
    receipt: {id, run: id, time: autopilot.timing.now() - ageMs, sizeBytes: 1},
    observations: [{kind: 'read', at: autopilot.timing.now(), sizeBytes: 1}],
  })
}

/** Its destinations have no other storages. */
class EmptyDrivers {
  destination = () => okAsync({})
}

function clusterOf<G>(guests: readonly G[], configOf: (guest: G) => object, more: object): StubPve {
  const audited = guests.map((guest) => ({guest, config: configOf(guest), backups: [], controllers: []}))
  const facts = {...NO_CLUSTER, guests, audited, ...more}
  return new StubPve().with(BackupAuditService, {collect: () => okAsync(facts)})
}

describe('surviving backups after a loss', () => {
  it('few backups survive if hosts are guests of the lost node or storage, or everything is on one server', async () => {
    const [own] = os.hostname().split('.')
    const guests = [
      {type: 'lxc', vmid: 100, name: own, node: 'pve1', status: 'running'},
      {type: 'qemu', vmid: 101, name: 'db', node: 'pve2', status: 'running'},
    ]
    const storages = [
      {storage: 'ceph', type: 'rbd', shared: true, options: {}},
      {storage: 'tank', type: 'nfs', shared: true, options: {server: '10.0.0.5'}},
    ]
    const pve = clusterOf(
      guests,
      ({name}) =>
        name === 'db'
          ? {scsi0: 'tank:vm-101-disk-0,size=8G'}
          : {rootfs: 'ceph:vm-100-disk-0,size=8G', net0: 'name=eth0,bridge=vmbr0,ip=10.0.0.6/24'},
      {storages},
    )
    const services = ['photos', 'db'].map((serviceName) => ({
      name: serviceName,
      type: serviceName === 'db' ? 'vm' : 'generic',
      backup: true,
      paths: ['/srv'],
      exclude: [],
    }))
    const database = await memoryDatabase()
    const left = async (lost: string, host = '10.0.0.5') => {
      const copies = [{name: 'nas', prune: true, backup: {...DEFAULTS.backup, repository: `sftp:me@${host}:/lab`}}]
      const settings = {...DEFAULTS, backup: {...DEFAULTS.backup, root: '/srv/backups'}, copies, services}
      const autopilot = new StubAutopilot({settings, database, drivers: EmptyDrivers, connect: async () => ok(pve)})
      store(autopilot, 'photos', {ageMs: 2})
      store(autopilot, 'photos@nas', {ageMs: 1})
      const [photos] = expectOk(await new Survival(autopilot).after(lost, services))
      return [photos?.isThere, photos?.place]
    }

    expect(await left('ceph')).to.deep.equal([false, 'nas'])
    expect(await left('tank')).to.deep.equal([true, 'backup'])
    expect(await left('pve2', 'db.lan')).to.deep.equal([true, 'backup'])
    expect(await left('pve1', 'db.lan')).to.deep.equal([false, 'nas'])
    expect(await left('pve1', '10.0.0.6')).to.deep.equal([false, undefined])
  })

  it("a share at the address of a guest's node is lost with that node", async () => {
    const guests = [{type: 'qemu', vmid: 101, name: 'db', node: 'pve1'}]
    const storages = [{storage: 'tank', type: 'nfs', shared: true, options: {server: '10.0.0.5'}}]
    const pve = clusterOf(guests, () => ({}), {storages, nodes: new Map([['pve1', {address: '10.0.0.5'}]])})
    const services = [{name: 'db', type: 'vm', storage: 'tank', backup: true, paths: [], exclude: []}]
    const database = await memoryDatabase()
    const autopilot = new StubAutopilot({
      settings: {...DEFAULTS, services},
      database,
      drivers: EmptyDrivers,
      connect: async () => ok(pve),
    })
    expect(await new Survival(autopilot).unprotected(services)).to.deep.equal([{service: 'db', lost: 'pve1'}])
  })

  it('a network storage and its server are one disaster', async () => {
    const guests = [{type: 'qemu', vmid: 101, name: 'db', node: 'pve1'}]
    const storages = [{storage: 'tank', type: 'nfs', shared: true, options: {server: '10.0.0.5'}}]
    const pve = clusterOf(guests, () => ({scsi0: 'tank:vm-101-disk-0,size=8G'}), {storages})
    const services = [{name: 'db', type: 'vm', backup: true, paths: [], exclude: []}]
    const settings = {...DEFAULTS, services}
    const database = await memoryDatabase()
    const autopilot = new StubAutopilot({settings, database, drivers: EmptyDrivers, connect: async () => ok(pve)})
    const scenarios = await new Survival(autopilot).scenarios()
    expect(scenarios.map(({lost}) => lost)).to.deep.equal([THIS_MACHINE, HOME, 'pve1', 'tank'])
  })

  it('losing this machine is the same as losing the node that it runs on', async () => {
    const [node = ''] = os.hostname().split('.')
    const guests = [{type: 'qemu', vmid: 101, name: 'db', node, status: 'running'}]
    const pve = clusterOf(guests, () => ({}), {nodes: new Map([[node, {}]])})
    const services = ['generic', 'vm'].map((type) => ({
      name: type === 'vm' ? 'db' : 'photos',
      type,
      backup: true,
      paths: [],
      exclude: [],
    }))
    const database = await memoryDatabase()
    const autopilot = new StubAutopilot({
      settings: {...DEFAULTS, services},
      database,
      drivers: EmptyDrivers,
      connect: async () => ok(pve),
    })
    for (const lost of [node, THIS_MACHINE]) {
      const found = expectOk(await new Survival(autopilot).after(lost, services))
      expect(found.map(({isThere: survives}) => survives)).to.deep.equal([false, false])
    }
  })

  it('no copy survives the loss of its password until the recovery kit is printed', async () => {
    const repositoryPassword = () => okAsync(new Secret('correct horse'))
    let key = 'old'
    const file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-kit-')), 'rclone.conf')
    fs.writeFileSync(file, '[drive]\ntoken = one\n')
    const variables = () => ok({AWS_SECRET_ACCESS_KEY: key, RCLONE_CONFIG: file})
    const backup: BackupSettings = {
      ...DEFAULTS.backup,
      backend: 'restic',
      repository: 's3:https://s3.example.org/lab',
      repositoryPassword,
      variables,
    }
    const services = [{name: 'photos', type: 'generic', backup: true, paths: ['/srv'], exclude: []}]
    const database = await memoryDatabase()
    const copies = [{name: 'cloud', prune: true, backup}]
    const autopilot = new StubAutopilot({settings: {...DEFAULTS, copies, services}, database})
    store(autopilot, 'photos@cloud')
    const left = async (lost: string) => expectOk(await new Survival(autopilot).after(lost, services))[0]?.place
    expect(await left(HOME)).to.equal(undefined)
    const access = expectOk(await accessTo(autopilot, copies[0]!))
    rememberKit(autopilot, {destination: 'cloud', digests: {access: sectionDigest([access])}})
    expect(await left(HOME)).to.equal('cloud')
    fs.writeFileSync(file, '[drive]\ntoken = two\n')
    expect(await left(HOME), 'with a new token').to.equal('cloud')
    key = 'new'
    expect(await left(HOME), 'with a new key').to.equal(undefined)
    fs.rmSync(path.dirname(file), {recursive: true})
  })

  it('the survival analysis names the destinations that would be lost too', async () => {
    const services = [{name: 'photos', type: 'generic', backup: true, paths: ['/srv'], exclude: []}]
    const database = await memoryDatabase()
    const copies = [{name: 'usb', prune: true, backup: {...DEFAULTS.backup, root: '/mnt/usb'}}]
    const autopilot = new StubAutopilot({settings: {...DEFAULTS, copies, services}, database})
    for (const target of ['photos', 'photos@usb']) store(autopilot, target)

    const [left] = expectOk(await new Survival(autopilot).after(THIS_MACHINE, services))
    expect(left).to.deep.equal({
      service: 'photos',
      state: 'problem',
      isThere: false,
      problem: 'no backup would survive',
      lostParts: [{name: '/srv', state: 'lost', reason: 'no backup would survive'}],
    })
  })

  describe('with a copy that is declared to be at the office', () => {
    const [PRIMARY_DISK, OTHER_DISK] = [2 ** 40, 2 ** 40 + 1]

    async function withUsbCopy(device: number, paths = ['/missing'], schedule?: string): Promise<StubAutopilot> {
      const services = [{name: 'photos', type: 'generic', backup: true, paths, exclude: []}]
      const backup = {...DEFAULTS.backup, root: '/mnt/backups'}
      const copies = [{name: 'usb', prune: true, location: 'office', schedule, backup: {...backup, root: '/mnt/usb'}}]
      const settings = {...DEFAULTS, backup, copies, services}
      const autopilot = new StubAutopilot({settings, database: await memoryDatabase()})
      store(autopilot, 'photos', {device: PRIMARY_DISK})
      store(autopilot, 'photos@usb', {device})
      return autopilot
    }

    async function survivor(autopilot: StubAutopilot, lost = THIS_MACHINE) {
      return expectOk(await new Survival(autopilot).after(lost, autopilot.settings.services))[0]
    }

    it('a copy on its own disk survives', async () => {
      const autopilot = await withUsbCopy(OTHER_DISK)
      expect(await survivor(autopilot, HOME)).to.include({state: 'ok', place: 'usb'})
      expect(await new Survival(autopilot).assumptions()).to.deep.equal(['usb is elsewhere (office)'])
    })

    for (const [disk, device, paths] of [
      ['the system disk', fs.statSync('/').dev, undefined],
      ['the disk of the source', fs.statSync('/proc').dev, ['/proc']],
      ['the disk of the primary destination', PRIMARY_DISK, undefined],
    ] as const) {
      it(`a copy on ${disk} does not survive`, async () => {
        const autopilot = await withUsbCopy(device, paths && [...paths])
        for (const lost of [THIS_MACHINE, HOME]) expect(await survivor(autopilot, lost)).to.include({state: 'problem'})

        expect(await new Survival(autopilot).unprotected(autopilot.settings.services)).to.deep.equal([
          {service: 'photos', lost: THIS_MACHINE},
        ])
      })
    }

    it('a disconnected weekly disk survives, but an unreadable one does not count', async () => {
      const autopilot = await withUsbCopy(OTHER_DISK, undefined, 'sun 05:00')
      const usb = targetNamed(autopilot, 'photos@usb')
      autopilot.catalog.recordScan(usb, {message: 'not mounted', isOffline: true})
      expect(await survivor(autopilot)).to.include({state: 'ok', place: 'usb'})
      autopilot.catalog.recordScan(usb, {message: 'I/O error', isOffline: false})
      expect(await survivor(autopilot)).to.include({state: 'unknown', problem: 'cannot check usb: I/O error'})
    })
  })

  it('files that variables refer to are found next to the environment file', () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-env-'))
    const [file, text] = [
      path.join(folder, 'cloud.env'),
      'SSL_CERT_FILE=nas.pem\nRCLONE_CONFIG=../r.conf\nRESTIC_CACERT=/ca.pem\nAWS_ACCESS_KEY_ID=lab\n',
    ]
    fs.writeFileSync(file, text, {mode: 0o600})
    const read = expectOk(variablesOf(file, {file, home: '/', env: {}, timeZone: 'UTC'})())
    expect(read).to.deep.equal({
      SSL_CERT_FILE: path.join(folder, 'nas.pem'),
      RCLONE_CONFIG: path.join(path.dirname(folder), 'r.conf'),
      RESTIC_CACERT: '/ca.pem',
      AWS_ACCESS_KEY_ID: 'lab',
    })
    fs.rmSync(folder, {recursive: true})
  })

  it('a mounted folder is lost with its server', () => {
    const mounts = [
      '/dev/sda1 / ext4 rw 0 0',
      'nas.lan:/export/backups /mnt/backups nfs4 rw 0 0',
      '//user@box/share /mnt/with\\040blank cifs rw 0 0',
      '/dev/sdb1 /mnt/usb ext4 rw 0 0',
    ].join('\n')
    const servers = ['/mnt/backups/lab', '/mnt/with blank', '/mnt/usb', '/mnt/backups-old', '/']
    expect(servers.map((folder) => shareServer(mountedShare(folder, mounts) ?? ''))).to.deep.equal([
      ...['nas.lan', 'box', undefined, undefined, undefined],
    ])
  })

  it('a repository is lost with the host in its address', () => {
    for (const [address, host, isElsewhere] of [
      ['s3:s3.amazonaws.com/bucket', 's3.amazonaws.com', true],
      ['s3:https://minio.lan:9000/lab', 'minio.lan', false],
      ['sftp://me@[fd00::1]:22//srv', 'fd00::1', false],
      ['sftp:me@8.8.4.4:/srv', '8.8.4.4', true],
      ['sftp:nas:backups', 'nas', false],
      ['sftp:me@example.org@nas:/srv', 'nas', false],
      ['s3:minio:9000/lab', 'minio', false],
      ['rest:http://me:word@attic:8000/me', 'attic', false],
    ] as const) {
      expect(repositoryHost(address)).to.equal(host)
      expect(hostLocation(host).isElsewhere, host).to.equal(isElsewhere)
    }

    expect(repositoryHost('b2:bucket:lab')).to.equal(undefined)
    expect(hostLocation('nas.lan').with).to.deep.equal(['nas.lan', 'nas'])
  })
})
