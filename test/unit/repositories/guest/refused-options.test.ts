import {expect} from 'chai'
import {Secret} from '../../../../src/domain/text/secret.js'
import {refusedOptions} from '../../../../src/repositories/guest/refused-options.js'

describe('options that Proxmox VE would refuse', () => {
  const reasons = async (options: Record<string, Secret | boolean | number | string>, release = '9.1') =>
    (await refusedOptions({type: 'qemu', existing: false, options, release})).map(({option, reason}) => [
      option,
      reason,
    ])

  it('all invalid options are named at once, in one line', async () => {
    expect(
      await reasons({cores: 'two', acpi: 'maybe', net0: 'virtio,bridge=vmbr0,tag=5000', bios: 'efi', onboot: true}),
    ).to.deep.equal([
      ['cores', 'must be a whole number'],
      ['acpi', 'must be yes or no'],
      ['net0', 'net0.tag: value must have a maximum value of 4094'],
      ['bios', 'must be one of seabios, ovmf'],
    ])
  })

  it('valid options depend on the release, and a newer release is checked with the newest schema', async () => {
    expect(await reasons({ciupgrade: true}, '7.4')).to.deep.equal([['ciupgrade', 'unknown to Proxmox VE 7.4']])
    expect(await reasons({ciupgrade: true}, '8.0')).to.deep.equal([])
    expect(await reasons({future: 1}, '9.9')).to.deep.equal([['future', 'unknown to this version of homelab']])
  })

  it('custom CPU models are validated by the server', async () => {
    expect(await reasons({cpu: 'custom-mine'})).to.deep.equal([])
  })

  it('an invalid option never shows a secret', async () => {
    const options = {password: new Secret('abc'), ostemplate: 'local:vztmpl/a.tar.zst'}
    const refused = await refusedOptions({type: 'lxc', existing: false, options, release: '9.1'})
    expect(refused).to.deep.equal([
      {option: 'password', value: '**********', reason: 'value must be at least 5 characters long'},
    ])
  })
})
