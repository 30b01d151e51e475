import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {Typist} from '../../helpers/terminal/typist.js'

describe('top at a terminal', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())

  const watch = (typist: Typist, ...flags: string[]) =>
    cluster.run(['top', ...flags], {terminalWidth: 120, runtime: {rawStreams: () => typist}})

  it('top shows the cluster until a key ends it, and prints nothing afterwards', async () => {
    const typist = new Typist(['VMID', 'q'])
    expect(await watch(typist)).to.include({exitCode: 0, stdout: ''})
    expect(typist.shown).to.contain('pve1').and.to.contain('sort  h history')
    expect(typist.isRaw).to.equal(false)
  })

  it('top runs another command, and returns', async () => {
    const typist = new Typist(['VMID', '/dns\rl'], ['filter: dns', 'q'])
    const {exitCode, stderr} = await watch(typist, '--no-input')
    expect(exitCode, stderr).to.equal(0)
    expect(stderr).to.contain('$ homelab proxmox task list --guest 200')
  })

  it('top prints once without a terminal', async () => {
    const typist = new Typist()
    const {json} = await watch(typist, '--json')
    expect(json()).to.have.keys('guests', 'nodes', 'storages', 'tasks')
    expect(typist.shown).to.equal('')
  })
})
