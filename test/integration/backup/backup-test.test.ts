import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {BackupTest} from '../../../src/domain/restore-test/result.js'
import {backupTestLab, type BackupTestLab} from '../../helpers/backup/backup-test-lab.js'
import {runProcess} from '../../helpers/cli/run-process.js'

describe('backup test', function () {
  this.timeout(120_000)
  let lab: BackupTestLab
  afterEach(() => lab.stop())

  async function test(line: string, env?: Record<string, string>) {
    const {exitCode, stdout} = await lab.run(`backup test ${line} --yes --json`, env)
    const results: BackupTest[] = JSON.parse(stdout).results
    return {exitCode, results, first: results?.[0] as BackupTest}
  }

  it('unusual and broken guests get the right result with a token and without SSH', async () => {
    lab = await backupTestLab({fixture: 'test/fixtures/odd-guests.json'})
    const {faults} = lab.cluster.simulator
    for (const vmid of [104, 202]) await faults.add({kind: 'boot-hang', vmid})

    await faults.add({kind: 'init-missing', vmid: 206})
    await lab.given('job create --all --id nightly --storage nas --schedule 02:00')
    await lab.run('job run nightly')
    // Otherwise the result would depend on the time of day.
    await lab.given('job set nightly --disable')
    await faults.add({kind: 'backup-damage', vmid: 204, storage: 'nas', damage: 'bit-flip'})
    const before = lab.state()

    const report = path.join(lab.folder.path, 'report.html')
    const {exitCode, results} = await test(`--all --boot-timeout 2s --report ${report}`)
    const having = (wanted: string) => results.filter(({result}) => result === wanted).map(({vmid}) => vmid)
    expect(having('failed')).to.deep.equal([104, 204, 206])
    expect(having('booted')).to.deep.equal([100, 102, 103, 106, 108, 201, 203, 205])
    // 107 has no guest agent, and ignores its power button.
    expect(having('unconfirmed')).to.deep.equal([107, 202])
    // 101 and 200 have devices that only root can handle, and 105 uses an ISO image as a disk.
    expect(having('skipped')).to.deep.equal([101, 105, 200])
    expect(results.find(({vmid}) => vmid === 204)?.reason).to.contain("doesn't match checksum")
    expect(exitCode).to.equal(10)
    expect(fs.readFileSync(report, 'utf8')).to.contain('data:image/png;base64,')
    expect(lab.state()).to.deep.equal(before)
  })

  describe('of a VM on a backup server', () => {
    beforeEach(async () => {
      lab = await backupTestLab()
      await lab.given(
        'api post /storage -d storage=pbs -d type=pbs -d server=192.0.2.8 -d datastore=main -d username=root@pam -d password=secret',
        'backup run db --storage pbs',
      )
    })

    it('a backup that the server has not verified is read in full', async () => {
      expect((await test('db')).first).to.include({result: 'booted', restore: 'full'})
    })

    it('the VM is checked during its live restore, which is then stopped and leaves nothing', async () => {
      const {simulator} = lab.cluster
      await simulator.faults.add({kind: 'backup-verify', storage: 'pbs'})
      const before = lab.state()
      // Timers stand still while the VM runs under its lock, so the restore cannot end by itself.
      const {clock} = simulator.world
      const after = clock.after.bind(clock)
      const isCopying = () => lab.state().guests.some(({config, run}) => run && config['lock'] === 'create')
      clock.after = (...args) => (isCopying() ? {cancel() {}} : after(...args))
      const {first} = await test('db --exec true')
      expect(first).to.deep.include({result: 'booted', restore: 'live', warnings: []})
      const tasks = [...simulator.world.store.of('tasks').values()]
      expect(tasks.find(({type}) => type === 'qmrestore')?.status).to.equal('live-restore failed')
      expect(lab.state()).to.deep.equal(before)
    })

    it('a live restore that meets damage fails, and leaves nothing', async () => {
      await lab.cluster.simulator.faults.add({kind: 'backup-verify', storage: 'pbs'})
      await lab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 100, storage: 'pbs', damage: 'bit-flip'})
      const before = lab.state()
      const {first} = await test('db')
      expect(first.result).to.equal('failed')
      expect(first.reason).to.contain('unable to load chunk')
      expect(lab.state()).to.deep.equal(before)
    })

    it('the plan warns that the bandwidth cannot be limited', async () => {
      expect((await lab.run('backup test db --bwlimit 1MiB --dry-run')).stderr).to.contain('ignores --bwlimit')
    })
  })

  describe('on the demo cluster', () => {
    beforeEach(async () => {
      lab = await backupTestLab()
      await lab.given('backup run db dns --storage nas')
    })

    for (const damage of ['truncated', 'empty'] as const) {
      it(`a newest backup that is ${damage} fails, and the hint tests the older one`, async () => {
        await lab.cluster.simulator.advance(5)
        await lab.given('backup run db --storage nas')
        await lab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: 100, storage: 'nas', damage})
        const before = lab.state()
        const {first} = await test('db')
        expect(first.result).to.equal('failed')
        expect((await test(String(first.hint).split(' ').at(-1)!)).exitCode).to.equal(0)
        expect(lab.state()).to.deep.equal(before)
      })
    }

    it('the backup of a deleted guest is tested by its name or VMID, and does not count for a successor', async () => {
      await lab.given('lxc delete dns --force --yes')
      for (const name of ['200@latest', '200', 'dns']) {
        expect((await test(name)).first, name).to.include({name: 'dns', result: 'booted'})
      }

      await lab.cluster.simulator.advance(5)
      await lab.given('lxc create other debian-12 --vmid 200 --storage local-lvm')
      expect((await test('other')).first.result).to.equal('skipped')
    })

    it('a terminal shows results before the summary only if several guests are tested', async () => {
      const inTerminal = (...guests: string[]) =>
        lab.cluster.run(['backup', 'test', ...guests, '--yes'], {configDir: lab.folder.path, terminalWidth: 90})
      expect((await inTerminal('dns')).stderr).not.to.contain('dns (container 200): booted')
      expect((await inTerminal('db', 'dns')).stderr).to.contain('dns (container 200): booted')
    })

    it('a failing --exec command fails the test of a VM and of a container', async () => {
      const {results} = await test('db dns --exec true --exec false --boot-timeout 2s')
      expect(results.map(({result}) => result)).to.deep.equal(['failed', 'failed'])
    })

    it('a kept guest survives the next run, and neither --all nor the audit includes it', async () => {
      const {keptAs} = (await test('dns --keep')).first
      const {results} = await test('--all')
      const audited: BackupTest[] = (await lab.run('backup audit --json')).json().guests
      expect([...results, ...audited].map(({vmid}) => vmid)).not.to.include(keptAs)
      expect(lab.state().guests.find(({vmid}) => vmid === keptAs)?.config['net0']).to.contain('link_down=1')
    })

    it('nothing is restored without consent, a writable report, free space, or time before a job', async () => {
      const start = lab.cluster.requests.length
      expect((await lab.run('backup test db')).exitCode).to.equal(2)
      expect((await test('db --dry-run')).exitCode).to.equal(0)
      expect((await test('db --report missing/report.html')).exitCode).to.equal(2)
      expect(lab.cluster.requests.slice(start).filter(({method}) => method !== 'GET')).to.deep.equal([])

      await lab.given('job create --all --id often --storage nas --schedule *:*')
      expect((await test('db')).first.reason).to.contain('would back up the test guest')
      await lab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'local-lvm', node: 'pve1'})
      const {exitCode, first} = await test('db --node pve1 --storage local-lvm')
      expect(first.reason).to.contain('free')
      expect(exitCode).to.equal(9)
    })

    it('Ctrl-C stops a restore and deletes its guest, which a concurrent run has left alone', async () => {
      const before = lab.state()
      await lab.cluster.simulator.faults.add({kind: 'task-hang', type: 'qmrestore'})
      const restoring = new Promise<void>((resolve) => {
        lab.cluster.intercept = (request) => void (request.path.includes('qmrestore') && resolve())
      })
      const running = lab.run('backup test db --yes')
      await restoring
      await test('dns')
      const during = lab.state()
      running.signal('SIGINT')
      const {exitCode, stderr} = await running
      expect(during.guests).to.have.length(before.guests.length + 1)
      expect(exitCode).to.equal(130)
      expect(lab.state(), stderr).to.deep.equal(before)
    })

    it('a test that loses its VMID to another client takes the next one, and leaves that guest alone', async () => {
      const {guests} = lab.state()
      const stranger = {...guests.find(({vmid}) => vmid === 100)!, vmid: 900_000, config: {memory: 128}, run: undefined}
      lab.cluster.intercept = ({method, path: requested}) => {
        if (method === 'POST' && requested.endsWith('/qemu')) {
          lab.cluster.simulator.world.store.of('guests').put(900_000, stranger as never)
        }

        return undefined
      }

      expect((await test('db')).first.result).to.equal('booted')
      const added = lab.state().guests.filter(({vmid}) => vmid >= 900_000)
      expect(added.map(({vmid}) => vmid)).to.deep.equal([900_000])
    })

    it('concurrent runs all pass, and leave nothing', async () => {
      const before = lab.state()
      const run = (name: string) => runProcess(['backup', 'test', name, '--yes'], lab.cluster.env)
      const runs = await Promise.all(['dns', 'dns', 'db'].map((name) => run(name)))
      for (const {exitCode, stderr, stdout} of runs) expect(exitCode, stdout + stderr).to.equal(0)

      expect(lab.state()).to.deep.equal(before)
    })

    it('the privileges in the guide are enough for a test in a pool', async () => {
      const guide = fs.readFileSync('docs/reference/privileges.md', 'utf8')
      const privileges = (where: string) =>
        new RegExp(`^- On ${where}.*`, 'm')
          .exec(guide)![0]
          .match(/[A-Z]\w+(?:\.\w+)+/g)!
          .join(',')
      await lab.given(
        'pool create tests',
        `api post /access/roles -d roleid=Reader -d privs=${privileges('`/`')}`,
        `api post /access/roles -d roleid=Tester -d privs=${privileges('the pool')}`,
        'api post /access/users -d userid=tester@pve',
        'api put /access/acl -d path=/ -d roles=Reader -d users=tester@pve',
        'api put /access/acl -d path=/pool/tests -d roles=Reader,Tester -d users=tester@pve',
      )
      const token = (await lab.run('api post /access/users/tester@pve/token/cli -d privsep=0 --json')).json()
      const before = lab.state()
      const login = {HOMELAB_TOKEN_ID: 'tester@pve!cli', HOMELAB_TOKEN_SECRET: token.value}
      expect((await test('db dns --pool tests --boot-timeout 10s', login)).exitCode).to.equal(0)
      expect(lab.state()).to.deep.equal(before)
    })
  })
})
