import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {expect} from 'chai'
import {DiskLayer, SECTOR} from './disks.js'
import {allocatedBytes, EsxiLab, expectSameDisk} from './lab.js'
import type {SeenRequest} from './proxy.js'

const MIB = 2 ** 20
const isDownload = ({method, subject}: SeenRequest): boolean => method === 'GET' && subject.endsWith('-flat.vmdk')

describe('backups of ESXi VMs', () => {
  const lab = new EsxiLab()
  const restoredFolder = async (): Promise<string> => {
    await lab.run(['backup', 'restore', 'web', '--to', lab.at('restored')])
    return lab.at('restored')
  }

  it('a sparse disk with foreign snapshots comes back equal: as a VM, as files, and with tar alone', async () => {
    const vm = await lab.host.create('Web & mail', {folder: 'my vms #1', sizeBytes: 33 * MIB})
    lab.configure({vm: 'Web & mail'})
    // The data crosses the border between two windows, and the last window ends with a hole.
    vm.disk().write((16 * MIB) / SECTOR - 64, randomBytes(128 * SECTOR))
    for (const name of ['before the upgrade', 'homelab-update-20260101-000000-abcd']) {
      await lab.host.snapshot(vm, name)
      vm.write(name, name.length)
    }

    const image = lab.image(vm.disk())
    lab.proxy.intercept = (request) => void (isDownload(request) && vm.write('written during the backup'))
    await lab.backUp()
    lab.proxy.intercept = undefined
    expect(vm.read()).to.equal('written during the backup')
    expect(await lab.host.snapshotNames(vm)).to.deep.equal([
      'before the upgrade',
      'homelab-update-20260101-000000-abcd',
    ])
    expect(lab.proxy.sdk.sessions.size, 'open sessions').to.equal(0)
    expect(fs.statSync(lab.archives[0]!).size).to.be.below(MIB / 4)

    await lab.run('backup restore web --as clone --yes')
    const clone = lab.host.vm('clone')
    expectSameDisk(image, clone.disk().file)
    expect(fs.readdirSync(path.dirname(clone.file))).to.have.members([
      'scsi0-0.vmdk',
      'scsi0-0-flat.vmdk',
      'vm.nvram',
      'vm.vmx',
      'vmware.log',
    ])

    const folder = await restoredFolder()
    expect(fs.readFileSync(`${folder}/vm.vmx`, 'utf8')).to.contain('scsi0:0.fileName = "scsi0-0-000002.vmdk"')
    expect(fs.readFileSync(`${folder}/vm.nvram`, 'utf8')).to.equal('NVRAM of Web & mail')
    expectSameDisk(image, `${folder}/scsi0-0-000002.vmdk`)
    expect(allocatedBytes(`${folder}/scsi0-0-flat.vmdk`)).to.be.below(MIB)

    const guide = fs.readFileSync(new URL('../../../docs/guides/backup/esxi.md', import.meta.url), 'utf8')
    const script = /```sh\n(tar -xf [^`]*)```/.exec(guide)![1]!.replace(/\/mnt\S+/, lab.archives[0]!)
    fs.mkdirSync(lab.at('by-hand'))
    execFileSync('sh', ['-ec', script], {cwd: lab.at('by-hand')})
    expectSameDisk(image, lab.at('by-hand/scsi0-0-000002.vmdk'))
  })

  it('a backup follows disks into subfolders and other datastores, and lists those that it leaves out', async () => {
    const vm = await lab.host.create('web', {
      settings: {
        'scsi0:1.present': 'TRUE',
        'scsi0:1.fileName': '/vmfs/volumes/uuid-LocalDS_1/big disks/web.vmdk',
        'scsi0:2.present': 'TRUE',
        'scsi0:2.fileName': 'more/web.vmdk',
        'scsi0:3.present': 'TRUE',
        'scsi0:3.fileName': 'scratch.vmdk',
        'scsi0:3.mode': 'independent-persistent',
        'scsi0:4.present': 'TRUE',
        'scsi0:4.fileName': 'rdm.vmdk',
      },
    })
    for (const slot of vm.slots) vm.write(slot, 1, slot)

    const {leftOut} = await lab.backUp()
    expect(leftOut.map(({name}: {name: string}) => name)).to.deep.equal(['scsi0:3', 'scsi0:4'])
    expect(JSON.stringify(leftOut)).to.match(/independent disk.*raw device mapping/)

    expect(await lab.fails('backup restore web --yes', 0)).to.contain('were not restored: scsi0:3, scsi0:4')
    const clone = lab.host.vm('web-restored')
    expect(clone.slots.map((slot) => clone.read(1, slot))).to.have.members(['scsi0:0', 'scsi0:1', 'scsi0:2'])
    expect(lab.host.datastorePath(clone.disk('scsi0:1').file)).to.match(/^\[LocalDS_1\] web-\d/)
  })

  it('a backup includes the parent of a linked clone from another datastore', async () => {
    const vm = await lab.host.create('web')
    const base = DiskLayer.createBase(lab.host.localPath('[LocalDS_1] golden.vmdk'), 2 ** 18)
    base.write(1, Buffer.alloc(SECTOR, 'golden'))
    const child = vm.disk().createChild()
    await lab.host.setPower(vm, false)
    vm.useDisk('scsi0:0', child)
    child.set('parentCID', base.cid)
    child.set('parentFileNameHint', '"/vmfs/volumes/uuid-LocalDS_1/golden.vmdk"')
    lab.proxy.sdk.conditions.hasFreeLicense = true
    await lab.backUp()
    expectSameDisk(lab.image(base), `${await restoredFolder()}/scsi0-0-000001.vmdk`)

    base.write(1, Buffer.alloc(SECTOR, 'changed'))
    expect(await lab.fails('backup run web', 6)).to.contain('golden.vmdk was changed after its snapshot was taken')
  })

  it('a backup survives 503, an expired session and downloads that break off', async () => {
    const vm = await lab.host.create('web')
    vm.disk().write(1, randomBytes(511 * SECTOR))
    const refused = new Set<string>()
    let downloads = 0
    lab.proxy.intercept = async (request) => {
      if (!refused.has(request.method)) return refused.add(request.method) && 'busy'
      if (!isDownload(request)) return undefined
      if (++downloads === 3) await lab.proxy.sdk.expireSessions()
      return {cutAfterBytes: 30_001}
    }

    await lab.backUp()
    expect(downloads).to.be.above(8)
    expect(lab.pauses).to.include(500)
    expect(lab.proxy.requests.filter(({method}) => method === 'Login')).to.have.length(3)
    expectSameDisk(lab.image(vm.disk()), `${await restoredFolder()}/scsi0-0.vmdk`)
  })

  it('a backup removes its snapshot if the session has expired during the download', async () => {
    const vm = await lab.host.create('web')
    let hasDownloaded = false
    lab.proxy.intercept = async (request) => {
      if (hasDownloaded) await lab.proxy.sdk.expireSessions()

      hasDownloaded = isDownload(request)
    }

    expect(await lab.backUp()).not.to.have.property('warnings')
    expect(await lab.host.snapshotNames(vm)).to.deep.equal([])
  })

  it('a backup fails, stores nothing and removes its snapshot if the host ignores Range or a disk shrinks', async () => {
    const vm = await lab.host.create('web')
    lab.proxy.intercept = (request) => {
      if (isDownload(request)) return request.range === undefined ? {cutAfterBytes: 30_000} : 'ignore-range'
      return undefined
    }

    expect(await lab.fails('backup run web', 3)).to.contain('esx1 cannot resume it')
    const {dataFile} = vm.disk()
    lab.proxy.intercept = (request) => void (isDownload(request) && fs.truncateSync(dataFile, 2 ** 17))
    expect(await lab.fails('backup run web', 6)).to.contain('changed during the backup')
    expect(lab.archives).to.deep.equal([])
    expect(await lab.host.snapshotNames(vm)).to.deep.equal([])
  })

  it('locked disks and PCI passthrough lead to backup_mode: shutdown, which then works', async () => {
    await lab.host.create('locked')
    lab.proxy.locksFrozenDisks = true
    lab.configure({vm: 'locked'})
    expect(await lab.fails('backup run web', 6)).to.match(/the file is locked.*backup_mode: shutdown/s)

    const vm = await lab.host.create('web', {settings: {'pciPassthru0.present': 'TRUE'}})
    lab.configure()
    expect(await lab.fails('validate --online', 10)).to.match(/PCI device of the host. Set backup_mode: shutdown/)
    expect(await lab.fails('backup run web', 7)).to.contain('Set backup_mode: shutdown')
    lab.configure({backup_mode: 'shutdown'})
    await lab.backUp()
    expect(vm.isRunning).to.equal(true)
    expect(vm.snapshots).to.deep.equal([])
  })

  it('a VM that is off can be started during its backup', async () => {
    const vm = await lab.host.create('web', {isRunning: false})
    vm.write('saved')
    lab.proxy.intercept = async (request) => {
      if (!isDownload(request)) return

      await lab.host.setPower(vm, true)
      vm.write('newer')
    }

    await lab.backUp()
    expect(new DiskLayer(`${await restoredFolder()}/scsi0-0.vmdk`).read(1).toString()).to.match(/^saved/)
  })

  it('quiescing falls back to a crash-consistent backup with a warning, and a frozen guest is reported', async () => {
    let isFrozen = false
    const server = http.createServer((_, response) => response.writeHead(isFrozen ? 503 : 200).end())
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve).unref())
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    await lab.host.create('web')
    lab.configure({backup_mode: 'quiesce', health_checks: [{type: 'http', url}]})
    expect(await lab.backUp()).not.to.have.property('warnings')
    expect(lab.proxy.requests.find(({method}) => method === 'CreateSnapshot_Task')!.subject).to.contain('<quiesce>true')
    lab.proxy.sdk.conditions.failsToQuiesce = true
    expect((await lab.backUp()).warnings[0]).to.match(/only crash-consistent: .*FilesystemQuiesceFault/)

    lab.proxy.intercept = ({method}) => void (isFrozen ||= method === 'CreateSnapshot_Task')
    lab.pauses.length = 0
    const now = (): number => Date.now() + lab.pauses.filter((pause) => pause === 5000).length * 60_000
    expect((await lab.run('backup run web', 7, {now})).stdout).to.contain('unhealthy after quiescing')
    server.close()
  })

  it('encrypted VMs and VMs with a virtual TPM are refused before anything changes', async () => {
    await lab.host.create('web', {settings: {'vtpm.present': 'TRUE'}})
    expect(await lab.fails('backup run web', 8)).to.contain('encrypted or has a virtual TPM')
    expect(await lab.fails('validate --online', 10)).to.contain('encrypted or has a virtual TPM')
    expect(lab.proxy.requests.map(({method}) => method)).not.to.include('CreateSnapshot_Task')
  })

  it('a snapshot that stays is reported, and no second one is added', async () => {
    const vm = await lab.host.create('web')
    lab.proxy.sdk.conditions.keepsSnapshots = true
    expect((await lab.backUp()).warnings[0]).to.contain('reports success, but still lists the snapshot')
    await lab.run('backup run web', 7)
    expect(vm.snapshots).to.have.length(1)
    lab.proxy.sdk.conditions = {needsConsolidation: true}
    expect((await lab.backUp()).warnings[0]).to.contain('need consolidation')
    expect(vm.snapshots).to.deep.equal([])
  })

  it('the backup snapshot of another installation is reported, and stays', async () => {
    const vm = await lab.host.create('web')
    const name = 'homelab-backup-0123abcd-20260101-033000-k3v9'
    await lab.host.snapshot(vm, name)
    expect((await lab.backUp()).warnings[0]).to.contain(`${name}, which another backup run created`)
    expect(await lab.host.snapshotNames(vm)).to.deep.equal([name])
  })

  describe('with the free license', () => {
    beforeEach(() => void (lab.proxy.sdk.conditions.hasFreeLicense = true))

    it('a running VM is monitored, and validate and each refused command name the license', async () => {
      await lab.host.create('web')
      await lab.run('check web')
      expect(await lab.fails('validate --online', 10)).to.match(/free license.*a running VM cannot be backed up/)
      expect(await lab.fails('backup run web', 8)).to.match(/while it is running: the free license/)
      expect(await lab.fails('stop web', 8)).to.contain('cannot shut down web: the free license')
    })

    it('a VM that is off is backed up, and is restored to a folder instead of the host', async () => {
      const vm = await lab.host.create('web', {isRunning: false})
      expect(await lab.fails('validate --online', 0)).to.contain('start and stop do not work')
      await lab.backUp()
      expect(await lab.fails('backup restore web --yes', 8)).to.contain('Restore with --to DIR')
      expectSameDisk(lab.image(vm.disk()), `${await restoredFolder()}/scsi0-0.vmdk`)
    })

    it('the backup is discarded if the VM has run during the download, even if it is off again', async () => {
      const vm = await lab.host.create('web', {isRunning: false})
      lab.proxy.intercept = (request) => void (isDownload(request) && vm.write('newer'))
      expect(await lab.fails('backup run web', 6)).to.contain('web was started during its backup')
      expect(lab.archives).to.deep.equal([])
    })
  })
})
