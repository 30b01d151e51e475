import {expect} from 'chai'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import {useHomelab} from '../../helpers/fixture.js'
import {keepState} from '../../helpers/proxmox/needed-privileges.js'

const GIB = 2 ** 30
const BROKEN = {status: 500, reason: 'broken on purpose', body: ''}
const SPREAD = 'vm create k3s base --count 3 --start'
const NODES = ['pve1', 'pve2', 'pve3']

describe('creating guests from a template on local storage', () => {
  const homelab = useHomelab({
    cluster: 'manual',
    shared: true,
    defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '10ms'}}),
  })
  let reset: () => void

  const guests = () =>
    [...homelab.cluster.simulator.world.store.of('guests').values()].filter(({config}) => !config['template'])
  const nodes = () => guests().map(({node}) => node)

  before(async () => {
    const thin = {
      type: 'lvmthin',
      content: ['images', 'rootdir'],
      totalBytes: 500 * GIB,
      options: {thinpool: 'data', vgname: 'pve'},
    }
    const vm = {
      name: 'base',
      template: 1,
      ostype: 'l26',
      scsi0: 'thin:base-9000-disk-0,size=1G',
      ide2: 'thin:vm-9000-cloudinit,media=cdrom',
      net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0',
    }
    const container = {hostname: 'small', template: 1, rootfs: 'thin:base-9001-disk-0,size=1G'}
    await homelab.startCluster({
      pveVersion: '9.3',
      fixture: {
        ...demo,
        nodes: NODES.map((node) => ({node, memoryBytes: (node === 'pve2' ? 128 : 6) * GIB})),
        pools: [],
        volumes: [],
        backupJobs: [],
        storages: [
          {storage: 'local', type: 'dir', path: '/var/lib/vz', content: ['iso', 'import'], totalBytes: 90 * GIB},
          {...thin, storage: 'thin', nodes: ['pve1', 'pve2']},
          {...thin, storage: 'ssd', nodes: ['pve3']},
          {...thin, storage: 'tank', type: 'zfspool', options: {pool: 'tank'}, nodes: ['pve3']},
        ],
        guests: [
          {vmid: 9000, type: 'qemu', node: 'pve1', config: vm},
          {vmid: 9001, type: 'lxc', node: 'pve1', config: container},
        ],
      },
    })
    reset = keepState(homelab.cluster)
  })
  afterEach(() => {
    homelab.cluster.intercept = undefined
    reset()
  })

  it('ends with one running VM on each node, also after an interruption at any write', async function () {
    this.timeout(120_000)
    const line = `${SPREAD} --parallel 1`
    homelab.cluster.requests.length = 0
    await homelab.json(line)
    expect(nodes()).to.have.members(NODES)
    const writes = homelab.cluster.requests.filter(({method}) => method !== 'GET')
    for (const [index, {path}] of writes.entries()) {
      reset()
      let seen = 0
      // The server carries out this write, and then nothing arrives, as if the command had been killed.
      homelab.cluster.intercept = ({method}) => {
        if (seen > index) return {answer: BROKEN}
        return method !== 'GET' && seen++ === index ? {replace: BROKEN} : undefined
      }

      expect((await homelab.run(`${line} --json`, {exitCode: 'any'})).exitCode, path).not.to.equal(0)
      homelab.cluster.intercept = undefined
      await homelab.json(`${line} --if-not-exists`)
      expect(nodes(), path).to.have.members(NODES)
      expect(
        guests().filter((guest) => guest.run),
        path,
      ).to.have.length(3)
      expect(JSON.stringify(guests().map(({config}) => config)), path).not.to.contain('unfinished')
    }
  })

  it('spreads the clones of a container template', async () => {
    await homelab.json('lxc create app small --count 3 --start --parallel 1')
    expect(nodes()).to.have.members(NODES)
  })

  it('spreads the clones of a template that it has just built', async () => {
    await homelab.json('vm create k3s debian-12 --count 3 --start')
    expect(nodes()).to.have.members(NODES)
  })

  it('uploads the seed image to the final node', async () => {
    homelab.cluster.requests.length = 0
    await homelab.json('vm create web base --node pve3 --user-data -', {stdin: '#cloud-config\ntimezone: UTC\n'})
    expect(homelab.cluster.requests.find(({path}) => path.endsWith('/upload'))?.path).to.contain('/pve3/')
    expect(guests()[0]?.config['ide2']).to.match(/^ssd:.*cloudinit/)
  })

  it('previews the migration, and the storage on the final node', async () => {
    const line = 'vm create web base --node pve3 --disk 2GiB'
    expect((await homelab.run(`${line} --dry-run --json`)).stdout)
      .to.contain('migrate from pve1 to pve3')
      .and.contain('go to ssd')
    expect((await homelab.run(`${line} --print-native --json`)).stdout).to.match(
      /qm clone.*qm migrate 100 pve3 --targetstorage ssd.*ssd:2/s,
    )
    expect((await homelab.json(`${line} --storage tank`, {exitCode: 8})).error.message).to.contain(
      'can migrate to tank',
    )
    expect(nodes()).to.deep.equal([])
  })

  it('does not migrate single VMs, linked clones or finished VMs', async () => {
    for (const rest of ['k3s base --count 2 --linked', 'k3s-3 base', 'k3s-3 base --node pve2 --if-not-exists']) {
      await homelab.json(`vm create ${rest}`)
    }

    expect(nodes()).to.deep.equal(['pve1', 'pve1', 'pve1'])
  })

  it("keeps clones on the template's node if the login may only migrate other guests", async () => {
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {'/vms/9000': {'VM.Migrate': 1}}})}
    homelab.cluster.intercept = ({path}) => (path.endsWith('/access/permissions') ? {answer} : undefined)
    expect((await homelab.run(`${SPREAD} --json`)).stderr).to.match(/all guests are placed on pve1.*VM.Migrate/)
    expect((await homelab.json('vm create web base --node pve2', {exitCode: 8})).error.message).to.contain('VM.Migrate')
    expect(nodes()).to.deep.equal(['pve1', 'pve1', 'pve1'])
  })

  it('includes VM.Migrate in the role only if a clone may be migrated', async () => {
    const role = async (flags: string) => (await homelab.run(`auth role 'vm create ${flags}' --json`)).stdout
    for (const flags of ['--count 3', '--node pve2']) expect(await role(flags)).to.contain('VM.Migrate')

    for (const flags of ['--count 3 --linked', '--node auto']) expect(await role(flags)).not.to.contain('VM.Migrate')
  })

  it('removes a failed clone from either node with --rm-on-failure', async () => {
    const problems = {
      status: 200,
      reason: 'OK',
      body: JSON.stringify({data: {status: 'stopped', exitstatus: 'migration problems'}}),
    }
    for (const [node, request, answer] of [
      ['pve1', /migrate$/, BROKEN],
      ['pve2', /qmigrate.*status$/, problems],
      ['pve2', /start$/, BROKEN],
    ] as const) {
      homelab.cluster.intercept = ({path}) => (request.test(path) && nodes().includes(node) ? {answer} : undefined)
      const result = await homelab.json('vm create web base --node pve2 --start --rm-on-failure', {exitCode: 11})
      expect(result.error.message).to.contain('was removed')
      expect(nodes()).to.deep.equal([])
    }
  })

  it('a clone that needs a migration says how to avoid it', async () => {
    const output = async (node: string) => (await homelab.run(`vm create on-${node} base --node ${node}`)).output

    expect(await output('pve2')).to.contain('template build --nodes all')
    expect(await output('pve1')).not.to.contain('template build')
  })
})
