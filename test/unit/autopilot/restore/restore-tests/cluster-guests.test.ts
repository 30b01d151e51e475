import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {ok, okAsync} from 'neverthrow'
import {BackupRuns} from '../../../../../src/autopilot/backup/backup.js'
import {serviceStatus} from '../../../../../src/autopilot/backup/catalog/status.js'
import type {Backup} from '../../../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../../../src/autopilot/core/state/database.js'
import {chooseAmong, optionsOf} from '../../../../../src/autopilot/restore/choice.js'
import {evidenceFor} from '../../../../../src/autopilot/restore/evidence.js'
import {servicesDueForTest} from '../../../../../src/autopilot/restore/restore-tests/candidates.js'
import {reviewTests} from '../../../../../src/autopilot/restore/restore-tests/reminders.js'
import {testReport} from '../../../../../src/autopilot/restore/restore-tests/report.js'
import {testRestore} from '../../../../../src/autopilot/restore/restore-tests/test-restore.js'
import type {ClusterCache} from '../../../../../src/autopilot/server/dashboard/data/cluster-cache.js'
import {Facts} from '../../../../../src/autopilot/server/dashboard/data/facts.js'
import {Metrics} from '../../../../../src/autopilot/server/metrics.js'
import {TestFiles} from '../../../../../src/cli/backup-test/history.js'
import type {AppEnvironment} from '../../../../../src/config/locations.js'
import {auditReport} from '../../../../../src/domain/audit/report.js'
import type {BackupTest} from '../../../../../src/domain/restore-test/result.js'
import {BackupAuditService} from '../../../../../src/services/audit/audit.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {DAY_MS, HOUR_MS, JobLab, RUN_OPTIONS, serviceNamed} from '../../../../helpers/autopilot/job-lab.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import type {News} from '../../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {auditFacts, backup, hoursAgo} from '../../../../helpers/backup/audit-facts.js'
import {backupTest} from '../../../../helpers/backup/backup-tests.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

const GUESTS = [
  {vmid: 100, name: 'web'},
  {vmid: 101, name: 'db'},
]

describe('the record of backup tests', () => {
  let folder: string
  let database: Database
  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-record-'))
    database = await memoryDatabase()
  })
  afterEach(() => fs.rmSync(folder, {recursive: true}))

  function newRecord(): TestFiles {
    const dataDir = fs.mkdtempSync(path.join(folder, 'machine-'))
    return new TestFiles({dataDir, env: {}, unique: () => 'unique'} as AppEnvironment, ['https://pve1:8006'])
  }

  async function outputsOf(testRecord: TestFiles) {
    const facts = auditFacts({guests: GUESTS})
    const audit = auditReport(facts, {tests: testRecord.list()})
    const pve = new StubPve()
    pve.stub(BackupAuditService).audit.callsFake((options) => okAsync(auditReport(facts, options)))
    const autopilot = new StubAutopilot({
      database,
      testRecord,
      settings: {...DEFAULTS, services: GUESTS.map(({name, vmid}) => serviceNamed(name, {vmid}))},
      timing: new FakeClock(facts.nowMs),
      connect: async () => ok(pve),
      renderTestReport: async (tests: readonly BackupTest[]) => JSON.stringify(tests),
    })
    const dashboard = new Facts(autopilot)
    const cluster = {latest: async () => ({})} as unknown as ClusterCache
    return {
      audit,
      status: serviceStatus(autopilot, facts.nowMs),
      dashboard: dashboard.services(),
      metrics: await new Metrics(autopilot, dashboard, cluster).text(),
      report: JSON.parse((await testReport(autopilot))!) as BackupTest[],
    }
  }

  it('gives the audit, status, the dashboard, the metrics and the report one verdict on each guest', async () => {
    const attempt = fc.record({
      guest: fc.constantFrom(...GUESTS),
      night: fc.integer({min: 1, max: 14}),
      result: fc.constantFrom('booted', 'failed', 'skipped', 'unconfirmed'),
    })
    const property = fc.asyncProperty(fc.array(attempt, {maxLength: 30, size: 'max'}), async (attempts) => {
      const record = newRecord()
      for (const [index, {guest, night, result}] of attempts.entries()) {
        record.add(backupTest({...guest, result, backup: backup(400 - 24 * night), testedAt: hoursAgo(40 - index)}))
      }

      const {audit, dashboard, metrics, report, status} = await outputsOf(record)

      for (const {name, vmid} of GUESTS) {
        const own = attempts.filter(({guest}) => guest.vmid === vmid)
        const isRepaired = (index: number): boolean =>
          own.some(
            ({night, result}, other) =>
              result === 'booted' && (night > own[index]!.night || (night === own[index]!.night && other > index)),
          )
        const hasFailed = own.some(({result}, index) => result === 'failed' && !isRepaired(index))
        const {problem = '', testResult} = status.find((service) => service.name === name)!
        const audited = audit.guests.find((guest) => guest.vmid === vmid)!
        const gauge = new RegExp(`restore_test_ok{[^}]*service="${name}"[^}]*} (\\d)`).exec(metrics)?.[1]

        expect(testResult === 'failed').to.equal(hasFailed)
        expect(String(problem).includes('failed its test')).to.equal(hasFailed)
        expect(audited.codes.includes('test-failed')).to.equal(hasFailed)
        expect(audited.lastTest?.result).to.equal(testResult === 'skipped' ? undefined : testResult)
        expect(dashboard.find((service) => service.name === name)!.testResult).to.equal(testResult)
        expect(report.find((test) => test.vmid === vmid)?.result).to.equal(testResult)
        expect(gauge).to.equal(hasFailed ? '0' : testResult === 'booted' ? '1' : undefined)
      }
    })
    await fc.assert(property, {numRuns: 25, seed: 1})
  })

  it('makes a restore ask about a backup that failed its test', async () => {
    const [newest, older] = [10, 34].map((age) => ({id: backup(age).volume, run: `${age}`, time: -age}) as Backup)
    const {catalog, installation, timing, settings} = (await JobLab.create()).autopilot
    const testRecord = {list: () => [backupTest({result: 'failed'})]}
    const evidence = evidenceFor(
      {catalog, installation, timing, settings, testRecord} as never,
      settings.services[0]!,
      [],
      newest!,
    )
    const verdict = await chooseAmong([newest!, older!], newest!, evidence)
    expect(optionsOf(verdict).map((option) => option.backup)).to.eql([older, newest])
  })

  it("shares a guest's test between an archive and its copies, unless one of them was unreadable", async () => {
    const {catalog, installation, timing, settings} = (await JobLab.create()).autopilot
    const original = {id: 'nas:backup/a.vma.zst'} as Backup
    const all = [original, {id: 'usb', volume: 'a.vma.zst'}, {id: 'away', volume: 'a.vma.zst'}, {id: 'pbs:backup/b'}]
    const failing = (...tests: readonly (Partial<BackupTest> & {id: string})[]): string[] => {
      const list = () => tests.map(({id, ...test}) => backupTest({...test, backup: {...backup(), volume: id}}))
      const autopilot = {catalog, installation, timing, settings, testRecord: {list}} as never
      const {failedTest} = evidenceFor(autopilot, settings.services[0]!, all as Backup[], original)
      return all.filter((replica) => failedTest(replica as Backup)).map(({id}) => id)
    }

    expect(failing({id: original.id, result: 'failed'})).to.eql([original.id, 'usb', 'away'])
    expect(failing({id: 'usb', result: 'failed'}, {id: 'away', result: 'booted'})).to.eql([original.id, 'usb'])
    expect(failing({id: 'usb', result: 'failed', unreadable: true})).to.eql(['usb'])
    expect(failing({id: original.id, result: 'failed', reason: 'a restore failed: corrupt'})).to.eql([original.id])
  })

  describe('in the daemon', () => {
    async function setUp() {
      const lab = await JobLab.create()
      lab.configure({services: [serviceNamed('db', {vmid: 100, restoreTest: {priority: 'normal'}})]})
      const backUp = async (): Promise<void> => {
        lab.clock.advance(HOUR_MS)
        await lab.autopilot.part(BackupRuns).start(lab.settings.services, RUN_OPTIONS)
        lab.clock.advance(HOUR_MS)
      }

      await backUp()
      const testRecord = newRecord()
      const alerts: News[] = []
      const autopilot = new StubAutopilot({...lab.autopilot.installation, testRecord}).withNews((news) =>
        alerts.push(news),
      )
      const test = (result: BackupTest['result']) =>
        testRecord.add(backupTest({result, reason: 'no space', testedAt: new Date(lab.clock.now()).toISOString()}))
      return {alerts, autopilot, backUp, clock: lab.clock, test}
    }

    it('repeats a failed test after the next backup', async () => {
      const {autopilot, backUp, test} = await setUp()
      test('failed')
      expect(servicesDueForTest(autopilot, '15 5 * * *')).to.have.length(0)
      await backUp()
      expect(servicesDueForTest(autopilot, '15 5 * * *')).to.have.length(1)
    })

    it('says plainly that a service has no backup to test', async () => {
      const {autopilot} = await setUp()
      const tested = await testRestore(autopilot, '1', serviceNamed('new'), {signal: autopilot.signal})
      expect(expectErr(tested).message).to.equal('skipped: no verified backup of new found')
    })

    it('warns once if a guest stays untested for two periods', async () => {
      const {alerts, autopilot, clock, test} = await setUp()
      const alertsAfter = (days: number): number => {
        clock.advance(days * DAY_MS)
        test('skipped')
        reviewTests(autopilot)
        return alerts.length
      }

      expect([0, 56, 1, 100].map((days) => alertsAfter(days))).to.deep.equal([0, 0, 1, 1])
      expect(alerts[0]).to.include({event: 'restore_test_overdue', text: 'no backup was tested for 56 days: no space'})
    })
  })
})
