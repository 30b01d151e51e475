import {expect} from 'chai'
import {powerStages} from '../../../../src/domain/cluster-power/order.js'
import type {RecordedGuest} from '../../../../src/domain/cluster-power/record.js'

function guest(vmid: number, order?: number, rest: Partial<RecordedGuest> = {}): RecordedGuest {
  return {vmid, type: 'qemu', node: 'pve1', startup: order === undefined ? {} : {order}, uses: [], serves: [], ...rest}
}

const stopOrder = (guests: readonly RecordedGuest[]) =>
  powerStages(guests, 'stop').map((stage) => stage.map(({vmid}) => vmid))

describe('the order of a cluster shutdown', () => {
  it('VMs and containers of all nodes stop in one order, and those without an order first', () => {
    const guests = [guest(100, 1), guest(200, 5, {type: 'lxc'}), guest(101, 5, {node: 'pve2'}), guest(102)]
    expect(stopOrder(guests)).to.deep.equal([[102], [200, 101], [100]])
  })

  it('a server stops after all other guests, and before the server of its own disk', () => {
    const nas = guest(100, 9, {serves: ['nas'], uses: ['nas']})
    const pbs = guest(101, 1, {serves: ['pbs'], uses: ['nas']})
    expect(stopOrder([nas, pbs, guest(102, 0)])).to.deep.equal([[102], [101], [100]])
  })

  it("servers that hold each other's disks stop in their startup order", () => {
    const guests = [guest(100, 1, {serves: ['a'], uses: ['b']}), guest(101, 2, {serves: ['b'], uses: ['a']})]
    expect(stopOrder(guests)).to.deep.equal([[101], [100]])
  })
})
