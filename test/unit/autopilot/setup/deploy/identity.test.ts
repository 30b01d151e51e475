import {expect} from 'chai'
import {adoptedContainer, deployedContainer, markContainer} from '../../../../../src/autopilot/setup/deploy/identity.js'
import {pveFor, startCluster, type TestCluster} from '../../../../helpers/proxmox/cluster.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const PROXY = 201

describe('the container of a deployed autopilot', () => {
  let cluster: TestCluster
  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  it('is not taken for renamed when its offline node hides its name', async () => {
    const options = {deadline: Infinity, pollIntervalMs: 5}
    expectOk(await markContainer(pveFor(cluster), 'proxy', {vmid: PROXY}, options))
    await cluster.simulator.powerOff('pve2')
    await cluster.simulator.advance(600)

    const pve = pveFor(cluster)
    for (const found of [await deployedContainer(pve, 'proxy'), await adoptedContainer(pve, 'proxy', PROXY)]) {
      expect(expectErr(found)).to.include({
        kind: 'node-offline',
        message: "the autopilot's container 201 is on pve2, which is offline",
      })
    }
  })
})
