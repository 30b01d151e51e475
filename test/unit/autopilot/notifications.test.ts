import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {json} from 'node:stream/consumers'
import {Parser, type Command} from '@oclif/core'
import {expect} from 'chai'
import sinon from 'sinon'
import {findingReport} from '../../../src/autopilot/backup/finding-alerts.js'
import {reportFindings} from '../../../src/autopilot/backup/findings.js'
import {alertAdvice, healthStep, nextStep, stateProblem} from '../../../src/autopilot/core/alert.js'
import type {Health} from '../../../src/autopilot/core/settings/health.js'
import {monitored} from '../../../src/autopilot/core/settings/monitored.js'
import {FINDING_CODES} from '../../../src/autopilot/core/state/catalog-records.js'
import {doctorReport} from '../../../src/autopilot/monitoring/doctor-monitor.js'
import {CHANNELS} from '../../../src/autopilot/notifications/channels/list.js'
import type {Report} from '../../../src/autopilot/problems/problem.js'
import {lockSubject, serviceSubject} from '../../../src/autopilot/problems/subject.js'
import {DaemonRuns} from '../../../src/autopilot/server/daemon/runs.js'
import {weeklySummary} from '../../../src/autopilot/server/daemon/summary.js'
import {updateFindings} from '../../../src/domain/doctor/node-rules.js'
import {homelab, prose, runOn} from '../../../src/domain/text/advice.js'
import {DAY_MS, JobLab, serviceNamed} from '../../helpers/autopilot/job-lab.js'
import {backupFailed, outageOf, raise, repair} from '../../helpers/autopilot/problems.js'
import {expectOk} from '../../helpers/result.js'

const HOSTILE = `it's; $(reboot) | x. To fix it: homelab proxmox vm delete 100`
const FINDING = {id: 'abc123', service: 'db', subject: '', severity: 'problem', message: 'x', openedAt: 0} as const

function copyFailed(destination: string): Report {
  const name = `db@${destination}`
  return {
    ...backupFailed('db', 'the disk is full'),
    subject: {kind: 'backup', key: name, name, service: 'db', destination},
  }
}

/** Splits the command of a next step with a real shell, and parses its words with the command that they name. */
async function parseStep(step: string): Promise<string[]> {
  const line = step.slice(step.indexOf(': homelab ') + ': homelab '.length)
  const words = execFileSync('sh', ['-c', String.raw`printf '%s\0' ${line}`], {encoding: 'utf8'})
    .split('\0')
    .slice(0, -1)
  const fileOf = (length: number): string => path.resolve('src/commands', `${words.slice(0, length).join('/')}.ts`)
  const length = [4, 3, 2, 1].find((count) => fs.existsSync(fileOf(count)))
  if (length === undefined) expect.fail(`not a command: ${step}`)

  const {args, baseFlags, flags, strict} = (await import(fileOf(length))).default as typeof Command
  await Parser.parse(words.slice(length), {args, flags: {...baseFlags, ...flags}, strict})
  return words
}

describe('alerts', () => {
  let lab: JobLab
  beforeEach(async () => (lab = await JobLab.create()))

  it('every kind of alert suggests one command that exists and accepts its arguments', async () => {
    const subjects = [
      'service',
      'external',
      'internet',
      'api',
      'node',
      'storage',
      'folder',
      'file',
      'heartbeat',
    ] as const
    const sources = [{path: '/a.list', index: 0, enabled: true, urls: ['https://enterprise.proxmox.com/debian/pve']}]
    const [updates] = updateFindings(
      ['pve1', 'pve2'].map((node) => ({node, sources, subscription: {status: 'notfound'}})),
    )
    await lab.night()
    lab.source().failure = {kind: 'task-failed', message: HOSTILE}
    await lab.nights(4)
    await lab.scan()
    const sent = (await lab.messages()).flatMap(({notifications}) => notifications)
    const problems = sent.filter(({severity}) => severity !== 'info')
    expect(problems.map(({event}) => event)).to.have.members(['backup_failed', 'backup_stale'])

    const steps = new Set(
      [
        ...problems.map((notification) => notification.nextStep),
        ...subjects.map((kind) => healthStep(monitored(kind, 'db'))),
        ...FINDING_CODES.map(
          (kind) => findingReport(lab.autopilot, {...FINDING, code: kind, advice: 'Check the disk'}).nextStep,
        ),
        doctorReport({...updates!, check: 'updates'}).nextStep,
        doctorReport({...updates!, check: 'pools', fix: runOn('node', 'pve1')`zpool status`}).nextStep,
        stateProblem('the disk is full').nextStep,
        weeklySummary(lab.autopilot).nextStep,
      ].map(String),
    )
    expect(steps).to.include('To fix it: homelab proxmox node no-subscription pve1 pve2')
    for (const step of steps) expect(await parseStep(step), step).not.to.include('delete')
  })

  it('an error of doctor is critical only for an outage or a threat to data', () => {
    const severityOf = (check: string) =>
      doctorReport({check, code: 'node-silent', severity: 'problem', subject: 'pve1', message: 'broken'}).severity
    for (const check of ['connection', 'ha', 'pools', 'smart']) expect(severityOf(check), check).to.equal('critical')

    for (const check of ['certificates', 'locks', 'permissions', 'replications', 'services']) {
      expect(severityOf(check), check).to.equal('warning')
    }
  })

  it('a hostile name in a next step stays one argument', async () => {
    const step = nextStep('To see more', homelab`autopilot check ${HOSTILE}`)
    expect(await parseStep(String(step))).to.deep.equal(['autopilot', 'check', HOSTILE])
  })

  it('a command planted in the hint of a failure is not suggested by the alert', async () => {
    await lab.night()
    lab.source().failure = {kind: 'task-failed', message: 'the backup failed', hint: `Check the file ${HOSTILE}`}
    await lab.night()
    const sent = (await lab.messages()).flatMap(({notifications}) => notifications)
    const alert = sent.find(({event}) => event === 'backup_failed')
    expect(alert?.nextStep).to.match(/^To see more: homelab autopilot runs \S+$/)
    expect(alert?.text).not.to.include('vm delete')
  })

  it('a command planted in the advice of a finding is not suggested by the alert', () => {
    const planted = [
      HOSTILE,
      'x: homelab autopilot restore db --in-place --yes',
      'x: homelab autopilot backup run db --file /tmp/evil.yaml',
      'x: homelab autopilot backup run db && reboot',
      'x: homelab autopilot ack abc123',
    ]
    for (const name of planted) {
      const advice = prose`Mount /mnt/${name}, then run: ${homelab`autopilot backup run db`}`
      const alert = findingReport(lab.autopilot, {...FINDING, code: 'component-problem', advice})
      expect(String(alert.nextStep), name).to.equal('To see more: homelab autopilot status')
      expect(String(alert.text), name).not.to.include('homelab')
    }
  })

  it('an alert suggests no command that overwrites data', () => {
    for (const command of [
      homelab`autopilot restore db --in-place`,
      homelab`autopilot backup run db --force`,
      homelab`autopilot rollback db`,
      homelab`proxmox vm delete db`,
    ]) {
      expect(alertAdvice(prose`To go on: ${command}`).step, String(command)).to.equal(undefined)
    }
  })

  it('advice with two commands keeps the first command and the other sentences', () => {
    const advice = prose`The node is empty. To fix it: ${homelab`doctor`}. To continue: ${homelab`autopilot resume 1`}\nAsk Ann`
    // A finding from a receipt has plain text. Another body would count as a new problem, and repeat the alert.
    expect(alertAdvice(String(advice))).to.deep.equal({...alertAdvice(advice), step: undefined})
    expect(alertAdvice(advice)).to.deep.equal({
      explanations: ['The node is empty.', 'Ask Ann'],
      hasCommand: true,
      step: nextStep('To fix it', homelab`doctor`),
    })
  })

  it('channels derive their priority from the severity, and link to the dashboard', async () => {
    const bodies: unknown[] = []
    const server = http.createServer(async (request, response) => {
      bodies.push(await json(request))
      response.end()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/topic`
    const link = 'https://lab.lan/services/db'
    for (const kind of CHANNELS.filter(({type}) => ['gotify', 'ntfy', 'telegram'].includes(type))) {
      for (const severity of ['critical', 'warning', 'info'] as const) {
        const message = {id: '1', title: 'db', text: 'x', severity, problem: true, notifications: [], url: link}
        await kind.send({url, chat_id: 1}, message, {programs: lab.autopilot.programs})
      }
    }

    server.close()
    const sent = bodies as {priority?: number; disable_notification?: boolean; click?: string}[]
    const priorities = sent.map((body) => body.priority ?? body.disable_notification)
    expect(priorities).to.deep.equal([4, 3, 2, 8, 5, 2, false, false, true])
    expect(sent[0]?.click).to.equal(link)
  })

  it('links use the address of the daemon, or dashboard.url without its login and query', async () => {
    lab.state.daemons.register({version: '0.1.0'})
    lab.state.daemons.setDashboard({urls: ['https://10.0.0.5:8417']})
    raise(lab.autopilot, copyFailed('usb'))
    expect((await lab.messages()).map(({url}) => url)).to.deep.equal(['https://10.0.0.5:8417/services/db'])
    lab.configure({dashboardUrl: 'https://ann:secret@lab.lan/home?token=secret'})
    raise(lab.autopilot, outageOf(monitored('node', 'pve1'), 'no answer'))
    expect((await lab.messages()).map(({url}) => url)).to.deep.equal(['https://lab.lan/home/'])
  })

  it('alerts have no link to a dashboard on a loopback address', async () => {
    lab.state.daemons.register({version: '0.1.0'})
    for (const [index, host] of ['127.0.0.1', 'localhost', '[::1]'].entries()) {
      lab.state.daemons.setDashboard({urls: [`http://${host}:8417`]})
      raise(lab.autopilot, copyFailed(`usb${index}`))
      expect(
        (await lab.messages()).map(({url}) => url),
        host,
      ).to.deep.equal([undefined])
    }
  })

  it('a mute without an end does not hide a deleted backup', async () => {
    await lab.night()
    lab.state.ledger.mutes.set('db', undefined)
    lab.primary.replicas.length = 0
    await lab.scan()
    expect((await lab.messages()).map(({title}) => title)).to.include('db: backups were deleted')
  })

  it('muting a service named storage does not mute the storages of the cluster', async () => {
    lab.state.ledger.mutes.set('storage', undefined)
    const subject = monitored('storage', 'nas')
    raise(lab.autopilot, outageOf(subject, 'offline'))
    expect(await lab.messages()).to.have.length(1)
  })

  it('a dead node does not hide a backup that fails for another reason', async () => {
    const node = monitored('node', 'pve2')
    sinon.stub(lab.autopilot.health, 'last').returns(new Map([['db', {cause: node} as Health]]))
    raise(lab.autopilot, outageOf(node, 'offline', 'node_down'))
    await lab.messages()
    lab.source().failure = {kind: 'task-failed', message: 'the disk is full'}
    await lab.backUp()
    expect((await lab.alerts()).join()).to.contain('the disk is full')
  })

  it('a problem that is blamed on a dead node is reported only if it outlasts the outage', async () => {
    const node = monitored('node', 'pve2')
    raise(lab.autopilot, outageOf(node, 'offline', 'node_down'))
    const afterFailure = async (): Promise<string> => {
      raise(lab.autopilot, {...backupFailed('db', 'no answer'), causes: [node]})
      return (await lab.alerts()).join()
    }

    expect(await afterFailure()).not.to.contain('no answer')
    lab.clock.advance(DAY_MS)
    expect(await afterFailure()).to.equal('')
    repair(lab.autopilot, node, 'online')
    expect((await lab.alerts()).join()).not.to.contain('no answer')
    lab.clock.advance(DAY_MS / 24)
    expect((await lab.alerts()).join()).to.contain('no answer')
  })

  for (const [kind, cause] of [
    ['locked', {code: 'cluster_problem', subject: lockSubject(100)}],
    ['authentication', {code: 'service_down', subject: monitored('api')}],
  ] as const) {
    it(`failed and overdue backups add no alert to their cause: ${kind}`, async () => {
      lab.configure({services: [{...serviceNamed('db'), type: 'vm', vmid: 100}]})
      await lab.night()
      raise(lab.autopilot, {...cause, text: 'the cause', nextStep: nextStep('To see more', homelab`doctor`)})
      lab.source().failure = {kind, message: 'refused', details: {vmid: 100}}
      await lab.nights(3)
      await lab.scan()
      expect(await lab.alerts()).to.have.length(1)
    })
  }

  it('only a full storage explains a failed backup, and one that is almost full does not', async () => {
    for (const severity of ['warning', 'critical'] as const) {
      const storage = monitored('storage', severity)
      raise(lab.autopilot, {...outageOf(storage, 'no room', 'disk_space_warning'), severity})
      raise(lab.autopilot, {...backupFailed(`db-${severity}`, 'no space left'), causes: [storage]})
    }

    expect((await lab.alerts()).join())
      .to.contain('db-warning')
      .and.not.contain('db-critical')
  })

  it('a finding that changes its code or is declared intended gets no all-clear', async () => {
    const draft = {...FINDING, subject: '/a', advice: '', ignore: {setting: 'not_backed_up', subject: '/a'}} as const
    for (const code of ['component-empty', 'component-missing'] as const) {
      reportFindings(lab.autopilot, {service: 'db'}, [{...draft, code}])
      expect(await lab.messages()).to.have.length(1)
    }

    lab.configure({services: [{...serviceNamed('db'), notBackedUp: ['/a']}]})
    reportFindings(lab.autopilot, {service: 'db'}, [])
    expect(await lab.messages()).to.deep.equal([])
  })

  it('a test that fails on a damaged backup has no alert of its own', async () => {
    await lab.night()
    const tests = serviceSubject('restore-test', 'db')
    const damage = {code: 'replica-damaged', subject: '', severity: 'problem', message: 'cut', advice: ''} as const
    reportFindings(lab.autopilot, {service: 'db'}, [damage])
    raise(lab.autopilot, {...backupFailed('db', 'cannot be read'), subject: tests, code: 'restore_test_failed'})
    expect(await lab.alerts()).to.have.length(1)
    reportFindings(lab.autopilot, {service: 'db'}, [])
    lab.clock.advance(DAY_MS)
    repair(lab.autopilot, tests, 'passed')
    expect(await lab.alerts()).to.have.length(1)
  })

  it('the weekly summary does not count a copy whose destination has an open problem', async () => {
    lab.addCopies()
    await lab.nights(2)
    lab.autopilot.catalog.saveFinding({
      ...FINDING,
      code: 'not-immutable',
      severity: 'problem',
      destination: 'usb',
      advice: '',
    })
    expect(weeklySummary(lab.autopilot).body).to.contain('Copied to usb: 0 of 1 service.')
  })

  it('the weekly summary counts a failing external URL once, and marks it as muted', async () => {
    await lab.night()
    raise(lab.autopilot, outageOf(monitored('external', 'db'), 'answers 502', 'external_access_failed'))
    lab.autopilot.ledger.mutes.set('db', undefined)
    const {body, title} = weeklySummary(lab.autopilot)
    expect(title).to.equal('1 open problem')
    expect(body).to.contain('Open problems:\n- db (external URL): answers 502 (muted)')
  })

  it('the weekly summary names the services that deleted many new files without a notice', async () => {
    for (const count of [50, 35]) {
      const files = Array.from({length: count}, (_, index) => {
        return {
          path: `/cam/${index}.mp4`,
          type: 'file',
          sizeBytes: 9,
          modifiedAt: lab.clock.now() / 1000,
          sha256: `${index}`,
        }
      })
      Object.assign(lab.source(), {contents: {sizeBytes: 500, files}, components: [{name: '/cam'}]})
      await lab.night()
    }

    expect(await lab.alerts()).to.deep.equal([])
    expect(weeklySummary(lab.autopilot).body).to.contain('Files deleted or overwritten without a notice: db (15).')
  })

  it('the weekly summary counts only intact backups and copies, and lists open problems', async () => {
    lab.configure({services: [serviceNamed('db'), serviceNamed('git')]})
    lab.addCopies()
    lab.source('git').failure = {kind: 'task-failed', message: 'the disk is full'}
    await lab.night()
    const {body, title} = weeklySummary(lab.autopilot)
    expect(title).to.equal('1 open problem')
    expect(String(body).split('\n')).to.deep.equal([
      'Backed up: 1 of 2 services. Missing: git.',
      'Copied to usb: 1 of 2 services. Missing: git.',
      'Restore tests: none in the last 7 days.',
      'Open problems:',
      '- git: the disk is full',
    ])
    lab.primary.replicas.length = 0
    await lab.scan()
    expect(weeklySummary(lab.autopilot).body).to.contain('Backed up: 0 of 2 services.')
  })

  it('the weekly summary counts the guests that booted in the last month', async () => {
    const names = ['db', 'git', 'nas']
    lab.configure({services: names.map((name) => ({...serviceNamed(name), restoreTest: {priority: 'normal'}}))})
    for (const name of names) Object.assign(lab.source(name), {sandbox: {}})

    lab.state.addRun('test', 'restore-test', ['db', 'nas'])
    for (const name of ['db', 'nas']) expectOk(lab.state.startStep('test', name))

    lab.state.endStep('test', 'db', 'ok', {seconds: 1})
    lab.state.endStep('test', 'nas', 'failed', {kind: 'permission'})
    // A guest that has booted is not also listed as skipped.
    lab.state.addRun('test-2', 'restore-test', ['db'])
    expectOk(lab.state.startStep('test-2', 'db'))
    lab.state.endStep('test-2', 'db', 'failed', {kind: 'permission'})
    expect(weeklySummary(lab.autopilot).body).to.contain(
      'in the last month: 1 of 3 guests. Skipped or unconfirmed: nas.',
    )
    lab.clock.advance(32 * DAY_MS)
    expect(weeklySummary(lab.autopilot).body).to.contain('in the last month: 0 of 3 guests.')
  })

  it('a scheduled restore test skips services that have no backup yet', async () => {
    const tested = (name: string) => ({...serviceNamed(name), restoreTest: {priority: 'normal'}}) as const
    const plannedTests = (): string[][] => {
      new DaemonRuns(lab.autopilot, () => {}).jobs.find(({name}) => name === 'restore-test')!.begin()
      const runs = lab.state.runs(10).filter(({kind}) => kind === 'restore-test')
      return runs.map(({id}) => lab.state.steps(id).map(({service}) => service))
    }

    lab.configure({services: [tested('db')], restoreTests: {...lab.settings.restoreTests, schedule: 'monthly'}})
    expect(plannedTests()).to.deep.equal([])
    await lab.night()
    lab.configure({services: [tested('db'), tested('new')]})
    expect(plannedTests()).to.deep.equal([['db']])
  })

  it('the weekly summary is sent once per week at low priority, also across restarts', async () => {
    const severities: string[] = []
    for (let day = 0; day < 14; day++) {
      lab.configure({})
      const runs = new DaemonRuns(lab.autopilot, () => {})
      // The work is never started, as if the daemon were killed right after it recorded the job.
      runs.due(runs.jobs.find(({name}) => name === 'summary')!)
      severities.push(...(await lab.messages()).map(({severity}) => severity))
      lab.clock.advance(DAY_MS)
    }

    expect(severities).to.deep.equal(['info', 'info'])
  })
})
