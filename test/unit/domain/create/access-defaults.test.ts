import {expect} from 'chai'
import {cloneDefaults} from '../../../../src/domain/create/access-defaults.js'

const KEY = {file: '~/.ssh/id_rsa.pub', keys: ['ssh-rsa AAAA']}
const TEMPLATE = {ide2: 'ceph:vm-9000-cloudinit,media=cdrom', net0: 'virtio'}

describe('the access defaults of a clone', () => {
  for (const [settings, expected] of [
    [{ciuser: 'ops'}, ['ipconfig0', 'sshkeys']],
    [{cipassword: '***'}, ['ipconfig0', 'sshkeys']],
    [{sshkeys: 'other'}, ['ipconfig0']],
    [{ipconfig0: 'ip6=auto'}, ['sshkeys']],
    [{cicustom: 'user=local:snippets/a'}, ['ipconfig0']],
    [{cicustom: 'network=local:snippets/a'}, ['sshkeys']],
    [{ide2: 'none,media=cdrom'}, []],
  ] as const) {
    it(`a clone with ${JSON.stringify(settings)} gets the defaults [${expected.join(', ')}]`, () => {
      expect(Object.keys(cloneDefaults(KEY, {...TEMPLATE, ...settings}, {}).options)).to.deep.equal(expected)
      expect(Object.keys(cloneDefaults(KEY, TEMPLATE, settings).options)).to.deep.equal(expected)
    })
  }

  it('a missing default key causes a warning, unless the clone has a password', () => {
    expect(cloneDefaults('missing', TEMPLATE, {}).warnings[0]).to.match(/^no login is set/)
    expect(cloneDefaults('missing', TEMPLATE, {cipassword: '***'}).warnings).to.deep.equal([])
  })

  it('options that an inherited cicustom replaces cause a warning', () => {
    const warningsWith = (kind: string) =>
      cloneDefaults(KEY, {...TEMPLATE, cicustom: `${kind}=local:snippets/a`}, {ciuser: 'ops', ipconfig0: 'ip=dhcp'})
        .warnings
    expect(warningsWith('user')[0]).to.match(/^ciuser will have no effect/)
    expect(warningsWith('network')[0]).to.match(/^ipconfig0 will have no effect/)
    expect(warningsWith('vendor')).to.deep.equal([])
  })
})
