import {expect} from 'chai'
import type {Hono} from 'hono'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {ALL_SERVICES} from '../../../../../src/autopilot/backup/catalog/findings.js'
import {serviceStatus} from '../../../../../src/autopilot/backup/catalog/status.js'
import {lossOf, survivorOf} from '../../../../../src/autopilot/backup/catalog/survival.js'
import {actionsOf} from '../../../../../src/autopilot/cli/actions.js'
import type {Health} from '../../../../../src/autopilot/core/settings/health.js'
import {monitored, type Monitored} from '../../../../../src/autopilot/core/settings/monitored.js'
import type {AutopilotSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {copyTargets, primaryTarget, targetsOf} from '../../../../../src/autopilot/core/settings/target.js'
import type {Observation} from '../../../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../../../src/autopilot/core/state/health-records.js'
import {START} from '../../../../../src/autopilot/core/state/recent-start.js'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {ClusterWatch} from '../../../../../src/autopilot/monitoring/cluster-health.js'
import {declareStop} from '../../../../../src/autopilot/monitoring/stops.js'
import {OutboxRecords} from '../../../../../src/autopilot/notifications/records.js'
import {Survival} from '../../../../../src/autopilot/restore/survival/survival.js'
import {dashboard} from '../../../../../src/autopilot/server/dashboard/app.js'
import {BackupScans} from '../../../../../src/autopilot/server/dashboard/data/backup-scans.js'
import {backupCalendar} from '../../../../../src/autopilot/server/dashboard/data/calendar.js'
import {SlowFacts} from '../../../../../src/autopilot/server/dashboard/data/slow-facts.js'
import {recordCheck} from '../../../../../src/autopilot/updates/last-check.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {MemoryCredentials} from '../../../../helpers/autopilot/memory-credentials.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {outageOf, raise} from '../../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {textOf} from '../../../../helpers/dashboard-visitor.js'
import {expectOk} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

/** A Saturday. */
const NOW = Date.UTC(2026, 0, 31, 12)
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const GIB = 2 ** 30
const TOKEN = 'k'.repeat(43)
const HOST = '127.0.0.1:8417'
const GUESTS = [
  {vmid: 100, name: 'db', type: 'qemu', node: 'pve1', status: 'running', cpuUsage: 0.25, memoryUsedBytes: GIB},
  {vmid: 101, name: 'lab', type: 'qemu', node: 'pve2', status: 'stopped'},
]
const SETTINGS: AutopilotSettings = {
  ...DEFAULTS,
  backup: {...DEFAULTS.backup, schedule: '03:00', storage: 'nas'},
  services: GUESTS.map(({name}) => ({name, type: 'vm', backup: true, paths: [], exclude: []})),
  copies: [{name: 'usb', prune: true, backup: {...DEFAULTS.backup, root: '/mnt/usb'}}],
}
const WARNING = {
  id: 'aaa111',
  code: 'component-excluded',
  subject: 'scsi1',
  severity: 'warning',
  message: 'a finding of the audit',
  advice: 'Fix it',
  openedAt: NOW,
} as const

class GuestDrivers {
  source = () => ({capabilities: {}})
  destination = () => okAsync({isPooled: false})
}

describe('pages of the dashboard', () => {
  let database: Database
  let autopilot: StubAutopilot
  let app: Hono
  let scan: sinon.SinonStub
  /** The settings in the config file, which the dashboard loads with its next request. */
  let saved: AutopilotSettings

  function start(settings = SETTINGS): void {
    saved = settings
    const nodes = ['pve1', 'pve2'].map((node) => ({node, status: 'online'}))
    const storages = [{storage: 'nas', node: 'pve1', shared: true, totalBytes: 4 * GIB, usedBytes: GIB, daysLeft: 40}]
    const health = new HealthRecords(database)
    autopilot = new StubAutopilot({database, settings, health, timing: new FakeClock(NOW), drivers: GuestDrivers})
    autopilot.with(ClusterWatch, {
      read: () => okAsync({quorate: true, unavailable: [], guests: GUESTS, nodes, storages}),
    })
    app = dashboard(autopilot, {
      start: () => expect.fail('no run is started'),
      actions: actionsOf(autopilot, {} as never),
      reloadSettings: async () => void Object.assign(autopilot.installation, {settings: saved}),
      onError: (error) => expect.fail(error.stack),
      assets: {script: '', style: ''},
      access: {credentials: new MemoryCredentials(TOKEN), hosts: ['127.0.0.1']},
    })
  }

  beforeEach(async () => {
    database = await memoryDatabase()
    scan = sinon.stub(BackupScans.prototype, 'refresh').resolves()
    sinon.stub(SlowFacts.prototype, 'addresses').returns(['192.0.2.7'])
    sinon.stub(Survival.prototype, 'scenarios').resolves([])
    start()
  })
  afterEach(() => {
    sinon.restore()
    database.close()
  })

  async function get(path: string): Promise<string> {
    const response = await app.request(`http://${HOST}${path}`, {
      headers: {Host: HOST, Authorization: `Bearer ${TOKEN}`},
    })
    expect(response.status, path).to.equal(200)
    return response.text()
  }

  /** Records a verified backup of every service at every destination. */
  function store(time: number, ...later: readonly Observation[]): void {
    const receipt = {id: `backup-${time}`, run: `run-${time}`, time, sizeBytes: GIB}
    for (const target of SETTINGS.services.flatMap((service) => targetsOf(SETTINGS, service))) {
      autopilot.catalog.recordScan(target, {address: target.name, replicas: []})
      autopilot.catalog.save(target, {receipt, observations: [{kind: 'read', at: NOW, sizeBytes: GIB}]}, ...later)
    }
  }

  function recordRun(kind: string, time: number, outcome: 'failed' | 'ok' = 'ok'): void {
    const state = new AutopilotState(database, () => time, process.pid)
    const run = `${time}-${kind}`
    state.addRun(run, kind, ['db'])
    expectOk(state.startStep(run, 'db'))
    state.endStep(run, 'db', outcome, {message: 'result', seconds: 5})
  }

  function observe(subject: Monitored, result: Pick<Health, 'cause' | 'problem' | 'state'>): void {
    database.transaction(() =>
      autopilot.health.add([{...subject, ...result, since: NOW, checkedAt: NOW, count: 0}], NOW),
    )
  }

  const iconOf = (page: string, service: string) =>
    new RegExp(`href="#(\\w+)"></use></svg><a href="/services/${service}"`).exec(page)?.[1]

  async function buttonsOf(service: string): Promise<string[]> {
    const [bar = ''] = /<nav class="actions".*?<\/nav>/.exec(await get(`/services/${service}`)) ?? []
    return [...bar.matchAll(/<a class="(\w+)"[^>]*>([^<]+)/g)].map(([, style, label]) => `${style} ${label}`)
  }

  it('the overview lists updates, newer tags and unchecked services', async () => {
    expect(await get('/')).not.to.contain('id="updates"')

    const update = {strategy: 'apt', snapshot: true, restart: false} as const
    start({...SETTINGS, services: SETTINGS.services.map((own) => (own.name === 'db' ? {...own, update} : own))})
    autopilot.state.putUpdates('db', [{name: '<openssl>', isSecurity: true}])
    recordCheck(autopilot.state, 'db', [{name: 'app:1.0', state: 'pinned', newerTags: {minor: '1.1'}}], NOW)
    const section = (await get('/')).split('id="updates"')[1]
    for (const text of ['1 for security', '&lt;openssl&gt;', 'app:1.0 → 1.1', 'not checked: updates are off']) {
      expect(section).to.contain(text)
    }

    expect(section).not.to.contain('reboot')
  })

  it('the overview shows the backup, the copy and the restore test, and a stopped guest without a green tick', async () => {
    store(NOW - 9 * HOUR_MS)
    recordRun('restore-test', NOW - 2 * DAY_MS)
    autopilot.ledger.mutes.set('lab', undefined)
    const page = await get('/')
    expect(page).to.contain('All 2 services are backed up').and.contain('Backups 2/2 · Copies 2/2 · Restore tests 1/2')
    expect(page).to.match(/data-label="Backup".*?9h ago.*?data-label="usb".*?9h ago.*?data-label="Test".*?2d ago/)
    expect([iconOf(page, 'db'), iconOf(page, 'lab')]).to.deep.equal(['good', 'stopped'])
    expect(page.match(/<span class="badge">[^<]*/g)).to.deep.equal(['<span class="badge">muted'])
  })

  it('the overview names an open maintenance window and its end, and its node needs no attention', async () => {
    const maintenance = [{schedule: '11:30', durationMs: HOUR_MS, services: ['pve2']}]
    start({...SETTINGS, timeZone: 'UTC', monitoring: {...SETTINGS.monitoring, maintenance}})
    store(NOW - HOUR_MS)
    const node = monitored('node', 'pve2')
    observe(node, {state: 'maintenance', problem: 'pve2 is offline'})
    observe(monitored('service', 'lab'), {state: 'maintenance', problem: 'no answer', cause: node})
    expect(textOf(await get('/')))
      .to.contain('The maintenance window of pve2 ends at 12:30')
      .and.contain('Node pve2 is in maintenance')
      .and.not.match(/failing|needs attention/)
  })

  it('a guest that has stopped by itself is down, and only starting once it is started', async () => {
    store(NOW - HOUR_MS)
    observe(monitored('service', 'lab'), {state: 'down', problem: 'VM 101 (lab) is stopped'})
    expect(await get('/')).to.contain('<span class="bad">down</span>')
    expect(textOf(await get('/services/lab'))).to.contain('lab down')

    START.set(autopilot.state, 'lab', {at: NOW})
    for (const path of ['/', '/services/lab']) {
      expect(textOf(await get(path)))
        .to.contain('starting')
        .and.not.match(/is stopped|is down/)
    }
  })

  it('Runs names the services, and a copy to an unplugged disk is no failure', async () => {
    recordRun('restore', NOW - HOUR_MS)
    autopilot.state.addRun('copy-1', 'copy', ['lab@usb'])
    autopilot.state.endStep('copy-1', 'lab@usb', 'failed', {message: 'not mounted', reason: 'folder-away'})
    expect(textOf(await get('/runs')))
      .to.contain('restore done db')
      .and.contain('copy disk offline lab@usb')
    expect(textOf(await get('/runs/copy-1'))).not.to.contain('failed')
  })

  it('Config says that a broken file was not applied', async () => {
    expect(await get('/configuration')).not.to.contain('not applied')
    autopilot.fileProblem = 'line 3 is not valid'
    expect(textOf(await get('/configuration')))
      .to.contain('was not applied: line 3 is not valid')
      .and.not.contain('The settings that the daemon uses')
  })

  it('a service lists each backup once with its places, and marks one that has no copy', async () => {
    store(NOW - HOUR_MS)
    store(NOW - DAY_MS)
    const [primary, copy] = targetsOf(SETTINGS, SETTINGS.services[0]!)
    autopilot.catalog.forget(copy!, `backup-${NOW - DAY_MS}`)
    autopilot.catalog.recordScan(primary!, {message: 'nas is offline', isOffline: true})
    sinon.stub(SlowFacts.prototype, 'backups').returns({latest: () => undefined} as never)
    expect(textOf(await get('/services/db')))
      .to.contain('1h ago ok primary (unverified) · copy in usb')
      .and.contain('1d ago unverified primary no copy nas is offline')
  })

  it('the overview and status call an unstable service unstable', async () => {
    store(NOW - 9 * HOUR_MS)
    autopilot.ledger.report([], [{...outageOf(monitored('service', 'db'), 'it crashed'), isUnstable: true}])
    expect(serviceStatus(autopilot, NOW)[0]).to.include({isUnstable: true, problem: 'unstable: it crashed'})
    expect(await get('/')).to.contain('>unstable</span>')
  })

  it('the overview does not count a backup as good after its restore test has failed', async () => {
    store(NOW - 9 * HOUR_MS)
    recordRun('restore-test', NOW - HOUR_MS, 'failed')
    const page = await get('/')
    expect(page).to.contain('1 of 2 services needs attention').and.contain('Backups 1/2')
    expect(iconOf(page, 'db')).to.equal('bad')
  })

  it('the headline of the overview counts every row with a warning sign', async () => {
    store(NOW - 9 * HOUR_MS)
    recordRun('restore-test', NOW - HOUR_MS, 'failed')
    autopilot.catalog.saveFinding({...WARNING, service: 'lab'})
    const page = await get('/')
    expect([iconOf(page, 'db'), iconOf(page, 'lab')]).to.deep.equal(['bad', 'warn'])
    expect(page).to.contain('2 of 2 services need attention')
  })

  it('the overview has one card for guests that wait for their first backup', async () => {
    start({...SETTINGS, copies: []})
    for (const target of SETTINGS.services.flatMap((service) => targetsOf(SETTINGS, service))) {
      autopilot.catalog.recordScan(target, {address: target.name, replicas: []})
    }

    expect(await get('/')).to.contain('2 services: no backup yet')

    const fault = {code: 'first-backup-pending', reason: 'none yet', severity: 'warning', stopsBackups: false} as const
    const faults = GUESTS.map(({name, vmid}) => ({...fault, service: name, vmid}))
    autopilot.catalog.saveFinding({...WARNING, service: ALL_SERVICES, code: 'audit', audit: {code: fault.code, faults}})
    expect(await get('/'))
      .to.contain(WARNING.message)
      .and.not.contain('2 services: no backup yet')
  })

  it('the overview shows a dead node above the services, even if no service depends on the node', async () => {
    store(NOW - 9 * HOUR_MS)
    const node = monitored('node', 'pve1')
    observe(node, {state: 'down', problem: 'pve1 is offline'})
    expect(await get('/')).to.match(/Your infrastructure needs attention.*Node pve1 is down.*<table/)
    observe(monitored('service', 'db'), {state: 'unreachable', problem: 'no response', cause: node})
    expect(await get('/')).to.match(/Node pve1 is down.*Affected: <a href="\/services\/db".*<table/)
  })

  it('the overview names a disconnected copy destination once, and still shows other problems', async () => {
    store(NOW - 9 * HOUR_MS)
    for (const target of copyTargets(SETTINGS, SETTINGS.services)) {
      autopilot.catalog.recordScan(target, {message: '/mnt/usb is not mounted', isOffline: true})
    }

    observe(monitored('service', 'db'), {state: 'down', problem: 'db.lan answered 502'})
    const page = await get('/')
    expect(page).to.contain('Copy destination usb is offline').and.contain('db.lan answered 502')
    expect(page.match(/is not mounted/g)).to.have.length(1)
    expect(iconOf(page, 'lab')).to.equal('warn')
  })

  it('the overview shows outages once and above warnings, whether they affect one service or several', async () => {
    store(NOW - 9 * HOUR_MS)
    for (const target of copyTargets(SETTINGS, SETTINGS.services)) {
      autopilot.catalog.recordScan(target, {message: '/mnt/usb is not mounted', isOffline: true})
    }

    const db = monitored('service', 'db')
    const lab = monitored('service', 'lab')
    const titles = async () => (await get('/')).match(/db is down|2 services: timeout|usb is offline/g)
    observe(db, {state: 'down', problem: 'timeout'})
    expect(await titles()).to.deep.equal(['db is down', 'usb is offline'])
    observe(lab, {state: 'down', problem: 'timeout'})
    expect(await titles()).to.deep.equal(['2 services: timeout', 'usb is offline'])
    observe(lab, {state: 'unreachable', problem: 'no response', cause: db})
    expect(await titles()).to.deep.equal(['db is down', 'usb is offline'])
  })

  it('a service that is not reachable from outside has a problem, in the API as on the overview', async () => {
    store(NOW - 9 * HOUR_MS)
    raise(autopilot, outageOf(monitored('external', 'db'), 'timeout', 'external_access_failed'))
    const problem = 'not reachable from outside: timeout'
    expect(JSON.parse(await get('/api/v1/services/db'))).to.include({state: 'problem', problem})
    expect(iconOf(await get('/?show=attention'), 'db')).to.equal('bad')
  })

  it('the overview groups services by node, and finds them by node', async () => {
    const [, table = ''] = (await get('/?group=node')).split('<table')
    expect(table).to.match(/<b>pve1<.*services\/db".*<b>pve2<.*services\/lab"/)
    const page = await get('/?q=pve2')
    expect([iconOf(page, 'db'), iconOf(page, 'lab')]).to.deep.equal([undefined, 'bad'])
  })

  it('a service page names a database whose dump has not been load-tested', async () => {
    const target = primaryTarget(SETTINGS, SETTINGS.services[0]!)
    const components = [{kind: 'database', name: 'shop', database: {engine: 'postgresql', method: 'dump'}}] as const
    const receipt = {id: 'backup', run: 'run', time: NOW, sizeBytes: GIB, components}
    autopilot.catalog.save(target, {receipt, observations: [{kind: 'read', at: NOW, sizeBytes: GIB}]})
    expect(await get('/services/db')).to.contain('shop is not load-tested: no test has run yet')
  })

  it('a service page shows the node, the address and the load, and names backups by date and age', async () => {
    store(NOW - 9 * HOUR_MS)
    const text = (await get('/services/db')).replaceAll(/(?:<[^>]+>| )+/g, ' ')
    expect(text).to.contain('Node pve1 VM 100 Address 192.0.2.7 CPU 25%')
    expect(text).to.contain('31 Jan 2026, 03:00 9h ago').and.not.contain('backup-')
  })

  it('a service page offers one primary action, and only the actions that apply', async () => {
    expect(await buttonsOf('db')).to.deep.equal(['primary Back up', 'secondary Mute', 'danger Stop'])
    autopilot.ledger.mutes.set('lab', undefined)
    expect(await buttonsOf('lab')).to.deep.equal(['primary Start', 'secondary Back up', 'secondary Unmute'])
    store(NOW - 9 * HOUR_MS)
    expect(await buttonsOf('db')).to.include.members(['secondary Test a restore', 'danger Restore in place'])
  })

  it('the page of a folder shows its paths and its host', async () => {
    const folder = {type: 'generic', backup: true, paths: ['/srv/<b>', '/srv/scans'], exclude: []}
    start({...SETTINGS, services: [{...folder, name: 'photos', host: {destination: 'ann@attic'}}]})
    const text = (await get('/services/photos')).replaceAll(/(?:<[^>]+>| )+/g, ' ')
    expect(text).to.contain('Folders /srv/&lt;b&gt; /srv/scans Host attic')
  })

  it('an available update has an Update button on the overview and on the page of a running service', async () => {
    const update = {strategy: 'apt'} as never
    start({...SETTINGS, services: SETTINGS.services.map((service) => ({...service, update}))})
    expect(await get('/')).not.to.contain('/do/update')
    for (const {name} of GUESTS) autopilot.state.putUpdates(name, [{name: 'curl'}])

    expect((await get('/')).match(/[\w/]+\/do\/update/g)).to.deep.equal(['/services/db/do/update'])
    expect((await buttonsOf('db'))[0]).to.equal('primary Update')
    saved = SETTINGS
    expect(await get('/')).not.to.contain('/do/update')
  })

  it('the page of a restore names the missing data that did not come back', async () => {
    const {state} = autopilot
    const missing = {files: 0, folders: [], differing: 0, problems: ['the database app.db has missing files']}
    state.addRun('put-back', 'restore', ['db'])
    expectOk(state.startStep('put-back', 'db'))
    state.setProgress('put-back', 'db', {inPlace: false, missing: ['/']})
    expect(await get('/runs/put-back')).not.to.match(/Not restored|undefined/)
    state.endStep('put-back', 'db', 'ok', {summary: 'db: no file can be put back', missing})
    expect(await get('/runs/put-back')).to.contain('Not restored: the database app.db has missing files')
  })

  it('a service page offers Start right after a stop, although the cached guest list is older', async () => {
    await get('/')
    await declareStop(autopilot, 'db')
    expect(await buttonsOf('db'))
      .to.include('primary Start')
      .and.not.include('danger Stop')
  })

  it('pages start one scan of the primary destination, and do not wait for a slow destination', async () => {
    scan.restore()
    const batchScans = sinon.stub(autopilot.catalog, 'batchScans').returns(new Promise(() => {}))
    await get('/')
    expect(batchScans.callCount).to.equal(1)
    ;(autopilot.timing as FakeClock).advance(HOUR_MS)
    for (const path of ['/backups', '/services/db', '/api/v1/services']) await get(path)

    expect(batchScans.callCount).to.equal(1)
  })

  it('a request sees a service that was just added to the config file', async () => {
    saved = {...SETTINGS, services: [...SETTINGS.services, {...SETTINGS.services[0]!, name: 'new'}]}
    expect(await get('/services/new')).to.contain('new')
  })

  it('the overview is not green while the config file is unusable', async () => {
    store(NOW - 9 * HOUR_MS)
    autopilot.fileProblem = 'line 3 is invalid'
    expect(await get('/')).to.match(/Your infrastructure needs attention.*line 3 is invalid/)
  })

  it('the overview does not count a deleted guest as backed up', async () => {
    store(NOW - 9 * HOUR_MS)
    start({
      ...SETTINGS,
      services: [...SETTINGS.services, {...SETTINGS.services[0]!, name: 'old', backup: false, isGone: true}],
    })
    expect(await get('/')).to.contain('2 of 3 services are backed up')
  })

  it('the backups page computes what would survive again after the settings or the backups change', async () => {
    const scenarios = Survival.prototype.scenarios as sinon.SinonStub
    scenarios.resolves([{lost: 'pve2', survivors: []}])
    const changes = [
      () => store(NOW - HOUR_MS),
      () => store(NOW - HOUR_MS, {kind: 'missing', at: NOW}),
      () => (saved = {...SETTINGS}),
    ]
    for (const change of changes) {
      while (!(await get('/backups')).includes('No service is affected')) await new Promise(setImmediate)
      change()
      expect(await get('/backups')).not.to.contain('No service is affected')
    }
  })

  it('the forecast is never below the present use', async () => {
    store(NOW - 9 * HOUR_MS)
    const receipt = {id: 'tiny', run: 'tiny', time: NOW - HOUR_MS, sizeBytes: 5}
    for (const target of SETTINGS.services.flatMap((service) => targetsOf(SETTINGS, service))) {
      autopilot.catalog.save(target, {receipt, observations: []})
    }

    await get('/backups')
    await new Promise(setImmediate)
    expect(await get('/backups')).to.contain('Uses about 2 GiB. Forecast: up to 2 GiB')
  })

  it('the calendar and the primary destination are not green after a failed restore test', async () => {
    store(NOW - 9 * HOUR_MS)
    recordRun('restore-test', NOW - HOUR_MS, 'failed')
    const {rows} = backupCalendar(autopilot, serviceStatus(autopilot, autopilot.timing.now()))
    expect(rows.map(({states}) => states.at(-1))).to.deep.equal(['problem', 'ok'])
    expect(await get('/backups')).to.contain('1 of 2 services up to date')
  })

  it('the backups page shows the storage use and the forecast of each destination', async () => {
    store(NOW - 9 * HOUR_MS)
    await get('/backups')
    await new Promise(setImmediate)
    expect(await get('/backups'))
      .to.contain('nas: 25% of 4 GiB, full in 40 days')
      .and.match(/Uses about 2 GiB\. Forecast: up to \d/)
  })

  it('the backups page warns about a storage that has every backup of a service', async () => {
    const at = (name: string) => ({with: [name], isElsewhere: false})
    const replicas = [{destination: 'backup', time: NOW, location: at('nas')}]
    const parts = [{name: 'scsi0', location: at('pve1'), replicas}]
    const survivors = [survivorOf({service: 'db', parts, replicas}, lossOf(['nas']), NOW)]
    ;(Survival.prototype.scenarios as sinon.SinonStub).resolves([{lost: 'nas', survivors}])
    while (!(await get('/backups')).includes('If you lose')) await new Promise(setImmediate)
    expect(await get('/backups'))
      .to.contain('1 service would have no backup left')
      .and.contain('no backup would survive')
  })

  it('the backups page does not show an outdated survival result while it computes a new one', async () => {
    const survivors = [{service: 'db', state: 'ok', isThere: true, lostParts: []}] as const
    ;(Survival.prototype.scenarios as sinon.SinonStub).resolves([{lost: 'pve2', survivors}])
    while (!(await get('/backups')).includes('No service is affected')) await new Promise(setImmediate)
    ;(Survival.prototype.scenarios as sinon.SinonStub).returns(new Promise(() => {}))
    ;(autopilot.timing as FakeClock).advance(DAY_MS)
    expect(await get('/backups')).not.to.contain('No service is affected')
  })

  it('the alerts page keeps the title and the line breaks, and lists an alert once for all channels', async () => {
    const text = 'the disk is full\nTo retry: homelab autopilot backup run db'
    const alert = {id: '1', event: 'backup_failed', severity: 'critical', service: 'db', text, createdAt: NOW} as const
    for (const channel of ['phone', 'mail']) autopilot.state.tables(OutboxRecords).add(alert, channel)

    autopilot.state.tables(OutboxRecords).update('mail', ['1'], {sentAt: NOW})
    const page = await get('/alerts')
    expect(page.match(/<a href="\/services\/db">db: backup failed</g)).to.have.length(1)
    expect(page).to.contain(text)
    expect(page).to.match(/waiting for phone, sent to mail/)
  })

  describe('backup calendar', () => {
    const night = (daysAgo: number): number => NOW - 9 * HOUR_MS - daysAgo * DAY_MS
    const calendar = () => backupCalendar(autopilot, serviceStatus(autopilot, autopilot.timing.now()))
    const lastDays = (count: number) => calendar().rows[0]?.states.slice(-count).join(' ')

    it('the calendar tells ok, held, damaged, missing and expired backups apart', () => {
      for (const daysAgo of [7, 6, 2, 1, 0]) recordRun('backup', night(daysAgo))

      recordRun('backup', night(4), 'failed')
      recordRun('backup', night(0) - HOUR_MS, 'failed')
      store(night(6))
      store(night(2), {kind: 'missing', at: NOW})
      store(night(1), {kind: 'damaged', at: NOW, message: 'wrong checksum'})
      store(night(0))
      const holds = [{run: `run-${night(6)}`, time: night(6)}]
      const finding = {id: 'a', service: 'db', subject: '', message: '', advice: '', openedAt: NOW, holds}
      autopilot.catalog.saveFinding({...finding, code: 'files-lost', severity: 'notice'})
      expect(lastDays(9)).to.equal('none expired held missing missing missing missing damaged ok')
    })

    it('the calendar does not mark a day as missing if no backup was due, or if the backup may still be running', () => {
      start({...SETTINGS, backup: {...SETTINGS.backup, schedule: 'tue,thu,sat 11:00'}})
      recordRun('backup', NOW - 4 * DAY_MS)
      store(NOW - 4 * DAY_MS)
      expect(lastDays(5)).to.equal('ok none missing none none')
    })

    it('the calendar does not mark the gaps between retained backups as missing after the state database was rebuilt', () => {
      for (const daysAgo of [4, 1]) store(night(daysAgo))

      expect(lastDays(5)).to.equal('ok none none ok missing')
    })

    it('the calendar uses the days of the configured time zone', () => {
      start({...SETTINGS, timeZone: 'Pacific/Honolulu'})
      store(night(0))
      expect(lastDays(2)).to.equal('ok none')
    })

    it('the calendar shows a backup as unverified while its destination cannot be scanned', () => {
      store(night(0))
      autopilot.catalog.recordScan(primaryTarget(SETTINGS, SETTINGS.services[0]!), {
        message: 'offline',
        isOffline: true,
      })
      expect(lastDays(1)).to.equal('unverified')
    })
  })
})
