import {PassThrough} from 'node:stream'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {runWatchdog, type Job, type WatchdogReply} from '../../../src/cli/entry/watchdog.js'
import {receiver} from '../../../src/cli/process/detached.js'
import {processRuntime} from '../../../src/cli/process/runtime.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('the watchdog of a firewall change', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  async function start(silenceMs: number) {
    const {connection} = pveFor(cluster)
    const recorded = [{kind: 'firewall', id: 'cluster', identity: {}, keys: ['enable'], settings: {enable: '0'}}]
    const session = await connection.session()
    connection.close()
    const job: Job = {session, recorded, isAtomic: true, title: '', logFile: '/dev/null/undo.log', silenceMs}
    const [orders, replies] = [new PassThrough(), new PassThrough()]
    void runWatchdog(orders, replies, {...processRuntime(), onSignal: () => () => {}})
    orders.write(`${JSON.stringify(job)}\n{"type":"made"}\n`)
    return {orders, receive: receiver(replies)<WatchdogReply>}
  }

  it('undoes the change if the command is suspended, even if the log cannot be written', async () => {
    const {receive} = await start(10)
    expect(await receive()).to.deep.equal({type: 'armed'})
    expect(await receive()).to.deep.equal({type: 'undone', reason: 'it was not confirmed'})
    expect(cluster.requests).to.deep.include({method: 'PUT', path: '/cluster/firewall/options'})
  })

  it('keeps its connection in use while it waits, because the firewall may block new ones', async () => {
    const {orders, receive} = await start(600_000)
    await receive()
    cluster.requests.length = 0
    while (cluster.requests.length === 0) await sleep(50)
    orders.write('{"type":"keep"}\n')
    expect(await receive()).to.deep.equal({type: 'kept'})
    expect(cluster.requests[0]).to.deep.equal({method: 'GET', path: '/version'})
  })
})
