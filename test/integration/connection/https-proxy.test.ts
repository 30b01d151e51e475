import dns from 'node:dns'
import {expect} from 'chai'
import sinon from 'sinon'
import {connectProxy, type ConnectProxy} from '../../helpers/network/connect-proxy.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const ENDPOINT = 'https://pve.example.com:8006'

describe('a server that only HTTPS_PROXY reaches', () => {
  let cluster: TestCluster
  let proxy: ConnectProxy

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'home'})
    proxy = await connectProxy(Number(new URL(cluster.simulator.url).port))
    sinon.stub(dns, 'lookup').callThrough().withArgs('pve.example.com').yields(new Error('ENOTFOUND'))
  })

  afterEach(async () => {
    sinon.restore()
    proxy.close()
    await cluster.stop()
  })

  it('logins, requests, uploads and consoles go through the proxy', async () => {
    const env = {HOMELAB_ENDPOINTS: ENDPOINT, https_proxy: proxy.address, no_proxy: 'other.example.com'}
    const {fingerprint} = cluster.simulator
    for (const line of [
      `auth login ${ENDPOINT} --user root@pam --secret-stdin --create-token --fingerprint ${fingerprint}`,
      'proxmox vm create demo --empty --memory 512 --start',
      'proxmox iso upload - --name tiny.iso --size 18 --storage local',
      'proxmox vm screenshot demo',
    ]) {
      const {exitCode, stderr} = await cluster.run(line.split(' '), {env, stdin: 'demo-root-password'})
      expect(exitCode, `${line}: ${stderr}`).to.equal(0)
    }

    expect(new Set(proxy.targets)).to.deep.equal(new Set(['pve.example.com:8006']))
  })
})
