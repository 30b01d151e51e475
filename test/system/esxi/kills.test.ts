import {spawn} from 'node:child_process'
import {once} from 'node:events'
import {expect} from 'chai'
import {PROGRAM, RUNTIME} from '../../helpers/cli/program.js'
import {EsxiLab} from './lab.js'

describe('interrupted backups of ESXi VMs', () => {
  const lab = new EsxiLab()

  it('a backup that is cut off at each of its requests leaves no snapshot after the next run', async () => {
    const vm = await lab.host.create('web', {sizeBytes: 2 ** 12})
    vm.write('saved')
    await lab.host.snapshot(vm, 'mine')
    await lab.backUp()
    const total = lab.proxy.requests.length
    let leftovers = 0
    for (let last = 1; last <= total; last++) {
      let count = 0
      lab.proxy.cutOffAt(() => ++count === last)
      await lab.start('backup run web')
      expect(count, 'the request was reached').to.equal(last)
      lab.proxy.intercept = undefined
      if (vm.snapshots.length > 1) {
        leftovers++
        await lab.backUp()
      }

      expect(await lab.host.snapshotNames(vm), `request ${last}`).to.deep.equal(['mine'])
    }

    expect(leftovers).to.be.above(5)
    expect(vm.disk().chain).to.have.length(2)
    expect(vm.read()).to.equal('saved')
  })

  it('after SIGKILL, the next run waits for the unfinished snapshot, removes it, and starts the VM again', async () => {
    const vm = await lab.host.create('web')
    lab.configure({backup_mode: 'shutdown'})
    lab.proxy.sdk.conditions.snapshotPolls = 3
    const env = {PATH: process.env.PATH, HOME: lab.folder.path, HOMELAB_CONFIG_DIR: lab.folder.path}
    const child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'backup', 'run', 'web'], {env, stdio: 'ignore'})
    lab.proxy.intercept = ({method}) => void (method === 'CreateSnapshot_Task' && child.kill('SIGKILL'))
    expect(await once(child, 'close')).to.deep.equal([null, 'SIGKILL'])
    expect([vm.isRunning, vm.snapshots.length]).to.deep.equal([false, 0])

    lab.proxy.intercept = undefined
    await lab.backUp()
    expect(lab.proxy.requests.filter(({method}) => method === 'RemoveSnapshot_Task')).to.have.length(2)
    expect([vm.isRunning, vm.snapshots.length]).to.deep.equal([true, 0])
  })

  it('Ctrl-C during the download removes the snapshot and logs out', async () => {
    const vm = await lab.host.create('web')
    const command = lab.start('backup run web')
    lab.proxy.intercept = ({method, subject}) => {
      if (method === 'GET' && subject.endsWith('-flat.vmdk')) command.signal('SIGINT')
    }

    expect((await command).exitCode).to.equal(130)
    expect([vm.snapshots, lab.archives, [...lab.proxy.sdk.sessions]]).to.deep.equal([[], [], []])
  })
})
