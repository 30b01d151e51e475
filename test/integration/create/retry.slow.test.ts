import {expect} from 'chai'
import {CREATIONS, startCreationLab, type CreationLab} from '../../helpers/guests/creation-cases.js'
import type {SentRequest} from '../../helpers/proxmox/cluster.js'

const BROKEN = {status: 500, reason: 'broken on purpose', body: ''}
const isWrite = ({method}: SentRequest): boolean => method !== 'GET'
const isConfigure = ({method, path}: SentRequest): boolean => method !== 'GET' && path.endsWith('/config')

describe('retrying a creation with --if-not-exists', () => {
  let lab: CreationLab

  before(async () => {
    lab = await startCreationLab('9.2')
  })
  afterEach(() => {
    lab.cluster.intercept = undefined
    lab.reset()
  })
  after(() => lab.stop())

  const run = (line: string) => lab.run(`proxmox ${line}`)

  /** Guests, volumes and pools, without the values that are random or depend on the time. */
  function endState(): unknown {
    const {store} = lab.cluster.simulator.world
    const guests = [...store.of('guests').values()]
      .toSorted((a, b) => a.vmid - b.vmid)
      .map(({config, node, pending, run: running, vmid}) => ({
        vmid,
        node,
        config,
        pending,
        isRunning: Boolean(running),
      }))
    const volumes = [...store.of('volumes').values()].map(({volid}) => volid).toSorted()
    const pools = [...store.of('pools').values()]
    const text = JSON.stringify({guests, volumes, pools})
      .replaceAll(/(?:[\dA-F]{2}:){5}[\dA-F]{2}/g, 'MAC')
      .replaceAll(/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g, 'UUID')
      .replaceAll(/ctime=\d+|created [\d:.TZ-]+/g, 'TIME')
    return JSON.parse(text)
  }

  /** Runs a command whose configure step fails. */
  async function leaveUnfinished(line: string): Promise<void> {
    lab.cluster.intercept = (request) => (isConfigure(request) ? {answer: BROKEN} : undefined)
    const {exitCode, json} = await run(line)
    lab.cluster.intercept = undefined
    expect(exitCode).to.equal(1)
    expect(json().error.hint).to.contain('again with --if-not-exists')
  }

  for (const creation of CREATIONS) {
    it(`reaches the state of an undisturbed "${creation}" after a failure or kill at any write request`, async () => {
      const {cluster} = lab
      const line = `${creation} --if-not-exists --poll-interval 10ms`
      cluster.requests.length = 0
      const undisturbed = await run(line)
      expect(undisturbed.exitCode, undisturbed.stdout).to.equal(0)
      const writes = cluster.requests.filter(isWrite)
      const expected = endState()
      expect(JSON.stringify(expected)).not.to.contain('unfinished')
      cluster.requests.length = 0
      const repeated = await run(line)
      expect(repeated.stdout)
        .to.contain('"changed"')
        .and.not.to.match(/"changed": ?true|differences/)
      expect(cluster.requests.filter(isWrite)).to.deep.equal([])

      for (const [index, {method, path}] of writes.entries()) {
        for (const fault of [{answer: BROKEN}, {replace: BROKEN}]) {
          const title = `${'answer' in fault ? 'before' : 'after'} ${method} ${path}`
          lab.reset()
          let seen = 0
          // No later request arrives, as if the command had been killed.
          cluster.intercept = (request) => {
            if (seen > index) return {answer: BROKEN}
            return isWrite(request) && seen++ === index ? fault : undefined
          }

          expect((await run(line)).exitCode, title).not.to.equal(0)
          cluster.intercept = undefined
          const retried = await run(line)
          expect(retried.exitCode, `${title}: ${retried.stdout}`).to.equal(0)
          expect(retried.stdout, title).not.to.contain('differences')
          expect(endState(), title).to.deep.equal(expected)
        }
      }
    })
  }

  it('completes a VM after any of its tasks has failed', async () => {
    const line = 'vm create -f clone.yaml --if-not-exists --poll-interval 10ms'
    await run(line)
    const expected = endState()
    for (const type of ['qmclone', 'qmconfig', 'resize', 'qmstart']) {
      lab.reset()
      await lab.cluster.simulator.faults.add({kind: 'task-fail', type})
      expect((await run(line)).exitCode, type).not.to.equal(0)
      expect((await run(line)).exitCode, type).to.equal(0)
      expect(endState(), type).to.deep.equal(expected)
    }
  })

  for (const line of ['vm create -f clone.yaml', 'lxc create -f container.yaml']) {
    it(`adds no disk twice if the reply to the configure step of "${line}" is lost`, async () => {
      await run(line)
      const expected = endState()
      lab.reset()
      lab.cluster.intercept = (request) => {
        if (!isConfigure(request)) return undefined

        lab.cluster.intercept = undefined
        return {drop: 'after'}
      }

      expect((await run(line)).exitCode).to.equal(0)
      expect(endState()).to.deep.equal(expected)
    })
  }

  it('waits for the task of a killed command that is still creating the guest', async () => {
    await lab.cluster.simulator.faults.add({kind: 'task-hang', type: 'vzclone'})
    await run('lxc clone playground web --no-wait')
    const {exitCode, json} = await run('lxc clone playground web --if-not-exists --timeout 1s')
    expect(exitCode).to.equal(124)
    expect(json().error.message).to.contain('being created')
  })

  it('reports a completed guest as resumed, and changes nothing with --dry-run', async () => {
    await leaveUnfinished('vm create -f cores.yaml')
    const before = endState()
    const preview = await run('vm create -f cores.yaml --if-not-exists --dry-run')
    expect(preview.json()).to.include({dryRun: true, changed: true, resumed: true})
    expect(endState()).to.deep.equal(before)
    const retried = (await run('vm create -f cores.yaml --if-not-exists')).json()
    expect(retried).to.include({changed: true, resumed: true, status: 'stopped'})
    expect(retried.steps[0].step).to.equal('configure')
  })

  it('says in the conflict error how to finish an unfinished guest, also after its notes were changed', async () => {
    await leaveUnfinished('vm create -f cores.yaml --vmid 500')
    await run('vm config set web description=Mine')
    for (const line of [
      'vm create -f cores.yaml',
      'vm create -f cores.yaml --vmid 500',
      'vm clone ubuntu-22.04 web',
      'vm clone ubuntu-22.04 web --if-not-exists',
    ]) {
      const {error} = (await run(line)).json()
      expect([error.exitCode, error.details.reason], line).to.deep.equal([6, 'unfinished'])
      expect(error.hint, line).to.contain('again with --if-not-exists')
    }

    await run('vm create -f cores.yaml --if-not-exists')
    expect((await run('vm show web')).json().config).to.include({cores: 4, description: 'Mine'})
    expect((await run('vm create -f cores.yaml')).json().error.hint).to.contain('--allow-duplicate')
  })

  it('refuses to finish a guest from another source, and does not pass the mark on to a clone', async () => {
    await leaveUnfinished('vm create -f cores.yaml')
    for (const source of ['debian-12', '--empty']) {
      expect((await run(`vm create web ${source} --if-not-exists`)).exitCode, source).to.equal(6)
    }

    await run('vm clone web copy')
    expect((await run('vm clone web copy --if-not-exists')).json()).to.include({changed: false})
  })

  it('warns that an unfinished guest needs a restart if it was started by hand', async () => {
    await leaveUnfinished('vm create -f cores.yaml')
    await run('vm start web')
    const {json, stderr} = await run('vm create -f cores.yaml --if-not-exists --start')
    expect(json().status).to.equal('running')
    expect(stderr).to.contain('may need a restart')
  })

  it('succeeds with a warning if the login may do every step but not remove the mark', async () => {
    const forbidden = {status: 403, reason: 'Permission check failed (/vms/104, VM.Config.Options)', body: ''}
    lab.cluster.intercept = (request) => (isConfigure(request) ? {answer: forbidden} : undefined)
    const {exitCode, json} = await run('vm create web ubuntu-22.04 --start')
    expect(exitCode).to.equal(0)
    expect(json().warnings.at(-1)).to.contain('VM.Config.Options')
  })

  it('lists the differences of a finished guest, and leaves it unchanged', async () => {
    await run('vm create web ubuntu-22.04 --cores 2 --disk nas:5GiB --disk-size 20GiB --node pve1')
    const before = endState()
    const wanted = '--disk nas:5GiB --disk nas:5GiB --disk-size 40GiB --net vmbr0,vlan=9 --node pve2 --pool lab --tag a'
    const {exitCode, json, stderr} = await run(`vm create -f cores.yaml ${wanted} --if-not-exists`)
    expect([exitCode, json().changed]).to.deep.equal([0, false])
    expect(json().differences).to.deep.equal([
      {key: 'node', requested: 'pve2', actual: 'pve1'},
      {key: 'pool', requested: 'lab'},
      {key: 'diskSize', requested: '40G', actual: '20G'},
      {key: 'cores', requested: 4, actual: 2},
      {key: 'tags', requested: 'a'},
      {key: 'disk', requested: 'nas:5G'},
      {key: 'net', requested: 'bridge=vmbr0,tag=9,slot=net0'},
    ])
    expect(stderr).to.contain('cores is 2, not 4')
    expect(endState()).to.deep.equal(before)
  })

  for (const [line, key] of [
    ['vm create scratch ubuntu-22.04 --memory 3GiB --start', 'memory'],
    ['lxc create dns debian-12 --ip 192.0.2.99/24', 'net0'],
    ['vm clone ubuntu-22.04 db --description Other', 'description'],
  ] as const) {
    it(`warns that the guest of "${line}" differs in ${key}`, async () => {
      const {json, stderr} = await run(`${line} --if-not-exists`)
      expect(json().differences.map((difference: {key: string}) => difference.key)).to.deep.equal([key])
      expect(stderr).to.contain(`differs from the request: ${key} `)
    })
  }
})
