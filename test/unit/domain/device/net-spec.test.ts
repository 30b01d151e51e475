import {expect} from 'chai'
import {netValue, parseNetSpec} from '../../../../src/domain/device/net-spec.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const value = (text: string, type: 'lxc' | 'qemu' = 'qemu'): string =>
  netValue(expectOk(parseNetSpec(text, type)), type)
const refusal = (text: string, type: 'lxc' | 'qemu' = 'qemu') => expectErr(parseNetSpec(text, type))

describe('NIC specifications', () => {
  const desired: readonly (readonly [string, string])[] = [
    ['bridge=vmbr0', 'virtio,bridge=vmbr0'],
    ['vmbr0', 'virtio,bridge=vmbr0'],
    ['vmbr0,vlan=20,model=e1000e,firewall', 'e1000e,bridge=vmbr0,tag=20,firewall=1'],
    ['bridge=vmbr0,mac=BC:24:11:00:00:01', 'virtio=BC:24:11:00:00:01,bridge=vmbr0'],
    ['virtio=BC:24:11:00:00:01,bridge=vmbr0,link_down=1', 'virtio=BC:24:11:00:00:01,bridge=vmbr0,link_down=1'],
    ['virtio,bridge=vmbr1', 'virtio,bridge=vmbr1'],
    ['vmbr0,trunks=10;20-30,rate=12.5,link-down=off', 'virtio,bridge=vmbr0,trunks=10;20-30,rate=12.5,link_down=0'],
  ]
  for (const [text, native] of desired) it(`${text} is ${native}`, () => expect(value(text)).to.equal(native))

  it('parses the NIC options of containers', () => {
    expect(value('name=eth0,bridge=vmbr0,ip=192.0.2.53/24,gateway=192.0.2.1,ip6=auto', 'lxc')).to.equal(
      'name=eth0,bridge=vmbr0,ip=192.0.2.53/24,gw=192.0.2.1,ip6=auto',
    )
    expect(refusal('vmbr0,model=virtio', 'lxc').message).to.contain('unknown option "model"')
  })

  const refused: readonly (readonly [string, 'lxc' | 'qemu', RegExp])[] = [
    ['', 'qemu', /empty value/],
    ['vmbr0,vlan=0', 'qemu', /invalid value "0"/],
    ['vmbr0,vlan=4095', 'qemu', /invalid value "4095"/],
    ['vmbr0,mac=nonsense', 'qemu', /invalid value "nonsense"/],
    ['vmbr0,vlan=2,tag=3', 'qemu', /duplicate option/],
    ['vmbr0,ip=192.0.2.5', 'lxc', /invalid value "192.0.2.5"/],
    ['vmbr0,ip=192.0.2.256/24', 'lxc', /invalid value/],
    ['vmbr0,ip=dhcp,gw=192.0.2.1', 'lxc', /gateway \(gw\) needs a static address/],
  ]
  for (const [text, type, message] of refused) {
    it(`refuses "${text}"`, () => expect(refusal(text, type).message).to.match(message))
  }

  it("an invalid NIC lists the valid options in the user's terms", () => {
    const failed = expectErr(parseNetSpec('vmbr0,vlan=5000', 'qemu'))
    expect(failed.message).to.contain('invalid value "5000" for "vlan"')
    expect(failed.hint).to.equal('Use a number from 1 to 4094')
    expect(expectErr(parseNetSpec('vmbr0,mac=01:00:5E:00:00:01', 'qemu')).hint).to.contain('must be even')
  })
})
