import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const keyOf = (name: string): string => `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${name[0]!.repeat(43)} ${name}`

describe('what a guest inherits from its template', () => {
  const homelab = useHomelab()
  const keyFile = (name: string): string => homelab.folder.write(`${name}.pub`, `${keyOf(name)}\n`)
  const keysOf = async (guest: string) =>
    (await homelab.json(`vm cloudinit show ${guest}`)).values.sshkeys.trim().split('\n')
  const tagsOf = async (guest: string) => (await homelab.json(`vm show ${guest}`)).tags

  beforeEach(async () => {
    await homelab.run(`vm cloudinit set ubuntu-22.04 --ssh-key ${keyFile('runner')}`)
    await homelab.run('vm tag set ubuntu-22.04 base')
  })

  it('vm create adds keys and tags to those of the template, and finds no difference when repeated', async () => {
    const create = `vm create web ubuntu-22.04 --tag web --ssh-key ${keyFile('owner')} --ssh-key ${keyFile('runner')}`
    await homelab.run(create)
    expect(await keysOf('web')).to.deep.equal([keyOf('runner'), keyOf('owner')])
    expect(await tagsOf('web')).to.have.members(['base', 'web'])
    expect((await homelab.run(`${create} --if-not-exists`)).stderr).not.to.match(/tags|sshkeys/)
  })

  it('apply gives a new VM exactly the keys and tags of its file', async () => {
    const text = `kind: vm\nname: web\ntemplate: ubuntu-22.04\ntags: [web]\ncloudInit: {sshKeys: ['${keyOf('owner')}']}`
    const file = homelab.folder.write('web.yaml', text)
    await homelab.run(`apply -f ${file} --yes`)
    expect(await keysOf('web')).to.deep.equal([keyOf('owner')])
    expect(await tagsOf('web')).to.deep.equal(['web'])
  })
})
