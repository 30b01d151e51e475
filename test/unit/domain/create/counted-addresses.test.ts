import {expect} from 'chai'
import {countUpCloudInit, countUpNic} from '../../../../src/domain/create/counted-addresses.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('static addresses with --count', () => {
  it('counts up the addresses of all NICs of a VM, and keeps gateways and DHCP', () => {
    const spec = {ip: ['dhcp', 'net1=10.1.0.255/16,gw=10.1.0.1'], ip6: ['2001:db8::ffff/64']}
    expect(expectOk(countUpCloudInit(spec, 2))).to.deep.equal({
      ip: ['dhcp', 'net1=10.1.1.1/16,gw=10.1.0.1'],
      ip6: ['2001:db8::1:1/64'],
    })
  })

  it("counts up only the addresses of a container's NIC", () => {
    const nic = {ip: '192.0.2.9/24', gw: '192.0.2.1', ip6: 'auto', tag: '20'}
    const counted = expectOk(countUpNic(new Map(Object.entries(nic)), 1))
    expect(Object.fromEntries(counted)).to.deep.equal({...nic, ip: '192.0.2.10/24'})
  })

  for (const [spec, reason] of [
    [{ip: ['192.0.2.254/24']}, 'broadcast'],
    [{ip: ['192.0.2.7/32']}, 'outside of the subnet'],
    [{ip6: ['2001:db8::ff/120']}, 'outside of the subnet'],
    [{ip: ['192.0.2.253/24'], gateway: '192.0.2.254'}, 'gateway'],
    [{ip: ['192.0.2.253/24,gw=192.0.2.254']}, 'gateway'],
  ] as const) {
    it(`refuses a second guest with ${JSON.stringify(spec)}`, () => {
      expect(expectErr(countUpCloudInit(spec, 1)).message).to.contain(reason)
    })
  }
})
