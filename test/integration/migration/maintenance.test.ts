import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {queueCommand} from '../../../src/simulator/ha/resources.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

describe('maintenance of a node', () => {
  let cluster: TestCluster
  let ssh: FakeSsh
  let folder: string

  before(async () => {
    cluster = await startCluster()
    ssh = fakeSsh()
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ha-'))
  })
  after(async () => {
    ssh.remove()
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
    await cluster.stop()
  })

  const run = async (...argv: string[]) => {
    const {json, exitCode} = await cluster.run(['proxmox', 'node', 'maintenance', ...argv, '--json'], {
      env: {...ssh.env, PATH: `${folder}${path.delimiter}${ssh.env.PATH}`},
    })
    return {exitCode, result: json()}
  }

  const haManager = (text: string): void =>
    fs.writeFileSync(path.join(folder, 'ha-manager'), `#!/bin/sh\n${text}\n`, {mode: 0o755})

  it('maintenance mode is set with ha-manager on the node', async () => {
    haManager('exit 0')
    const line = 'ha-manager crm-command node-maintenance enable pve1'
    const planned = await run('on', 'pve1', '--dry-run')
    expect(planned.result).to.deep.equal({node: 'pve1', maintenance: true, command: line, dryRun: true})
    expect(ssh.calls()).to.deep.equal([])
    expect(await run('on', 'pve1')).to.deep.equal({
      exitCode: 0,
      result: {node: 'pve1', maintenance: true, command: line},
    })
    expect(ssh.calls().at(-1)?.at(-1)).to.equal(line)
    expect((await run('off', 'pve1')).result).to.include({maintenance: false})
  })

  it("maintenance mode fails with ha-manager's error, and for an unknown node", async () => {
    haManager('echo "unable to send crm command" >&2; exit 2')
    const failed = await run('on', 'pve1')
    expect(failed.exitCode).to.equal(7)
    expect(failed.result.error.message).to.contain('unable to send crm command')
    expect((await run('on', 'pve9')).exitCode).to.equal(5)
  })
})

for (const pveVersion of RELEASES) {
  describe(`draining a node of Proxmox VE ${pveVersion} with guests in HA`, () => {
    let cluster: TestCluster
    let ssh: FakeSsh
    let folder: string

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
      ssh = fakeSsh()
      folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-drain-'))
      await api('/cluster/ha/resources', 'sid=vm:101')
      await prefer(false)
      await settled()
    })
    afterEach(async () => {
      ssh.remove()
      fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
      await cluster.stop()
    })

    const api = async (to: string, ...data: string[]) => {
      const done = await cluster.run(['proxmox', 'api', 'post', to, ...data.flatMap((field) => ['-d', field])])
      expect(done.exitCode, done.stderr).to.equal(0)
    }

    /** The guest belongs on pve2. */
    const prefer = async (strict: boolean) => {
      const rules = cluster.simulator.world.store.of('haRules')
      const rule = {type: 'node-affinity', resources: 'vm:101', nodes: 'pve2', strict: strict ? 1 : 0}
      if (pveVersion !== '8.4') {
        rules.put('home', rule)
      } else {
        cluster.simulator.world.store
          .of('haGroups')
          .put('home', {type: 'group', nodes: 'pve2', restricted: strict ? 1 : 0})
        cluster.simulator.world.store.of('haResources').update('vm:101', {group: 'home'})
      }
    }

    const settled = async () => {
      const services = () => cluster.simulator.world.store.of('haManager').get('manager')?.services ?? {}
      while (services()['vm:101']?.running !== 1) await new Promise((resolve) => void setTimeout(resolve, 20))
    }

    const node = (...argv: string[]) =>
      cluster.run(['proxmox', 'node', ...argv, '--json'], {
        env: {HOMELAB_STATE_DIR: folder, ...ssh.env},
        runtime: {sleep: (milliseconds) => new Promise((resolve) => void setTimeout(resolve, milliseconds / 100))},
      })
    const where = (vmid: number) => cluster.simulator.world.store.of('guests').get(vmid)!.node
    const state = () => cluster.simulator.world.store.of('haManager').get('manager')!.nodes['pve2']
    const moved = () =>
      cluster.requests
        .filter(({method, path: to}) => method === 'POST' && to.endsWith('/migrate'))
        .map((request) => request.path)

    it("a return's total includes the guests that HA moved back", async () => {
      await node('drain', 'pve2')
      expect((await node('return', 'pve2', '--verbose')).stderr).to.contain('return to pve2: 2 of 2')
    })

    it('a drain uses maintenance mode to let HA migrate its guests and return them', async () => {
      const planned = await node('drain', 'pve2', '--dry-run')
      expect(planned.json(), planned.stdout).to.deep.include({maintenance: true, possible: true})
      expect(planned.json().byHa.map(({vmid}: {vmid: number}) => vmid)).to.deep.equal([101])
      expect(planned.json().moves.map(({vmid}: {vmid: number}) => vmid)).to.deep.equal([201])
      expect(state()).to.equal('online')

      const drained = await node('drain', 'pve2')
      expect(drained.exitCode, drained.stdout).to.equal(0)
      expect(drained.json()).to.include({empty: true, maintenance: true})
      expect(drained.json().moved).to.deep.include({vmid: 101, name: 'git', type: 'qemu', to: 'pve1'})
      expect([where(101), state()]).to.deep.equal(['pve1', 'maintenance'])
      expect(moved()).to.deep.equal(['/nodes/pve2/lxc/201/migrate'])
      expect((await node('drain', 'pve2')).json()).to.include({changed: false, empty: true})

      const home = await node('return', 'pve2')
      expect(home.json(), home.stdout).to.include({changed: true, complete: true})
      expect([where(101), where(201), state()]).to.deep.equal(['pve2', 'pve2', 'online'])
      expect(moved()).to.have.length(2)
      expect(fs.readdirSync(path.join(folder, 'drains'))).to.deep.equal([])
    })

    it('a drain that was interrupted during HA migrations can be undone', async () => {
      const interrupted = node('drain', 'pve2')
      while (state() !== 'maintenance') await new Promise((resolve) => void setTimeout(resolve, 5))
      interrupted.signal('SIGINT')
      expect((await interrupted).exitCode).to.equal(130)
      const home = await node('return', 'pve2')
      expect(home.json(), home.stdout).to.include({complete: true})
      expect([where(101), where(201), state()]).to.deep.equal(['pve2', 'pve2', 'online'])
    })

    it('a drain is refused without SSH, and continues once maintenance mode is enabled', async () => {
      ssh.fail('Permission denied (publickey).')
      const refused = await node('drain', 'pve2')
      expect(refused.exitCode, refused.stdout).to.equal(8)
      expect(refused.json().error.hint)
        .to.contain('ha-manager crm-command node-maintenance enable pve2')
        .and.to.contain('Permission denied')
      expect(where(201)).to.equal('pve2')
      queueCommand(cluster.simulator.world, 'enable-node-maintenance pve2')
      while (state() !== 'maintenance') await new Promise((resolve) => void setTimeout(resolve, 5))
      const drained = await node('drain', 'pve2')
      expect(drained.json(), drained.stdout).to.include({empty: true})
      const early = await node('return', 'pve2')
      expect(early.json().error.hint, early.stdout).to.contain('node-maintenance disable pve2')
      queueCommand(cluster.simulator.world, 'disable-node-maintenance pve2')
      while (state() !== 'online') await new Promise((resolve) => void setTimeout(resolve, 5))
      const home = await node('return', 'pve2')
      expect(home.json(), home.stdout).to.include({complete: true})
      expect([where(101), where(201)]).to.deep.equal(['pve2', 'pve2'])
      expect(moved()).to.have.length(2)
    })

    it('a drain is refused if an HA rule allows no other node', async () => {
      await prefer(true)
      const refused = await node('drain', 'pve2')
      expect(refused.exitCode, refused.stdout).to.equal(8)
      expect(refused.json().error.message).to.contain('HA rule home keeps it on pve2')
      expect(state()).to.equal('online')
    })
  })
}
