import fs from 'node:fs'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {proxmoxApi} from 'proxmox-api'
import {runFaults} from '../../../../src/domain/audit/runs.js'
import {readBackupLog} from '../../../../src/domain/backup/log.js'
import type {BackupJob} from '../../../../src/domain/job/job.js'
import {lastRun, matchTasks, withoutManualFailures, type NodeHistory} from '../../../../src/domain/job/last-run.js'
import {JobRepository} from '../../../../src/repositories/cluster/jobs.js'
import {NodeRepository} from '../../../../src/repositories/node/nodes.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {JobHistoryService} from '../../../../src/services/job/history.js'
import {auditFacts, hoursAgo, task} from '../../../helpers/backup/audit-facts.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../helpers/result.js'

/** Answers of a real Proxmox VE 9.2 node, on which 18 jobs were due in the same minute. */
const RECORDED: {case: string; path: string; data: {t: string}[]}[] = fs
  .readFileSync('test/fixtures/recorded-backup-jobs.jsonl', 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))

/** By job: the guests that were backed up, and the reason for each of the others. */
const OUTCOMES: Record<string, {done: number[]; failed?: Record<number, string>}> = {
  ok: {done: [101, 102]},
  lock: {done: [102], failed: {103: 'CT is locked (snapshot)'}},
  hook: {done: [102], failed: {104: 'hook-start failed: exit code 1'}},
  hookend: {done: [102], failed: {104: 'hook-end failed: exit code 1'}},
  jobstart: {done: [], failed: {101: 'hook-jobstart failed', 102: 'hook-jobstart failed'}},
  jobend: {done: [101, 102]},
  full: {done: [102], failed: {105: 'No space left on device'}},
  missing: {done: [102], failed: {999: "unable to find VM '999'"}},
  offline: {done: [], failed: {102: 'is not mounted', 106: 'is not mounted'}},
  stdisabled: {done: [], failed: {102: 'is disabled', 106: 'is disabled'}},
  stgone: {done: [], failed: {102: 'does not exist', 106: 'does not exist'}},
  unmounted: {done: [109]},
  pool: {done: [102]},
  allexcluded: {done: []},
  allbut: {done: [101, 102]},
}

describe('the runs of backup jobs on a real node', () => {
  let jobs: BackupJob[]
  let history: NodeHistory

  before(async () => {
    const api = proxmoxApi({
      doRequest: async (_method, url) =>
        RECORDED.find(({path}) => decodeURIComponent(url) === `/api2/json${path}`)?.data,
    })
    const pve = new StubPve()
      .with(TaskRepository, new TaskRepository({api} as never))
      .with(NodeRepository, {timeZone: () => okAsync('UTC')})
    jobs = expectOk(await new JobRepository({api}).list())
    history = expectOk(await pve.service(JobHistoryService).read('pve1', jobs))
  })

  const jobNamed = (id: string) => jobs.find((job) => job.id === id)!
  const runOf = (id: string) => history.runs.get(id)![0]!

  function reportedFailure(id: string, vmid: number): string | undefined {
    const facts = auditFacts({guests: [{vmid}], backups: [], runs: [runOf(id)]})
    return runFaults(facts.audited[0]!, facts).find(({code}) => code === 'backup-failed')?.reason
  }

  for (const [id, {done, failed = {}}] of Object.entries(OUTCOMES)) {
    it(`finds the task of job ${id}, and the outcome of each guest`, () => {
      const {log, upid} = runOf(id)
      expect(RECORDED.find(({path}) => path.includes(upid))?.case).to.equal(`scheduled job: ${id}`)
      expect([...log!.guests].filter(([, {state}]) => state === 'done').map(([vmid]) => vmid)).to.deep.equal(done)
      for (const vmid of done) expect(reportedFailure(id, vmid)).to.equal(undefined)

      for (const [vmid, reason] of Object.entries(failed)) expect(reportedFailure(id, Number(vmid))).to.contain(reason)
    })
  }

  it('finds no run for jobs that started no task', () => {
    const idle = jobs.filter(({id}) => history.runs.get(id)?.length === 0)
    expect(idle.map(({id}) => id)).to.have.members(['disabled', 'emptypool', 'othernode'])
  })

  it('matches no manual backup, even at the scheduled time', () => {
    const manual = RECORDED.filter((answer) => answer.case === 'manual backup')
    const tasks = manual.map(({data}) => ({...runOf('ok'), log: readBackupLog(data.map(({t}) => t))}))
    expect(tasks).to.have.length(3)
    expect(matchTasks(jobs, [...tasks, {...runOf('ok'), user: 'root@pam!script'}], 'UTC').size).to.equal(0)
  })

  it("reads the schedule in the node's time zone", () => {
    const job = {...jobNamed('offline'), schedule: '05:14'}
    expect(matchTasks([job], [runOf('offline')], 'Europe/Berlin').size).to.equal(1)
    expect(matchTasks([job], [runOf('offline')], 'UTC').size).to.equal(0)
  })

  it('matches a late storage failure only to a job that catches up on that storage', () => {
    const job = {...jobNamed('offline'), schedule: '01:00', repeatMissed: true}
    const matches = (changes: Partial<BackupJob>) => matchTasks([{...job, ...changes}], [runOf('offline')], 'UTC').size
    expect(matches({})).to.equal(1)
    expect(matches({repeatMissed: false})).to.equal(0)
    expect(matches({storage: 'other'})).to.equal(0)
  })

  it('takes a late storage failure for a manual backup if the job had missed no run', () => {
    const job = {...jobNamed('offline'), schedule: '01:00', repeatMissed: true}
    const failed = {...runOf('offline'), startedAt: '2026-01-31T06:00:00Z'}
    const newestAfter = (startedAt: string) =>
      withoutManualFailures(job, [failed, {...runOf('ok'), startedAt}], 'UTC')[0]
    expect(newestAfter('2026-01-30T01:00:00Z')).to.include({state: 'failed'})
    expect(newestAfter('2026-01-31T01:00:00Z')).to.include({state: 'ok'})
  })

  it('recognizes a run after a change of the guests or the schedule, but not of both', () => {
    const job = jobNamed('ok')
    const options = {...job.options, vmid: '101'}
    const matches = (changes: Partial<BackupJob>) => matchTasks([{...job, ...changes}], [runOf('ok')], 'UTC').has('ok')
    expect(matches({options})).to.equal(true)
    expect(matches({schedule: '09:00'})).to.equal(true)
    expect(matches({options, schedule: '09:00'})).to.equal(false)
  })
})

describe('the last run of a job', () => {
  it('has the worst result of the tasks that started together', () => {
    const tasks = [task(10, {upid: 'a'}), task(9.99, {upid: 'b', state: 'warnings'}), task(34, {state: 'failed'})]
    expect(lastRun(tasks)).to.deep.equal({startedAt: hoursAgo(10), state: 'warnings', upids: ['a', 'b']})
    expect(lastRun([])).to.equal(undefined)
  })

  it('keeps the failure of one node when another catches up on the same run', () => {
    const failed = {...task(30, {state: 'failed'}), nextDueMs: Date.parse(hoursAgo(6))}
    expect(lastRun([failed, task(25)])).to.include({state: 'failed'})
    expect(lastRun([failed, task(6)])).to.include({state: 'ok'})
  })
})
