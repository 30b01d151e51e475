import {expect} from 'chai'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

describe('PostgreSQL without its password', function () {
  this.timeout(300_000)
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const run = (line: string) => cluster.run([...line.split(' '), '-o', 'table'])
  const config = () => cluster.simulator.world.store.of('guests').get(300)!.config

  it("the printed command leads to the program's own message, and leaves no raw option", async () => {
    const created = await run('proxmox lxc create app --oci postgres:17 --vmid 300 --storage local-lvm --start')
    expect(created.exitCode).to.equal(7)
    expect(created.stderr).to.contain("the image's program exited")
    const before = config()

    const [, suggested = ''] = /output:\s+homelab ([\w -]+)/.exec(created.stderr) ?? []
    const trial = await run(suggested)

    expect(trial.stdout, trial.stderr).to.contain('You must specify POSTGRES_PASSWORD')
    expect(trial.exitCode).to.equal(7)
    expect(config()).to.deep.equal(before)
    expect((await run('proxmox task why app')).stdout).to.contain("image's program exited")
  })
})
