import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {isUnreachableFailure} from '../../../../../src/autopilot/core/settings/run.js'
import {checkJobWindow} from '../../../../../src/autopilot/restore/restore-tests/job-window.js'
import {JobRepository} from '../../../../../src/repositories/cluster/jobs.js'
import {TaskRepository} from '../../../../../src/repositories/node/tasks.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../../helpers/result.js'

const GIB = 1024 ** 3

describe('the time window of a scheduled restore test', () => {
  /** Checks a test one hour before a job for all guests. */
  function check(sizeBytes: number, busyNodes: readonly string[] = []) {
    const pve = new StubPve()
    const job = {id: 'nightly', enabled: true, all: true, node: 'pve1', nextRunAt: '1970-01-01T01:00:00Z'}
    const nodes = [
      {node: 'pve1', status: 'online'},
      {node: 'pve2', status: 'offline'},
    ]
    const tasks = busyNodes.map((node) => ({node, type: 'vzdump', state: 'running'}))
    pve.stub(JobRepository).list.returns(okAsync([job] as never))
    pve.stub(TaskRepository).recent.returns(okAsync(tasks as never))
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes} as never))
    return checkJobWindow(pve, {delayMs: 0, sizeBytes})
  }

  it('postpones a test while a backup runs, with a failure that the daemon retries', async () => {
    const failed = expectErr(await check(GIB, ['pve1']))
    expect(failed).to.include({kind: 'locked', message: 'postponed: a backup is running on pve1'})
    expect(isUnreachableFailure(failed)).to.equal(true)
  })

  it('does not wait for the backup task of an offline node', async () => {
    expect((await check(GIB, ['pve2'])).isOk()).to.equal(true)
  })

  it('postpones a test that would last until the next job starts', async () => {
    expect(expectErr(await check(200 * GIB)).message).to.contain('the job nightly starts')
  })
})
