import {expect} from 'chai'
import {reportFindings} from '../../../../src/autopilot/backup/findings.js'
import {reviewProblems} from '../../../../src/autopilot/backup/review-problems.js'
import {monitored, type MonitoredKind} from '../../../../src/autopilot/core/settings/monitored.js'
import type {AutopilotSettings, ServiceChecks} from '../../../../src/autopilot/core/settings/settings.js'
import {closeLeftCluster} from '../../../../src/autopilot/monitoring/departures.js'
import type {Report} from '../../../../src/autopilot/problems/problem.js'
import {channelSubject, lockSubject, serviceSubject, type Subject} from '../../../../src/autopilot/problems/subject.js'
import {alertsOf} from '../../../../src/autopilot/server/dashboard/data/alerts.js'
import {Facts} from '../../../../src/autopilot/server/dashboard/data/facts.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {DAY_MS, JobLab, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {backupFailed, outageOf, raise, repair} from '../../../helpers/autopilot/problems.js'

const HTTPS = {type: 'http', url: 'https://db.lan/', certificate_days: 14, timeoutMs: 1}
const DOCKER = {type: 'command', command: ['docker', 'ps'], timeoutMs: 1}
const CHECKED: ServiceChecks = {name: 'db', dependsOn: [], checks: [HTTPS, DOCKER], external: HTTPS}
const UPDATE = {strategy: 'apt', snapshot: false, restart: false} as const

const monitoring = (services: readonly ServiceChecks[], cluster = true) => ({
  monitoring: {...DEFAULTS.monitoring, cluster, services},
})
const outage = (kind: MonitoredKind, key = ''): Report => outageOf(monitored(kind, key), 'broken')
const about = (subject: Subject): Report => ({...backupFailed('db', 'broken'), subject})
const COPY = about({kind: 'backup', key: 'db@usb', name: 'db@usb', service: 'db', destination: 'usb'})
const MISSED: Report = {...outage('docker', 'nas'), missed: {kind: 'backup', steps: ['db']}}
const {external: _, ...INTERNAL} = CHECKED

const DEPARTURES: readonly (readonly [string, Report, Partial<AutopilotSettings>])[] = [
  ['a service', outage('service', 'db'), {services: [], ...monitoring([])}],
  ['the last check', outage('service', 'db'), monitoring([{...CHECKED, checks: []}])],
  ['external_url', outage('external', 'db'), monitoring([INTERNAL])],
  ['the last public address', outage('internet'), monitoring([INTERNAL])],
  ['an HTTPS check', outage('certificate', 'db/db.lan'), monitoring([{...CHECKED, checks: [DOCKER]}])],
  ['the last Docker check', outage('docker', 'localhost'), monitoring([{...CHECKED, checks: [HTTPS]}])],
  ['the only service that an unchecked host has', MISSED, {services: []}],
  ['the cluster', outage('node', 'pve1'), monitoring([CHECKED], false)],
  ['the cluster of a locked guest', about(lockSubject(100)), monitoring([CHECKED], false)],
  ['the heartbeat', outage('heartbeat'), {heartbeat: undefined as never}],
  ['a channel', about(channelSubject('channel', 'mail')), {channels: []}],
  ['a destination', COPY, {copies: []}],
  ['the backups of a service', backupFailed('db', 'full'), {services: [serviceNamed('db', {backup: false})]}],
  ['the updates of a service', about(serviceSubject('reboot', 'db')), {services: [serviceNamed('db')]}],
  ['a deleted guest', about(serviceSubject('restore-test', 'db')), {services: [serviceNamed('db', {isGone: true})]}],
]

describe('the end of a problem', () => {
  let lab: JobLab
  const open = (): string[] => lab.autopilot.ledger.open().map(({subject}) => subject.name)

  function configure(changes: Partial<AutopilotSettings>): void {
    lab.configure(changes)
    reviewProblems(lab.autopilot)
  }

  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies()
    configure({
      services: [serviceNamed('db', {update: UPDATE})],
      heartbeat: 'https://hc.lan/',
      ...monitoring([CHECKED]),
    })
  })

  for (const [removed, report, changes] of DEPARTURES) {
    it(`removing ${removed} ends its problem without an all-clear`, async () => {
      raise(lab.autopilot, report)
      configure({})
      expect([open(), (await lab.messages()).length]).to.deep.equal([[report.subject.name], 1])

      configure(changes)
      expect([open(), await lab.messages()]).to.deep.equal([[], []])
      expect(lab.autopilot.ledger.history(9)).to.have.length(1)
    })
  }

  it('a node that was removed from the cluster has left, but one that is offline has not', () => {
    for (const node of ['pve1', 'pve2']) raise(lab.autopilot, outage('node', node))

    raise(lab.autopilot, outage('storage', 'pve1/local'))
    const nodes = [{node: 'pve1', status: 'offline'}] as const
    closeLeftCluster(lab.autopilot, {quorate: true, nodes, guests: [], storages: [], unavailable: []})
    expect(open()).to.deep.equal(['node pve1', 'storage local on pve1'])
  })

  it('the findings of a service that returns are listed again, and send no second alert', async () => {
    const damage = {code: 'replica-damaged', subject: '', severity: 'problem', message: 'cut', advice: ''} as const
    reportFindings(lab.autopilot, {service: 'db'}, [damage])
    expect(await lab.messages()).to.have.length(1)
    configure({services: []})
    expect(open()).to.deep.equal([])
    configure({services: [serviceNamed('db')]})
    expect([open(), await lab.messages()]).to.deep.equal([['db'], []])
  })

  it('the problem of a renamed service keeps its alert, and gets its all-clear', async () => {
    raise(lab.autopilot, outage('external', 'db'))
    await lab.messages()
    lab.state.renameService('db', 'postgres')
    expect(await lab.messages()).to.deep.equal([])
    repair(lab.autopilot, monitored('external', 'postgres'), 'answers again')
    expect((await lab.messages()).map(({title}) => title)).to.deep.equal(['postgres (external URL): recovered'])
  })

  it('an outage is in the history of the dashboard without a channel, and during a mute', () => {
    configure({channels: []})
    for (const isMuted of [false, true]) {
      if (isMuted) lab.autopilot.ledger.mutes.set('db', lab.clock.now() + DAY_MS)

      raise(lab.autopilot, outage('service', 'db'))
      repair(lab.autopilot, monitored('service', 'db'), 'answers again')
      lab.clock.advance(DAY_MS / 2)
    }

    const cards = alertsOf(lab.autopilot, [], []).resolved.map(({deliveries, title}) => [title, ...deliveries])
    expect(cards).to.deep.equal([['db: recovered', 'muted'], ['db: recovered']])
  })

  it('a missing backup disk is one card on the alerts page until it is back, and sends no alert', async () => {
    const cards = () => alertsOf(lab.autopilot, new Facts(lab.autopilot).services(), []).open.map(({title}) => title)
    configure({copies: [], services: [serviceNamed('db'), serviceNamed('git')]})
    await lab.night()
    await lab.messages()
    lab.primary.failures = {list: 'unreachable'}
    await lab.scan()
    expect([cards(), await lab.messages()]).to.deep.equal([['db and 1 other: backups cannot be checked'], []])
    lab.primary.failures = {}
    await lab.scan()
    expect([cards(), await lab.messages()]).to.deep.equal([[], []])
  })
})
