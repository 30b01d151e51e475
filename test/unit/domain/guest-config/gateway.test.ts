import {expect} from 'chai'
import {gatewayWarnings, staleGateways} from '../../../../src/domain/guest-config/gateway.js'
import {parsePropertyString} from '../../../../src/domain/text/property-string.js'

const BOTH = 'ip=192.0.2.5/24,gw=192.0.2.1,ip6=2001:db8::5/64,gw6=2001:db8::1'

describe('the gateway after an address change', () => {
  for (const [title, before, changes, stale] of [
    ['a new IPv4 subnet drops only the IPv4 gateway', BOTH, 'ip=198.51.100.5/24', ['gw']],
    ['a new IPv6 subnet drops only the IPv6 gateway', BOTH, 'ip6=2001:db8:1::5/64', ['gw6']],
    ['a smaller subnet without the gateway drops it', BOTH, 'ip=192.0.2.200/25', ['gw']],
    ['DHCP and SLAAC drop the gateways', BOTH, 'ip=dhcp,ip6=auto', ['gw', 'gw6']],
    ['an address in the same subnet keeps the gateway', BOTH, 'ip=192.0.2.6/24', []],
    ['a gateway that is given again stays', BOTH, 'ip=198.51.100.5/24,gw=192.0.2.1', []],
    ['the gateway of a /32 address stays', 'ip=192.0.2.5/32,gw=203.0.113.1', 'ip=198.51.100.5/32', []],
    ['a link-local gateway stays', 'ip6=2001:db8::5/64,gw6=fe80::1', 'ip6=2001:db8:1::5/64', []],
  ] as const) {
    it(title, () => {
      expect(staleGateways(parsePropertyString(before), parsePropertyString(changes))).to.deep.equal(stale)
    })
  }

  it('the warning names the interface and the flag of the address family, and DHCP needs none', () => {
    const warnings = gatewayWarnings({ipconfig1: BOTH}, {ipconfig1: 'ip=dhcp,ip6=2001:db8:1::5/64'})
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.contain('net1 loses its gateway 2001:db8::1').and.contain('--gateway6')
  })

  it("the warning for a VM's second interface gives the form that names it", () => {
    const moved = 'ip=198.51.100.5/24'
    const warningFor = (key: string) => gatewayWarnings({[key]: BOTH}, {[key]: moved})[0]
    expect(warningFor('ipconfig1')).to.contain('--ip net1=198.51.100.5/24,gw=ADDRESS').and.contain('--gateway')
    for (const key of ['ipconfig0', 'net1']) expect(warningFor(key)).not.to.contain('--ip')
  })
})
