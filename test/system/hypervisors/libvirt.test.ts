import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ResultAsync, type Result} from 'neverthrow'
import {chooseBackup, openBackup} from '../../../src/autopilot/backup/lookup.js'
import {previewRestore} from '../../../src/autopilot/backup/restore-preview.js'
import {runRestore} from '../../../src/autopilot/backup/restore.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import {domainFiles} from '../../../src/autopilot/platforms/libvirt/capture.js'
import {libvirt} from '../../../src/autopilot/platforms/libvirt/service.js'
import {domainSnapshots} from '../../../src/autopilot/platforms/libvirt/snapshots.js'
import {domainOf} from '../../../src/autopilot/platforms/libvirt/virsh.js'
import {hasIntactGuest, surveyHost} from '../../../src/autopilot/restore/recover/hosts.js'
import {testRestore} from '../../../src/autopilot/restore/restore-tests/test-restore.js'
import type {Failure} from '../../../src/domain/failure.js'
import {FileLab} from '../../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../../helpers/programs/docker.js'
import {LibvirtTestHost} from '../../helpers/programs/libvirt-host.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {hypervisorContract} from './contract.js'

const RUNS = ['20260131-033000-aaaa', '20260201-033000-bbbb'] as const

describeAsRoot('libvirt', () => {
  let host: LibvirtTestHost
  before(async () => (host = await LibvirtTestHost.start()))
  after(() => host.stop())
  const undefineAll = (): void => host.domains().forEach((name) => host.undefine(name))

  hypervisorContract('libvirt (QEMU)', () => {
    const name = host.prefix
    host.createDisk(host.at('contract/disk.img'), 'login')
    host.define(name, {disk: host.at('contract/disk.img')})
    host.virsh('start', name)
    return {
      service: {name, type: 'libvirt', host: 'root@kvm'},
      initFlags: ['--host', 'root@kvm'],
      host: 'kvm',
      env: host.env,
      guests: () => host.domains(),
      isRunning: (guest) => host.virsh('domstate', guest) === 'running',
      snapshots: (guest) => /\.homelab.*/.exec(host.diskOf(guest)) ?? [],
      write: (guest, text) => host.write(guest, text),
      read: (guest) => host.read(guest),
      remove: undefineAll,
    }
  })

  describe('a libvirt VM', () => {
    let lab: FileLab
    let name: string
    let folder: string
    beforeEach(async () => {
      lab = await FileLab.create()
      name = host.prefix
      folder = fs.mkdtempSync(host.at('images-'))
      fs.chmodSync(folder, 0o755)
      lab.programs = new Programs({...process.env, ...host.env, HOME: lab.home})
      lab.service = {name, type: 'libvirt', backup: true, paths: [], exclude: [], ...libvirt.read!({name})}
    })
    afterEach(() => {
      undefineAll()
      lab.remove()
    })

    const snapshots = () => domainSnapshots(domainOf(lab.service, lab.programs))
    const done = async <T>(result: Promise<Result<T, Failure>>) => expectOk(await new ResultAsync(result))
    const contentsOf = (file: string): string => fs.readFileSync(host.inside(file), 'latin1')

    function restore(as?: string) {
      const autopilot = lab.open()
      return chooseBackup(autopilot, lab.service).andThen((from) => {
        const order = {from, inPlace: false, ...(as !== undefined && {as})}
        return new ResultAsync(runRestore(autopilot, lab.service, order))
      })
    }

    async function backUpWithoutFindings(): Promise<string> {
      const made = expectOk(await lab.backUp())
      expect(made, JSON.stringify(made)).not.to.have.any.keys('findings', 'warnings')
      return made.backup
    }

    /** Defines a VM whose qcow2 disk names its raw base image by a relative path. */
    function defineWithBaseImage(devices = ''): string {
      const disk = path.join(folder, 'a, b.qcow2')
      host.createDisk(path.join(folder, 'base.img'), 'login', 2 ** 23)
      host.run('qemu-img', 'create', '-q', '-f', 'qcow2', '-b', 'base.img', '-F', 'raw', disk)
      host.define(name, {disk, format: 'qcow2', devices})
      return disk
    }

    it('a libvirt VM gets its disks back after a killed backup, whether it is running or stopped', async () => {
      const disk = defineWithBaseImage()
      host.virsh('start', name, '--paused')
      for (const state of ['paused', 'shut off']) {
        await done(domainFiles.freeze!(lab.service, lab.programs))
        expect(host.diskOf(name)).to.equal(`${disk}.homelab`)
        host.write(name, state)
        if (state === 'shut off') host.virsh('destroy', name)

        await backUpWithoutFindings()
        expect([host.diskOf(name), host.read(name), host.virsh('domstate', name)]).to.deep.equal([disk, state, state])
        expect(fs.readdirSync(folder)).to.have.members(['a, b.qcow2', 'base.img'])
      }
    })

    it('a libvirt VM with a disk in a storage pool is backed up and restored, running or stopped', async () => {
      const disk = path.join(folder, 'disk.img')
      host.createDisk(disk, 'login')
      host.virsh('pool-create-as', name, 'dir', '--target', folder)
      host.define(name, {disk})
      const definition = host.virsh('dumpxml', name).replace("<disk type='file'", "<disk type='volume'")
      fs.writeFileSync(host.at('domain.xml'), definition.replace(`file='${disk}'`, `pool='${name}' volume='disk.img'`))
      host.virsh('define', host.at('domain.xml'))
      await backUpWithoutFindings()
      await done(snapshots().deleteRollbackPoint((await done(snapshots().createRollbackPoint(RUNS[0])))!))
      host.virsh('define', host.at('domain.xml'))
      expect(host.diskOf(name)).to.equal('disk.img')
      host.virsh('start', name, '--paused')
      host.write(name, 'saved')
      const backup = await backUpWithoutFindings()
      expect(fs.readdirSync(folder)).to.deep.equal(['disk.img'])
      host.write(name, 'newer')
      host.virsh('destroy', name)

      expectOk(await restore(`${name}-copy`))
      expectOk(await lab.restore(backup))
      host.virsh('pool-destroy', name)
      expect([host.read(name), host.read(`${name}-copy`)]).to.deep.equal(['saved', 'saved'])
    })

    it('a libvirt VM with only qcow2 disks rolls back to an internal snapshot, and keeps its other snapshots', async () => {
      defineWithBaseImage()
      host.write(name, 'before')
      const point = (await done(snapshots().createRollbackPoint(RUNS[0])))!
      expect(await done(snapshots().createRollbackPoint(RUNS[0]))).to.deep.equal(point)
      host.virsh('snapshot-create-as', name, 'own')
      host.write(name, 'after')
      expect(await done(snapshots().rollbackPoints())).to.deep.equal([point])
      await done(snapshots().rollBack(point))
      expect([host.read(name), host.virsh('domstate', name)]).to.deep.equal(['before', 'running'])
      await done(snapshots().deleteRollbackPoint(point))
      expect(host.virsh('snapshot-list', name, '--name')).to.equal('own')
    })

    it('a libvirt backup is restored as a sparse, independent clone', async () => {
      const disk = defineWithBaseImage(`<graphics type="vnc" listen="0.0.0.0"/>
        <interface type="bridge"><mac address="52:54:00:00:00:01"/><source bridge="br0"/></interface>
        <filesystem><source dir="/srv"/><target dir="media"/></filesystem>`)
      host.write(name, 'saved')
      await backUpWithoutFindings()

      const {warnings} = expectOk(await restore(`${name}-copy`))
      expect(warnings?.[0]).to.contain('was restored without shared folder media')
      const clone = host.virsh('dumpxml', `${name}-copy`)
      expect(clone).to.contain("<link state='down'/>").and.to.contain("listen='127.0.0.1'")
      expect(clone).not.to.match(new RegExp(`52:54:00:00:00:01|${host.virsh('domuuid', name)}|/srv|homelab:`))
      expect(expectErr(await restore(`${name}-copy`)).kind).to.equal('already-exists')

      await backUpWithoutFindings()
      const [newest] = expectOk(await lab.list())
      expect(newest!.components!.at(-1))
        .to.include({name: 'shared folder media'})
        .and.not.to.have.property('isIntended')
      const limitations = expectOk(await libvirt.limitations!(lab.service, lab.open()))
      expect(limitations.map(({text}) => text).join()).to.contain('shared folder media is not in the backup')

      for (const file of [disk, path.join(folder, 'base.img')]) fs.rmSync(file)

      expect(host.read(`${name}-copy`)).to.equal('saved')
      const base = fs.statSync(path.join(folder, `${name}-copy/disk3.raw`))
      expect([base.size, base.blocks < 1024]).to.deep.equal([2 ** 23, true])
    })

    it('a libvirt restore leaves nothing behind if the backup refers to a file on the host', async () => {
      const disk = defineWithBaseImage()
      const definition = `/etc/libvirt/qemu/${name}.homelab`
      fs.writeFileSync(definition, host.virsh('dumpxml', name))
      host.run('qemu-img', 'rebase', '-u', '-b', '/etc/passwd', '-F', 'raw', disk)
      expectOk(await lab.backUp({...lab.service, type: 'generic', paths: [definition, disk]}))
      expect(expectErr(await restore()).message).to.contain('refers to /etc/passwd, but does not contain')
      expect(host.domains()).to.deep.equal([name])
      expect(fs.readdirSync(folder)).to.have.members(['a, b.qcow2', 'base.img'])
    })

    it('a libvirt VM fails its restore test if it cannot boot, and does not pass if it hangs', async () => {
      const disk = path.join(folder, 'disk.img')
      host.define(name, {disk})
      const test = async (boot: 'blank' | 'hang'): Promise<Failure> => {
        host.createDisk(disk, boot)
        expectOk(await lab.backUp())
        const autopilot = lab.open()
        return expectErr(await testRestore(autopilot, RUNS[0], lab.service, {signal: autopilot.signal}))
      }

      const unbootable = await test('blank')
      expect(unbootable.message).to.match(/^boot: the serial console of the VM shows "No bootable device"/)
      // Only the pauses between two looks at the console are skipped, during which no program is running.
      let skippedMs = 0
      lab.timing = {...lab.timing, now: () => Date.now() + skippedMs, sleep: async (ms) => void (skippedMs += ms * 50)}
      expect((await test('hang')).message).to.match(/^unconfirmed: .*no sign that it has booted/)
      expect([host.domains(), fs.readdirSync(folder)]).to.deep.equal([[name], ['disk.img']])
    })

    it('a libvirt test guest is checked before it starts, and found again after a crash', async () => {
      defineWithBaseImage('<interface type="user"/>')
      expectOk(await lab.backUp())
      const autopilot = lab.open()
      const sandbox = autopilot.drivers.source(lab.service).sandbox!
      const backup = expectOk(await chooseBackup(autopilot, lab.service))
      const data = {backup, open: () => openBackup(autopilot, lab.service, backup)}
      const guest = expectOk(await sandbox.restore(RUNS[0], data, {}))
      expectOk(await guest.isolate())
      host.virsh('attach-interface', guest.name, 'bridge', 'br0', '--config')
      expect(expectErr(await guest.isolate()).message).to.contain('interface (bridge)')

      expect(expectOk(await sandbox.list((run) => run === RUNS[1]))).to.deep.equal([])
      const [leftover] = expectOk(await sandbox.list((run) => run === RUNS[0]))
      expectOk(await leftover!.delete())
      expect(host.domains()).to.deep.equal([name])
      expect(fs.readdirSync(folder)).to.have.members(['a, b.qcow2', 'base.img'])
    })

    it('a libvirt VM keeps two rollback points across backups and restores, and merges them without a finding', async () => {
      const disk = path.join(folder, 'disk.img')
      host.createDisk(disk, 'login')
      host.define(name, {disk})
      host.virsh('start', name, '--paused')
      host.write(name, 'first')
      const plain = await backUpWithoutFindings()
      const older = (await done(snapshots().createRollbackPoint(RUNS[0])))!
      host.write(name, 'second')
      const newer = (await done(snapshots().createRollbackPoint(RUNS[1])))!
      host.write(name, 'third')
      const layered = await backUpWithoutFindings()
      expect(await done(snapshots().rollbackPoints())).to.deep.equal([newer, older])

      await done(snapshots().deleteRollbackPoint(older))
      await done(domainFiles.freeze!(lab.service, lab.programs))
      expect(expectErr(await snapshots().deleteRollbackPoint(newer)).kind).to.equal('locked')
      await done(snapshots().rollBack(newer))
      expect(host.read(name)).to.equal('second')
      await done(snapshots().deleteRollbackPoint(newer))
      expect(fs.readdirSync(folder)).to.deep.equal(['disk.img'])
      await backUpWithoutFindings()

      expect(expectErr(await lab.restore(layered)).message).to.contain('the VM is running')
      host.virsh('destroy', name)
      expectOk(await lab.restore(layered))
      expect(host.read(name)).to.equal('third')
      expect(expectOk(await lab.restore(plain)).warnings?.join()).to.contain('is no longer used')
      expect(host.read(name)).to.equal('first')
      expectOk(await lab.undo())
      expect(host.read(name)).to.equal('third')
      await backUpWithoutFindings()
      expect([host.diskOf(name), host.read(name)]).to.deep.equal([disk, 'third'])
    })

    it("a libvirt VM keeps its UEFI variables and TPM state in rollbacks, clones and restores, in Unraid's folders", async () => {
      lab.service = {...lab.service, host: {destination: 'root@unraid'}}
      const tpmStates = '/etc/libvirt/qemu/swtpm/tpm-states'
      const disk = `/mnt/user/domains/${name}/vdisk1.img`
      const nvram = `/etc/libvirt/qemu/nvram/${name}_VARS.fd`
      host.run('mkdir', '-p', '/mnt/user', '/mnt/cache/domains', path.dirname(nvram))
      host.run('ln', '-s', '../cache/domains', '/mnt/user/domains')
      host.createDisk(disk, 'blank')
      host.define(name, {
        disk,
        os: `<loader readonly="yes" type="pflash">/usr/share/OVMF/OVMF_CODE_4M.fd</loader>
          <nvram template="/usr/share/OVMF/OVMF_VARS_4M.fd">${nvram}</nvram>`,
        devices: '<tpm model="tpm-tis"><backend type="emulator" version="2.0"/></tpm>',
      })
      host.virsh('start', name, '--paused')
      host.write(name, 'saved')
      const tpmOf = (guest: string): string =>
        `/var/lib/libvirt/swtpm/${host.virsh('domuuid', guest)}/tpm2/tpm2-00.permall`
      const tpm = tpmOf(name)
      const saved = [contentsOf(nvram), contentsOf(tpm)]
      const isSaved = (...files: string[]): boolean[] => files.map((file, index) => contentsOf(file) === saved[index])
      expect(contentsOf(`${expectOk(await lab.extract(await backUpWithoutFindings()))}${tpm}`) === saved[1]).to.equal(
        true,
      )

      host.run('mkdir', tpmStates)
      host.run('mount', '--bind', '/var/lib/libvirt/swtpm', tpmStates)
      const point = (await done(snapshots().createRollbackPoint(RUNS[0])))!
      host.write(name, 'updated')
      host.virsh('destroy', name)
      for (const file of [nvram, tpm]) fs.writeFileSync(host.inside(file), 'updated')

      // The firmware would change both files as soon as it runs.
      fs.mkdirSync(lab.at('bin'))
      const paused = `for line; do :; done; exec ${host.at('bin/ssh')} "$(printf %s "$line" | sed 's/--force-boot/--paused/')"`
      fs.writeFileSync(lab.at('bin/ssh'), `#!/bin/sh\n${paused}\n`, {mode: 0o755})
      lab.programs = new Programs({...process.env, HOME: lab.home, PATH: `${lab.at('bin')}:${host.env.PATH}`})
      await done(snapshots().rollBack(point))
      expect([host.read(name), ...isSaved(nvram, tpm)]).to.deep.equal(['saved', true, true])
      await done(snapshots().deleteRollbackPoint(point))

      expectOk(await lab.backUp())
      expectOk(await restore())
      const clone = `${name}-restored`
      host.virsh('start', clone, '--paused')
      expect(isSaved(`/mnt/user/domains/${clone}/nvram.fd`, tpmOf(clone))).to.deep.equal([true, true])

      host.undefine(name)
      host.run('rm', '-rf', path.dirname(disk), path.dirname(path.dirname(tpm)))
      expectOk(await restore())
      host.virsh('start', name, '--paused')
      expect([host.diskOf(name), host.read(name), ...isSaved(nvram, tpm)]).to.deep.equal([disk, 'saved', true, true])
    })

    it('a libvirt VM keeps its UEFI variables if libvirt chooses their file', async () => {
      const disk = path.join(folder, 'disk.img')
      host.createDisk(disk, 'blank')
      host.define(name, {disk, firmware: 'efi'})
      host.virsh('start', name, '--paused')
      const nvram = /<nvram.*>(.*)<\/nvram>/.exec(host.virsh('dumpxml', name))![1]!
      host.virsh('destroy', name)
      fs.writeFileSync(host.inside(nvram), 'saved', {flag: 'r+'})
      await backUpWithoutFindings()
      expectOk(await restore())
      host.virsh('start', `${name}-restored`, '--paused')
      const copy = /<nvram.*>(.*)<\/nvram>/.exec(host.virsh('dumpxml', `${name}-restored`))![1]!
      expect([path.dirname(copy), contentsOf(copy).slice(0, 5)]).to.deep.equal([`${folder}/${name}-restored`, 'saved'])
    })

    it('a libvirt VM is not restored over the disks of another VM', async () => {
      const disk = defineWithBaseImage()
      lab.service = {...lab.service, restorePaths: [folder]}
      await backUpWithoutFindings()
      host.write(name, 'newer')
      host.virsh('domrename', name, `${name} new`)
      expect(expectErr(await restore()).message).to.contain(`the VM is now named ${name} new`)
      host.undefine(`${name} new`)
      host.define(`${name}-other`, {disk, format: 'qcow2'})
      expect(expectErr(await restore()).message).to.contain(`it is a disk of the VM ${name}-other`)
      expect(host.read(`${name}-other`)).to.equal('newer')
    })

    it('a recovery skips an existing libvirt VM, which may share a base image with a recovered VM', async () => {
      const disk = defineWithBaseImage()
      const base = path.join(folder, 'base.img')
      lab.service = {...lab.service, restorePaths: [folder]}
      await backUpWithoutFindings()
      const autopilot = lab.open()
      const backup = expectOk(await chooseBackup(autopilot, lab.service))
      const conflict = async (own: string[]) => expectOk(await surveyHost(autopilot, lab.service, backup, own)).conflict
      expect(await hasIntactGuest(autopilot, lab.service, backup)).to.equal(true)
      fs.rmSync(disk)
      expect(await hasIntactGuest(autopilot, lab.service, backup)).to.equal(false)
      expect(await conflict([base])).to.equal('the guest exists')
      host.undefine(name)
      expect(await conflict([])).to.equal(`${base} is not empty`)
      expect(await conflict([base])).to.equal(undefined)
    })

    it('a deleted libvirt VM is restored outside the default folders only if backup_paths allows it', async () => {
      const disk = defineWithBaseImage()
      host.write(name, 'saved')
      const backup = await backUpWithoutFindings()
      host.undefine(name)
      fs.rmSync(disk)
      expect(expectErr(await lab.backUp()).message).to.contain(`failed to get domain '${name}'`)
      expect(expectErr(await lab.restore(backup)).hint).to.contain('add the folder to backup_paths')
      host.define(name, {disk})
      expect(expectErr(await lab.restore(backup)).message).to.contain('an earlier VM with the same name')
      host.undefine(name)
      lab.service = {...lab.service, restorePaths: [folder]}
      const autopilot = lab.open()
      const from = expectOk(await chooseBackup(autopilot, lab.service))
      const plan = async () => expectOk(await previewRestore(autopilot, lab.service, {from, inPlace: false}, false))
      expect(await plan()).to.have.property('confirmation')
      fs.rmSync(path.join(folder, 'base.img'))
      expect(await plan()).not.to.have.property('confirmation')
      expectOk(await lab.restore(backup))
      expect(host.read(name)).to.equal('saved')
    })
  })
})
