import {expect} from 'chai'
import {type Cluster, openCluster, type Params} from '../../../helpers/proxmox/cluster-world.js'

/** What happens to a running VM that goes back to a snapshot, as it was seen on a real server. */
const CASES = [
  {snapshot: {vmstate: 1}, rollback: {}, status: 'running', agent: '200 {"result":{}}'},
  {snapshot: {}, rollback: {}, status: 'stopped', agent: '500 VM 100 is not running'},
  {snapshot: {}, rollback: {start: 1}, status: 'running', agent: '500 QEMU guest agent is not running'},
] as const

describe('going back to a snapshot of a simulated VM that runs', () => {
  let cluster: Cluster
  beforeEach(async () => {
    cluster = openCluster()
    const vm = {vmid: 100, name: 'orig', tags: 'prod', memory: 64, agent: 1, scsi0: 'local:1,format=qcow2'}
    await cluster.make(['n1 qemu', vm])
    cluster.world.store.of('guests').update(100, {behaviour: {agent: {}}})
    await act('POST status/start')
    await cluster.world.clock.advance(20)
  })
  afterEach(() => cluster.close())

  const act = (request: string, params?: Params) =>
    cluster.outcome(request.replace(' ', ' /nodes/n1/qemu/100/'), params)

  for (const {snapshot, rollback, status, agent} of CASES) {
    it(`brings the configuration back and leaves it ${status}: ${JSON.stringify({...snapshot, ...rollback})}`, async () => {
      expect(await act('POST snapshot', {snapname: 'before', ...snapshot})).to.equal('task: OK')
      await act('PUT config', {name: 'changed', memory: 192, tags: 'later'})
      const {pid} = await cluster.call('GET /nodes/n1/qemu/100/status/current')
      expect(await act('POST snapshot/before/rollback', rollback)).to.equal('task: OK')
      // The start is a second task.
      await cluster.world.clock.advance(2)

      const current = await cluster.call('GET /nodes/n1/qemu/100/status/current')
      expect(current).to.include({name: 'orig', status})
      expect(current.pid).to.not.equal(pid)
      expect(await act('POST agent/ping')).to.equal(agent)
      expect(await cluster.call('GET /nodes/n1/qemu/100/config')).to.include({
        name: 'orig',
        memory: '64',
        tags: 'prod',
        parent: 'before',
      })
      const pending: {pending?: string}[] = await cluster.call('GET /nodes/n1/qemu/100/pending')
      expect(pending.filter((entry) => entry.pending !== undefined)).to.deep.equal([])
    })
  }
})
