import {expect} from 'chai'
import {useHomelab} from '../helpers/fixture.js'

describe('PostgreSQL without its password', function () {
  this.timeout(300_000)
  const homelab = useHomelab()
  const config = () => homelab.cluster.simulator.world.store.of('guests').get(300)!.config

  it("the printed command leads to the program's own message, and leaves no raw option", async () => {
    const created = await homelab.run(
      'lxc create app --oci postgres:17 --vmid 300 --storage local-lvm --start -o table',
      {exitCode: 7},
    )
    expect(created.stderr).to.contain("the image's program exited")
    const before = config()

    const [, suggested = ''] = /output:\s+homelab ([\w -]+)/.exec(created.stderr) ?? []
    const trial = await homelab.run(`${suggested} -o table`, {exitCode: 7})

    expect(trial.stdout, trial.stderr).to.contain('You must specify POSTGRES_PASSWORD')
    expect(config()).to.deep.equal(before)
    expect((await homelab.run('task why app -o table')).stdout).to.contain("image's program exited")
  })
})
