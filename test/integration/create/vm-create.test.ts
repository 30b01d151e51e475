import {expect} from 'chai'
import {planGuests} from '../../../src/services/create/create.js'
import {VMS} from '../../../src/services/create/vm.js'
import {setOptions} from '../../../src/simulator/guest/guests.js'
import {vmRequest} from '../../helpers/guests/vm-request.js'
import {startCluster, type TestCluster, pveFor} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

describe('vm create on a cluster', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const create = (...argv: string[]) => cluster.run(['proxmox', 'vm', 'create', ...argv, '--json'])

  it('clones a template by name, and explains the choice of node', async () => {
    const {json, exitCode, stderr} = await create('web', 'ubuntu-22.04', '--verbose')
    expect(exitCode).to.equal(0)
    const vm = json()
    expect(vm).to.include({name: 'web', type: 'qemu', status: 'stopped'})
    expect(vm.vmid).to.be.at.least(100)
    expect(vm.task).to.include({outcome: 'ok', exitStatus: 'OK'})
    expect(vm.placement.node).to.equal(vm.node)
    expect(vm.placement.reason).to.match(/^most free memory among \d eligible nodes$/)
    expect(vm.source).to.deep.equal({kind: 'template', name: 'ubuntu-22.04', vmid: 9000, node: 'pve1'})
    expect(stderr).to.contain(`on ${vm.node}: most free memory`)
    const listed = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name=web', '--json'])).json()
    expect(listed).to.have.length(1)
    expect(listed[0]).to.include({vmid: vm.vmid, node: vm.node})
  })

  it('asks each node once whether the name is free, before it clones', async () => {
    await create('web', 'ubuntu-22.04')
    const before = cluster.requests.findIndex(({method}) => method === 'POST')
    const [all, ...others] = cluster.requests.slice(0, before + 1).map(({method, path}) => `${method} ${path}`)
    expect(all).to.equal('GET /cluster/resources')
    expect(others.splice(0, 6)).to.have.members(
      ['pve1', 'pve2', 'pve3'].flatMap((node) => [`GET /nodes/${node}/qemu`, `GET /nodes/${node}/lxc`]),
    )
    // These show which VMIDs still have backups or a backup job.
    expect(others.splice(3, 5)).to.have.members([
      ...['pve1', 'pve2', 'pve3'].map((node) => `GET /nodes/${node}/storage/local/content`),
      'GET /nodes/pve1/storage/nas/content',
      'GET /cluster/backup',
    ])
    expect(others).to.deep.equal([
      'GET /nodes/pve1/qemu/9000/config',
      'GET /nodes/pve2/network',
      'GET /nodes/pve2/storage',
      'GET /cluster/nextid',
      // The history checks that the new VMID does not exist yet.
      'GET /version',
      'GET /cluster/resources',
      'GET /access/permissions',
      'POST /nodes/pve1/qemu/9000/clone',
    ])
  })

  it('starts a clone only on a node that can run its template', async () => {
    const {world} = cluster.simulator
    const networks = world.store.of('network')
    networks.put('pve1/vmbr7', {...networks.get('pve1/vmbr0')!, iface: 'vmbr7'})
    const template = world.store.of('guests').get('9000')!
    const config = {...template.config, net0: 'virtio=BC:24:11:00:90:00,bridge=vmbr7'}
    world.store.of('guests').update('9000', {config})
    const planned = await create('web', 'ubuntu-22.04', '--start', '--dry-run')
    expect(planned.json().placement.node).to.equal('pve1')
    const refused = await create('web', 'ubuntu-22.04', '--start', '--node', 'pve2')
    expect(refused.exitCode).to.equal(8)
    expect(refused.json().error.message).to.contain('no bridge vmbr7')
    expect((await create('web', 'ubuntu-22.04', '--start')).json()).to.include({node: 'pve1', status: 'running'})
    world.store.of('guests').update('9000', {config: template.config})
  })

  it('refuses a pool that does not exist before anything is made, in a dry run too', async () => {
    for (const more of [[], ['--dry-run']]) {
      const {exitCode, json} = await create('web', 'ubuntu-22.04', '--pool', 'lba', ...more)
      expect(exitCode).to.equal(5)
      expect(json().error.message).to.contain('lba')
    }

    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('applies the configuration, disk, tags, pool and start after the clone', async () => {
    const {json, exitCode} = await create(
      ...['sql', 'debian-12', '--node', 'pve3', '--cores', '4', '--memory', '3GiB', '--disk-size', '20GiB'],
      ...['--tag', 'prod', '--tag', 'sql', '--description', 'the database', '--start'],
    )
    expect(exitCode).to.equal(0)
    const vm = json()
    expect(vm).to.include({node: 'pve3', status: 'running'})
    expect(vm.placement.reason).to.equal('requested with --node')
    expect(vm.source.vmid).to.equal(9002)
    expect(vm.steps.map(({step}: {step: string}) => step)).to.deep.equal(['configure', 'resize', 'start'])
    const shown = (await cluster.run(['proxmox', 'vm', 'show', 'sql', '--json'])).json()
    expect(shown.config).to.include({cores: 4, memory: 3072, tags: 'prod;sql'})
    expect(shown.config.description).to.equal('the database')
    expect(JSON.stringify(shown.config)).to.contain('size=20G')
  })

  it('creates a linked clone on the node of its template', async () => {
    const {json, exitCode} = await create('thin', 'ubuntu-22.04', '--linked')
    expect(exitCode).to.equal(0)
    const {config} = (await cluster.run(['proxmox', 'vm', 'show', String(json().vmid), '--json'])).json()
    expect(JSON.stringify(config)).to.contain('9000/base-9000-disk-0.qcow2/')
  })

  it('sends nothing but GET requests for a dry run', async () => {
    const {json, exitCode} = await create('web', 'debian-12', '--dry-run', '--start')
    expect(exitCode).to.equal(0)
    expect(json()).to.include({dryRun: true, name: 'web'})
    expect(json().steps.at(-1)).to.equal('start')
    expect(cluster.requests.every(({method}) => method === 'GET')).to.equal(true)
    const after = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name=web', '--json'])).json()
    expect(after).to.deep.equal([])
  })

  it('only begins the clone with --no-wait', async () => {
    const {stdout, exitCode} = await cluster.run(['proxmox', 'vm', 'create', 'web', 'ubuntu-22.04', '--no-wait'])
    expect(exitCode).to.equal(0)
    expect(stdout).to.match(/^UPID:pve1:[^\n]*:qmclone:9000:[^\n]*\n$/)
    const waited = await cluster.run(['proxmox', 'task', 'wait', stdout.trim(), '--json'])
    expect(waited.json()).to.include({outcome: 'ok'})
  })

  it('refuses --no-wait if further steps must follow', async () => {
    const {json, exitCode} = await create('web', 'ubuntu-22.04', '--no-wait', '--start')
    expect(exitCode).to.equal(2)
    expect(json().error.message).to.contain('start')
    expect(cluster.requests.some(({method}) => method === 'POST')).to.equal(false)
  })

  it('picks another VMID if someone takes the suggested one', async () => {
    let rivals = 0
    cluster.intercept = ({method, path}) => {
      // A rival who is always a little quicker, three times.
      if (method === 'POST' && path.endsWith('/clone') && rivals < 3) {
        rivals++
        return {answer: {status: 500, reason: 'unable to create VM 104: config file already exists', body: ''}} as never
      }

      return undefined
    }

    const {json, exitCode} = await create('web', 'ubuntu-22.04')
    expect(exitCode).to.equal(0)
    expect(rivals).to.equal(3)
    expect(json().name).to.equal('web')
  })

  it('25 concurrent commands each get a VMID, although one task in ten does not start', async () => {
    await cluster.simulator.faults.add({kind: 'worker-fail', every: 10})
    const done = await Promise.all(Array.from({length: 25}, (_, i) => rival(i)))
    expect(new Set(done).size).to.equal(25)
    const listed = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name~^rival', '--json'])).json()
    expect(listed.map(({vmid}: {vmid: number}) => vmid).sort()).to.deep.equal([...done].sort())
    expect(listed.filter(({lock}: {lock?: string}) => lock !== undefined)).to.deep.equal([])
  })

  it('one command creates 25 VMs, although one task in ten does not start', async () => {
    await cluster.simulator.faults.add({kind: 'worker-fail', every: 10})
    const {exitCode, json} = await create('worker', 'ubuntu-22.04', '--count', '25', '--start')
    expect(exitCode, JSON.stringify(json())).to.equal(0)
    expect(cluster.simulator.faults.list()[0]!.hits).to.be.at.least(5)
    const made = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name~^worker', '--json'])).json()
    expect(made).to.have.length(25)
  })

  it('picks another VMID if the creation task does not start', async () => {
    await cluster.simulator.faults.add({kind: 'worker-fail', type: 'qmcreate'})
    const {exitCode, json, stderr} = await create('blank', '--empty', '--storage', 'nas', '--node', 'pve1')
    expect(exitCode, JSON.stringify(json())).to.equal(0)
    expect(stderr).to.match(
      /^warning: An empty, locked guest is left at VMID (\d+)\. .* on node pve1: qm unlock \1\. Then delete it: homelab proxmox vm delete \1$/m,
    )
    await cluster.simulator.faults.add({kind: 'worker-fail', type: 'qmcreate'})
    const refused = await create('other', '--empty', '--storage', 'nas', '--node', 'pve1', '--vmid', '150')
    expect(refused.exitCode).to.equal(6)
    expect(refused.json().error.message).to.equal(
      'Cannot create other (VM 150): got no worker upid - start worker failed',
    )
    expect(refused.json().error.hint).to.contain(
      'on node pve1: qm unlock 150. Then delete it: homelab proxmox vm delete 150',
    )

    setOptions(cluster.simulator.world, 150, {lock: undefined})
    expect((await cluster.run(['proxmox', 'vm', 'delete', '150', '--yes'])).exitCode).to.equal(0)
  })

  /** The services of one process among many: in one process, output could not be told apart. */
  async function rival(i: number): Promise<number> {
    const pve = pveFor(cluster)
    const request = vmRequest({name: `rival${i}`, source: {kind: 'template', template: 'ubuntu-22.04', linked: false}})
    const created = await planGuests(pve, VMS, [{request}]).andThen(([plan]) =>
      plan!.apply({deadline: Date.now() + 50_000}),
    )
    return expectOk(created).vmid
  }

  it('adopts its task when the answer to the clone is lost', async () => {
    let cut = false
    cluster.intercept = ({method, path}) => {
      if (cut || method !== 'POST' || !path.endsWith('/clone')) return undefined

      cut = true
      return {drop: 'after'}
    }

    const {json, exitCode} = await create('web', 'ubuntu-22.04')
    expect(exitCode).to.equal(0)
    const listed = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name=web', '--json'])).json()
    expect(listed.map(({vmid}: {vmid: number}) => vmid)).to.deep.equal([json().vmid])
  })

  it('sends the clone again when it was lost before the server acted', async () => {
    let cut = false
    cluster.intercept = ({method, path}) => {
      if (cut || method !== 'POST' || !path.endsWith('/clone')) return undefined

      cut = true
      return {drop: 'before'}
    }

    const {exitCode} = await create('web', 'ubuntu-22.04')
    expect(exitCode).to.equal(0)
    const listed = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name=web', '--json'])).json()
    expect(listed).to.have.length(1)
  })

  it('reports or removes the VM if a later step fails', async () => {
    cluster.intercept = ({method, path}) =>
      method === 'POST' && path.endsWith('/status/start')
        ? ({answer: {status: 500, reason: 'start failed: no more memory', body: ''}} as never)
        : undefined
    const left = await create('web', 'ubuntu-22.04', '--start')
    expect(left.exitCode).to.equal(1)
    const {error} = left.json()
    expect(error.message).to.contain('exists on').and.to.contain('"start"')
    expect(error.hint).to.contain(`homelab proxmox vm delete ${error.details.vmid}`)

    const removed = await create('web2', 'ubuntu-22.04', '--start', '--rm-on-failure')
    expect(removed.exitCode).to.equal(11)
    const listed = (await cluster.run(['proxmox', 'vm', 'list', '-l', 'name~^web', '--json'])).json()
    expect(listed.map(({name}: {name: string}) => name)).to.deep.equal(['web'])
  })

  const refusals: [string, string[], number, string][] = [
    ['an unknown template', ['web', 'ubuntu-22.4'], 5, 'not-found'],
    ['a VM that is no template', ['web', 'db'], 5, 'not-found'],
    ['a VMID that is taken', ['web', 'ubuntu-22.04', '--vmid', '100'], 6, 'vmid-conflict'],
    ['an unknown node', ['web', 'ubuntu-22.04', '--node', 'pve9'], 5, 'not-found'],
    ['a name that Proxmox VE would refuse', ['my_web', 'ubuntu-22.04'], 2, 'usage'],
    ['more memory than any node has', ['web', 'ubuntu-22.04', '--memory', '900GiB', '--start'], 8, 'no-capacity'],
    ['too little memory', ['web', 'ubuntu-22.04', '--memory', '4'], 2, 'usage'],
    ['a disk smaller than that of the template', ['web', 'ubuntu-22.04', '--disk-size', '1GiB'], 2, 'usage'],
    ['an unknown storage', ['web', 'ubuntu-22.04', '--storage', 'nope'], 5, 'not-found'],
  ]
  for (const [what, argv, code, kind] of refusals) {
    it(`refuses ${what} with exit ${code}, before anything is changed`, async () => {
      const {json, exitCode} = await create(...argv)
      expect(exitCode).to.equal(code)
      expect(json().error).to.include({code: kind, exitCode: code})
      expect(json().error.message).to.be.a('string').and.not.equal('')
      expect(cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
      const plain = await cluster.run(['proxmox', 'vm', 'create', ...argv])
      expect(plain.exitCode).to.equal(code)
      expect(plain.stdout).to.equal('')
      expect(plain.stderr).to.match(/^error: /m)
    })
  }

  it('uses only the requested node, and refuses an offline one', async () => {
    await cluster.simulator.powerOff('pve2')
    const named = await create('web', 'ubuntu-22.04', '--node', 'pve2')
    expect(named.exitCode).to.equal(8)
    expect(named.json().error.message).to.contain('pve2').and.to.contain('offline')
    const auto = await create('web', 'ubuntu-22.04')
    expect(auto.exitCode).to.equal(0)
    expect(auto.json().placement.rejected).to.deep.include({node: 'pve2', reason: 'offline'})
  })
})
