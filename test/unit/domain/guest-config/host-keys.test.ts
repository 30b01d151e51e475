import {expect} from 'chai'
import {addressDoubt, instanceOf, parseHostKey} from '../../../../src/domain/guest-config/host-keys.js'
import {parseNics} from '../../../../src/domain/guest/address.js'
import {withOrigin} from '../../../../src/domain/guest/origin.js'

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'B'.repeat(43)}`

describe('host keys of guests', () => {
  it('only the type and value of a host key are kept', () => {
    for (const rest of ['', '\r\n', ' root@web\n', ' \u001B[2J', `\n@cert-authority * ${KEY}`]) {
      expect(parseHostKey(KEY + rest)).to.equal(KEY)
    }
  })

  const isDoubted = (address: string, ...ipconfigs: string[]) => {
    const entries = ipconfigs.flatMap((ipconfig, index) => [
      [`net${index}`, 'virtio=BC:24:11:00:00:01'],
      [`ipconfig${index}`, ipconfig],
    ])
    const nodes = ['pve.lan', '192.0.2.1', '2001:db8::1']
    return addressDoubt(address, parseNics('qemu', Object.fromEntries(entries)), nodes) !== undefined
  }

  it("a node's address is doubted in any spelling, even if it is configured", () => {
    expect(isDoubted('192.0.2.1', 'ip=dhcp')).to.equal(true)
    expect(isDoubted('192.0.2.1', 'ip=192.0.2.1/24')).to.equal(true)
    expect(isDoubted('2001:DB8:0::0001', 'ip=dhcp')).to.equal(true)
  })

  it('an address is doubted if it contradicts the static configuration', () => {
    expect(isDoubted('192.0.2.9', 'ip=192.0.2.5/24')).to.equal(true)
    expect(isDoubted('2001:db8::9', 'ip=192.0.2.5/24')).to.equal(true)
    expect(isDoubted('192.0.2.9', 'ip=192.0.2.5/24', 'ip=192.0.2.6/24')).to.equal(true)
    expect(isDoubted('192.0.2.9'), 'a guest without a NIC').to.equal(true)
  })

  it('a static address is not doubted, nor one that DHCP may have assigned', () => {
    expect(isDoubted('192.0.2.5', 'ip=192.0.2.5/24')).to.equal(false)
    expect(isDoubted('2001:db8::5', 'ip=192.0.2.5/24,ip6=2001:db8:0::5/64')).to.equal(false)
    expect(isDoubted('192.0.2.9', 'ip=dhcp,ip6=2001:db8::5/64')).to.equal(false)
    expect(isDoubted('192.0.2.9', 'ip=192.0.2.5/24', '')).to.equal(false)
  })

  it('anything but a plain public key is not a host key', () => {
    for (const text of [
      '',
      `* ${KEY}`,
      `@cert-authority * ${KEY}`,
      `${KEY}$(id)`,
      KEY.slice(0, 40),
      KEY + 'A'.repeat(5000),
    ]) {
      expect(parseHostKey(text), text).to.equal(undefined)
    }
  })

  it('a container that is recreated with its old MAC address is another instance', () => {
    const created = (createdMs: number) =>
      instanceOf(
        {type: 'lxc', vmid: 100},
        {net0: 'hwaddr=BC:24:11:00:00:01', description: withOrigin('', 100, {createdMs})},
      )
    expect(created(1)).to.not.deep.equal(created(2))
  })

  it('the instance of a VM from another tool follows its UUID, not its name', () => {
    const vm = (uuid: string, name: string) => instanceOf({type: 'qemu', vmid: 100}, {smbios1: `uuid=${uuid}`, name})
    expect(vm('a', 'web')).to.deep.equal(vm('a', 'db')).and.not.deep.equal(vm('b', 'web'))
  })
})
