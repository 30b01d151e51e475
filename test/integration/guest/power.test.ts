import {expect} from 'chai'
import {shellWord} from '../../../src/domain/text/shell-words.js'
import {useHomelab} from '../../helpers/fixture.js'

describe('power', () => {
  const homelab = useHomelab()

  for (const [noun, stopped, running] of [
    ['vm', 'scratch', 'db'],
    ['lxc', 'playground', 'dns'],
  ] as const) {
    it(`${noun}: starts and stops, and succeeds if the state is already reached`, async () => {
      const started = await homelab.json(`${noun} start ${stopped}`)
      expect(started).to.include({name: stopped, status: 'running', changed: true})
      expect(started.task.outcome).to.equal('ok')
      const again = await homelab.json(`${noun} start ${stopped}`)
      expect(again).to.include({status: 'running', changed: false})
      expect(again).not.to.have.property('task')
      expect(await homelab.json(`${noun} stop ${stopped}`)).to.include({status: 'stopped', changed: true})
      expect(await homelab.json(`${noun} stop ${stopped}`)).to.include({status: 'stopped', changed: false})
    })

    it(`${noun}: shuts down, reboots, and deletes`, async () => {
      expect(await homelab.json(`${noun} reboot ${running}`)).to.include({status: 'running', changed: true})
      expect(await homelab.json(`${noun} shutdown ${running}`)).to.include({status: 'stopped', changed: true})
      expect(await homelab.json(`${noun} delete ${running} --yes`)).to.include({status: 'deleted', changed: true})
      await homelab.json(`${noun} show ${running}`, {exitCode: 5})
    })

    it(`${noun}: deletes a running one only with --force`, async () => {
      const refused = await homelab.json(`${noun} delete ${running} --yes`, {exitCode: 6})
      expect(refused.error.hint).to.contain('--force')
      await homelab.json(`${noun} delete ${running} --yes --force`)
    })

    it(`${noun}: works on a selection, and reports each result`, async () => {
      const result = await homelab.json(`${noun} stop --all --yes`)
      expect(result.summary.failed).to.equal(0)
      expect(result.summary.ok).to.equal(result.results.length)
      const states = await homelab.json(`${noun} list -l template=false`)
      expect(new Set(states.map(({status}: {status: string}) => status))).to.deep.equal(new Set(['stopped']))
    })
  }

  for (const [noun, name, vmid] of [
    ['vm', 'db', 100],
    ['lxc', 'dns', 200],
  ] as const) {
    for (const [verb, flags] of [
      ['stop', ''],
      ['delete', ' --force --yes'],
    ]) {
      it(`${noun} ${verb}${flags}: ends a shutdown that the guest ignores`, async () => {
        homelab.cluster.simulator.world.store.of('guests').update(vmid, {behaviour: {}})
        const shutdown = await homelab.json(`${noun} shutdown ${name} --no-wait`)
        expect(await homelab.json(`${noun} ${verb} ${name}${flags}`)).to.include({changed: true})
        expect(homelab.cluster.simulator.world.tasks.get(shutdown.upid)?.status).to.equal('received interrupt')
      })
    }
  }

  it('names the shutdown task that blocks other operations', async () => {
    homelab.cluster.simulator.world.store.of('guests').update(100, {behaviour: {}})
    const {upid} = await homelab.json('vm shutdown db --no-wait')
    const result = await homelab.json('vm reboot db', {exitCode: 6})
    expect(result.error.message).to.equal('cannot reboot db (VM 100): a shutdown is still in progress')
    expect(result.error.hint).to.equal(`To end the shutdown: homelab proxmox task stop ${shellWord(upid)}`)
  })

  it('exits 9 when some of several failed, and names each', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(103, {config: {...guests.get(103)!.config, lock: 'backup'}})
    const result = await homelab.json('vm start scratch db', {exitCode: 9})
    expect(result.summary).to.deep.equal({ok: 1, failed: 1})
    expect(result.results[0]).to.deep.include({target: 'scratch', ok: false})
    expect(result.results[0].error.code).to.equal('locked')
    expect(result.results[1]).to.include({target: 'db', ok: true, changed: false})
  })

  it('asks before it stops a selection, and plans without changing anything', async () => {
    await homelab.json('vm stop -l status=running', {exitCode: 2})
    const planned = await homelab.json('vm stop -l status=running --dry-run')
    expect(planned.results.map(({name}: {name: string}) => name)).to.deep.equal(['db', 'git', 'ci'])
    expect(homelab.cluster.requests.some(({method}) => method !== 'GET')).to.equal(false)
  })

  it('a dry run reports guests that are already in the state, and has the same refusals', async () => {
    const {results} = await homelab.json('vm start db scratch --dry-run')
    expect(results[0]).to.include({dryRun: true, name: 'db', status: 'running', changed: false})
    expect(results[1]).to.include({dryRun: true, name: 'scratch', status: 'stopped', changed: true})
    const {stdout} = await homelab.run('vm start db scratch --dry-run')
    expect(stdout).to.equal('db (VM 100) on pve1 is already running\nwould start scratch (VM 103) on pve2 (stopped)\n')
    expect(await homelab.json('vm reboot db --dry-run')).to.include({changed: true})
    await homelab.json('vm start 9000 --dry-run', {exitCode: 8})
    expect(homelab.cluster.requests.every(({method}) => method === 'GET')).to.equal(true)
  })

  it('says that a selection is empty', async () => {
    const {stdout, stderr} = await homelab.run('vm stop -l tag=nobody --yes', {exitCode: 5})
    expect(stdout).to.equal('')
    expect(stderr).to.contain('no VM matches tag=nobody')
    const renamed = await homelab.run('vm tag rename nobody else', {exitCode: 5})
    expect(renamed.output).to.contain('no VM matches tag=nobody')
  })

  it('--no-wait lists the running tasks of several guests', async () => {
    const {stdout, stderr} = await homelab.run('vm stop db git scratch --no-wait')
    const [db = '', git = '', ...rest] = stdout.split('\n')
    expect([db, git].every((line) => line.startsWith('UPID:'))).to.equal(true)
    expect(rest).to.deep.equal([''])
    expect(stderr.split('\n')).to.deep.equal([
      `to wait for these tasks: homelab proxmox task wait ${shellWord(db)} ${shellWord(git)}`,
      'scratch (VM 103) on pve2 is already stopped',
      '2 started in the background, 0 stopped, 1 unchanged, 0 failed',
      '',
    ])
    const result = await homelab.json('vm start db git --no-wait')
    expect(result.summary).to.deep.equal({ok: 2, failed: 0})
  })

  it('rebooting a stopped guest prints the next step', async () => {
    const stopped = await homelab.json('lxc reboot playground', {exitCode: 6})
    expect(stopped.error.hint).to.equal('Start it first: homelab proxmox lxc start playground')
  })

  it('a dry run predicts the result for stopped guests', async () => {
    for (const line of [
      'vm reboot scratch',
      'vm reset scratch',
      'vm suspend scratch',
      'vm resume scratch',
      'lxc reboot playground',
    ]) {
      const planned = await homelab.json(`${line} --dry-run`, {exitCode: 6})
      const done = await homelab.json(line, {exitCode: 6})
      expect(planned.error, line).to.include({code: 'conflict', hint: done.error.hint})
    }

    const several = await homelab.json('vm reboot scratch db --dry-run', {exitCode: 9})
    expect(several.results[0].error).to.include({code: 'conflict'})
    expect(several.results[1]).to.include({name: 'db', changed: true})
    const {stdout} = await homelab.run('vm reboot scratch db --dry-run', {exitCode: 9})
    expect(stdout).to.equal(
      'would not reboot scratch (VM 103): Cannot reboot scratch (VM 103): it is not running\nwould reboot db (VM 100) on pve1 (running)\n',
    )
  })

  it('suspends a VM in memory and on disk, and resumes it', async () => {
    expect(await homelab.json('vm suspend db')).to.include({status: 'paused', changed: true})
    for (const flags of ['', '--dry-run']) {
      const {error} = await homelab.json(`vm start db ${flags}`, {exitCode: 6})
      expect(error.message).to.equal('cannot start db (VM 100): it is paused')
      expect(error.hint).to.equal('To resume it: homelab proxmox vm resume db')
    }

    homelab.cluster.simulator.sendUpdates()
    expect((await homelab.json('vm resume -l status=paused --yes')).results).to.have.length(1)
    expect(await homelab.json('vm resume db')).to.include({status: 'running', changed: false})
    expect(await homelab.json('vm reset db')).to.include({status: 'running', changed: true})
    expect(await homelab.json('vm suspend db --disk')).to.include({status: 'stopped', changed: true})
    expect(await homelab.json('vm start db')).to.include({status: 'running', changed: true})
  })
})

describe('power of several guests', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}})

  const startup = (vmid: number, value: string) => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(vmid, {config: {...guests.get(vmid)!.config, startup: value}})
  }

  const posts = () =>
    homelab.cluster.requests.flatMap(({method, path}) =>
      method === 'POST' ? [Number(/\/(\d+)\//.exec(path)![1])] : [],
    )

  it('stops by descending startup order, and starts by ascending order with the delays between', async () => {
    startup(100, 'order=1,up=1')
    startup(101, 'order=2')
    const plan = (await homelab.json('vm stop --all --dry-run --yes')).results
    expect(plan.map(({vmid, stage}: {vmid: number; stage: number}) => [stage, vmid])).to.deep.equal([
      ...[102, 103].map((vmid) => [1, vmid]),
      [2, 101],
      [3, 100],
    ])
    expect(posts()).to.deep.equal([])
    const order = await homelab.json('vm stop --all --yes')
    expect(posts()).to.deep.equal([102, 101, 100])
    // What was stopped already needs no request, and the results are in the order of the guests.
    expect(order.results.map(({vmid}: {vmid: number}) => vmid)).to.deep.equal([100, 101, 102, 103])

    homelab.cluster.requests.length = 0
    const times: number[] = []
    homelab.cluster.intercept = ({method}) => {
      if (method === 'POST') times.push(Date.now())
      return undefined
    }

    const {stderr} = await homelab.run('vm start --all --verbose --yes --json')
    expect(posts().slice(0, 2)).to.deep.equal([100, 101])
    expect(posts().slice(2).sort()).to.deep.equal([102, 103])
    expect(times[1]! - times[0]!).to.be.at.least(1000)
    expect(stderr)
      .to.contain('startup order 1: 1')
      .and.to.contain('waiting 1s')
      .and.to.contain('without a startup order: 2')
  })

  it('skips the delay of running guests, and reads no startup order with --no-order or for one guest', async () => {
    startup(100, 'order=1,up=600')
    expect((await homelab.json('vm start db scratch --yes')).summary).to.deep.equal({ok: 2, failed: 0})
    const configs = () => homelab.cluster.requests.filter(({path}) => path.endsWith('/config')).length
    // A start also reads each configuration afterwards, for the address.
    expect(configs()).to.equal(4)
    await homelab.json('vm stop db scratch --no-order --yes')
    expect(configs()).to.equal(4)
    await homelab.json('vm start db --yes')
    expect(configs()).to.equal(5)
  })

  it('begins no later group after a failure with --fail-fast', async () => {
    startup(100, 'order=1')
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(103, {config: {...guests.get(103)!.config, lock: 'backup'}})
    startup(103, 'order=0')
    await homelab.json('vm stop db --yes')
    const result = await homelab.json('vm start db scratch --fail-fast --yes', {exitCode: 9})
    expect(result.summary).to.deep.equal({ok: 0, failed: 1, skipped: 1})
  })

  it('prints what qm and pct would do instead, and does nothing', async () => {
    const {stdout} = await homelab.run('vm shutdown db git --grace 90s --force --print-native')
    expect(stdout).to.equal(
      '# on pve1\nqm shutdown 100 --timeout 90 --forceStop 1\n# on pve2\nqm shutdown 101 --timeout 90 --forceStop 1\n',
    )
    const native = await homelab.json('lxc stop dns --print-native --yes')
    expect(native).to.deep.equal({commands: [{node: 'pve1', command: 'pct stop 200'}]})
    expect(homelab.cluster.requests.every(({method}) => method === 'GET')).to.equal(true)
  })

  it('follows a guest that migrates between the check and the request, and reports its node', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    const move = (vmid: number, when: string) => {
      homelab.cluster.intercept = ({method, path}) => {
        if (`${method} ${path}` === when) guests.update(vmid, {node: 'pve1'})
        return undefined
      }
    }

    move(101, 'GET /nodes/pve2/qemu/101/status/current')
    expect(await homelab.json('vm stop git --yes')).to.include({node: 'pve1', status: 'stopped', changed: true})
    move(103, 'POST /nodes/pve2/qemu/103/status/start')
    expect(await homelab.json('vm start scratch --yes')).to.include({node: 'pve1', status: 'running', changed: true})
    move(201, 'POST /nodes/pve2/lxc/201/status/stop')
    expect(await homelab.json('lxc stop proxy --yes')).to.include({node: 'pve1', status: 'stopped', changed: true})
  })

  it('succeeds if someone else has already changed the power state', async () => {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    homelab.cluster.intercept = ({method}) => {
      if (method === 'POST') guests.update(200, {run: undefined})
      return undefined
    }

    const result = await homelab.json('lxc stop dns --yes')
    expect(result).to.include({status: 'stopped', changed: false})
  })
})

describe('power of a guest under HA', () => {
  const homelab = useHomelab({cluster: {speed: 60}})

  it('stopping an HA guest does not overrule shutdowns', async () => {
    await homelab.run('api post /cluster/ha/resources -d sid=vm:100')
    const {json} = await homelab.run('vm stop db --no-wait --json')
    expect(json().upid).to.contain(':hastop:')
  })

  it('waits for the state of an HA guest, not for the task that queues the request', async () => {
    await homelab.json('api post /cluster/ha/resources -d sid=vm:103 -d state=stopped')
    const started = await homelab.json('vm start scratch --poll-interval 100ms')
    expect(started).to.include({status: 'running', changed: true})
    expect(started.task.upid).to.contain(':hastart:')
    expect((await homelab.json('api get /nodes/pve2/qemu/103/status/current')).status).to.equal('running')
  })
})
