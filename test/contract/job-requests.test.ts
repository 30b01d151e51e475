import {jobParameters} from '../../src/domain/job/job.js'
import {JobRepository} from '../../src/repositories/cluster/jobs.js'
import {NotificationRepository} from '../../src/repositories/cluster/notifications.js'
import {itSendsValidRequests, requestsOf} from './request-recorder.js'

const USUAL = {
  schedule: 'mon..fri 22:30',
  storage: 'nas',
  mode: 'stop',
  compress: '0',
  keep: {last: 3, daily: 7},
  notesTemplate: '{{guestname}} of {{cluster}}',
  protected: true,
  comment: 'every night',
  enabled: false,
  mailTo: ['a@example.com', 'root@pam'],
  mailNotification: 'failure',
  repeatMissed: true,
  bandwidthKib: 51_200,
  node: 'pve1',
} as const

describe('requests for the notifications of backup jobs', () =>
  itSendsValidRequests(
    requestsOf((connection) => [new NotificationRepository(connection).setup()]),
    ['8.4', '9.2'],
  ))

describe('backup job requests', () => {
  itSendsValidRequests(
    requestsOf((connection) => {
      const jobs = new JobRepository(connection)
      return [
        jobs.list(),
        jobs.create('nightly', jobParameters({...USUAL, vmids: [100, 101]})),
        jobs.create('weekly', jobParameters({...USUAL, all: true, exclude: [102]})),
        jobs.create('lab_2', jobParameters({...USUAL, pool: 'lab'})),
        jobs.update('nightly', jobParameters({schedule: '*/15', all: true}), ['vmid', 'comment', 'prune-backups']),
        jobs.update('nightly', {enabled: true}, []),
        jobs.delete('nightly'),
        jobs.included('nightly'),
        jobs.analyze('02:00', 1_795_000_000.5, 3),
      ]
    }),
  )

  itSendsValidRequests(
    requestsOf((connection) => [
      new JobRepository(connection).create(
        'nightly',
        jobParameters({
          ...USUAL,
          all: true,
          fleecing: 'enabled=1,storage=local-lvm',
          notificationMode: 'notification-system',
        }),
      ),
    ]),
    ['8.4', '9.2'],
  )
})
