import {expect} from 'chai'
import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import type {Suite} from 'mocha'

import {FREEZE, runVirsh} from '../../src/autopilot/programs/libvirt.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {failed, succeeded} from '../helpers/autopilot/destination-contract.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {ConfigFolder} from '../helpers/config-folder.js'
import {describeAsRoot} from '../helpers/docker.js'
import {runCommand} from '../helpers/run-command.js'
import {DomainSnapshots} from '../../src/autopilot/updates/domains.js'

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, {
    encoding: 'utf8',
    env: {...process.env, PATH: `${process.env.PATH}:/usr/sbin`},
    stdio: ['ignore', 'pipe', 'pipe'],
  })
const virsh = (...args: readonly string[]): string =>
  run('virsh', '--connect', 'qemu:///system', '--quiet', ...args).trim()

const isRunning = (): boolean => {
  try {
    return virsh('version') !== ''
  } catch {
    return false
  }
}

describeAsRoot('virtual machines of libvirt', function (this: Suite) {
  const name = `homelab-test-${process.pid}`
  const daemons: ChildProcess[] = []
  const programs = new Programs(process.env)
  let folder: string
  let disk: string

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-libvirt-'))
    // QEMU has a user of its own.
    fs.chmodSync(folder, 0o755)
    disk = path.join(folder, 'a, b.qcow2')
    if (!isRunning()) {
      for (const daemon of ['virtlogd', 'libvirtd']) daemons.push(spawn(`/usr/sbin/${daemon}`, [], {stdio: 'ignore'}))
      while (!isRunning()) await sleep(100)
    }

    run('qemu-img', 'create', '-q', '-f', 'qcow2', path.join(folder, 'base.qcow2'), '8M')
    run('qemu-img', 'create', '-q', '-f', 'qcow2', '-b', path.join(folder, 'base.qcow2'), '-F', 'qcow2', disk)
    const definition = path.join(folder, 'domain.xml')
    fs.writeFileSync(
      definition,
      `<domain type="qemu"><name>${name}</name><memory unit="MiB">32</memory><os><type arch="x86_64">hvm</type></os><devices>
<disk type="file" device="disk"><driver name="qemu" type="qcow2"/><source file="${disk}"/><target dev="vda" bus="virtio"/></disk>
<disk type="file" device="cdrom"><target dev="hda" bus="ide"/></disk></devices></domain>`,
    )
    virsh('define', definition)
  })

  after(() => {
    if (virsh('domstate', name) !== 'shut off') virsh('destroy', name)
    virsh('undefine', name, '--snapshots-metadata')
    for (const daemon of daemons) daemon.kill()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  })

  const service = {name: 'nas', type: 'libvirt', backup: true, domain: name, paths: [], exclude: []} as const
  const diskNow = (): string =>
    virsh('domblklist', name)
      .split('\n')[0]!
      .replace(/^\s*vda\s+/, '')

  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.service = service
  })
  afterEach(() => lab.remove())

  it('are backed up while they run, with the images that their disks are based on', async () => {
    virsh('start', name)
    const states = path.join(folder, 'states')
    const post = `virsh --connect qemu:///system domblklist ${name} >${states}`
    // The archive is read while the VM writes elsewhere; \`post\` runs when that has ended.
    const made = await succeeded(lab.backUp({...service, post}))
    expect(fs.readFileSync(states, 'utf8')).to.contain(disk).and.not.to.contain('.homelab')
    expect(made).not.to.have.property('warnings')
    expect(diskNow()).to.equal(disk)
    const target = await succeeded(lab.extract(made.backup))
    const restored = [`/etc/libvirt/qemu/${name}.homelab`, disk, path.join(folder, 'base.qcow2')]
    for (const file of restored) expect(fs.existsSync(path.join(target, file)), file).to.equal(true)
    const hash = (file: string): string => createHash('sha256').update(fs.readFileSync(file)).digest('hex')
    expect(hash(path.join(target, restored[2]!))).to.equal(hash(restored[2]!))
  })

  it('get their disks back after a backup that was killed, whether they run or not', async () => {
    for (const isStopped of [false, true]) {
      ;(await runVirsh(FREEZE, service, programs))._unsafeUnwrap()
      expect(diskNow()).to.equal(`${disk}.homelab`)
      if (isStopped) virsh('destroy', name)
      expect(await succeeded(lab.backUp())).not.to.have.property('findings')
      expect(diskNow()).to.equal(disk)
      expect(fs.existsSync(`${disk}.homelab`)).to.equal(false)
      expect(virsh('domstate', name)).to.equal(isStopped ? 'shut off' : 'running')
    }
  })

  it('return to a snapshot', async () => {
    const snapshots = new DomainSnapshots(service, programs)
    const run = '20260131-033000-aaaa'
    const kept = (await snapshots.keep(run))._unsafeUnwrap()
    expect((await snapshots.keep(run))._unsafeUnwrap()).to.deep.equal(kept)
    virsh('snapshot-create-as', name, 'own')
    expect((await snapshots.waysBack())._unsafeUnwrap()).to.deep.equal([
      {id: `homelab-${run}`, run, time: Date.UTC(2026, 0, 31, 3, 30)},
    ])
    ;(await snapshots.rollBack(kept))._unsafeUnwrap()
    expect(virsh('domstate', name)).to.equal('running')
    ;(await snapshots.forget(kept))._unsafeUnwrap()
    expect(virsh('snapshot-list', name, '--name')).to.equal('own')
  })

  it('are found, started, stopped and restored by commands', async () => {
    const configuration = new ConfigFolder()
    const homelab = async (...argv: readonly string[]) => {
      const {exitCode, stdout} = await runCommand(['autopilot', ...argv], {
        configDir: configuration.path,
        env: {PATH: String(process.env['PATH'])},
      })
      return {exitCode, stdout}
    }
    try {
      expect(
        (await homelab('init', '--backend', 'files', '--host', 'localhost', '--root', path.join(folder, 'mine')))
          .exitCode,
      ).to.equal(0)
      expect((await homelab('backup', 'run', name, '--json')).stdout).to.contain('"ok": true')
      expect((await homelab('restore-test', name)).stdout).to.contain('files match, not booted')
      const restored = () => homelab('backup', 'restore', name, '--in-place', '--yes')
      expect(virsh('domstate', name)).to.equal('running')
      expect((await restored()).exitCode).to.equal(8)
      // There is no system inside that could shut down.
      virsh('destroy', name)
      virsh('undefine', name, '--snapshots-metadata')
      fs.rmSync(disk)
      // Only the file can say now that its disks belong there.
      const refused = await homelab('backup', 'restore', name, '--in-place', '--yes', '--json')
      expect(refused.exitCode).to.equal(8)
      expect(refused.stdout).to.contain('add the folder to backup_paths')
      const file = path.join(configuration.path, 'homelab-autopilot.yaml')
      const paths = `type: libvirt, backup_paths: ["${folder}"]`
      fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('type: libvirt', paths))
      expect((await restored()).exitCode).to.equal(0)
      expect(await homelab('start', name)).to.deep.equal({exitCode: 0, stdout: `${name}: running\n`})
      expect(virsh('domstate', name)).to.equal('running')
      expect((await homelab('status', '--json')).stdout)
        .to.contain('"backup": "ok"')
        .and.not.to.contain('leftOut')
      virsh('destroy', name)
      expect(await homelab('stop', name)).to.deep.equal({exitCode: 0, stdout: `${name}: stopped\n`})
    } finally {
      configuration.remove()
    }
  })

  it('that do not exist are named', async () => {
    expect((await failed(lab.backUp({...service, domain: 'none'}))).message).to.contain("failed to get domain 'none'")
  })
})
