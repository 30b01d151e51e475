import {expect} from 'chai'
import {seedIn} from '../../../src/simulator/storage/seed-image.js'
import {parseUserData} from '../../../src/simulator/system/cloud-init/user-data.js'
import {NewServer} from '../../helpers/proxmox/new-server.js'

describe('templates from the catalog', () => {
  let server: NewServer

  beforeEach(async () => {
    server = await NewServer.start()
  })

  afterEach(() => server.cluster.stop())

  function setDate(date: string): void {
    server.skippedMs = Date.parse(date) - Date.now()
  }

  it('every build and refresh warns once after the end of life', async () => {
    setDate('2027-06-15')
    expect((await server.run('template build fedora-44 --dry-run')).json()).not.to.have.property('warnings')
    setDate('2027-07-15')
    for (const line of [
      'vm create web fedora-44 --dry-run',
      'vm create web fedora-44',
      'template build fedora-44 --name other',
      'template refresh other',
      'template refresh other --older-than 1ms',
    ]) {
      const {exitCode, stderr, stdout} = await server.run(line)
      expect(exitCode, stderr).to.equal(0)
      expect(stderr.match(/end of life/g), line).to.have.length(1)
      if (line.startsWith('template')) expect(stdout.match(/end of life/g), line).to.have.length(1)
    }
  })

  it('a template from a removed image can be cloned, and only its own refresh fails', async () => {
    expect((await server.run('vm create web fedora-43')).json().error.message).to.contain('was removed')
    await server.run('template build fedora-44 --name fedora-43 --vmid 9000')
    await server.run('template build rocky-9 --vmid 9001')
    const config = server.config('fedora-43')
    const description = String(config['description']).replace('image=fedora-44', 'image=fedora-43')
    server.cluster.simulator.world.store.of('guests').update(9000, {config: {...config, description}})

    const [removed, other] = (await server.run('template refresh')).json().results
    expect(removed.error.message).to.contain('was removed from the catalog')
    expect(other.ok).to.equal(true)
    expect((await server.run('vm create web fedora-43')).exitCode).to.equal(0)
  })

  function setCpuFlags(node: string, flags: string): void {
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {cpuinfo: {flags}}})}
    server.cluster.intercept = ({path}) => (path === `/nodes/${node}/status` ? {answer} : undefined)
  }

  it("nothing is downloaded if the node's CPU is too old", async () => {
    setCpuFlags('pve1', 'pni popcnt sse4_1 sse4_2 ssse3')
    for (const line of ['template build rocky-10', 'vm create web alma-10', 'template build debian-13']) {
      expect((await server.run(line)).json().error.message, line).to.contain('does not support x86-64-v')
    }

    expect(server.writes()).to.deep.equal([])
  })

  it('a template and its clone avoid a node whose CPU is too old', async () => {
    await server.cluster.stop()
    server = await NewServer.start({fixture: 'demo'})
    const {node: bestNode} = (await server.run('vm create web rocky-10 --dry-run')).json()
    setCpuFlags(bestNode, 'pni popcnt sse4_1 sse4_2 ssse3 aes avx')
    const {exitCode, json, stderr} = await server.run('vm create web rocky-10')
    expect(exitCode, stderr).to.equal(0)
    expect(json().node).not.to.equal(bestNode)
  })

  it("a build continues if the login may not read the node's CPU flags", async () => {
    const answer = {status: 403, reason: 'Permission check failed (/nodes/pve1, Sys.Audit)', body: ''}
    server.cluster.intercept = ({path}) => (path === '/nodes/pve1/status' ? {answer} : undefined)
    expect((await server.run('template build rocky-10')).exitCode).to.equal(0)
  })

  it('every build prints its steps with the elapsed time, also without a terminal', async () => {
    const env = {HOMELAB_STEP_DELAY_MS: '0', HOMELAB_POLL_INTERVAL: '10ms'}
    for (const line of [
      'vm create web rocky-9',
      'template build alma-9',
      'template refresh rocky-9 --older-than 1ms',
    ]) {
      const {stderr} = await server.cluster.run(['proxmox', ...line.split(' ')], {env})
      expect(stderr, line).to.match(/^download .* elapsed\)$/m)
    }
  })

  it('only Ubuntu 26.04 gets the network fix, before the agent is installed', async () => {
    const firstScripts: (string | undefined)[] = []
    server.cluster.intercept = ({path}) => {
      if (!path.endsWith('/status/start')) return undefined

      const volumes = [...server.cluster.simulator.world.store.of('volumes').values()]
      const [userData = ''] = volumes.flatMap((volume) => seedIn(volume)?.['user-data'] ?? [])
      firstScripts.push(parseUserData(userData).scripts[0]?.text)
      return undefined
    }

    expect((await server.run('vm create web ubuntu-26.04')).exitCode).to.equal(0)
    await server.run('template build ubuntu-24.04')
    expect(firstScripts.map((script) => script?.includes('rd.systemd.mask'))).to.deep.equal([true, false])
  })
})
