import {expect} from 'chai'
import {ok} from 'neverthrow'
import sinon from 'sinon'
import {findingReport} from '../../../../src/autopilot/backup/finding-alerts.js'
import {FINDING_CODES} from '../../../../src/autopilot/core/state/catalog-records.js'
import {DoctorMonitor} from '../../../../src/autopilot/monitoring/doctor-monitor.js'
import {disconnected, notChecked, type Diagnosis} from '../../../../src/domain/doctor/finding.js'
import {poolFindings} from '../../../../src/domain/doctor/hardware-rules.js'
import {nodeFindings} from '../../../../src/domain/doctor/node-rules.js'
import {failure} from '../../../../src/domain/failure.js'
import {SEVERITIES} from '../../../../src/domain/finding.js'
import type {StoragePool} from '../../../../src/domain/node/physical-disk.js'
import {runOn} from '../../../../src/domain/text/advice.js'
import {DoctorService} from '../../../../src/services/doctor/doctor.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import type {News} from '../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'

const onNode = (line: string) => runOn('node')`sh -c ${line}`
const pool = (health: string) => poolFindings([{name: 'tank', node: 'pve1', health} as StoragePool], onNode)
const stopped = (part: string): Diagnosis => ({
  code: 'service-stopped',
  severity: 'problem',
  subject: 'pve1',
  part,
  message: `${part} is not running`,
})
const UNUSED: Diagnosis = {code: 'disk-unused', severity: 'notice', subject: 'db', message: 'unused disk'}
const NAS: Diagnosis = {code: 'storage-offline', severity: 'problem', subject: 'nas', message: 'not available on pve1'}
const TIMEOUT = failure('timeout', 'no answer')

/** What each run of doctor finds, by check, and the alerts that follow. */
const RUNS: [found: Record<string, Diagnosis[]>, alerts: string[]][] = [
  [{pools: pool('DEGRADED'), disks: [UNUSED]}, ['cluster_problem warning', 'cluster_problem info']],
  [{pools: pool('DEGRADED'), disks: [UNUSED]}, []],
  [{pools: [notChecked('pools', TIMEOUT)], storages: [NAS]}, []],
  [{connection: [disconnected('https://pve1', TIMEOUT)]}, []],
  [{connection: nodeFindings([{node: 'pve2', status: 'offline'}], [], new Map(), onNode)}, []],
  [{pools: pool('SUSPENDED'), disks: [UNUSED]}, ['cluster_problem critical']],
  [{disks: [UNUSED]}, ['service_recovered info']],
  [
    {services: [stopped('pvestatd'), stopped('pveproxy')], disks: [UNUSED]},
    ['cluster_problem warning', 'cluster_problem warning'],
  ],
]

let count = 0
const WORDINGS: Record<string, (message: string) => string> = {
  'the real messages': (message) => message,
  'one text for all': () => 'offline',
  'another text each time': () => `not checked ${'x'.repeat(++count)}`,
}

describe('alerts do not depend on wording', () => {
  afterEach(() => sinon.restore())

  for (const [name, reword] of Object.entries(WORDINGS)) {
    it(`doctor sends the same alerts with ${name}`, async () => {
      const news: News[] = []
      const autopilot = new StubAutopilot({database: await memoryDatabase(), connect: async () => ok({})})
      autopilot.withNews((change) => change.event !== 'dismissed' && news.push(change))
      const examine = sinon.stub(DoctorService.prototype, 'examine')
      for (const [index, [found, alerts]] of RUNS.entries()) {
        examine.resolves(
          Object.entries(found).flatMap(([check, all]) =>
            all.map((finding) => ({...finding, check, message: reword(finding.message), evidence: reword('')})),
          ),
        )
        await autopilot.part(DoctorMonitor).run()
        const queued = news.splice(0).map(({event, severity = 'info'}) => `${event} ${severity}`)
        expect(queued, `run ${index}`).to.deep.equal(alerts)
      }
    })
  }

  it('a finding about backups has the same alert with any message', async () => {
    const autopilot = new StubAutopilot({database: await memoryDatabase()})
    const stored = {id: 'abc123', service: 'db', subject: '', openedAt: 0}
    for (const kind of FINDING_CODES) {
      for (const severity of SEVERITIES) {
        const [first, ...others] = Object.values(WORDINGS).map((reword) => ({
          ...findingReport(autopilot, {
            ...stored,
            code: kind,
            severity,
            message: reword('no backup'),
            advice: reword('Look'),
          }),
          text: '',
        }))
        for (const other of others) expect(other).to.deep.equal(first)
      }
    }
  })
})
