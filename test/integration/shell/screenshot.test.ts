import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('vm screenshot', () => {
  let cluster: TestCluster
  afterEach(() => cluster.stop())

  for (const pveVersion of ['8.4', '9.3'] as const) {
    it(`an API token takes a screenshot on ${pveVersion}, and the debug log hides the ticket`, async () => {
      cluster = await startCluster({pveVersion})
      const {exitCode, stderr, stdout} = await cluster.run([
        'proxmox',
        'vm',
        'screenshot',
        'db',
        '--to',
        '-',
        '--debug',
      ])
      expect(exitCode, stderr).to.equal(0)
      expect(stdout.slice(1, 4)).to.equal('PNG')
      expect(stderr).not.to.contain('PVEVNC')
    })
  }

  it('a VM that does not boot shows a different screen', async () => {
    cluster = await startCluster()
    const argv = ['proxmox', 'vm', 'screenshot', 'db', '--to', '-']
    const booted = await cluster.run(argv)
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(100, {run: {...guests.get(100)!.run!, isBootStuck: true}})
    expect((await cluster.run(argv)).stdout)
      .to.contain('PNG')
      .and.not.equal(booted.stdout)
  })

  it('a screenshot of a VM without a screen is refused', async () => {
    cluster = await startCluster()
    const guests = cluster.simulator.world.store.of('guests')
    for (const vga of ['none', 'serial0', 'memory=16,type=serial1']) {
      guests.update(100, {config: {...guests.get(100)!.config, vga}})
      const {exitCode, stderr} = await cluster.run(['proxmox', 'vm', 'screenshot', 'db', '--to', '-'])
      expect(exitCode).to.equal(8)
      expect(stderr).to.contain('has no screen')
    }
  })
})
