import {expect} from 'chai'
import type {RunningCommand} from '../../helpers/cli/run-command.js'
import {useHomelab} from '../../helpers/fixture.js'

const AGAIN = '--if-not-exists --start'

describe('a pipeline', () => {
  const homelab = useHomelab()
  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET').map(({path}) => path)
  const guests = () => homelab.cluster.simulator.world.store.of('guests')

  for (const [noun, source] of [
    ['vm', 'ubuntu-22.04'],
    ['lxc', 'debian-12 --storage nas'],
  ] as const) {
    it(`repeating ${noun} create --if-not-exists --start gives a running guest, even if the first start failed`, async () => {
      homelab.cluster.intercept = ({path}) =>
        path.endsWith('/status/start') ? {answer: {status: 500, reason: 'no more memory', body: ''}} : undefined
      const create = `${noun} create web ${source} ${AGAIN}`
      await homelab.json(create, {exitCode: 1})
      // It is still impossible.
      await homelab.json(create, {exitCode: 1})
      homelab.cluster.intercept = undefined
      const planned = await homelab.json(`${create} --dry-run`)
      expect(planned).to.include({dryRun: true, changed: true, status: 'stopped'})
      const started = await homelab.json(create)
      expect([started.status, started.changed]).to.deep.equal(['running', true])
      const before = writes().length
      const again = await homelab.json(create)
      expect([again.status, again.changed]).to.deep.equal(['running', false])
      expect(writes()).to.have.length(before)
    })
  }

  it('--if-not-exists waits for the conditions of an existing guest, and never removes it', async () => {
    const create = `vm create db --empty ${AGAIN} --rm-on-failure`
    await homelab.json(`${create} --wait-for http://127.0.0.1:1/ --timeout 1ms`, {exitCode: 124})
    expect(guests().has('100')).to.equal(true)
    const met = await homelab.json(`${create} --wait-for running`)
    expect(met.conditions[0].met).to.equal(true)
    await homelab.json(`${create} --wait-for running --no-wait`, {exitCode: 2})
  })

  it('a guest that is still being created is not treated as finished', async () => {
    const result = await homelab.json('vm create web ubuntu-22.04')
    const record = guests().get(String(result.vmid))!
    guests().update(String(result.vmid), {config: {...record.config, lock: 'clone'}})
    const again = await homelab.json('vm create web ubuntu-22.04 --if-not-exists', {exitCode: 6})
    expect(again.error.code).to.equal('locked')
    await homelab.json('vm clone git web --if-not-exists', {exitCode: 6})
  })

  it("a cleanup deletes only the pipeline's own old guests", async () => {
    const vmids: number[] = []
    for (const line of [
      "vm create old-vm ubuntu-22.04 --description 'Of the nightly build'",
      'vm create old-empty --empty --storage nas',
      'lxc create old-ct debian-12 --storage nas',
      'vm create young ubuntu-22.04',
    ]) {
      const result = await homelab.json(`${line} --tag ci`)
      vmids.push(result.vmid)
    }

    const notes = (vmid: number) => String(guests().get(String(vmid))?.config['description'])
    const change = (vmid: number, config: Record<string, string>) => {
      const record = guests().get(String(vmid))!
      guests().update(String(vmid), {config: {...record.config, ...config}})
    }

    expect((await homelab.json('vm show old-vm')).config.description).to.equal('Of the nightly build')
    expect((await homelab.json('vm show old-empty')).config).not.to.have.property('description')
    await homelab.json("vm config set old-vm 'description=Other notes'")
    for (const vmid of vmids.slice(0, 3)) {
      change(vmid, {description: notes(vmid).replace(/created \d{4}/, 'created 2001')})
    }

    // A copy that somebody else made has the notes of its source.
    change(100, {tags: 'ci', description: notes(vmids[0]!)})

    const sweep = (noun: string) => homelab.run(`${noun} delete -l tag=ci --older-than 2h --yes`)
    const swept = await sweep('vm')
    expect(swept.stderr).to.contain('not deleted, because their age is unknown: db (VM 100)')
    await sweep('lxc')
    expect([...vmids, 100].filter((vmid) => guests().has(String(vmid)))).to.deep.equal([vmids[3], 100])
  })

  describe('with --rm-on-failure', () => {
    const NEVER = '--start --wait-for http://127.0.0.1:1/ --rm-on-failure'
    /** Sends the signal at the first request that fits. */
    const interrupt = (running: RunningCommand, signal: 'SIGINT' | 'SIGTERM', fits: (path: string) => boolean) => {
      homelab.cluster.intercept = ({path}) => {
        if (!fits(path)) return undefined

        homelab.cluster.intercept = undefined
        running.signal(signal)
        return undefined
      }
    }

    const names = () => [...guests().values()].map(({config}) => config['name'] ?? config['hostname'])

    it('--rm-on-failure removes the guest after a timeout', async () => {
      const result = await homelab.json(`vm create web ubuntu-22.04 ${NEVER} --timeout 3s`, {exitCode: 11})
      expect(result.error.details.cause).to.equal('timeout')
      expect(names()).not.to.include('web')
    })

    for (const [signal, code] of [
      ['SIGINT', 130],
      ['SIGTERM', 143],
    ] as const) {
      it(`leaves nothing after ${signal} while it waits`, async () => {
        const running = homelab.start(`lxc create web debian-12 --storage nas ${NEVER} --json`)
        interrupt(running, signal, (path) => path.endsWith('/status/current') && names().includes('web'))
        const {exitCode, json} = await running
        expect(exitCode).to.equal(code)
        expect(json().error.message).to.contain('was removed')
        expect(names()).not.to.include('web')
      })
    }

    it('a second Ctrl-C reports what is left', async () => {
      const running = homelab.start(`vm create web ubuntu-22.04 ${NEVER}`)
      interrupt(running, 'SIGINT', (path) => {
        if (!path.endsWith('/status/current') || !names().includes('web')) return false

        queueMicrotask(() => interrupt(running, 'SIGINT', (next) => next.endsWith('/status/stop')))
        return true
      })
      const {stderr} = await running
      expect(stderr).to.match(/web \(VM \d+\) remains on pve\d. To remove it: homelab proxmox vm delete \d+/)
    })

    it('stops a clone that is interrupted', async () => {
      await homelab.cluster.simulator.faults.add({kind: 'task-hang', type: 'qmclone'})
      const running = homelab.start('vm create web ubuntu-22.04 --rm-on-failure --json')
      interrupt(running, 'SIGINT', (path) => path.includes('/tasks/'))
      const {exitCode, json} = await running
      expect(exitCode).to.equal(130)
      expect(json().error.message).to.contain('was removed')
      expect(names()).not.to.include('web')
    })
  })
})
