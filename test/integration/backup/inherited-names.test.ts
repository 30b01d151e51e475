import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('the guest of a listed backup', () => {
  const homelab = useHomelab()

  it('is a renamed guest, but not the next one with its VMID', async () => {
    await homelab.run('backup run scratch --storage nas')
    await homelab.run('vm set scratch --name draft')
    await homelab.cluster.simulator.advance(20)
    expect((await homelab.json('backup list 103'))[0]).to.include({guest: 'draft', notes: 'scratch'})

    await homelab.run('vm delete draft --yes')
    await homelab.run('vm create next ubuntu-22.04 --vmid 103')
    await homelab.cluster.simulator.advance(20)
    expect((await homelab.json('backup list 103'))[0])
      .to.include({notes: 'scratch'})
      .and.not.have.property('guest')
  })
})
