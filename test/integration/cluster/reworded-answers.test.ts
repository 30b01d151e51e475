import {expect} from 'chai'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../helpers/result.js'

describe('answers that Proxmox VE rewords', () => {
  const homelab = useHomelab()

  function refuseVmids(status: number, errors?: Record<string, string>): void {
    const answer = {status, reason: 'Parameter verification failed.', body: JSON.stringify({data: null, errors})}
    homelab.cluster.intercept = ({path}) => (path === '/cluster/nextid' ? ({answer} as never) : undefined)
  }

  for (const text of ['VM 100 already exists', 'guest ID 100 is already in use', 'number 100 belongs to somebody']) {
    it(`a VMID is taken if the server refuses it with "${text}"`, async () => {
      refuseVmids(400, {vmid: text})
      const inventory = pveFor(homelab.cluster).repository(Inventory)
      expect(expectOk(await inventory.isFree(100))).to.equal(false)

      const failed = expectErr(await inventory.checkNewVmid(100))
      expect(failed.kind).to.equal('vmid-conflict')
      expect(failed.message).to.contain(text)
    })
  }

  it('a refusal that is not about the VMID leaves open whether it is taken', async () => {
    refuseVmids(400)
    expectErr(await pveFor(homelab.cluster).repository(Inventory).isFree(100))
  })
})
