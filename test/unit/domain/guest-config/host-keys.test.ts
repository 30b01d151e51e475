import {expect} from 'chai'
import {withOrigin} from '../../../../src/domain/guest-config/origin.js'
import {instanceOf, parseHostKey} from '../../../../src/domain/guest-config/host-keys.js'

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'B'.repeat(43)}`

describe('host keys of guests', () => {
  it('only the type and value of a host key are kept', () => {
    for (const rest of ['', '\r\n', ' root@web\n', ' \u001B[2J', `\n@cert-authority * ${KEY}`])
      expect(parseHostKey(KEY + rest)).to.equal(KEY)
  })

  it('anything but a plain public key is not a host key', () => {
    for (const text of [
      '',
      `* ${KEY}`,
      `@cert-authority * ${KEY}`,
      `${KEY}$(id)`,
      KEY.slice(0, 40),
      KEY + 'A'.repeat(5000),
    ])
      expect(parseHostKey(text), text).to.equal(undefined)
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
