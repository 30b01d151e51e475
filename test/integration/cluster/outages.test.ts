import {expect} from 'chai'
import {MaintenanceMode} from '../../../src/services/migration/maintenance.js'
import {queueCommand} from '../../../src/simulator/ha/resources.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectErr} from '../../helpers/result.js'

describe('outages in a cluster', () => {
  const homelab: Fixture = useHomelab({cluster: 'manual', defaults: () => ({env: {HOMELAB_YES: '1'}, runtime: clock})})

  const clock = {
    now: () => homelab.cluster.simulator.world.clock.nowMs(),
    sleep: (ms: number) => homelab.cluster.simulator.advance(ms / 1000),
  }

  it('no command stops a guest temporarily without quorum', async () => {
    const cluster = await homelab.startCluster({speed: 'stepped'})
    const backup = /nas:backup\/\S+\.zst/.exec((await homelab.run('backup run dns --storage nas')).output)![0]
    await homelab.run('snapshot create dns before')
    await homelab.run('ha add db')
    await cluster.simulator.faults.add({kind: 'no-quorum'})
    await cluster.simulator.advance(30)

    for (const line of [
      `backup restore ${backup} --in-place --stop`,
      'backup run dns --storage nas --mode stop',
      'snapshot rollback dns before',
      'lxc reboot dns',
      'vm reboot db',
    ]) {
      expect((await homelab.run(line, {exitCode: 8})).output).to.contain('cluster status')
      expect(cluster.simulator.world.store.of('guests').get(200)?.run, line).not.to.equal(undefined)
    }

    await homelab.run('lxc stop dns')
    expect((await homelab.run('vm stop db', {exitCode: 8})).output).to.contain('no quorum')
  })

  it('a restore over a guest of a lost node offers a copy, and names the guide', async () => {
    const {simulator} = await homelab.startCluster()
    async function expectRefusals(state: string): Promise<void> {
      for (const target of ['proxy', 'proxy --in-place', 'proxy --vmid 201']) {
        const {output} = await homelab.run(`backup restore ${target}`, {exitCode: 8})
        expect(output).to.contain(`pve2 is ${state}`).and.contain('--as NAME').and.contain('A node is lost for good')
      }
    }

    await homelab.run('backup run proxy --storage nas')
    await simulator.powerOff('pve2')
    await simulator.advance(120)
    await expectRefusals('offline')
    await homelab.run('backup restore proxy --as spare')

    simulator.world.store.of('nodes').update('pve2', {member: false})
    await simulator.advance(600)
    await expectRefusals('no longer in the cluster')

    // The effect of removing the node's folder.
    simulator.world.store.of('guests').delete(201)
    await homelab.run('backup restore 201 --vmid 201')
  })

  it('waiting for maintenance mode ends after three new failed migrations', async () => {
    const cluster = await homelab.startCluster({speed: 'stepped'})
    const {faults, world} = cluster.simulator
    await homelab.run('vm create app --empty --vmid 300 --node pve2 --disk nas:1GiB --memory 256 --start')
    await homelab.run('ha add app')
    const fault = await faults.add({kind: 'task-fail', type: 'qmigrate', text: 'migration problems', times: 100})
    queueCommand(world, 'enable-node-maintenance pve2')
    const maintenance = new MaintenanceMode(pveFor(cluster, {...clock, random: Math.random}), undefined)
    const wait = () => maintenance.moved('pve2', 'away', new Set([300]), {deadline: clock.now() + 600_000})

    expect(expectErr(await wait()).message).to.contain('3 migrations failed')
    expect((await homelab.run('cluster status')).output).to.contain('in HA maintenance mode: pve2')

    await faults.clear(fault.id)
    expect((await wait()).isOk()).to.equal(true)
  })

  it('ha set names the state that excludes a guest from HA', async () => {
    await homelab.startCluster({speed: 'stepped'})
    for (const words of ['db --dry-run', 'db', 'db dns']) {
      expect((await homelab.run(`ha set ${words} --state ignored -o table`)).output)
        .to.contain('ignored')
        .and.not.contain('under HA')
    }
  })
})
