import {expect} from 'chai'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

describe('the rollback of a guest of HA', () => {
  const homelab: Fixture = useHomelab({
    cluster: {speed: 'stepped'},
    defaults: () => ({
      runtime: {
        now: () => homelab.cluster.simulator.world.clock.nowMs(),
        // Short steps, so that the command looks several times before HA acts.
        sleep: (milliseconds) => homelab.cluster.simulator.advance(Math.min(milliseconds, 100) / 1000),
      },
    }),
  })

  it('waits until HA has started the guest, and does not ask a second time', async () => {
    await homelab.run('snapshot create scratch one')
    await homelab.run('ha add scratch')
    await homelab.cluster.simulator.advance(60)

    expect(await homelab.json('snapshot rollback scratch one --yes')).to.include({
      status: 'running',
    })
    expect(await homelab.json('task list --type hastart')).to.have.length(1)
  })
})
