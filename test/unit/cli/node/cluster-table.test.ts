import {expect} from 'chai'
import {clusterStatusView} from '../../../../src/cli/node/cluster-table.js'
import {render} from '../../../../src/cli/output/render.js'
import type {ClusterHealth} from '../../../../src/services/cluster/health.js'
import {expectOk} from '../../../helpers/result.js'

const GIB = 2 ** 30
const node = (name: string, more = {}) => ({
  node: name,
  status: 'online',
  version: '9.1.4',
  loadAverage: [0.5, 0.25, 0],
  cpuUsage: 0.5,
  memoryUsedBytes: GIB,
  memoryBytes: 4 * GIB,
  uptimeSeconds: 90_000,
  storages: [],
  ...more,
})

async function lines(overview: object): Promise<string[]> {
  const text = await render(overview, clusterStatusView(overview as ClusterHealth), {format: 'table', header: true})
  return expectOk(text)
    .trimEnd()
    .split('\n')
    .map((line) => line.replaceAll(/ {2,}/g, '  ').trim())
}

describe('the cluster status table', () => {
  const heading = 'NODE  STATUS  VERSION  LOAD  CPU  MEMORY USED  MEMORY  UPTIME  STORAGE'

  it('the cluster status shows the nodes and the other cluster components', async () => {
    const storages = [
      {storage: 'nas', usedBytes: 1, totalBytes: 4},
      {storage: 'new', usedBytes: 0, totalBytes: 0},
    ]
    const device = {
      host: '192.0.2.9:5403',
      algorithm: 'Fifty-Fifty split',
      state: 'Connected',
      connected: true,
      votes: 1,
    }
    expect(
      await lines({
        name: 'lab',
        standalone: false,
        quorate: true,
        votes: {total: 3, online: 2, needed: 2},
        nodes: [node('a', {storages})],
        quorumDevice: device,
        ceph: 'HEALTH_OK',
        remarks: ['no backup'],
        ha: {master: 'a', services: [{}, {}]},
      }),
    ).to.deep.equal([
      ...['cluster lab: quorate, 2 of 3 votes (2 needed)', '', heading],
      ...['a  online  9.1.4  0.5 0.25 0  50%  1 GiB  4 GiB  1d 1h  nas 25%, new 0%', ''],
      'quorum device 192.0.2.9:5403: connected, 1 vote (Fifty-Fifty split)',
      ...['high availability: 2 guests, master a', 'Ceph: HEALTH_OK', '! no backup'],
    ])
  })

  it('the cluster status omits unknown values', async () => {
    const quorumDevice = {state: 'Connect failed', connected: false, votes: 2}
    const found = await lines({
      standalone: false,
      quorate: false,
      nodes: [],
      quorumDevice,
      ha: {services: []},
      remarks: [],
    })
    expect(found[0]).to.equal('cluster : NO QUORUM, changes are not possible')
    expect(found.slice(-2)).to.deep.equal([
      ...['quorum device: Connect failed, 2 votes', 'high availability: 0 guests, master none'],
    ])
    expect(await lines({standalone: true, quorate: true, nodes: [], remarks: []})).to.deep.equal([
      'single server, no cluster',
    ])
  })
})
