import {expect} from 'chai'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {useHomelab} from '../../helpers/fixture.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'

describe('what Proxmox VE would refuse when a guest is created', () => {
  const homelab = useHomelab({shared: true})

  beforeEach(() => {
    homelab.cluster.requests.length = 0
  })

  const onlyGets = () => homelab.cluster.requests.every(({method}) => method === 'GET')

  for (const [kind, source] of [
    ['a new VM', '--empty --storage local-lvm'],
    ['a clone', 'ubuntu-22.04'],
  ] as const) {
    it(`${kind}: starts only on a node with its cloud-init files`, async () => {
      const volid = `local:snippets/${kind === 'a clone' ? 'clone' : 'new'}.yml`
      const using = (file: string) => `vm create web ${source} --cicustom user=${file} --dry-run`
      const create = `${using(volid)} --start`
      const nowhere = await homelab.json(`${using('none:snippets/web.yml')} --start`, {exitCode: 8})
      expect(nowhere.error.message).to.contain('storage none not available')
      const missing = await homelab.json(create, {exitCode: 8})
      expect(missing.error.message).to.contain(`file ${volid} not found`)
      const stopped = await homelab.json(using(volid))
      expect(stopped.warnings.join()).to.contain(`file ${volid} not found`)
      const file = {volid, node: 'pve2', storage: 'local', content: 'snippets', format: 'snippet'}
      homelab.cluster.simulator.world.store
        .of('volumes')
        .put(volumeKey(file), {...file, size: 100, used: 100, ctime: 1})
      expect((await homelab.json(create)).node).to.equal('pve2')
      expect((await homelab.json(using(volid))).node).to.equal('pve2')
      const elsewhere = await homelab.json(`${create} --node pve1`, {exitCode: 8})
      expect(elsewhere.error.message).to.contain('pve1').and.to.contain(volid)
      expect(onlyGets()).to.equal(true)
    })
  }

  it('refuses a pool that does not exist', async () => {
    for (const line of [
      'vm create web --empty --storage local-lvm',
      'vm create web ubuntu-22.04',
      'lxc create web debian-12 --storage local-lvm',
      'vm clone git web',
    ]) {
      const result = await homelab.json(`${line} --pool nowhere`, {exitCode: 5})
      expect(result.error.message).to.contain('nowhere')
      expect(onlyGets()).to.equal(true)
    }
  })

  for (const [noun, flags, volume] of [
    ['vm', '--empty --disk', 'local-lvm:vm-100-disk-0'],
    ['vm', 'ubuntu-22.04 --disk', 'local-lvm:vm-100-disk-0'],
    ['lxc', 'debian-12 --storage local-lvm --mount', 'local-lvm:vm-200-disk-0,mp=/data'],
  ] as const) {
    it(`${noun} ${flags.split(' ')[0]}: never uses the disk of another guest`, async () => {
      const result = await homelab.json(`${noun} create web ${flags} ${volume} --node pve1`, {exitCode: 8})
      expect(result.error.message).to.contain(`belongs to guest ${noun === 'vm' ? 100 : 200}`)
      expect(onlyGets()).to.equal(true)
    })
  }
})

describe('what the schema rejects when a guest is created', () => {
  const homelab = useHomelab({cluster: {pveVersion: SCHEMA_RELEASE}, shared: true})

  const {refused} = stepsOn(() => homelab.cluster)

  for (const [argv, field, reason] of [
    [['vm', 'create', 'x', '--empty', '--storage', 'nas', '--set', 'hotplug=dsik'], '--set hotplug', "feature 'dsik'"],
    [
      ['vm', 'create', 'x', '--empty', '--storage', 'nas', '--set', 'keyboard=xx'],
      '--set keyboard',
      'one of de, de-ch',
    ],
    [['vm', 'create', 'x', 'ubuntu-22.04', '--set', 'cpuunits=900000'], '--set cpuunits', 'maximum value of'],
    [['vm', 'create', 'x', 'ubuntu-22.04', '--cpu', 'nonsense'], '--cpu', "'nonsense' is not defined"],
    [['vm', 'create', 'x', '--empty', '--storage', 'nas', '--vga', 'cga'], '--vga', 'one of cirrus'],
    [['lxc', 'create', 'x', 'debian-12', '--storage', 'nas', '--tag', 'a!b'], '--tag', 'a!b'],
    [
      ['lxc', 'create', 'x', 'debian-12', '--storage', 'nas', '--description', 'y'.repeat(8193)],
      '--description',
      '8192',
    ],
  ] as const) {
    it(`${argv.slice(0, 4).join(' ')} … ${argv.at(-1)!.slice(0, 20)}: refused before anything is sent`, async () => {
      for (const flags of [[], ['--dry-run']]) {
        const error = await refused(2, ...argv, ...flags)
        expect(error.message).to.contain(`invalid value for ${field}: `).and.to.contain(reason)
        expect(error.hint).to.contain(field)
      }
    })
  }

  it('refuses an option that does not exist, before anything is sent', async () => {
    const error = await refused(2, 'vm', 'create', 'web', '--empty', '--set', 'memroy=1')
    expect(error.message).to.contain('no key "memroy"')
    expect(error.hint).to.contain('memory')
  })
})
