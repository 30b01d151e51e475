import {expect} from 'chai'
import type {Guest} from '../../../../src/domain/guest.js'
import type {BackupJob} from '../../../../src/domain/job/job.js'
import {jobRunPlan} from '../../../../src/services/job/run.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const guest = (vmid: number, node: string): Guest => ({
  vmid,
  node,
  type: 'qemu',
  status: 'running',
  template: false,
  tags: [],
})

const JOB: BackupJob = {
  id: 'nightly',
  enabled: true,
  schedule: '02:00',
  vmids: [102, 100, 999],
  all: false,
  exclude: [],
  mode: 'stop',
  storage: 'nas',
  options: {
    id: 'nightly',
    type: 'vzdump',
    schedule: '02:00',
    enabled: 1,
    vmid: '102,100,999',
    mode: 'stop',
    storage: 'nas',
    comment: 'c',
    'repeat-missed': 1,
    compress: 'zstd',
    'prune-backups': {'keep-last': '3', 'keep-daily': 7},
    fleecing: {enabled: 1, storage: 'local-lvm'},
    'exclude-path': ['/tmp', '/var/cache'],
    'notes-template': '{{guestname}}',
    mailto: 'a@example.com',
    zstd: 2,
  },
}

describe('running a job now', () => {
  it("a job run has the job's guests in order, and its options without the schedule", () => {
    const plan = expectOk(jobRunPlan(JOB, [guest(102, 'pve2'), guest(101, 'pve1'), guest(100, 'pve1')]))
    expect(plan.guests.map(({vmid}) => vmid)).to.deep.equal([100, 102])
    expect(plan.missing).to.deep.equal([999])
    expect(plan.request).to.deep.equal({
      mode: 'stop',
      storage: 'nas',
      compress: 'zstd',
      'prune-backups': 'keep-last=3,keep-daily=7',
      fleecing: 'enabled=1,storage=local-lvm',
      'exclude-path': ['/tmp', '/var/cache'],
      'notes-template': '{{guestname}}',
      mailto: 'a@example.com',
      zstd: 2,
    })
  })

  it('a job without guests has nothing to run', () => {
    expect(expectErr(jobRunPlan(JOB, [guest(101, 'pve1')]))).to.include({kind: 'not-found'})
    expect(expectErr(jobRunPlan({...JOB, node: 'pve9'}, [guest(100, 'pve1')]))).to.include({kind: 'not-found'})
  })
})
