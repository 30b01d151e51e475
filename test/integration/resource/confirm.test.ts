import net from 'node:net'
import {expect} from 'chai'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder} from '../../helpers/resources/resources.js'

const OPTIONS = '/cluster/firewall/options'
const FIREWALL = `kind: firewall
name: cluster
enabled: true
aliases: {office: 192.0.2.0/24}
rules: [{direction: in, action: ACCEPT, source: office}]
---
kind: vm
name: db
firewall: {rules: [{direction: in, action: ACCEPT, source: office}]}
`
const NETWORK = 'kind: interface\nnode: pve1\nname: vmbr0\nmtu: 1400\n---\nkind: group\nname: family\n'

describe('confirm-or-revert in apply and undo', () => {
  let cluster: TestCluster
  let folder: ResourceFolder
  let onPause: () => Promise<unknown>

  beforeEach(async () => {
    cluster = await startCluster()
    folder = new ResourceFolder(cluster)
    onPause = async () => {}
  })
  afterEach(async () => {
    folder.remove()
    await cluster.stop()
  })

  /** Runs a command at a terminal, without real pauses. */
  function atTerminal(argv: readonly string[], answers: string[], env = {}) {
    const sleep = async (milliseconds: number) => {
      await onPause()
      await cluster.simulator.advance(milliseconds / 1000)
    }

    return answer(cluster, ['proxmox', ...argv], {configDir: folder.configDir, env, runtime: {sleep}}, answers)
  }

  function apply(text: string, answers: string[], env = {}) {
    return atTerminal(['apply', '-f', folder.write('all.yaml', text).path], answers, env)
  }

  const expectNoFirewall = async () => {
    for (const argv of [['firewall'], ['vm', 'db']]) {
      expect((await folder.run(['export', ...argv])).stdout).not.to.match(/kind: firewall|firewall:\n/)
    }
  }

  it('reverts all firewalls of an apply that is not confirmed', async () => {
    const {exitCode, stderr} = await apply(FIREWALL, ['y', 'n'])
    expect(stderr).to.contain('the change was undone: it was not confirmed')
    expect(exitCode).to.equal(11)
    await expectNoFirewall()
  })

  it('keeps a confirmed network change, and reverts its undo if nobody answers', async () => {
    expect((await apply(NETWORK, ['y', 'y'])).exitCode).to.equal(0)
    expect((await atTerminal(['undo'], ['y', '…'])).exitCode).to.equal(11)
    expect((await folder.diff()).stdout).to.contain('No differences')
  })

  it('asks only once about changes that cannot block access', async () => {
    const {exitCode, stderr} = await apply(FIREWALL.replace('enabled: true', ''), ['y'])
    expect(stderr).not.to.contain('still work')
    expect(exitCode).to.equal(0)
  })

  it('reverts the earlier requests of an apply that fails halfway', async () => {
    await cluster.simulator.faults.add({kind: 'fail', method: 'PUT', path: OPTIONS, times: 1})
    expect((await apply(FIREWALL, ['y'])).exitCode).to.equal(11)
    await expectNoFirewall()
  })

  it('reverts a request that arrives after the earlier ones were reverted', async () => {
    const {store} = cluster.simulator.world
    cluster.intercept = ({method, path}) => {
      if (method !== 'PUT' || path !== OPTIONS) return undefined

      cluster.intercept = undefined
      onPause = async () => {
        const firewall = store.of('firewall').get('cluster')
        if (firewall?.aliases?.length !== 0) return

        store.of('firewall').put('cluster', {...firewall, options: {enable: 1}})
        onPause = async () => {}
      }

      return {drop: 'before'}
    }

    expect((await apply(FIREWALL, ['y'])).exitCode).to.equal(11)
    expect(store.of('firewall').get('cluster')?.options).to.deep.equal({})
    await expectNoFirewall()
  })

  it('exits with 12 if the old settings cannot be restored', async () => {
    await cluster.simulator.faults.add({kind: 'fail', method: 'DELETE', times: 100})
    expect((await apply(FIREWALL, ['y', 'n'])).exitCode).to.equal(12)
  })

  it('reverts a firewall that blocks all new connections', async () => {
    const {hostname, port} = new URL(cluster.simulator.url)
    const isOn = () => cluster.simulator.world.store.of('firewall').get('cluster')?.options?.['enable'] === 1
    const sockets: net.Socket[] = []
    const proxy = net.createServer((socket) => {
      if (isOn()) return void socket.resetAndDestroy()

      const upstream = net.connect(Number(port), hostname)
      sockets.push(socket, upstream)
      socket
        .on('error', () => {})
        .pipe(upstream.on('error', () => {}))
        .pipe(socket)
    })
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
    const env = {HOMELAB_ENDPOINTS: `https://127.0.0.1:${(proxy.address() as net.AddressInfo).port}`}
    const {exitCode, stderr} = await apply(FIREWALL, ['y'], env)
    proxy.close()
    for (const socket of sockets) socket.destroy()

    expect(stderr).to.contain('the change was undone: it blocked this machine')
    expect(exitCode).to.equal(11)
    await expectNoFirewall()
  })
})
