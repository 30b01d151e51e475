import {expect} from 'chai'
import type {RunningCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const AGAIN = ['--if-not-exists', '--start']

describe('a pipeline', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const run = async (...argv: string[]) => {
    const {json, exitCode} = await cluster.run(['proxmox', ...argv, '--json'])
    return {exitCode, result: json()}
  }

  const writes = () => cluster.requests.filter(({method}) => method !== 'GET').map(({path}) => path)
  const guests = () => cluster.simulator.world.store.of('guests')

  for (const [noun, source] of [
    ['vm', ['ubuntu-22.04']],
    ['lxc', ['debian-12', '--storage', 'nas']],
  ] as const) {
    it(`repeating ${noun} create --if-not-exists --start gives a running guest, even if the first start failed`, async () => {
      cluster.intercept = ({path}) =>
        path.endsWith('/status/start') ? {answer: {status: 500, reason: 'no more memory', body: ''}} : undefined
      const create = () => run(noun, 'create', 'web', ...source, ...AGAIN)
      expect((await create()).exitCode).to.equal(1)
      expect((await create()).exitCode, 'still impossible').to.equal(1)
      cluster.intercept = undefined
      const planned = await run(noun, 'create', 'web', ...source, ...AGAIN, '--dry-run')
      expect(planned.result).to.include({dryRun: true, changed: true, status: 'stopped'})
      const started = await create()
      expect([started.exitCode, started.result.status, started.result.changed]).to.deep.equal([0, 'running', true])
      const before = writes().length
      const again = await create()
      expect([again.exitCode, again.result.status, again.result.changed]).to.deep.equal([0, 'running', false])
      expect(writes()).to.have.length(before)
    })
  }

  it('--if-not-exists waits for the conditions of an existing guest, and never removes it', async () => {
    const create = (...more: string[]) => run('vm', 'create', 'db', '--empty', ...AGAIN, '--rm-on-failure', ...more)
    const late = await create('--wait-for', 'http://127.0.0.1:1/', '--timeout', '1ms')
    expect([late.exitCode, guests().has('100')]).to.deep.equal([124, true])
    const met = await create('--wait-for', 'running')
    expect([met.exitCode, met.result.conditions[0].met]).to.deep.equal([0, true])
    expect((await create('--wait-for', 'running', '--no-wait')).exitCode).to.equal(2)
  })

  it('a guest that is still being created is not treated as finished', async () => {
    const {result} = await run('vm', 'create', 'web', 'ubuntu-22.04')
    const record = guests().get(String(result.vmid))!
    guests().update(String(result.vmid), {config: {...record.config, lock: 'clone'}})
    const again = await run('vm', 'create', 'web', 'ubuntu-22.04', '--if-not-exists')
    expect([again.exitCode, again.result.error.code]).to.deep.equal([6, 'locked'])
    expect((await run('vm', 'clone', 'git', 'web', '--if-not-exists')).exitCode).to.equal(6)
  })

  it("a cleanup deletes only the pipeline's own old guests", async () => {
    const vmids: number[] = []
    for (const [noun, name, ...source] of [
      ['vm', 'old-vm', 'ubuntu-22.04', '--description', 'Of the nightly build'],
      ['vm', 'old-empty', '--empty', '--storage', 'nas'],
      ['lxc', 'old-ct', 'debian-12', '--storage', 'nas'],
      ['vm', 'young', 'ubuntu-22.04'],
    ] as const) {
      const {result} = await run(noun, 'create', name, ...source, '--tag', 'ci')
      vmids.push(result.vmid)
    }

    const notes = (vmid: number) => String(guests().get(String(vmid))?.config['description'])
    const change = (vmid: number, config: Record<string, string>) => {
      const record = guests().get(String(vmid))!
      guests().update(String(vmid), {config: {...record.config, ...config}})
    }

    expect((await run('vm', 'show', 'old-vm')).result.config.description).to.equal('Of the nightly build')
    expect((await run('vm', 'show', 'old-empty')).result.config).not.to.have.property('description')
    await run('vm', 'config', 'set', 'old-vm', 'description=Other notes')
    for (const vmid of vmids.slice(0, 3)) {
      change(vmid, {description: notes(vmid).replace(/created \d{4}/, 'created 2001')})
    }

    // A copy that somebody else made has the notes of its source.
    change(100, {tags: 'ci', description: notes(vmids[0]!)})

    const sweep = (noun: string) =>
      cluster.run(['proxmox', noun, 'delete', '-l', 'tag=ci', '--older-than', '2h', '--yes'])
    const swept = await sweep('vm')
    expect(swept.exitCode, swept.stderr).to.equal(0)
    expect(swept.stderr).to.contain('not deleted, because their age is unknown: db (VM 100)')
    expect((await sweep('lxc')).exitCode).to.equal(0)
    expect([...vmids, 100].filter((vmid) => guests().has(String(vmid)))).to.deep.equal([vmids[3], 100])
  })

  describe('with --rm-on-failure', () => {
    const NEVER = ['--start', '--wait-for', 'http://127.0.0.1:1/', '--rm-on-failure']
    /** Sends the signal at the first request that fits. */
    const interrupt = (running: RunningCommand, signal: 'SIGINT' | 'SIGTERM', fits: (path: string) => boolean) => {
      cluster.intercept = ({path}) => {
        if (!fits(path)) return undefined

        cluster.intercept = undefined
        running.signal(signal)
        return undefined
      }
    }

    const names = () => [...guests().values()].map(({config}) => config['name'] ?? config['hostname'])

    it('--rm-on-failure removes the guest after a timeout', async () => {
      const {exitCode, result} = await run('vm', 'create', 'web', 'ubuntu-22.04', ...NEVER, '--timeout', '3s')
      expect([exitCode, result.error.details.cause]).to.deep.equal([11, 'timeout'])
      expect(names()).not.to.include('web')
    })

    for (const [signal, code] of [
      ['SIGINT', 130],
      ['SIGTERM', 143],
    ] as const) {
      it(`leaves nothing after ${signal} while it waits`, async () => {
        const running = cluster.run([
          'proxmox',
          'lxc',
          'create',
          'web',
          'debian-12',
          '--storage',
          'nas',
          ...NEVER,
          '--json',
        ])
        interrupt(running, signal, (path) => path.endsWith('/status/current') && names().includes('web'))
        const {exitCode, json} = await running
        expect(exitCode).to.equal(code)
        expect(json().error.message).to.contain('was removed')
        expect(names()).not.to.include('web')
      })
    }

    it('a second Ctrl-C reports what is left', async () => {
      const running = cluster.run(['proxmox', 'vm', 'create', 'web', 'ubuntu-22.04', ...NEVER])
      interrupt(running, 'SIGINT', (path) => {
        if (!path.endsWith('/status/current') || !names().includes('web')) return false

        queueMicrotask(() => interrupt(running, 'SIGINT', (next) => next.endsWith('/status/stop')))
        return true
      })
      const {stderr} = await running
      expect(stderr).to.match(/web \(VM \d+\) remains on pve\d. To remove it: homelab proxmox vm delete \d+/)
    })

    it('stops a clone that is interrupted', async () => {
      await cluster.simulator.faults.add({kind: 'task-hang', type: 'qmclone'})
      const running = cluster.run(['proxmox', 'vm', 'create', 'web', 'ubuntu-22.04', '--rm-on-failure', '--json'])
      interrupt(running, 'SIGINT', (path) => path.includes('/tasks/'))
      const {exitCode, json} = await running
      expect(exitCode).to.equal(130)
      expect(json().error.message).to.contain('was removed')
      expect(names()).not.to.include('web')
    })
  })
})
