import os from 'node:os'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {NodeLab} from './node-lab.js'

describe('autopilot upgrade-nodes on a single node', () => {
  let lab: NodeLab
  const upgrade = (...flags: string[]) => lab.run('upgrade-nodes', '--without-backups', ...flags)
  const status = async () => (await lab.start('status', '-o', 'table')).stderr

  beforeEach(async () => {
    const [running, stopped] = demo.guests!.filter(({config, type}) => type === 'qemu' && !config['template'])
    const guests = [
      {...running!, node: 'pve1', running: true, config: {...running!.config, onboot: 0}},
      {...stopped!, node: 'pve1', running: false, config: {...stopped!.config, onboot: 0}},
    ]
    const {cluster: _, ...standalone} = demo
    lab = await NodeLab.start({fixture: {...standalone, nodes: demo.nodes.slice(0, 1), guests, volumes: []}})
  })
  afterEach(() => lab.stop())

  it('refuses guests without a backup, as in a cluster', async () => {
    const {exitCode, result} = await lab.run('upgrade-nodes')
    expect(exitCode).to.equal(EXIT_CODES.refused)
    expect(result.error.message).to.contain('no recent backup')
  })

  it('installs the packages, stops no guest, and warns until the node has booted again', async () => {
    const before = lab.guests()
    const {exitCode, result} = await upgrade()
    expect(exitCode, JSON.stringify(result)).to.equal(0)
    expect(JSON.stringify(result)).to.contain('"needsReboot":true')
    expect(lab.counts()).to.deep.equal({pve1: [1, 0]})
    expect(lab.guests()).to.deep.equal(before)
    expect(await status()).to.contain('upgrade-nodes --reboot')

    lab.now += 3_600_000
    lab.cluster.simulator.world.killNode('pve1')
    lab.boot('pve1')
    await lab.cluster.simulator.advance(60)
    expect(await status()).not.to.contain('reboot')
  })

  it('asks before --reboot, and then starts exactly the guests that ran', async () => {
    const before = lab.guests()
    await upgrade()
    expect((await upgrade('--reboot')).exitCode).to.equal(EXIT_CODES.usage)
    expect(lab.counts()).to.deep.equal({pve1: [1, 0]})

    const {exitCode, result} = await upgrade('--reboot', '--yes')
    expect(exitCode, JSON.stringify(result)).to.equal(0)
    expect(lab.counts()['pve1']![1]).to.equal(1)
    expect(lab.guests()).to.deep.equal(before)
    expect(await status()).not.to.contain('reboot')
  })

  it('starts guests only after the startall of the new boot, which begins late', async () => {
    const {store} = lab.cluster.simulator.world
    await lab.cluster.run(['proxmox', 'api', 'post', '/nodes/pve1/startall', '--wait'])
    store.of('nodeConfig').put('pve1', {'startall-onboot-delay': 200})
    lab.sharesClock = true
    expect((await upgrade('--reboot', '--yes')).exitCode).to.equal(0)
    const starts = [...store.of('tasks').values()].map(({type}) => type).filter((type) => type.includes('start'))
    expect(starts).to.deep.equal(['startall', 'startall', 'qmstart'])
  })

  it('upgrades and resumes without a config file', async () => {
    lab.removeConfigFile()
    expect((await lab.run('resume')).result.error.message).to.equal('no autopilot config file found')
    lab.put('pve1', 'broken', 'E: no space')
    const {exitCode, result} = await upgrade()
    expect(exitCode, JSON.stringify(result)).to.equal(12)
    lab.put('pve1', 'repaired')
    expect((await lab.run('resume', result.run)).exitCode).to.equal(0)
    expect(lab.counts()).to.deep.equal({pve1: [1, 0]})
  })

  it('refuses --reboot in a guest of the node, and says what to do instead', async () => {
    const guests = lab.cluster.simulator.world.store.of('guests')
    const own = [...guests.values()].find(({run}) => run !== undefined)!
    guests.update(own.vmid, {config: {...own.config, name: os.hostname().split('.')[0]!}})
    await lab.cluster.simulator.advance(60)
    const {exitCode, result} = await upgrade('--reboot', '--yes')
    expect(exitCode).to.equal(EXIT_CODES.refused)
    expect(result.error.hint).to.contain('proxmox node reboot pve1 --force')
    expect(lab.counts()).to.deep.equal({pve1: [0, 0]})
    expect((await upgrade()).exitCode).to.equal(0)
  })
})
