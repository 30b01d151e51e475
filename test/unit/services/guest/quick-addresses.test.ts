import {expect} from 'chai'
import {okAsync, ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Guest} from '../../../../src/domain/guest.js'
import type {Pve} from '../../../../src/repositories/pve.js'
import {QuickAddresses} from '../../../../src/services/guest/quick-addresses.js'

const MAC = 'BC:24:11:00:00:01'
const vm = (vmid: number, node: string): Guest => ({
  vmid,
  node,
  type: 'qemu',
  status: 'running',
  template: false,
  tags: [],
})

describe('addresses for a list', () => {
  afterEach(() => sinon.restore())

  it('ten hanging agents on one node cost two seconds together, and other nodes are not affected', async () => {
    const clock = sinon.useFakeTimers({toFake: ['setTimeout', 'clearTimeout']})
    const config = () => okAsync({agent: '1', net0: `virtio=${MAC}`, ipconfig0: 'ip=192.0.2.5/24'})
    const ask = ({node}: Guest) =>
      node === 'pve1'
        ? new ResultAsync(new Promise<never>(() => {}))
        : okAsync([{name: 'eth0', mac: MAC, addresses: ['192.0.2.9/24']}])
    const pve = {repository: () => ({config}), service: () => ({ask})} as unknown as Pve

    const hanging = Array.from({length: 10}, (_, index) => vm(100 + index, 'pve1'))
    const listed = new QuickAddresses(pve).addTo([...hanging, vm(200, 'pve2')])
    await clock.tickAsync(2000)

    const rows = await listed
    expect(rows[0]?.address).to.equal('192.0.2.5')
    expect(rows.at(-1)?.address).to.equal('192.0.2.9')
  })
})
