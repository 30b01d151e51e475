import {expect} from 'chai'
import {openApiWorld} from '../../../helpers/proxmox/api-world.js'
import {type Cluster, openCluster, type Params} from '../../../helpers/proxmox/cluster-world.js'

const VM = 'qemu/100'
const CONTAINER = 'lxc/200'

describe('a simulated shutdown that the guest ignores', () => {
  let cluster: Cluster
  beforeEach(async () => {
    cluster = openCluster()
    await cluster.make(['n1 qemu', {vmid: 100, scsi0: 'local:1,format=qcow2'}], ['n1 lxc', {vmid: 200}])
    for (const guest of [VM, CONTAINER]) await cluster.outcome(`POST /nodes/n1/${guest}/status/start`)

    cluster.world.store.of('guests').update(200, {behaviour: {}})
  })
  afterEach(() => cluster.close())

  const act = (request: string, guest: string, params?: Params, user = 'root@pam!t1') => {
    const [method, path] = request.split(' ')
    return cluster.outcome(`${method} /nodes/n1/${guest}/${path}`, params, {user})
  }

  /** Begins it, as the web UI does; its UPID. */
  const shutdown = async (guest: string): Promise<string> => {
    const upid = await cluster.call(`POST /nodes/n1/${guest}/status/shutdown`, {timeout: 180})
    await cluster.world.clock.advance(1)
    return upid
  }

  it('a pending shutdown blocks other changes for ten seconds each', async () => {
    const CHANGES: readonly (readonly [guest: string, request: string, params: Params, outcome: string])[] = [
      [VM, 'PUT config', {name: 'a'}, '500 '],
      [VM, 'POST config', {name: 'a'}, '500 '],
      [VM, 'PUT cloudinit', {}, '500 '],
      [VM, 'POST snapshot', {snapname: 'now'}, 'task: '],
      [VM, 'PUT resize', {disk: 'scsi0', size: '+1G'}, 'task: '],
      [VM, 'POST status/shutdown', {timeout: 60}, 'task: '],
      [VM, 'POST status/stop', {}, 'task: '],
      [CONTAINER, 'PUT config', {hostname: 'a'}, '500 '],
      [CONTAINER, 'POST snapshot', {snapname: 'now'}, 'task: '],
      [CONTAINER, 'POST status/stop', {}, 'task: '],
    ]
    const files: Readonly<Record<string, string>> = {
      [VM]: '/var/lock/qemu-server/lock-100.conf',
      [CONTAINER]: '/run/lock/lxc/pve-config-200.lock',
    }
    await Promise.all([shutdown(VM), shutdown(CONTAINER)])
    for (const [guest, request, params, outcome] of CHANGES) {
      const began = cluster.world.clock.nowMs()
      const said = await act(request, guest, params)
      expect(said, request).to.equal(`${outcome}can't lock file '${files[guest]}' - got timeout`)
      expect((cluster.world.clock.nowMs() - began) / 1000, request).to.be.within(9.9, 10.3)
    }

    expect(await act('POST migrate', VM, {target: 'n2', online: 1, 'with-local-disks': 1})).to.equal(
      'task: migration aborted',
    )
    expect(cluster.log().join('\n')).to.include("can't lock file '/var/lock/qemu-server/lock-100.conf' - got timeout")
  })

  for (const [guest, kind] of [
    [VM, 'qmshutdown'],
    [CONTAINER, 'vzshutdown'],
  ] as const) {
    it(`an overruling stop ends a shutdown: ${kind}`, async () => {
      const waiting = await shutdown(guest)
      expect(await act('POST status/stop', guest, {'overrule-shutdown': 1})).to.equal('task: OK')
      expect(cluster.log()).to.include(`overruled ${kind} tasks: ${waiting}`)
      expect(cluster.world.tasks.get(waiting)?.status).to.equal('received interrupt')
      expect((await cluster.call(`GET /nodes/n1/${guest}/status/current`)).status).to.equal('stopped')
    })
  }

  it('a shutdown continues if the overruling user may not stop its task', async () => {
    await cluster.outcome('POST /access/users', {userid: 'ops@pve'})
    await cluster.outcome('PUT /access/acl', {path: '/vms', users: 'ops@pve', roles: 'PVEVMAdmin'})
    const waiting = await shutdown(VM)
    expect(await act('POST status/stop', VM, {'overrule-shutdown': 1}, 'ops@pve')).to.match(/^task: can't lock file/)
    expect(cluster.world.tasks.get(waiting)?.status).to.equal(undefined)
    cluster.world.tasks.stop(waiting)
    await cluster.world.clock.advance(1)

    const own = await cluster.call(`POST /nodes/n1/${VM}/status/shutdown`, {timeout: 180}, {user: 'ops@pve!t'})
    await cluster.world.clock.advance(1)
    expect(await act('POST status/stop', VM, {'overrule-shutdown': 1}, 'ops@pve')).to.equal('task: OK')
    expect(cluster.world.tasks.get(own)?.status).to.equal('received interrupt')
  })

  it('a shutdown cannot be overruled under HA', async () => {
    for (const [sid, guest] of [
      ['vm:100', VM],
      ['ct:200', CONTAINER],
    ] as const) {
      await cluster.call('POST /cluster/ha/resources', {sid})
      expect(await act('POST status/stop', guest, {'overrule-shutdown': 1})).to.equal(
        '400 Parameter verification failed. | overrule-shutdown: Not applicable for HA resources.',
      )
    }
  })
})

it('starting a paused VM reports that it is running, and resume continues it', async () => {
  const api = openApiWorld('demo')
  const act = (action: string) => api.task('POST', `/nodes/pve1/qemu/100/status/${action}`)
  const state = async () => (await api.call('GET', '/nodes/pve1/qemu/100/status/current')).qmpstatus
  expect(await act('suspend')).to.equal('OK')
  expect(await act('start')).to.equal('VM 100 already running')
  expect(await state()).to.equal('paused')
  expect(await act('resume')).to.equal('OK')
  expect(await state()).to.equal('running')
  api.close()
})

it('Proxmox VE 7.4 does not know how to overrule a shutdown', async () => {
  const api = openApiWorld('recorded', {version: '7.4'})
  for (const guest of [VM, CONTAINER]) {
    expect(await api.failure('POST', `/nodes/pve1/${guest}/status/stop`, {'overrule-shutdown': 1})).to.match(
      /^400 .*overrule-shutdown property is not defined in schema/,
    )
  }

  api.close()
})
