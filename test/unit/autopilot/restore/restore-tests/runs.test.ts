import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {err, errAsync, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {testHistory} from '../../../../../src/autopilot/backup/catalog/test-outcome.js'
import {unreadable} from '../../../../../src/autopilot/core/drivers/payload.js'
import type {
  OriginalGuestFacts,
  RestoreRequest,
  Sandbox,
  TestGuest,
} from '../../../../../src/autopilot/core/drivers/restorer.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import type {AutopilotSettings, ServiceSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import type {BackupTarget} from '../../../../../src/autopilot/core/settings/target.js'
import type {Backup, FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {evidenceFor} from '../../../../../src/autopilot/restore/evidence.js'
import {RestoreTests} from '../../../../../src/autopilot/restore/restore-tests/runs.js'
import {sweepTestGuests} from '../../../../../src/autopilot/restore/restore-tests/sweep.js'
import {failure, type Failure} from '../../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {destinationWith} from '../../../../helpers/autopilot/stub-backups.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

const SECOND = 1000
const db: ServiceSettings = {
  name: 'db',
  type: 'vm',
  backup: true,
  paths: [],
  exclude: [],
  restoreTest: {priority: 'normal'},
}
const photos: ServiceSettings = {...db, name: 'photos', type: 'generic'}
const CAT: FileEntry = {path: '/cat.jpg', type: 'file', sizeBytes: 4}
const checksumOf = (text: string): string => createHash('sha256').update(text).digest('hex')
const broken = (text: string): ResultAsync<never, Failure> => errAsync(failure('task-failed', text))

describe('restore tests', () => {
  let clock: FakeClock
  let database: Database
  let state: AutopilotState
  /** The VMIDs of test guests, and the runs that created them. */
  let guests: Map<number, string>
  let did: string[]
  let fileList: FileEntry[]
  let readFailure: Failure | undefined
  let folder: string
  let stateFolder: string
  let reported: string[]
  let restoreTests: Partial<AutopilotSettings['restoreTests']>
  let monitored: AutopilotSettings['monitoring']['services']
  let inside: (script: string) => Result<string, Failure>
  let replaced: Partial<Pick<Sandbox, 'prepare'> & TestGuest>
  let phases: string[]
  let original: OriginalGuestFacts

  beforeEach(async () => {
    clock = new FakeClock()
    database = await memoryDatabase()
    state = new AutopilotState(database, () => clock.now(), process.pid)
    guests = new Map()
    did = []
    fileList = [CAT]
    readFailure = undefined
    reported = []
    restoreTests = {onSuccess: true}
    monitored = []
    inside = () => ok('')
    replaced = {}
    phases = []
    original = {}
    stateFolder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-state-'))
  })
  afterEach(() => fs.rmSync(stateFolder, {recursive: true}))

  const takes = (seconds: number, what: string): ResultAsync<void, Failure> => {
    did.push(what)
    clock.advance(seconds * SECOND)
    return okAsync()
  }

  const guestOf = (vmid: number): TestGuest => ({
    name: `g${vmid}`,
    label: `g${vmid} (VM ${vmid})`,
    isolate: () => takes(1, 'isolate'),
    start: () => takes(2, 'start'),
    watch: () => takes(20, 'watch').map(() => 'login on the serial console'),
    execute: (script) => okAsync().andThen(() => inside(script)),
    delete: () => takes(0, `delete ${vmid}`).map(() => void guests.delete(vmid)),
    ...replaced,
  })

  const sandbox: Sandbox = {
    scope: 'cluster',
    form: 'native',
    list: (isSelected) => okAsync([...guests].filter(([, run]) => isSelected(run)).map(([vmid]) => guestOf(vmid))),
    prepare: () => replaced.prepare?.() ?? okAsync(original),
    restore(run) {
      guests.set(900, run)
      return takes(30, 'restore').map(() => guestOf(900))
    },
  }

  function restoreFiles({target}: RestoreRequest): ResultAsync<void, Failure> {
    if (readFailure !== undefined) return errAsync(readFailure)

    folder = target!
    fs.writeFileSync(path.join(folder, 'cat.jpg'), 'meow')
    return takes(5, 'files')
  }

  class Drivers {
    source = (service: ServiceSettings) => (service === db ? {sandbox} : {restore: restoreFiles})
    destination = ({name}: BackupTarget) =>
      okAsync(destinationWith({id: `${name}-1`, run: '0', time: clock.now(), sizeBytes: 1}, {}, fileList))
  }

  const tests = () => open().part(RestoreTests)

  function open(): StubAutopilot {
    const settings = {
      ...DEFAULTS,
      services: [db, photos],
      restoreTests: {...DEFAULTS.restoreTests, ...restoreTests},
      monitoring: {...DEFAULTS.monitoring, services: monitored},
    }
    const programs = new Programs(process.env)
    return new StubAutopilot({
      database,
      drivers: Drivers,
      programs,
      settings,
      state,
      stateFolder,
      timing: clock,
    }).withNews(({event, text}) => void reported.push(`${event}: ${text}`))
  }

  async function test(service = db, signal = new AbortController().signal) {
    clock.advance(SECOND)
    const {results} = await tests().start([service], {parallel: 1, signal, onPhase: (text) => phases.push(text)})
    return results[0]!.ok ? results[0]!.value : results[0]!.error
  }

  it('a guest test measures each phase, and deletes its guest', async () => {
    const {phases, ...result} = (await test()) as unknown as Record<string, object>
    expect(result).to.deep.include({service: 'db', backup: 'db-1', seconds: 33, checks: ['systemd']})
    expect(phases).to.deep.equal({restore: 30, isolate: 1, start: 2, boot: 0, check: 0})
    expect(did).to.deep.equal(['restore', 'isolate', 'start', 'delete 900'])
    expect(reported).to.deep.equal(['restore_test_success: db-1 booted in 33s'])
  })

  it('a notification has no duration if include_rto_metrics is false', async () => {
    restoreTests = {onSuccess: true, includesDuration: false}
    await test()
    expect(reported).to.deep.equal(['restore_test_success: db-1 booted'])
  })

  it('a guest test stops at the first phase that fails', async () => {
    replaced = {start: () => broken('no memory')}
    expect(await test()).to.include({message: 'start: no memory'})
    expect(phases).to.deep.equal(['db: restore', 'db: isolate', 'db: start'])
    expect(did).to.deep.equal(['restore', 'isolate', 'delete 900'])
    replaced = {isolate: () => broken('net0 is connected')}
    expect(await test()).to.include({message: 'skipped: isolate: net0 is connected'})
    did = []
    replaced = {prepare: () => broken('no SSH')}
    expect(await test()).to.include({message: 'skipped: choose: no SSH'})
    expect(did).to.deep.equal([])
  })

  it('a guest without systemd passes, with a warning if it has no health checks either', async () => {
    inside = (script) => ok(script.includes('systemctl') ? 'no systemd\n' : '')
    expect(await test())
      .to.deep.include({checks: ['shell']})
      .and.to.have.property('warnings')
    monitored = [{name: 'db', dependsOn: [], checks: [{type: 'tcp', host: 'db.lan', port: 5432, timeoutMs: 1}]}]
    expect(await test())
      .to.deep.include({checks: ['port 5432']})
      .and.not.to.have.property('warnings')
  })

  it('a VM whose agent runs no shell passes, unless the shell runs in the original', async () => {
    inside = () => err(failure('command-not-found', 'no sh', {details: {reason: 'no-such-program'}}))
    expect(await test()).to.include({message: 'boot: unlike the original, the test guest cannot run a shell: no sh'})
    for (const shell of ['refused', 'unknown'] as const) {
      original = {shell}
      expect(await test()).to.deep.include({checks: ['guest agent answers']})
    }
  })

  it('a restore test that cannot run does not clear an earlier failure', async () => {
    replaced = {start: () => broken('no init')}
    await test()
    replaced = {prepare: () => broken('no SSH')}
    await test()
    const history = () => testHistory(new StubAutopilot({database, state}), db)
    expect([history().latest?.reason, history().current?.result]).to.deep.equal(['choose: no SSH', 'failed'])
    replaced = {}
    await test()
    expect(history().current?.result).to.equal('booted')
  })

  it('a guest test warns first if a VM has no guest agent, and then watches its console', async () => {
    original = {silent: 'its guest agent is off'}
    const notes: string[] = []
    clock.advance(SECOND)
    const options = {parallel: 1, signal: new AbortController().signal}
    const {results} = await tests().start([db], {...options, onNote: (text) => notes.push(`${text} ${did.length}`)})
    expect(notes).to.deep.equal([
      'db: its guest agent is off, so the test only boots the guest, without health checks 0',
    ])
    expect(results[0]).to.have.nested.property('value.checks').that.deep.equals(['login on the serial console'])
    expect(results[0]).to.have.nested.property('value.warnings').that.has.length(1)
    expect(did).to.deep.equal(['restore', 'isolate', 'start', 'watch', 'delete 900'])
  })

  it('a failed unit is only a warning', async () => {
    inside = (script) => ok(script.includes('systemctl') ? 'networking.service failed\nnginx.service failed\n' : '')
    expect(await test()).to.deep.include({
      checks: ['systemd'],
      warnings: ['nginx.service failed or kept restarting in the test guest, which has no network'],
    })
  })

  it('a guest test does not retry a check that cannot run', async () => {
    monitored = [{name: 'db', dependsOn: [], checks: [{type: 'tcp', host: 'db.lan', port: 5432, timeoutMs: 1}]}]
    inside = (script) => (script === 'true' ? ok('') : ok('cannot check: curl is not installed\n'))
    const begun = clock.now()
    expect(await test()).to.include({message: 'unconfirmed: check: port 5432: cannot check: curl is not installed'})
    expect(clock.now() - begun).to.equal((1 + 33) * SECOND)
  })

  it('a file test compares the restored files with the file list, and deletes them', async () => {
    fileList = [{...CAT, sha256: checksumOf('meow')}]
    expect(await test(photos)).to.deep.include({checks: ['1 file'], phases: {restore: 5, check: 0}})
    expect(fs.existsSync(folder)).to.equal(false)
  })

  it('a file test fails if the backup has only folders', async () => {
    fileList = [{path: '/', type: 'directory'}]
    expect(await test(photos)).to.include({
      kind: 'check-failed',
      message: 'restore: the restore test restored no files',
    })
  })

  it('a failed file test counts against only its backup, until that backup passes', async () => {
    const autopilot = new StubAutopilot({database, settings: DEFAULTS, state, timing: clock})
    const hasFailed = (id: string): boolean => {
      const backup = {id} as Backup
      return evidenceFor(autopilot, photos, [], backup).failedTest(backup) !== undefined
    }

    fileList = [{...CAT, sizeBytes: 5}]
    await test(photos)
    expect(['photos-1', 'photos-2'].map(hasFailed)).to.deep.equal([true, false])
    fileList = [CAT]
    await test(photos)
    expect(hasFailed('photos-1')).to.equal(false)
  })

  it('a copy shares the failed file test of its original, unless only the original is damaged', async () => {
    const autopilot = new StubAutopilot({database, settings: DEFAULTS, state, timing: clock})
    const copy = {id: 'copy', run: '0', place: 'usb'} as Backup
    const hasFailed = (backup: Backup) => evidenceFor(autopilot, photos, [], backup).failedTest(backup) !== undefined

    readFailure = unreadable(failure('task-failed', 'input/output error'))
    await test(photos)
    expect([{id: 'photos-1'} as Backup, copy].map(hasFailed)).to.deep.equal([true, false])

    readFailure = undefined
    fileList = [{...CAT, sizeBytes: 5}]
    await test(photos)
    expect([copy, {...copy, run: '1'}].map(hasFailed)).to.deep.equal([true, false])
  })

  it('a file test fails if a file is missing, or differs in its checksum or size', async () => {
    for (const [entry, problem] of [
      [{...CAT, path: '/dog.jpg'}, '/dog.jpg is missing'],
      [{...CAT, sha256: checksumOf('woof')}, '/cat.jpg is different'],
      [{...CAT, sizeBytes: 5}, '/cat.jpg is different'],
    ] as const) {
      fileList = [entry]
      expect(await test(photos)).to.include({
        kind: 'check-failed',
        message: `restore: ${problem} in the restored files`,
      })
      expect(fs.existsSync(folder)).to.equal(false)
    }
  })

  it('a restore test fails if it exceeds its target time', async () => {
    restoreTests = {targetMs: 33 * SECOND, onSuccess: false, onFailure: true}
    expect(await test()).to.include({seconds: 33})
    restoreTests = {...restoreTests, targetMs: 33 * SECOND - 1}
    expect(await test()).to.include({kind: 'check-failed'})
    expect(reported).to.deep.equal([
      'restore_test_failed: db works, but its restore took 33s, more than the limit of 32s',
    ])
  })

  it('a guest test can keep its guest, or delete it after a delay', async () => {
    restoreTests = {keep: true}
    await test()
    expect([...guests.keys()]).to.deep.equal([900])
    restoreTests = {delayMs: 60 * SECOND}
    await test()
    expect([clock.slept, guests.size]).to.deep.equal([[60 * SECOND], 0])
  })

  it('a guest test waits ten minutes for the boot, and five for the health checks', async () => {
    monitored = [
      {
        name: 'db',
        dependsOn: [],
        checks: [
          {type: 'tcp', host: 'db.lan', port: 5432, timeoutMs: 1},
          {type: 'command', command: ['true'], timeoutMs: 1},
        ],
      },
    ]
    expect(await test()).to.deep.include({checks: ['systemd', 'port 5432']})
    const begun = clock.now()
    inside = (script) => (script === 'true' ? ok('') : ok('a\nb\nc\nd\n'))
    expect(await test()).to.include({kind: 'check-failed', message: 'check: port 5432: a; b; c'})
    expect(clock.now() - begun).to.equal((1 + 33 + 300) * SECOND)
    inside = () => err(failure('task-failed', 'no agent'))
    expect(await test()).to.include({kind: 'check-failed', message: 'boot: no agent'})
    expect(clock.now() - begun).to.equal((1 + 33 + 300 + 1 + 33 + 600) * SECOND)
    expect(guests.size).to.equal(0)
  })

  it('a guest test warns if its guest cannot be deleted', async () => {
    replaced = {delete: () => broken('locked')}
    expect(await test()).to.deep.include({
      warnings: ['cannot delete g900 (VM 900); the next test will try again: locked'],
    })
  })

  it('a resumed guest test first deletes the guest of the interrupted attempt', async () => {
    const stop = new AbortController()
    replaced = {isolate: () => (stop.abort(), okAsync())}
    const run = tests().plan([db])
    await tests().resume(run, {parallel: 1, signal: stop.signal})
    expect([...guests.values()]).to.deep.equal([run])
    guests.set(901, 'other')
    replaced = {}
    did = []
    await tests().resume(run, {parallel: 1, signal: new AbortController().signal})
    expect(did.slice(0, 2)).to.deep.equal(['delete 900', 'restore'])
    expect([...guests.keys()]).to.deep.equal([901])
  })

  it('a sweep deletes only the test guests of finished tests on this machine', async () => {
    for (const [run, kind] of [
      ['over', 'restore-test'],
      ['active', 'restore-test'],
      ['backup', 'backup'],
    ] as const) {
      state.addRun(run, kind, [run])
    }

    state.startStep('active', 'active')
    guests = new Map(['over', 'active', 'backup', 'elsewhere'].map((run, at) => [900 + at, run]))
    expect(expectOk(await sweepTestGuests(open())).map(({name}) => name)).to.deep.equal(['g900'])
    expect([...guests.values()]).to.deep.equal(['active', 'backup', 'elsewhere'])
    guests.set(900, 'over')
    replaced = {delete: () => broken('locked')}
    expect(expectErr(await sweepTestGuests(open())).message).to.equal('locked')
  })
})
