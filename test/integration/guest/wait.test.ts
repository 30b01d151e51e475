import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const QUICK = '--poll-interval 5ms'

for (const pveVersion of RELEASES) {
  describe(`wait on Proxmox VE ${pveVersion}`, () => {
    const homelab = useHomelab({cluster: {pveVersion}})

    const guests = () => homelab.cluster.simulator.world.store.of('guests')

    /** Calls back at the n-th question about a guest's state, before it is answered. */
    const atQuestion = (vmid: number, n: number, change: () => void) => {
      let requested = 0
      homelab.cluster.intercept = ({path}) => {
        if (path.includes(`/${vmid}/status/current`) && ++requested === n) change()
        return undefined
      }
    }

    const start = (node: string, type: string, vmid: number) => {
      const {router, world} = homelab.cluster.simulator
      const path = `/nodes/${node}/${type}/${vmid}/status/start`
      void router.handle(world, {method: 'POST', path, params: {}, user: 'root@pam', via: node})
    }

    it('wait returns at once if the condition holds', async () => {
      const result = await homelab.json('vm wait db --for running --for agent --for ip4')
      expect(result).to.include({vmid: 100, name: 'db', status: 'running', node: 'pve1'})
      expect(result.conditions).to.deep.equal([
        {condition: 'running', met: true, lastSeen: 'running'},
        {condition: 'agent', met: true, lastSeen: 'it answers'},
        {condition: 'ip4', met: true, lastSeen: '10.0.0.101'},
      ])
    })

    it('wait continues until someone starts the VM', async () => {
      const {cluster} = homelab
      atQuestion(103, 3, () => start('pve2', 'qemu', 103))
      const result = await homelab.json(`vm wait scratch --for running --for agent ${QUICK}`)
      expect(result.conditions.every(({met}: {met: boolean}) => met)).to.equal(true)
      const questions = cluster.requests.filter(({path}) => path.includes('/103/status/current'))
      expect(questions.length).to.be.at.least(4)
      // The guest agent of a stopped VM must not be queried.
      const inside = cluster.requests.findIndex(({path}) => path.includes('/103/agent/'))
      expect(cluster.requests.slice(0, inside).filter((request) => questions.includes(request)).length).to.be.at.least(
        3,
      )
    })

    it('waits for the address of a container that starts', async () => {
      atQuestion(202, 2, () => start('pve3', 'lxc', 202))
      const result = await homelab.json(`lxc wait playground --for ip4 ${QUICK}`)
      expect(result.conditions[0].lastSeen).to.match(/^192\.0\.2\.\d+$/)
    })

    it('a timeout names the unmet condition, and exits with 124', async () => {
      const line = `vm wait scratch --for running --for lock-free --timeout 60ms ${QUICK}`
      const result = await homelab.json(line, {exitCode: 124})
      expect(result.error.code).to.equal('timeout')
      expect(result.error.message).to.contain('running (last seen: stopped)').and.not.to.contain('lock-free')
      expect(result.error.details.conditions).to.deep.equal([
        {condition: 'running', met: false, lastSeen: 'stopped'},
        {condition: 'lock-free', met: true, lastSeen: 'not locked'},
      ])
    })

    it('waits for a lock to be released', async () => {
      const {config} = guests().get(100)!
      guests().update(100, {config: {...config, lock: 'backup'}})
      atQuestion(100, 2, () => guests().update(100, {config}))
      await homelab.json(`vm wait db --for lock-free ${QUICK}`)
    })

    it('wait exits with 10 once the guest is deleted', async () => {
      atQuestion(103, 2, () => guests().delete(103))
      const result = await homelab.json(`vm wait scratch --for running ${QUICK}`, {exitCode: 10})
      expect(result.error.code).to.equal('check-failed')
      expect(result.error.details.reason).to.equal('deleted')
      await homelab.json('vm wait scratch --for running', {exitCode: 5})
    })

    it('waiting for a missing agent exits with 10 at once', async () => {
      guests().update(100, {config: {...guests().get(100)!.config, agent: '0'}})
      const result = await homelab.json('vm wait db --for agent', {exitCode: 10})
      expect(result.error.message).to.contain('not enabled')
    })

    it('wait continues after a broken connection and after a migration', async () => {
      let requested = 0
      homelab.cluster.intercept = ({path}) => {
        if (!path.includes('/101/status/current')) return undefined

        requested += 1
        if (requested === 4) guests().update(101, {node: 'pve1'})
        if (requested === 6) guests().update(101, {run: undefined})
        return requested === 2 || requested === 3 ? {drop: 'before'} : undefined
      }

      const result = await homelab.json(`vm wait git --for stopped ${QUICK}`)
      expect(result).to.include({node: 'pve1', status: 'stopped'})
    })

    it('asks cloud-init through the agent', async () => {
      const says = (text: string) => {
        const {behaviour} = guests().get(100)!
        guests().update(100, {
          behaviour: {...behaviour, agent: {exec: {'cloud-init status --long': {'out-data': text}}}},
        })
      }

      says('status: running\n')
      atQuestion(100, 3, () => says('status: done\nextended_status: done\n'))
      await homelab.json(`vm wait db --for cloud-init ${QUICK}`)
      says("status: error\nerrors:\n\t- ('runcmd', RuntimeError('failed'))\n")
      const result = await homelab.json(`vm wait db --for cloud-init ${QUICK}`, {exitCode: 10})
      expect(result.error.message).to.contain("('runcmd', RuntimeError('failed'))")
    })

    it('waiting for cloud-init succeeds if cloud-init is not installed', async () => {
      const result = await homelab.json(`vm wait db --for cloud-init ${QUICK}`, {exitCode: 10})
      expect(result.error.message).to.contain('cloud-init is not installed in the guest')
    })

    it('waits for a new VM of a cloud image until it is set up', async () => {
      await homelab.json(`vm create web ubuntu-22.04 ${QUICK}`)
      const line = `vm start web --wait-for cloud-init --wait-for ip4 ${QUICK}`
      const result = await homelab.json(line)
      expect(result.conditions[0]).to.deep.equal({condition: 'cloud-init', met: true, lastSeen: 'done'})
    })

    it('conditions that containers lack exit with 8 before any request to them', async () => {
      const result = await homelab.json('lxc wait dns --for cloud-init', {exitCode: 8})
      expect(result.error.code).to.equal('not-supported')
      expect(homelab.cluster.requests.some(({path}) => path.includes('/lxc/200'))).to.equal(false)
    })

    it('wait accepts any of several conditions', async () => {
      const line = 'vm wait scratch --any --for running --for stopped'
      const result = await homelab.json(line)
      expect(result.conditions.map(({met}: {met: boolean}) => met)).to.deep.equal([false, true])
    })

    it('waits for several guests at once, and reports each result', async () => {
      const line = `vm wait scratch db git --for running --timeout 60ms ${QUICK}`
      const result = await homelab.json(line, {exitCode: 9})
      expect(result.summary).to.deep.equal({ok: 2, failed: 1})
      expect(result.results[0]).to.deep.include({target: 'scratch', ok: false})
      expect(result.results[0].error.exitCode).to.equal(124)
      expect(result.results[1]).to.include({target: 'db', ok: true, status: 'running'})
      await homelab.json('vm wait -l status=running --for agent')
    })

    it('Ctrl-C names the unmet condition, and exits with 130', async () => {
      for (const names of ['scratch', 'scratch db']) {
        const running = homelab.start(`vm wait ${names} --for running --json ${QUICK}`)
        atQuestion(103, 2, () => running.signal('SIGINT'))
        const {exitCode, stdout} = await running
        expect(exitCode, names).to.equal(130)
        expect(stdout).to.contain('still missing: running (last seen: stopped)')
      }
    })

    it('starts and then waits', async () => {
      const line = `vm start scratch --wait-for agent --wait-for ip4 ${QUICK}`
      const result = await homelab.json(line)
      expect(result).to.include({status: 'running', changed: true})
      expect(result.conditions.map(({condition}: {condition: string}) => condition)).to.deep.equal(['agent', 'ip4'])
      const container = await homelab.json(`lxc start playground --wait-for ip4 ${QUICK}`)
      expect(container.conditions[0].met).to.equal(true)
    })

    it('starts no guest if the condition can never hold', async () => {
      guests().update(103, {config: {...guests().get(103)!.config, agent: '0'}})
      const result = await homelab.json('vm start scratch --wait-for agent', {exitCode: 10})
      expect(result.error.message).to.contain('nothing was started')
      await homelab.json('lxc start playground --wait-for agent', {exitCode: 8})
      await homelab.json('vm start scratch --wait-for running --no-wait', {exitCode: 2})
      expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
    })

    it('reports a started VM that stops again', async () => {
      guests().update(103, {behaviour: {shutdownSeconds: 1}})
      atQuestion(103, 4, () => guests().update(103, {run: undefined}))
      const result = await homelab.json(`vm start scratch --wait-for agent ${QUICK}`, {exitCode: 10})
      expect(result.error.message).to.match(/^started, but .*it has stopped again/)
    })
  })
}

describe('wait for an address', () => {
  const homelab = useHomelab()
  let server: http.Server
  let statuses: number[]

  beforeEach(async () => {
    server = http.createServer((_, response) => {
      response.writeHead(statuses.length > 1 ? statuses.shift()! : statuses[0]!, {connection: 'close'})
      response.end()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  })

  afterEach(async () => {
    await new Promise((resolve) => server.close(resolve))
  })

  it('polls a URL from this machine until it succeeds', async () => {
    statuses = [503, 503, 200]
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/health`
    const done = await homelab.json(`vm wait db --for ${url} ${QUICK}`)
    expect(done.conditions).to.deep.equal([{condition: url, met: true, lastSeen: `${url} answers 200`}])
    statuses = [500]
    const late = await homelab.run(`vm wait db --for ${url} --timeout 40ms ${QUICK}`, {exitCode: 124})
    expect(late.stderr).to.contain(`(last seen: ${url} answers 500)`)
  })

  it("asks the simulator instead of connecting to a simulated guest's address", async () => {
    const conditions = '--for tcp:22 --for http:8080/health --for https://db.lan/'
    const done = await homelab.json(`vm wait db ${conditions} --timeout 5s ${QUICK}`)
    expect(done.conditions.map(({lastSeen}: {lastSeen: string}) => lastSeen)).to.deep.equal([
      '10.0.0.101:22 accepts connections',
      'http://10.0.0.101:8080/health answers 200',
      'https://db.lan/ answers 200',
    ])
    const elsewhere = `--for tcp:22 --cidr 198.51.100.0/24 --timeout 40ms ${QUICK}`
    const missed = await homelab.run(`vm wait db ${elsewhere}`, {exitCode: 124})
    expect(missed.stderr).to.contain('it has no address')
  })

  it('refuses a URL outside the simulator: exit 8', async () => {
    const url = 'http://198.51.100.7/'
    const refused = await homelab.run(`vm wait db --for ${url} --timeout 5s ${QUICK}`, {exitCode: 8})
    expect(refused.stderr).to.contain('the simulator cannot connect to 198.51.100.7')
  })
})
