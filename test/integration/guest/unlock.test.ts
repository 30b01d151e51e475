import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('unlocking a guest', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(201, {config: {...config(201), lock: 'backup'}})
  })

  afterEach(() => cluster.stop())

  const {config, done, refused} = stepsOn(() => cluster)

  it('unlocking is refused while the running tasks are unknown', async () => {
    cluster.intercept = ({path}) => (path.endsWith('/tasks') ? {drop: 'before'} : undefined)
    expect((await refused(3, 'lxc', 'unlock', 'proxy', '--yes')).message).to.contain('tasks')
  })

  it('an open console does not hide a stale lock', async () => {
    await cluster.simulator.faults.add({kind: 'task-hang', type: 'vncproxy'})
    const {upid} = await done('api', 'post', '/nodes/pve2/lxc/201/termproxy')
    expect((await refused(8, 'lxc', 'unlock', 'proxy', '--yes')).hint).to.contain('pct unlock 201')
    expect(JSON.stringify(await done('task', 'list', '--running'))).to.contain(upid)
  })

  it('never says that no task runs when other tasks are not visible', async () => {
    expect((await refused(8, 'lxc', 'unlock', 'proxy', '--yes')).message).to.contain('No task is running')
    const acl = cluster.simulator.world.store.of('acl')
    const [key, entry] = [...acl.entries()][0]!
    acl.put(key, {...entry, roleid: 'PVEVMAdmin'})
    const error = await refused(8, 'lxc', 'unlock', 'proxy', '--yes')
    expect(error.message).to.contain('other tasks are not visible')
  })
})
