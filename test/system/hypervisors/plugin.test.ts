import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {hypervisorContract} from './contract.js'
import {QemuFolder} from './qemu-folder.js'

hypervisorContract('the example plugin (real QEMU)', (folder) => {
  const vms = new QemuFolder(folder)
  vms.create('web')
  vms.plugin({action: 'start', guest: 'web'})
  return {
    service: {name: 'web', type: 'plugin-guest', plugin: 'qemu', runs_on: 'kvm1'},
    initFlags: ['--host', 'plugin:qemu'],
    host: 'kvm1',
    guests: () => fs.readdirSync(vms.root),
    isRunning: (guest) => vms.isRunning(guest),
    snapshots: (guest) => vms.snapshots(guest),
    write: (guest, text) => vms.write(guest, text),
    read: (guest) => vms.read(guest),
    remove: () => vms.remove(),
  }
})

describe('the QEMU plugin', () => {
  let folder: ConfigFolder
  let vms: QemuFolder
  beforeEach(() => {
    folder = new ConfigFolder()
    vms = new QemuFolder(folder)
    vms.create('web')
  })
  afterEach(async () => {
    await vms.remove()
    folder.remove()
  })

  for (const crashes of [false, true]) {
    it(`keeps what a VM wrote after an unfinished export, if the VM ${crashes ? 'exits' : 'keeps running'}`, async () => {
      vms.plugin({action: 'start', guest: 'web'})
      vms.plugin({action: 'export', guest: 'web', pipe: '/dev/null'})
      await vms.write('web', 'later')
      expect(vms.snapshots('web')).to.deep.equal(['system.qcow2.overlay'])
      if (crashes) await vms.monitor('web', 'quit')

      vms.plugin({action: 'cleanup', guest: 'web'})
      expect(vms.snapshots('web')).to.deep.equal([])
      expect(vms.read('web')).to.equal('later')
      expect(await vms.isRunning('web')).to.equal(!crashes)
    })
  }

  it('refuses to export a disk that depends on a backing file', () => {
    execFileSync('qemu-img', ['create', '-qf', 'qcow2', '-F', 'qcow2', '-b', vms.at('web'), vms.at('web', 'top.qcow2')])
    expect(() => vms.plugin({action: 'export', guest: 'web', pipe: '/dev/null'})).to.throw('depends on another file')
  })

  it('refuses a disk with an external data file without opening that file', () => {
    const data = vms.at('web', 'data')
    execFileSync('qemu-img', ['create', '-qf', 'qcow2', '-o', `data_file=${data}`, vms.at('web', 'top.qcow2'), '1M'])
    fs.rmSync(data)
    expect(() => vms.plugin({action: 'export', guest: 'web', pipe: '/dev/null'})).to.throw('depends on another file')
  })
})
