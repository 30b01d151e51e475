import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('names of guests', () => {
  const homelab = useHomelab({cluster: {holdUpdates: true}})

  const rename = (vmid: number, name: string) => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const {config} = guests.get(String(vmid))!
    guests.update(String(vmid), {config: {...config, [config['hostname'] === undefined ? 'name' : 'hostname']: name}})
    homelab.cluster.simulator.sendUpdates()
  }

  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET')

  it('refuses a number that is the VMID of one guest and the name of another', async () => {
    rename(103, '101')
    const result = await homelab.json('vm delete 101 --yes', {exitCode: 6})
    expect(result.error.code).to.equal('ambiguous-name')
    expect(result.error.details.candidates.map(({vmid}: {vmid: number}) => vmid)).to.have.members([101, 103])
    expect(result.error.hint).to.contain('vmid=101 (VM').and.to.contain('vmid=103 (VM "101"')
    expect(writes()).to.deep.equal([])
    expect((await homelab.json('vm show vmid=101')).vmid).to.equal(101)
    expect((await homelab.json('vm show 103')).vmid).to.equal(103)
    expect((await homelab.json('vm clone 101 copy', {exitCode: 6})).error.code).to.equal('ambiguous-name')
    rename(202, '100')
    expect((await homelab.json('lxc delete 100 --yes', {exitCode: 6})).error.code).to.equal('ambiguous-name')
  })

  it('-o name prints a reference that selects the same guest', async () => {
    rename(103, '101')
    rename(101, 'db')
    rename(202, 'db')
    const {stdout} = await homelab.run('vm list -l "vmid~^10[0-3]$" -o name')
    const words = stdout.trim().split('\n')
    expect(words).to.include.members(['100', 'vmid=101', '103'])
    for (const [index, word] of words.entries()) {
      expect((await homelab.json(`vm show ${word}`)).vmid).to.equal(100 + index)
    }
  })

  for (const [way, line] of [
    ['vm create', 'vm create NAME --empty --storage nas'],
    ['vm create from a template', 'vm create NAME ubuntu-22.04'],
    ['lxc create', 'lxc create NAME debian-12 --storage nas'],
    ['vm clone', 'vm clone git NAME'],
    ['vm rename', 'vm rename scratch NAME'],
    ['lxc rename', 'lxc rename playground NAME'],
    ['vm config set', 'vm config set scratch name=NAME'],
    ['lxc config set', 'lxc config set playground hostname=NAME'],
  ] as const) {
    it(`${way}: refuses a name that exists or looks like a VMID, unless duplicates are allowed`, async () => {
      const named = (name: string) => line.replace('NAME', name)
      for (const name of ['db', '12345']) {
        for (const flags of ['', '--dry-run']) {
          const result = await homelab.json(`${named(name)} ${flags}`, {exitCode: 6})
          expect(result.error.code).to.equal('already-exists')
          expect(result.error.hint).to.contain('--allow-duplicate')
        }
      }

      expect(writes()).to.deep.equal([])
      const result = await homelab.json(`${named('db')} --allow-duplicate`)
      expect(result.changed).to.equal(true)
      expect(result.warnings[0]).to.contain('another guest is already named "db" (VMID 100)')
    })
  }

  it('refuses to give several guests one name', async () => {
    const result = await homelab.json('vm config set -l name=scratch -l name=git name=twin', {exitCode: 6})
    expect(result.error.details).to.deep.include({field: 'name', value: 'twin'})
    expect(writes()).to.deep.equal([])
  })

  it('a file that is applied twice creates one guest', async () => {
    for (const [noun, source] of [
      ['vm', 'empty: true'],
      ['lxc', 'template: debian-12'],
    ] as const) {
      const file = homelab.folder.write(`${noun}.yaml`, `name: once-${noun}\nstorage: nas\n${source}\n`)
      const first = await homelab.json(`${noun} create -f ${file} --if-not-exists`)
      expect(first.changed).to.equal(true)
      expect((await homelab.json(`${noun} create -f ${file}`, {exitCode: 6})).error.code).to.equal('already-exists')
      const {vmid, node} = first
      const again = await homelab.json(`${noun} create -f ${file} --if-not-exists`)
      expect(again).to.deep.equal({
        vmid,
        node,
        name: `once-${noun}`,
        status: 'stopped',
        changed: false,
        type: noun === 'vm' ? 'qemu' : 'lxc',
      })
      expect(await homelab.json(`${noun} list -l name=once-${noun}`)).to.have.length(1)
    }
  })

  it('--if-not-exists keeps an existing clone, but does not accept a guest of the other type', async () => {
    expect(await homelab.json('vm clone git db --if-not-exists')).to.include({vmid: 100, changed: false})
    await homelab.json('vm create playground --empty --if-not-exists', {exitCode: 6})
  })

  it('refuses a static address that another guest has, and skips the check without one', async () => {
    const ip = '192.0.2.77/24'
    await homelab.json(`lxc create one debian-12 --storage nas --ip ${ip}`)
    const clash = 'vm create two ubuntu-22.04 --ip 192.0.2.77/25 --gateway 192.0.2.1'
    const result = await homelab.json(clash, {exitCode: 6})
    expect(result.error.message).to.contain('one (container').and.to.contain('192.0.2.77')
    await homelab.json(`${clash} --allow-duplicate`)
    const before = homelab.cluster.requests.length
    await homelab.json('lxc create three debian-12 --storage nas --ip dhcp --dry-run')
    expect(homelab.cluster.requests.slice(before).filter(({path}) => path.endsWith('/config'))).to.deep.equal([])
  })
})
