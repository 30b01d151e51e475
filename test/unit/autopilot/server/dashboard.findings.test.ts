import {expect} from 'chai'
import type {Hono} from 'hono'
import {ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import {findingReport} from '../../../../src/autopilot/backup/finding-alerts.js'
import {listOpenFindings} from '../../../../src/autopilot/backup/findings.js'
import {reviewProblems} from '../../../../src/autopilot/backup/review-problems.js'
import {actionsOf} from '../../../../src/autopilot/cli/actions.js'
import {stateText} from '../../../../src/autopilot/cli/output/findings.js'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {EVENT_NAMES} from '../../../../src/autopilot/core/settings/notification.js'
import type {AutopilotSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {withConfigFile} from '../../../../src/autopilot/core/settings/suggested-commands.js'
import {targetsOf} from '../../../../src/autopilot/core/settings/target.js'
import {
  fromRecord,
  toRecord,
  type StoredFinding,
  type Receipt,
} from '../../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {withStoredAdvice} from '../../../../src/autopilot/core/state/stored-advice.js'
import {parseSummary} from '../../../../src/autopilot/destinations/summary.js'
import {ClusterWatch} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {declareStop} from '../../../../src/autopilot/monitoring/stops.js'
import {Outbox} from '../../../../src/autopilot/notifications/outbox.js'
import {serviceSubject, type Subject} from '../../../../src/autopilot/problems/subject.js'
import {weeklySummary} from '../../../../src/autopilot/server/daemon/summary.js'
import {dashboard} from '../../../../src/autopilot/server/dashboard/app.js'
import {BackupScans} from '../../../../src/autopilot/server/dashboard/data/backup-scans.js'
import {Hints} from '../../../../src/cli/output/hints.js'
import {homelab, prose, runOn, type Advice} from '../../../../src/domain/text/advice.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {MemoryCredentials} from '../../../helpers/autopilot/memory-credentials.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {backupFailed, outageOf, raise, repair} from '../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const NOW = Date.UTC(2026, 0, 31, 12)
const HOUR_MS = 3_600_000
const TOKEN = 'k'.repeat(43)
const HOST = '127.0.0.1:8417'
const BACKUPS = 8

const SETTINGS: AutopilotSettings = {
  ...DEFAULTS,
  services: ['db', 'git'].map((name) => ({name, type: 'vm', backup: true, paths: [], exclude: []})),
  copies: [{name: 'usb', backup: {...DEFAULTS.backup, root: '/mnt/usb'}}] as unknown as AutopilotSettings['copies'],
}

const receiptOf = (hoursAgo: number): Receipt => ({
  id: `backup-${hoursAgo}`,
  run: `run-${hoursAgo}`,
  time: NOW - hoursAgo * HOUR_MS,
  sizeBytes: 10,
})

const NOTICE: StoredFinding = {
  id: 'aaa111',
  service: 'db',
  code: 'files-lost',
  subject: '/srv',
  severity: 'notice',
  message: '/srv/<b> lost 12 of 20 files',
  loss: {files: 12, how: 'lost'},
  advice: 'Restore the files',
  openedAt: NOW,
  holds: [{run: `run-${BACKUPS}`, time: NOW - BACKUPS * HOUR_MS}],
}
const PROBLEM: StoredFinding = {
  id: 'bbb222',
  service: 'db',
  code: 'component-excluded',
  subject: 'scsi1',
  severity: 'problem',
  message: 'scsi1 was excluded',
  advice: 'Include the disk',
  openedAt: NOW,
}

const listed = [1, 100].map((hoursAgo) => ({receipt: receiptOf(hoursAgo), isAuthentic: true}))

/** The pages ask the source only which actions it supports. */
class GuestDrivers {
  source = () => ({capabilities: {}})
  destination = () => okAsync({distance: () => 0, list: () => okAsync({address: 'nas', replicas: listed})})
}

describe('findings in the dashboard', () => {
  let database: Database
  let autopilot: StubAutopilot
  let app: Hono

  function start(isReadOnly = false): Hono {
    return dashboard(autopilot, {
      start: () => expect.fail('no run is started'),
      actions: actionsOf(autopilot, {environment: {home: '/root'}} as never),
      onError: (error) => expect.fail(error.stack),
      assets: {script: '', style: ''},
      access: {credentials: new MemoryCredentials(TOKEN), hosts: ['127.0.0.1'], isReadOnly},
    })
  }

  function store(receipt: Receipt): void {
    for (const target of SETTINGS.services.flatMap((service) => targetsOf(SETTINGS, service))) {
      autopilot.catalog.recordScan(target, {address: target.name, replicas: []})
      autopilot.catalog.save(target, {receipt, observations: [{kind: 'read', at: NOW, sizeBytes: receipt.sizeBytes}]})
    }
  }

  beforeEach(async () => {
    database = await memoryDatabase()
    autopilot = new StubAutopilot({
      database,
      settings: SETTINGS,
      health: new HealthRecords(database),
      timing: new FakeClock(NOW),
      drivers: GuestDrivers,
    }).with(ClusterWatch, {read: () => okAsync({quorate: true, unavailable: [], guests: [], nodes: [], storages: []})})
    sinon.stub(BackupScans.prototype, 'refresh').resolves()
    for (let hoursAgo = 1; hoursAgo <= BACKUPS; hoursAgo++) store(receiptOf(hoursAgo))

    app = start()
  })
  afterEach(() => {
    sinon.restore()
    database.close()
  })

  const request = async (path: string, init: RequestInit = {}): Promise<Response> =>
    app.request(`http://${HOST}${path}`, {...init, headers: {Host: HOST, Authorization: `Bearer ${TOKEN}`}})
  const get = async (path: string): Promise<string> => (await request(path)).text()
  const openIds = (): string[] => autopilot.catalog.openFindings().map(({id}) => id)

  /** Loads the plan for a finding, and returns a function that confirms it. */
  async function planFor(finding: string): Promise<() => Promise<number>> {
    const path = '/services/db/do/acknowledge'
    const inputs = (await get(`${path}?finding=${finding}`)).matchAll(/type="hidden" name="(\w+)" value="([^"]*)"/g)
    const values = Object.fromEntries([...inputs].map(([, name, value]) => [name, value]))
    return async () => (await request(path, {method: 'POST', body: new URLSearchParams({...values, finding})})).status
  }

  describe('suggested commands', () => {
    const advice = prose`Run: ${homelab`autopilot backup run db`}`
    const BUTTON = 'href="/services/db/do/backup" title="homelab autopilot backup run db">Back up (db)</a>'

    it('the command of an action becomes its button, for those who may act', async () => {
      autopilot.catalog.saveFinding({...PROBLEM, advice})
      expect(await get('/')).to.contain(BUTTON)
      app = start(true)
      expect(await get('/'))
        .to.contain('<code>homelab autopilot backup run db</code>')
        .and.not.to.contain('/do/')
    })

    it('any other command can only be copied', async () => {
      for (const command of [
        homelab`autopilot backup run db --force`,
        homelab`autopilot backup run db --file other.yaml`,
        homelab`autopilot backup run db git`,
        homelab`autopilot backup run unknown`,
        homelab`autopilot update db`,
        runOn('node')`homelab autopilot backup run db`,
      ]) {
        autopilot.catalog.saveFinding({...PROBLEM, advice: command})
        expect(await get('/')).to.contain(`<code>${String(command)}</code><button type="button" class="copy`)
      }
    })

    it('a command to copy has no control characters', async () => {
      const folder = 'x\u001B[201~\u0015touch mark\n'
      autopilot.catalog.saveFinding({...PROBLEM, advice: homelab`autopilot restore db --path ${folder}`})
      const [command] = /<code>homelab autopilot restore [^<]*/.exec(await get('/')) ?? []
      expect(command)
        .to.contain('touch mark')
        .and.not.match(/\p{Cc}/u)
    })

    it('the equivalent command of an action is shown like any other command', async () => {
      expect(await get('/services/db/do/mute')).to.contain('Equivalent command: <code>homelab autopilot mute db</code>')
    })

    it('a stored run and an open alert keep their commands', async () => {
      const {state} = autopilot
      state.addRun('run-1', 'backup', ['db'])
      state.endStep('run-1', 'db', 'failed', {message: 'full', hint: advice})
      raise(autopilot, {...backupFailed('db', 'full'), nextStep: advice as Advice})
      for (const path of ['/runs/run-1', '/alerts']) expect(await get(path), path).to.contain(BUTTON)
    })

    it('a command from a destination stays plain text in the database, even if it imitates stored advice', async () => {
      const forged = JSON.parse(JSON.stringify(withStoredAdvice({...toRecord(PROBLEM), nextStep: advice as Advice})))
      for (const record of [parseSummary({findings: [forged]}).findings![0]!, forged]) {
        autopilot.catalog.saveFinding(fromRecord(record))
        expect(await get('/'))
          .to.contain(String(advice))
          .and.not.to.contain(BUTTON)
      }

      store({...receiptOf(0), findings: [forged]})
      const [replica] = autopilot.catalog.replicas(targetsOf(SETTINGS, SETTINGS.services[0]!)[0]!)
      expect(replica?.receipt.findings?.[0]?.nextStep).to.equal(String(advice))
    })

    it('the counts of a loss are kept in the database, and do not change a signed receipt', () => {
      const finding = {...NOTICE, advice}
      autopilot.catalog.saveFinding(finding)
      expect(autopilot.catalog.findings()).to.deep.equal([finding])
      expect(toRecord(finding)).not.to.have.property('loss')
    })

    it('the API lists the commands of findings and failures', async () => {
      autopilot.catalog.saveFinding({...PROBLEM, advice})
      const [finding] = JSON.parse(await get('/api/v1/services/db')).findings
      expect(finding.nextSteps).to.deep.equal([String(advice)])
      expect(finding.suggestions[0].words).to.deep.equal(['homelab', 'autopilot', 'backup', 'run', 'db'])
      const refused = await app.request(`http://${HOST}/api/v1/runs`, {headers: {Host: HOST}})
      expect(await refused.text()).to.contain('"suggestions":[{"words":["homelab","autopilot","token","create"')
    })
  })

  it('a restore of a backup in doubt links to both backups, and cannot be confirmed', async () => {
    const old = receiptOf(100)
    store(old)
    autopilot.catalog.saveFinding({...NOTICE, isCritical: true, holds: [{run: old.run, time: old.time}]})
    const page = await get('/services/db/do/restore-in-place')
    expect(page)
      .to.contain('Choose the backup to restore')
      .and.match(/restore-in-place\?backup=backup-1"[^>]*>Use backup 2/)
      .and.match(/restore-in-place\?backup=backup-100"[^>]*>Use backup 1/)
      .and.match(/<button[^>]* disabled[^>]* data-confirm/)
  })

  it('the overview shows a notice with its buttons although its service is ok', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    expect(await get('/'))
      .to.contain('1 finding to review')
      .and.contain(`restore?backup=backup-${BACKUPS}&amp;path0=%2Fsrv">Restore the held backup`)
      .and.contain('acknowledge?finding=aaa111">Acknowledge')
      .and.contain('href="/services/db#finding-aaa111"')
      .and.contain('/srv/&lt;b&gt; lost 12 of 20 files')
  })

  it('a finding names the folder that its held backup was restored to, instead of repeating the next step', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    const restore = {outcome: 'ok', endedAt: NOW, result: {backup: `backup-${BACKUPS}`, target: '/home/ann/restored'}}
    sinon
      .stub(autopilot.state, 'stepsOf')
      .callThrough()
      .withArgs('db', sinon.match.any, ['restore'])
      .returns([restore] as never)
    expect(await get('/'))
      .to.contain('That backup was restored to /home/ann/restored')
      .and.not.contain(NOTICE.advice)
  })

  it('the restore button uses a new folder, unless the files are known to be deleted', async () => {
    const withoutLoss = fromRecord(toRecord(NOTICE))
    const findings: StoredFinding[] = [
      {...NOTICE, loss: {files: 12, how: 'overwritten'}},
      {...withoutLoss, code: 'files-corrupted'},
      {...withoutLoss, code: 'backup-bypassed'},
      withoutLoss,
    ]
    for (const finding of findings) {
      autopilot.catalog.saveFinding(finding)
      expect(await get('/')).to.contain(`restore?backup=backup-${BACKUPS}&amp;to=">Restore the held backup`)
    }
  })

  for (const [how, files, path, isRestored] of [
    ['lost', 12, '/srv/trip', true],
    ['lost', 11, '/srv/trip', false],
    ['lost', 12, '/music', false],
    ['overwritten', 12, '/srv/trip', false],
  ] as const) {
    it(`12 ${how} files in /srv are ${isRestored ? '' : 'not '}called restored after ${files} were put back in ${path}`, async () => {
      autopilot.catalog.saveFinding({...NOTICE, loss: {files: 12, how}})
      const missing = {files, folders: [{path, files}], differing: 0, problems: []}
      const restore = {outcome: 'ok', endedAt: NOW, result: {backup: `backup-${BACKUPS}`, missing}}
      sinon
        .stub(autopilot.state, 'stepsOf')
        .callThrough()
        .withArgs('db', sinon.match.any, ['restore'])
        .returns([restore] as never)
      expect(await get('/')).to.contain(isRestored ? 'Missing files were restored' : NOTICE.advice)
    })
  }

  it('two findings both say that their files are back, until a restore is undone', async () => {
    const restores = ['/srv', '/music'].map((path, index) => {
      autopilot.catalog.saveFinding({...NOTICE, id: `aaa11${index}`, subject: path})
      const missing = {files: 12, folders: [{path, files: 12}], differing: 0, problems: []}
      return {outcome: 'ok', endedAt: NOW, result: {backup: `backup-${BACKUPS}`, missing}}
    })
    const steps = sinon.stub(autopilot.state, 'stepsOf').callThrough().withArgs('db', sinon.match.any, ['restore'])
    steps.returns(restores as never)
    expect((await get('/')).match(/Missing files were restored/g)).to.have.length(2)
    steps.returns([{outcome: 'ok', endedAt: NOW, result: {undone: 'run'}}, ...restores] as never)
    expect(await get('/')).not.to.contain('Missing files were restored')
  })

  it('the next steps of a finding name the config file and the context', async () => {
    const hints = new Hints('linux', 'attic').with((words) => withConfigFile(words, '/etc/lab.yaml'))
    Object.assign(autopilot.installation, {adaptAdvice: hints.adapt.bind(hints)})
    const advice = prose`${homelab`autopilot estimate`}, ${homelab`doctor`}, ${homelab`autopilot backup run db`}`
    autopilot.catalog.saveFinding({...NOTICE, advice})
    app = start()
    expect(await get('/'))
      .to.contain('homelab autopilot estimate --file /etc/lab.yaml')
      .and.to.contain('homelab -c attic doctor')
      .and.to.contain('>Back up (db)</a>')
  })

  it('the overview shows a notice about a destination once for all services', async () => {
    autopilot.catalog.saveFinding({...NOTICE, service: '', destination: 'usb', message: 'same disk', holds: []})
    expect((await get('/')).match(/same disk/g)).to.have.length(1)
    expect(await get('/services/git')).to.contain('same disk')
  })

  it('the service page lists each finding once with its next steps, problems first', async () => {
    for (const finding of [NOTICE, PROBLEM]) autopilot.catalog.saveFinding(finding)

    const page = await get('/services/db')
    expect(page).to.match(
      /Include the disk.*problem · finding bbb222.*Restore the files.*possible data loss · finding aaa111/s,
    )
    expect(page.match(/scsi1 was excluded/g)).to.have.length(1)
    expect(await get('/services/git')).not.to.contain('Findings')
  })

  it('the service page shows an old held backup without expanding the list', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    const [visible = ''] = (await get('/services/db')).split('<details>')
    expect(visible).to.contain('kept because of finding <a href="#finding-aaa111">').and.contain('31 Jan 2026, 04:00')
    expect(visible).to.contain(`restore?backup=backup-${BACKUPS}&amp;path0=%2Fsrv">Restore the held backup`)
    expect(visible).not.to.contain(`backup-${BACKUPS - 1}`)
  })

  it('the service page shows the excluded components and the warnings of the newest backup', async () => {
    store({...receiptOf(0), components: [{name: 'mp0', leftOut: 'it is a bind mount'}], warnings: ['file changed']})
    expect(await get('/services/db'))
      .to.contain('mp0 is not in the backup: it is a bind mount')
      .and.contain('Warning: file changed')
    expect(await get('/')).to.contain('1 excluded component')
  })

  it('a read-only dashboard shows findings without links to actions', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    app = start(true)
    expect(await get('/services/db'))
      .to.contain('autopilot ack aaa111')
      .and.not.contain('/do/')
  })

  it('the Acknowledge action closes only the selected finding and releases its hold', async () => {
    for (const finding of [{...PROBLEM, openedAt: NOW - 1}, NOTICE]) autopilot.catalog.saveFinding(finding)

    const confirm = await planFor(NOTICE.id)
    expect(openIds()).to.have.length(2)
    expect(await confirm()).to.equal(303)
    expect(openIds()).to.deep.equal([PROBLEM.id])
    expect(autopilot.catalog.holds('db')).to.deep.equal([])
  })

  it('the Acknowledge action refuses a finding whose loss has grown since the plan was shown', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    const confirm = await planFor(NOTICE.id)
    autopilot.catalog.saveFinding({...NOTICE, message: '/srv lost 20 of 20 files'})
    expect(await confirm()).to.equal(409)
    expect(openIds()).to.deep.equal([NOTICE.id])
  })

  it('the Acknowledge action refuses a backup that is too old, and the finding of another service', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    autopilot.catalog.saveFinding({...PROBLEM, code: 'backup-too-old'})
    autopilot.catalog.saveFinding({...PROBLEM, id: 'ccc333', service: 'git'})
    expect(await get('/services/db')).not.to.contain('finding=bbb222')
    for (const id of ['bbb222', 'ccc333']) {
      expect((await request(`/services/db/do/acknowledge?finding=${id}`)).status, id).to.equal(404)
    }
  })

  it('the alerts page offers each button only for the findings that it applies to', async () => {
    const ignore = {setting: 'volatile', subject: '/srv'} as const
    autopilot.catalog.saveFinding({...NOTICE, ignore})
    autopilot.catalog.saveFinding({...PROBLEM, code: 'backup-too-old'})
    const buttons = (await get('/alerts')).matchAll(/href="\/services\/db\/do\/([^"]+)"/g)
    expect([...buttons].map(([, action]) => action)).to.deep.equal([
      `restore?backup=backup-${BACKUPS}&amp;path0=%2Fsrv`,
      'acknowledge?finding=aaa111',
      'ignore?finding=aaa111',
    ])
    expect((await request('/services/db/do/ignore?finding=bbb222')).status).to.equal(404)
    expect((await request('/services/git/do/ignore?finding=aaa111')).status).to.equal(404)
  })

  describe('open and resolved alerts', () => {
    const CHANNEL = {name: 'phone', on: new Set(EVENT_NAMES), send: async () => ok()}
    let outbox: Outbox

    beforeEach(() => {
      const settings = {...SETTINGS, channels: [CHANNEL]} as unknown as AutopilotSettings
      outbox = new Outbox(new StubAutopilot({...autopilot.installation, settings}))
    })

    /** Returns the tone and the title of each card in one list of the alerts page. */
    async function cards(list: string): Promise<string[]> {
      listOpenFindings(autopilot)
      const [, items = ''] = new RegExp(`aria-label="${list}">(.*?)</ul>`, 's').exec(await get('/alerts')) ?? []
      const titles = items.matchAll(/<span class="state (\w+)">.*?<span>(.*?)<\/span>/gs)
      return [...titles].map(([, tone, title = '']) => `${tone} ${title.replaceAll(/<.*?>/g, '')}`)
    }

    const failed = (name: string, text: string, ...causes: Subject[]): void =>
      raise(autopilot, {...backupFailed(name, text), causes})

    it('the alerts page sorts alerts and findings by severity', async () => {
      failed('git', 'the disk is full')
      autopilot.catalog.saveFinding(PROBLEM)
      expect(await cards('Open alerts')).to.deep.equal(['bad db: scsi1 was excluded', 'warn git: backup failed'])
    })

    it('failed and overdue backups with one cause share a card, with the highest severity', async () => {
      for (const name of ['db', 'git']) {
        failed(name, 'the disk is full')
        autopilot.catalog.saveFinding({...PROBLEM, id: name, service: name, code: 'backup-too-old'})
      }

      expect(await cards('Open alerts')).to.deep.equal(['bad db and 1 other: backup failed'])
      expect(await get('/alerts')).to.contain('db: no recent backup, git: no recent backup')
    })

    it('a damaged repository is one card, with its services, their failed tests and one repair', async () => {
      const backup = {...SETTINGS.backup, backend: 'restic', root: '/mnt/backup'}
      const services = SETTINGS.services.map((service) => ({...service, type: 'generic'}))
      autopilot.reload(new StubAutopilot({...autopilot.installation, settings: {...SETTINGS, backup, services}}))
      for (const name of ['db', 'git']) {
        const message = `a pack of ${name} is cut off`
        autopilot.catalog.saveFinding({...PROBLEM, id: name, service: name, code: 'replica-damaged', message})
      }

      const subject = serviceSubject('restore-test', 'git')
      raise(autopilot, {...backupFailed('git', 'cannot be read'), subject, code: 'restore_test_failed'})
      expect(await cards('Open alerts')).to.deep.equal(['bad a pack of db is cut off'])
      for (const page of [await get('/'), await get('/alerts')]) {
        expect(page.match(/id="finding-/g)).to.have.length(1)
        expect(page).to.contain('homelab autopilot backup run db git')
      }
    })

    it('a failed backup is listed under its outage, and gets a card when the outage ends', async () => {
      const node = monitored('node', 'pve2')
      raise(autopilot, outageOf(node, 'offline', 'node_down'))
      failed('db', 'no route', node)
      expect(await cards('Open alerts')).to.deep.equal(['bad node pve2: down'])
      await outbox.deliver()
      repair(autopilot, node, 'online')
      expect(await cards('Open alerts')).to.deep.equal(['warn db: backup failed'])
      expect(await cards('Resolved')).to.deep.equal(['good node pve2: recovered'])
    })

    it('a stop on purpose closes the outage of that service, but not its failed backup', async () => {
      for (const item of [monitored('service', 'db'), monitored('external', 'db'), monitored('service', 'git')]) {
        raise(autopilot, outageOf(item, 'refused'))
      }

      failed('db', 'the disk is full')
      await declareStop(autopilot, 'db')
      expect(await cards('Open alerts')).to.deep.equal(['bad git: down', 'warn db: backup failed'])
    })

    it('an acknowledged notice moves to the resolved alerts, and sends no message', async () => {
      autopilot.catalog.saveFinding(NOTICE)
      raise(autopilot, findingReport(autopilot, NOTICE))
      await outbox.deliver()
      expect([(await cards('Open alerts')).length, await cards('Resolved')]).to.deep.equal([1, []])
      await (
        await planFor(NOTICE.id)
      )()
      expect([await cards('Open alerts'), outbox.waiting()]).to.deep.equal([[], []])
      expect((await cards('Resolved')).join()).to.match(/^good db: [^,]+$/)
      expect(await get('/alerts')).to.contain('only the alert was sent to phone')
    })

    it('the alerts page shows findings about the cluster, but nothing about a removed service', async () => {
      failed('gone', 'the disk is full')
      reviewProblems(autopilot)
      autopilot.catalog.saveFinding({...PROBLEM, service: 'gone'})
      autopilot.catalog.saveFinding({
        ...PROBLEM,
        id: 'ccc333',
        service: '',
        code: 'audit',
        audit: {code: 'run-missed', job: 'nightly', faults: []},
      })
      expect(await cards('Open alerts')).to.deep.equal(['bad job nightly: did not run'])
    })
  })

  it('homelab_backup_ok is 0 while a problem is open, but not for a notice', async () => {
    autopilot.catalog.saveFinding(NOTICE)
    expect(await get('/metrics'))
      .to.contain('homelab_backup_ok{service="db"} 1')
      .and.contain('homelab_findings_open{service="db",severity="notice"} 1')
      .and.contain('homelab_findings_open{service="db",severity="problem"} 0')
    autopilot.catalog.saveFinding(PROBLEM)
    expect(await get('/metrics'))
      .to.contain('homelab_backup_ok{service="db"} 0')
      .and.contain('homelab_backup_ok{service="git"} 1')
      .and.contain('homelab_copy_ok{service="db",place="usb"} 1')
      .and.contain('homelab_findings_open{service="db",severity="problem"} 1')
  })

  it('a critical notice is a problem in every output until it is acknowledged', async () => {
    autopilot.catalog.saveFinding({...NOTICE, isCritical: true})
    expect(JSON.parse(await get('/api/v1/services'))[0]).to.include({name: 'db', state: 'problem'})
    expect(await get('/metrics')).to.contain('homelab_backup_ok{service="db"} 0')
    expect(await get('/?show=attention'))
      .to.contain('#bad"></use></svg>1 of 2 services needs attention')
      .and.contain('#bad"></use></svg><a href="/services/db"')
    expect(weeklySummary(autopilot).title).to.equal('1 open problem')
    const confirm = await planFor(NOTICE.id)
    await confirm()
    expect(await get('/')).to.contain('All 2 services are backed up')
  })

  it('a warning is shown beside the state ok in every output', async () => {
    autopilot.catalog.saveFinding({...PROBLEM, severity: 'warning'})
    expect(stateText(JSON.parse(await get('/api/v1/services/db')))).to.equal('ok (1 warning)')
    expect(await get('/metrics'))
      .to.contain('homelab_backup_ok{service="db"} 1')
      .and.contain('homelab_findings_open{service="db",severity="warning"} 1')
    expect(await get('/'))
      .to.contain('1 finding to review')
      .and.contain('>1 warning<')
    expect(await get('/?show=attention')).not.to.contain('No service matches')
    const {body, title} = weeklySummary(autopilot)
    expect(title).to.equal('no open problems, 1 finding to review')
    expect(body).to.contain('Warnings and notices:\n- db: scsi1 was excluded')
  })

  it('a paused destination is shown as paused, and is no problem in any output', async () => {
    autopilot.catalog.saveFinding({...PROBLEM, code: 'history-deleted', destination: 'usb'})
    const copies = [{...SETTINGS.copies[0]!, isPaused: true}]
    sinon.stub(autopilot, 'settings').value({...SETTINGS, copies})
    expect(await get('/metrics'))
      .to.contain('homelab_copy_paused{service="db",place="usb"} 1')
      .and.contain('homelab_backup_ok{service="db"} 1')
      .and.not.contain('homelab_copy_ok{')
    expect(await get('/'))
      .to.contain('All 2 services are backed up')
      .and.contain('(2 paused)')
    expect(weeklySummary(autopilot).body).to.contain('The destination usb is paused')
  })

  it('homelab_copy_ok is 0 while a problem about its destination is open', async () => {
    autopilot.catalog.saveFinding({...PROBLEM, code: 'history-deleted', destination: 'usb'})
    expect(await get('/metrics')).to.contain('homelab_copy_ok{service="db",place="usb"} 0')
  })
})
