import {expect} from 'chai'
import type {BackupTest} from '../../../src/domain/restore-test/result.js'
import type {BootFault} from '../../../src/simulator/faults/fault.js'
import {backupTestLab, type BackupTestLab} from '../../helpers/backup/backup-test-lab.js'

describe('backup test in an overcommitted home, with a token and without SSH', function () {
  this.timeout(120_000)
  let lab: BackupTestLab

  beforeEach(async () => {
    lab = await backupTestLab({fixture: 'home'})
    // Otherwise the result would depend on the time of day.
    await lab.given('job set nightly --disable')
  })

  afterEach(() => lab.stop())

  async function test(line: string): Promise<BackupTest[]> {
    return (await lab.run(`backup test ${line} --boot-timeout 1s --yes --json`)).json().results
  }

  async function plant(faults: Record<number, BootFault>): Promise<void> {
    const {simulator} = lab.cluster
    for (const [vmid, kind] of Object.entries(faults)) await simulator.faults.add({kind, vmid: Number(vmid)})

    await simulator.advance(5)
    await lab.given(`backup run ${Object.keys(faults).join(' ')} --storage nas`)
  }

  it('gitea is not mistaken for the NAS that holds its backups', async () => {
    await lab.given('job set nightly --enable')
    const {exitCode, stdout} = await lab.run('backup audit gitea')
    expect(exitCode, stdout).to.equal(0)
  })

  it('every guest boots, also the largest VM and one without an agent', async () => {
    const before = lab.state()
    const results = (await test('--all')).filter(({vmid}) => vmid !== 9000)
    expect(results).to.have.length(14)
    expect(results.filter(({result}) => result !== 'booted').map(({reason}) => reason)).to.deep.equal([])
    expect(results[0]?.reason).to.contain('power button')
    expect(results[1]?.warnings.join()).to.contain('of its memory')
    expect(lab.state()).to.deep.equal(before)
  })

  for (const kind of ['boot-hang', 'init-missing', 'kernel-panic', 'emergency-mode'] as const) {
    it(`no guest boots with the fault ${kind}`, async () => {
      await plant({100: kind, 101: kind, 200: kind})
      for (const {reason, result} of await test('router docker pihole')) {
        expect(result, reason).to.be.oneOf(['failed', 'unconfirmed'])
      }
    })
  }

  it('a silent VM fails if an earlier backup booted, unless it has less memory', async () => {
    const [kept] = await test('router --keep')
    expect(lab.state().guests.find(({vmid}) => vmid === kept?.keptAs)?.run).to.not.equal(undefined)
    await lab.given(`vm delete ${kept?.keptAs} --force --yes`)
    await plant({100: 'kernel-panic', 101: 'kernel-panic'})
    const [router, docker] = await test('router docker')
    expect(router?.result).to.equal('failed')
    expect(router?.reason).to.contain('an earlier backup booted')
    expect(docker?.result).to.equal('unconfirmed')
    expect(docker?.reason).to.contain('the agent of the original answers')
  })

  it('a failed unit is a warning in a VM and in a container', async () => {
    await plant({101: 'unit-fail', 200: 'unit-fail'})
    const [docker, pihole] = await test('docker pihole --memory-ceiling 200')
    const warnings = ['postgresql.service failed or kept restarting in the test guest, which has no network']
    expect(docker).to.deep.include({result: 'booted', warnings})
    expect(pihole).to.deep.include({result: 'booted', warnings})
  })

  it('the audit names a unit in a crash loop, although systemd is not degraded', async () => {
    const guests = lab.cluster.simulator.world.store.of('guests')
    guests.update(200, {config: {...guests.get(200)!.config, unprivileged: 0}})
    await plant({200: 'unit-crash-loop'})
    const [pihole] = await test('pihole --memory-ceiling 200')
    expect(pihole).to.deep.include({result: 'booted', failedUnits: ['postgresql.service']})
    expect((await lab.run('backup audit pihole')).stdout).to.contain('postgresql.service')
  })

  it('a container from an OCI image boots if its entry point keeps running', async () => {
    const guests = lab.cluster.simulator.world.store.of('guests')
    for (const vmid of [200, 201]) guests.update(vmid, {config: {...guests.get(vmid)!.config, entrypoint: '/app'}})

    await plant({201: 'boot-hang'})
    await lab.given('backup run 200 --storage nas')
    expect((await test('200 201')).map(({result}) => result)).to.deep.equal(['booted', 'failed'])
  })

  it('a thin storage needs room for the data, but not for the full disks', async () => {
    const {faults} = lab.cluster.simulator
    for (const [freeGib, result] of [
      [100, 'booted'],
      [30, 'skipped'],
    ] as const) {
      const {id} = await faults.add({kind: 'storage-full', storage: 'local-lvm', freeBytes: freeGib * 2 ** 30})
      const [docker] = await test('docker')
      expect(docker?.result, docker?.reason).to.equal(result)
      await faults.clear(id)
    }
  })

  it('a restore is stopped before it fills a thin storage', async () => {
    const {faults} = lab.cluster.simulator
    const leave = (gib: number) => faults.add({kind: 'storage-full', storage: 'local-lvm', freeBytes: gib * 2 ** 30})
    const {id} = await leave(100)
    await faults.add({kind: 'task-hang', type: 'qmrestore'})
    const restoring = new Promise<void>((resolve) => {
      lab.cluster.intercept = (request) => void (request.path.includes('qmrestore') && resolve())
    })
    const testing = test('docker')
    await restoring
    await faults.clear(id)
    await leave(3)
    const [docker] = await testing
    expect(docker?.result).to.equal('skipped')
    expect(docker?.reason).to.contain('was stopped: storage "local-lvm"')
    expect(lab.state().guests).to.have.length(15)
  })
})
