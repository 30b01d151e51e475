import {expect} from 'chai'
import type {Hono} from 'hono'
import {err, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import {recordStored} from '../../../../src/autopilot/backup/store.js'
import {autopilotSchema, type RawCommon} from '../../../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../../../src/autopilot/config/settings.js'
import type {ConfigContext} from '../../../../src/autopilot/core/config-context.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import type {Health} from '../../../../src/autopilot/core/settings/health.js'
import {monitored, type Monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {EVENT_NAMES} from '../../../../src/autopilot/core/settings/notification.js'
import type {AutopilotSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {copyTargets, primaryTarget, type BackupTarget} from '../../../../src/autopilot/core/settings/target.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {AutopilotState, SERIES_RUN} from '../../../../src/autopilot/core/state/state.js'
import {StorageEstimates} from '../../../../src/autopilot/destinations/estimate/storage.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {lastReport} from '../../../../src/autopilot/monitoring/checks/reports.js'
import {ClusterWatch, type ClusterHealthFacts} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {declareStop} from '../../../../src/autopilot/monitoring/stops.js'
import {newChannel} from '../../../../src/autopilot/notifications/channels/kind.js'
import {ntfy} from '../../../../src/autopilot/notifications/channels/ntfy.js'
import {OutboxRecords} from '../../../../src/autopilot/notifications/records.js'
import {channelSubject, healthSubject} from '../../../../src/autopilot/problems/subject.js'
import {Survival} from '../../../../src/autopilot/restore/survival/survival.js'
import {ROUTE_SCOPES, SCOPES} from '../../../../src/autopilot/server/dashboard/access/scopes.js'
import {dashboard} from '../../../../src/autopilot/server/dashboard/app.js'
import type {Site} from '../../../../src/autopilot/server/dashboard/site.js'
import {keysAt} from '../../../../src/config/format/known-keys.js'
import {failure} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {MemoryCredentials} from '../../../helpers/autopilot/memory-credentials.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {memoryDrivers, MemoryStorage} from '../../../helpers/autopilot/memory-drivers.js'
import {backupFailed, raise} from '../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {textOf} from '../../../helpers/dashboard-visitor.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const NOW = Date.UTC(2026, 0, 31, 12)
const TOKEN = 'k'.repeat(43)
const DAY_MS = 86_400_000
const HOST = '127.0.0.1:8417'
const HOSTILE = `<img src=x onerror=alert(1)>"'&\n\nevent: run\ndata: {}`
const GIB = 2 ** 30

const secret = (): never => {
  throw new Error('a secret was read')
}

function settingsFor(names: readonly string[]): AutopilotSettings {
  const timeoutMs = 1000
  return {
    ...DEFAULTS,
    backup: {
      schedule: '03:30',
      nodePaths: {},
      backend: 'restic',
      repository: 's3:secret-bucket',
      retention: {last: 2},
      compression: 'zstd',
      repositoryPassword: secret,
    },
    monitoring: {
      ...DEFAULTS.monitoring,
      cluster: true,
      services: names.map((name) => ({
        name,
        dependsOn: [],
        checks: [
          {
            type: 'http',
            url: 'https://user:secret-word@db.lan/state?key=secret-key',
            verify_ssl: true,
            timeoutMs,
          },
          {type: 'command', command: ['psql', 'secret-argument'], timeoutMs},
        ],
      })),
    },
    channels: [newChannel(ntfy, {name: 'phone', on: new Set(EVENT_NAMES)}, {}, {url: secret, token: secret})],
    services: names.map((name) => ({name, type: 'vm', backup: true, paths: [], exclude: []})),
  }
}

const cluster: ClusterHealthFacts = {
  quorate: true,
  unavailable: [],
  guests: [],
  nodes: [{node: HOSTILE, status: 'online', cpuUsage: 0.5, memoryBytes: 4, memoryUsedBytes: 1}],
  storages: [
    {
      storage: HOSTILE,
      node: 'pve1',
      available: true,
      shared: true,
      content: [],
      totalBytes: 100 * GIB,
      usedBytes: 80 * GIB,
      daysLeft: 5.5,
      history: [{time: NOW / 1000 - 86_400, usedBytes: GIB}],
    },
  ],
}

describe('dashboard', () => {
  let app: Hono
  let database: Database
  let health: HealthRecords
  let started: unknown[]
  let errors: Error[]
  let site: Site
  let credentials: MemoryCredentials
  let state: AutopilotState
  let autopilot: StubAutopilot
  let storage: MemoryStorage

  const newAutopilot = (installation: ConstructorParameters<typeof StubAutopilot>[0]): StubAutopilot =>
    new StubAutopilot({database, drivers: memoryDrivers(() => storage), ...installation})

  /** Stores and records a verified replica. */
  function store(target: BackupTarget | string, time: number, sizeBytes: number): void {
    const resolved = typeof target === 'string' ? primaryTarget(autopilot.settings, serviceNamed(target)) : target
    autopilot.catalog.recordScan(resolved, {address: storage.name, medium: storage.medium, replicas: []})
    recordStored(autopilot, resolved, storage.plant(resolved.name, {id: resolved.name, time, sizeBytes}))
  }

  beforeEach(async () => {
    database = await memoryDatabase()
    storage = new MemoryStorage('nas')
    health = new HealthRecords(database)
    ;[started, errors] = [[], []]
    state = new AutopilotState(database, () => NOW, process.pid)
    autopilot = newAutopilot({
      settings: settingsFor(['db', 'git', HOSTILE]),
      state,
      health,
      timing: new FakeClock(NOW),
    })
      .with(ClusterWatch, {read: () => okAsync(cluster)})
      .with(StorageEstimates, {
        all: async () => ({
          results: [{target: HOSTILE, ok: false, error: failure('not-found', HOSTILE)}],
          total: {},
          advice: [],
        }),
      })
    credentials = new MemoryCredentials(TOKEN)
    for (const scope of SCOPES) credentials.scopes.set(`${scope}-token`, scope)

    site = {
      start(kind, services) {
        started.push([kind, services])
        return services.includes('gone') ? err(failure('not-found', 'service "gone" not found')) : ok('20260131-1')
      },
      actions: {},
      readLog: () => ok([{time: '2026-01-31T11:00:00.000Z', message: HOSTILE}]),
      onError: (error) => errors.push(error),
      assets: {script: 'let script', style: 'body{}'},
      access: {credentials, hosts: ['127.0.0.1', 'localhost', 'lab.lan']},
    }
    app = dashboard(autopilot, site)
  })
  afterEach(() => database.close())

  const ask = (path: string, headers: Record<string, string> = {}, init: RequestInit = {}) =>
    Promise.resolve(app.request(path, {...init, headers: {Host: HOST, ...headers}}))
  const bearer = {Authorization: `Bearer ${TOKEN}`}
  const read = async (path: string): Promise<string> => (await ask(path, bearer)).text()

  function observe(subject: Monitored, rest: Partial<Health> = {}): void {
    const checked = {state: 'up', since: NOW - 60_000, checkedAt: NOW, count: 0, responseMs: 20} as const
    database.transaction(() => health.add([{...subject, ...checked, ...rest}], NOW))
  }

  function backUp(service: string, run: string, result: object): void {
    state.addRun(run, 'backup', [service])
    expectOk(state.startStep(run, service))
    state.endStep(run, service, 'failed', result)
  }

  describe('without the token', () => {
    for (const path of ['/', '/assets/script.js', '/assets/style.css', '/services/db', '/none']) {
      it(`${path} is the login page`, async () => {
        for (const headers of [{}, {Cookie: 'homelab=wrong'}, {Cookie: `homelab=${TOKEN}`}]) {
          const answer = await ask(path, headers)
          expect(answer.status).to.equal(401)
          const page = await answer.text()
          expect(page)
            .to.contain('Log in')
            .and.not.match(/(?:href|src)="\/assets\//)
        }
      })
    }

    for (const path of ['/metrics', '/api/v1/services', '/api/v1/events']) {
      it(`${path} says how to log in`, async () => {
        const answer = await ask(path, {Authorization: `Bearer ${TOKEN}x`})
        expect(answer.status).to.equal(401)
        expect(await answer.text())
          .to.contain('wrong token')
          .and.not.contain(TOKEN)
      })
    }
  })

  it('takes the token from the address or the form, and leaves no trace of it there', async () => {
    const form = {method: 'POST', body: new URLSearchParams({token: ` ${TOKEN}`})}
    for (const answer of [
      await ask(`/runs?token=${TOKEN}`),
      await ask('/login', {Origin: `http://${HOST}`}, form),
      await ask('/login', {Origin: 'https://lab.lan', Host: 'lab.lan'}, form),
    ]) {
      expect(answer.status).to.equal(303)
      expect(answer.headers.get('Location')).to.match(/^\/s\/[\w-]{22}\/(runs)?$/)
      const cookie = answer.headers.get('Set-Cookie') ?? ''
      expect(cookie).to.contain('HttpOnly').and.contain('SameSite=Strict')
    }

    const wrong = await ask('/login', {Origin: `http://${HOST}`}, {...form, body: new URLSearchParams({token: 'no'})})
    expect([wrong.status, wrong.headers.get('Set-Cookie')]).to.deep.equal([401, null])
    const headers = {Origin: `http://${HOST}`, 'Content-Type': 'multipart/form-data'}
    expect((await ask('/login', headers, {method: 'POST', body: 'no form'})).status).to.equal(401)
    expect(errors).to.deep.equal([])
  })

  /** Returns the path of a new session, the header with its cookie, and a function that returns the status of a page. */
  async function logIn(token = TOKEN) {
    const {headers} = await ask(`/?token=${token}`)
    const path = headers.get('Location')!.slice(0, -1)
    expect(headers.get('Set-Cookie')).to.contain(`Path=${path};`)
    const cookie = {Cookie: headers.get('Set-Cookie')!.split(';')[0]!}
    return {path, cookie, status: async (page = '/') => (await ask(path + page, cookie)).status}
  }

  const guardedRoutes = () =>
    app.routes
      .filter(({method, path}) => method !== 'ALL' && !path.startsWith('/push/'))
      .map(({method, path}) => ({method, path, example: path.replaceAll(/:\w+/g, 'db')}))
  const bearerOf = (scope: string) => ({Authorization: `Bearer ${scope}-token`})

  it('allows each route only with its scope or a higher one', async () => {
    const routes = guardedRoutes()
    expect(routes.map(({method, path}) => `${method} ${path}`)).to.have.members(Object.keys(ROUTE_SCOPES))
    for (const {example, method, path} of routes) {
      const isAction =
        method !== 'GET' || /\/(?:changes|do|download|files|find|log|report|screenshot|versions)\b/.test(path)
      const allowed = path === '/metrics' ? SCOPES : isAction ? ['act'] : ['view', 'act']
      for (const scope of SCOPES) {
        for (const verb of method === 'GET' ? ['GET', 'HEAD'] : [method]) {
          const answer = await ask(example, bearerOf(scope), {method: verb})
          await answer.body?.cancel()
          expect(answer.status !== 403, `${verb} ${path} with ${scope}`).to.equal(allowed.includes(scope))
        }
      }
    }
  })

  it('refuses a route that declares no scope', async () => {
    app.get('/forgotten', (c) => c.text('secret'))
    expect((await ask('/forgotten', bearer)).status).to.equal(403)
  })

  it('limits a session to the scope of its token, and gives a metrics token no session', async () => {
    expect((await ask('/?token=metrics-token')).headers.get('Set-Cookie')).to.equal(null)
    const {cookie, path, status} = await logIn('view-token')
    expect([await status('/services/db'), await status('/services/db/download')]).to.deep.equal([200, 403])
    expect(await (await ask(`${path}/runs`, cookie)).text()).not.to.contain('name="key"')
  })

  it('accepts a cookie only below the path of its session, which the cookie does not reveal', async () => {
    const [own, other] = [await logIn(), await logIn()]
    expect(own.cookie.Cookie).not.to.contain(own.path.slice('/s/'.length)).and.not.contain(TOKEN)
    const headers = {...own.cookie, Origin: `http://${HOST}`, 'Sec-Fetch-Site': 'same-origin'}
    for (const {example, method} of guardedRoutes()) {
      for (const prefix of ['', other.path]) {
        const answer = await ask(prefix + example, headers, {method})
        expect(answer.status, prefix + example).to.equal(401)
        expect(await answer.text()).not.to.contain(own.path)
      }

      expect((await ask(own.path + example, {Origin: headers.Origin}, {method})).status, example).to.equal(401)
    }

    const asToken = {Authorization: `Bearer ${own.cookie.Cookie.split('=')[1]}`}
    expect((await ask('/metrics', asToken)).status).to.equal(401)
  })

  it('keeps all links of a page in its session', async () => {
    const {cookie, path} = await logIn()
    for (const page of ['/', '/services/db', '/runs', '/backups', '/storage', '/none']) {
      const links = (await (await ask(path + page, cookie)).text()).match(/="\/[^"]*"/g)!
      expect(links.filter((link) => !link.startsWith(`="${path}/`))).to.deep.equal([])
    }
  })

  it('ends a session after 30 days, even if it is in use', async () => {
    const clock = autopilot.timing as FakeClock
    const {cookie, path, status} = await logIn()
    await clock.sleep(29 * DAY_MS)
    const visit = await ask(`${path}/`, cookie)
    expect([visit.status, visit.headers.get('Set-Cookie')]).to.deep.equal([200, null])
    await clock.sleep(DAY_MS)
    expect(await status()).to.equal(401)
    const extended = cookie.Cookie.replace(/\d+/, (expiry) => String(Number(expiry) + 60))
    expect((await ask(`${path}/`, {Cookie: extended})).status).to.equal(401)
  })

  it('refuses the cookie of a session that has logged out, or whose token was revoked', async () => {
    const [leaving, staying, revoked] = [await logIn(), await logIn(), await logIn('view-token')]
    await ask(`${leaving.path}/logout`, {...leaving.cookie, Origin: `http://${HOST}`}, {method: 'POST'})
    credentials.scopes.delete('view-token')
    expect([await leaving.status(), await staying.status(), await revoked.status()]).to.deep.equal([401, 200, 401])
  })

  it('names the header to pass on if a proxy has rewritten Host', async () => {
    const response = await ask('/', {Origin: 'https://lab.lan', 'Sec-Fetch-Site': 'same-origin'}, {method: 'POST'})
    expect(response.status).to.equal(403)
    expect(await response.text())
      .to.contain('must pass on the Host header')
      .and.not.contain('other websites')
  })

  it('refuses names that point here without being allowed, and pages of other websites', async () => {
    const {cookie, path} = await logIn()
    const key = /name="key" value="([^"]+)"/.exec(await read('/runs'))?.[1] ?? ''
    const status = async (headers: Record<string, string>, method = 'GET') => {
      const form = method === 'GET' ? {} : {body: new URLSearchParams({key})}
      return (await ask(`${path}/runs`, headers, {method, ...form})).status
    }

    expect(await status({...bearer, Host: 'evil.example:8417'})).to.equal(403)
    expect(await status({...bearer, Host: '192.168.1.5:8417'})).to.equal(403)
    expect(await status({...bearer, Host: 'LOCALHOST:8417'})).to.equal(200)
    for (const origin of ['https://evil.example', 'null', `http://127.0.0.1:9000`, 'http://localhost:8417']) {
      expect(await status({...cookie, Origin: origin}), origin).to.equal(403)
      expect(await status({...bearer, Origin: origin}, 'POST'), origin).to.equal(403)
    }

    expect(await status(cookie, 'POST')).to.equal(403)
    expect(started).to.deep.equal([])
    expect(await status({...cookie, Origin: `http://${HOST}`}, 'POST')).to.equal(303)
    expect(await status(bearer, 'POST')).to.equal(303)
  })

  it('can be called by any address where it listens on all', async () => {
    app = dashboard(autopilot, {...site, access: {credentials, hosts: ['0.0.0.0', 'localhost']}})
    for (const [Host, status] of [
      ['192.168.1.5:8417', 200],
      ['[fd00::5]:8417', 200],
      ['evil.example:8417', 403],
    ] as const) {
      expect((await ask('/', {...bearer, Host})).status).to.equal(status)
    }
  })

  it('shows texts of others as texts', async () => {
    const name = encodeURIComponent(HOSTILE)
    observe(monitored('service', HOSTILE), {state: 'down', problem: HOSTILE, cause: monitored('service', HOSTILE)})
    observe(monitored('node', HOSTILE), {state: 'down', problem: HOSTILE})
    backUp(HOSTILE, '20260131-1', {message: HOSTILE, hint: HOSTILE})
    store(HOSTILE, NOW - 1, 1)
    for (const path of [
      '/',
      `/services/${name}`,
      '/runs',
      '/runs/20260131-1',
      '/backups',
      '/storage',
      '/log',
      '/configuration',
      `/${name}`,
    ]) {
      const answer = await ask(path, bearer)
      const page = await answer.text()
      expect(page, path).not.to.contain('<img')
      if (path !== '/runs' && path !== `/${name}`) expect(page, path).to.contain('&lt;img')

      expect(answer.headers.get('Content-Security-Policy')).to.match(
        /default-src 'none'; script-src 'self'; style-src 'self';/,
      )
      expect(page).not.to.match(/ style=| on[a-z]+="|<script(?! type="module" src)/)
    }

    expect((await ask('/api/v1/services', bearer)).headers.get('Content-Type')).to.contain('application/json')
    expect(await read('/metrics')).not.to.match(/^event:/m)
  })

  it('shows how old the copies in each place are', async () => {
    const settings = settingsFor(['db', 'git'])
    const place = {name: HOSTILE, services: ['db'], prune: true, backup: settings.backup}
    const copied = newAutopilot({
      settings: {...settings, copies: [place]},
      state,
      health,
      timing: new FakeClock(NOW),
    })
      .with(ClusterWatch, {read: () => okAsync(cluster)})
      .with(StorageEstimates, {all: async () => ({results: [], total: {}, advice: []})})
    app = dashboard(copied, site)
    expect(await read('/'))
      .to.contain('scope="col">Copy: &lt;img')
      .and.contain('Copies 0/1')
    store(copyTargets(copied.settings, settings.services)[0]!, NOW - 3 * 3_600_000, 1)
    expect(await read('/'))
      .to.contain('3h ago')
      .and.contain('Copies 1/1')
    expect(JSON.parse(await read('/api/v1/services/db')).copies[0].createdAt).to.match(/T\d\d:00:00Z$/)
  })

  it('the API gives times as the commands do, and leaves the records unchanged', async () => {
    const result = {backup: 'db', time: '2026-01-02T03:04:05.678Z'}
    store('db', Date.parse(result.time), GIB)
    state.addRun('dated', 'backup', ['db'])
    expectOk(state.startStep('dated', 'db'))
    state.endStep('dated', 'db', 'ok', result)
    for (const path of ['services', 'services/db', 'runs', 'runs/dated']) {
      expect(await read(`/api/v1/${path}`), path)
        .to.match(/:\d\dZ"/)
        .and.not.match(/\.\d+Z"|"time":"/)
    }

    const {backups, runs} = JSON.parse(await read('/api/v1/services/db'))
    for (const backup of [backups[0], runs[0].result]) expect(backup.createdAt).to.equal('2026-01-02T03:04:05Z')

    expect(state.step('dated', 'db')?.result).to.deep.equal(result)
  })

  it('shows what would survive each disaster', async () => {
    const survivors = [{service: 'db', state: 'problem', isThere: false, problem: HOSTILE, lostParts: []}] as const
    const scenarios = Promise.resolve([{lost: 'home', survivors}])
    const stub = sinon.stub(Survival.prototype, 'scenarios').returns(scenarios)
    try {
      expect(await read('/backups')).to.contain('What would survive')
      while (!stub.called) await new Promise(setImmediate)
      expect(await read('/backups')).to.match(/Whole site<.*1 service would be lost.*&lt;img/)
    } finally {
      stub.restore()
    }
  })

  it('refuses a run whose request has an unknown key', async () => {
    const body = JSON.stringify({kind: 'update', service: 'db'})
    const response = await ask('/api/v1/runs', bearerOf('act'), {method: 'POST', body})
    expect(response.status).to.equal(400)
    expect(await response.text()).to.match(/unknown key .*service/)
  })

  it('takes reports of scripts at addresses that can do nothing else', async () => {
    const timing = new FakeClock(NOW)
    const check = {type: 'push', service: 'db', intervalMs: DAY_MS, timeoutMs: 1000}
    const settings = settingsFor(['db', 'git'])
    const services = [{name: 'db', dependsOn: [], checks: [check]}]
    const own = newAutopilot({
      settings: {...settings, monitoring: {...settings.monitoring, services}},
      state,
      health,
      timing,
      programs: new Programs({}),
    }).with(ClusterWatch, {read: () => okAsync(cluster)})
    app = dashboard(own, site)
    const {pushUrl} = JSON.parse(await read('/api/v1/services/db')) as {pushUrl: string}
    const {pathname} = new URL(pushUrl)
    expect(await read('/services/db')).to.contain(pathname)
    for (const page of ['/services/db', '/api/v1/services/db']) {
      expect(await (await ask(page, bearerOf('view'))).text()).not.to.contain('/push/')
    }

    expect(await read('/services/git')).not.to.contain('/push/')
    const problem = async () => (await own.part(Checker).probe(check))?.reason
    expect(await problem()).to.equal(undefined)
    for (const [failure, success] of [
      ['/fail', ''],
      ['/1', '/0'],
      ['/255?status=up', '/0'],
      ['?status=down&msg=OK', '?status=up&msg=OK&ping='],
    ]) {
      expect((await ask(pathname + failure, {}, {method: 'POST'})).status).to.equal(200)
      expect(lastReport(own.state, 'db')?.isGood, failure).to.equal(false)
      expect((await ask(pathname + success, {})).status).to.equal(200)
      expect(lastReport(own.state, 'db')?.isGood, success).to.equal(true)
    }

    // A script may send its whole log.
    expect((await ask(`${pathname}/23`, {}, {method: 'POST', body: 'error\n'.repeat(200_000)})).status).to.equal(200)
    expect(lastReport(own.state, 'db')?.isGood).to.equal(false)

    for (const end of ['start', 'log']) expect((await ask(`${pathname}/${end}`, {})).status).to.equal(200)

    expect(await problem()).to.equal(
      `the monitored script reported a failure with exit code 23: …${' error'.repeat(50)}`,
    )

    await ask(`${pathname}/2?msg=${encodeURIComponent('<b>disk\u001B[2J\nfull</b>')}&rid=1`, {})
    expect(await read('/services/db')).to.contain('a failure with exit code 2: &lt;b&gt;disk full&lt;/b&gt;')
    timing.advance(2 * DAY_MS)
    expect(await problem()).to.match(/^the monitored script has not checked in for 2d, after it reported a failure/)

    for (const wrong of ['/push/wrong', `${pathname}/other`]) expect((await ask(wrong, {})).status).to.equal(404)

    const secretWord = pathname.split('/').at(-1)
    expect((await ask('/api/v1/services', {Authorization: `Bearer ${secretWord}`})).status).to.equal(401)
  })

  it('shows what was sent, what waits, and channels that fail', async () => {
    const message = {
      id: '1',
      event: 'backup_failed',
      severity: 'warning',
      service: 'db',
      text: HOSTILE,
      createdAt: NOW,
    } as const
    state.tables(OutboxRecords).add(message, 'phone')
    expect(await read('/alerts'))
      .to.contain('waiting')
      .and.to.contain('&lt;img')
      .and.not.to.contain('<img')
    raise(autopilot, {
      ...backupFailed('', 'refuses connections'),
      subject: channelSubject('channel', 'phone'),
      code: 'channel_failed',
    })
    expect(await read('/'))
      .to.contain('channel phone')
      .and.to.contain('refuses connections')
  })

  it('measures what backups need when somebody looks, and shows it afterwards', async () => {
    const estimate = sinon.spy(autopilot.part(StorageEstimates), 'all')
    expect((await ask('/api/v1/estimate', bearer)).status).to.equal(202)
    expect(await read('/storage')).to.contain('colspan="3">&lt;img')
    expect(JSON.parse(await read('/api/v1/estimate'))).to.have.nested.property('results[0].target', HOSTILE)
    expect(estimate.callCount).to.equal(1)
  })

  it('watches for changes only while somebody reads them', async () => {
    const watch = sinon.spy(globalThis, 'setInterval')
    try {
      expect((await ask('/api/v1/events', bearer, {method: 'HEAD'})).status).to.equal(200)
      expect(watch.callCount).to.equal(0)
    } finally {
      watch.restore()
    }
  })

  it('sends each change as one event', async () => {
    const answer = await ask('/api/v1/events', bearer)
    const reader = answer.body!.getReader()
    let text = ''
    const next = async (end: string) => {
      while (!text.endsWith(end)) text += new TextDecoder().decode((await reader.read()).value)
    }

    await next(': \n\n')
    observe(monitored('service', HOSTILE), {state: 'down', problem: HOSTILE})
    await next('}\n\n')
    await reader.cancel()
    const [event, data, ...rest] = text.replace(': \n\n', '').trim().split('\n')
    expect([event, rest]).to.deep.equal(['event: service', []])
    expect(JSON.parse(data!.replace('data: ', ''))).to.include({name: HOSTILE, health: 'down', problem: HOSTILE})
  })

  it('tells open pages when a waiting alert has been sent', async () => {
    const records = state.tables(OutboxRecords)
    records.add(
      {id: '1', event: 'backup_failed', severity: 'warning', service: 'db', text: 'full', createdAt: NOW},
      'phone',
    )
    const reader = (await ask('/api/v1/events', bearer)).body!.pipeThrough(new TextDecoderStream()).getReader()
    await reader.read()
    records.update('phone', ['1'], {sentAt: NOW})
    expect((await reader.read()).value).to.equal('event: alerts\ndata: {"waiting":0}\n\n')
    await reader.cancel()
  })

  it('shows what needs attention first', async () => {
    observe(monitored('service', 'db'))
    observe(monitored('service', 'git'), {state: 'down', problem: 'git.lan answered 502'})
    for (const service of ['db', 'git', HOSTILE]) store(service, NOW - 3_600_000, GIB)

    const rows = JSON.parse(await read('/api/v1/services'))
    expect(rows[0]).to.deep.include({
      name: 'git',
      health: 'down',
      backup: 'ok',
      uptime: 0,
      problem: 'git.lan answered 502',
    })
    expect(rows[1]).to.deep.include({name: 'db', health: 'up', uptime: 1, responseMs: 20, backupAgeSeconds: 3600})
    const page = await read('/')
    expect(page).to.contain('1 of 3 services needs attention').and.contain('full in 5 days')
    expect(page.indexOf('git.lan answered 502')).to.be.within(0, page.indexOf('/services/db'))
    const details = JSON.parse(await read('/api/v1/services/db?range=90d'))
    expect(details.history).to.deep.include({checks: [{time: NOW, checks: 1, failures: 0, responseMs: 20}]})
    expect(details.backups).to.have.length(1)
    expect(await read('/metrics'))
      .to.contain('homelab_service_up{service="git"} 0')
      .and.contain('homelab_backup_ok{service="db"} 1')
      .and.contain('homelab_backup_size_bytes{service="db"} 1073741824')
      .and.match(/homelab_storage_full_in_seconds\{.*\} 475200/)
  })

  it('exports metrics for restore tests, nodes and quorum', async () => {
    for (const [service, outcome] of [
      ['db', 'ok'],
      ['git', 'failed'],
    ] as const) {
      state.addRun(`20260131-${service}`, 'restore-test', [service])
      expectOk(state.startStep(`20260131-${service}`, service))
      state.endStep(`20260131-${service}`, service, outcome, {seconds: 42})
    }

    expect(await read('/metrics'))
      .to.contain('homelab_restore_test_ok{service="db"} 1')
      .and.contain('homelab_restore_test_ok{service="git"} 0')
      .and.contain('homelab_restore_test_duration_seconds{service="db"} 42')
      .and.contain(`homelab_restore_test_timestamp_seconds{service="db"} ${NOW / 1000}`)
      .and.match(/homelab_node_up\{node=".+"\} 1/)
      .and.contain('homelab_cluster_quorate 1')
  })

  it('shows states as they are: down also during a backup, and when the last backup has failed', async () => {
    observe(monitored('service', 'db'), {state: 'down', problem: 'db.lan is silent'})
    state.addRun('20260131-2', 'backup', ['db'])
    expectOk(state.startStep('20260131-2', 'db'))
    observe(monitored('service', 'git'))
    backUp('git', '20260131-1', {message: 'the disk is full'})
    const page = await read('/')
    expect(page).to.match(/href="#bad"><\/use><\/svg><a href="\/services\/db"/)
    expect(page).to.contain('last backup failed at 12:00: the disk is full</p>')
    expect(page.match(/the disk is full/g)).to.have.length(1)
  })

  it('shows many services in little room, one cause once, and finds what somebody looks for', async () => {
    const names = Array.from({length: 60}, (_, at) => `service-${at}`)
    autopilot.reload(newAutopilot({settings: settingsFor(names), state, health, timing: new FakeClock(NOW)}))
    names.forEach((service, at) => {
      const failed = {state: 'down', problem: 'silent'} as const
      const why =
        at < 12 ? {...failed, cause: monitored('node', 'pve1')} : at === 12 ? {...failed, problem: 'full'} : {}
      observe(monitored('service', service), why)
      store(service, NOW - 3_600_000, GIB)
    })
    const rowsOf = (page: string) =>
      [...page.matchAll(/<th role="rowheader".*?>(service-\d+)</g)].map(([, name]) => name)
    const page = await read('/')
    expect(page).to.contain('13 of 60 services need attention')
    expect(page.match(/node pve1/g)).to.have.length(1)
    expect(rowsOf(page)).to.have.members(names)
    expect(rowsOf(await read('/?q=SERVICE-5'))).to.have.length(11)
    expect(rowsOf(await read('/?show=attention&q=12'))).to.deep.equal(['service-12'])
    expect(await read('/?q=%3Cimg')).not.to.contain('<img')
  })

  it('says when a service with its own schedule is backed up and copied next', async () => {
    const settings = settingsFor(['db'])
    const services = settings.services.map((service) => ({...service, schedule: '02:15'}))
    const copies = [{name: 'attic', prune: true, backup: {...settings.backup, root: '/mnt/attic'}}]
    autopilot.reload(
      newAutopilot({settings: {...settings, services, copies}, state, health, timing: new FakeClock(NOW)}),
    )
    expect(await read('/')).to.match(/Next: backup of db [^·]*02:15 · copy to attic [^·]*02:15/)
  })

  it('says what comes next, and what to do where nothing is yet', async () => {
    const coming = 'Next: backup at 03:30 · copy to attic at 04:00 · restore test on 1 Mar 2026, 05:00'
    const settings = settingsFor(['db'])
    const copies = [{name: 'attic', schedule: '04:00', services: ['db'], prune: true, backup: settings.backup}]
    autopilot.reload(
      newAutopilot({
        settings: {...settings, copies, restoreTests: {...DEFAULTS.restoreTests, schedule: '2026-03-01 05:00'}},
        state,
        health,
        timing: new FakeClock(NOW),
      }),
    )
    expect(await read('/')).to.contain(coming)
    expect(await read('/runs'))
      .to.contain('No runs yet')
      .and.contain(coming)
    // The ledger is empty, but that is no evidence.
    expect(await read('/alerts')).to.match(/needs? attention/)
    autopilot.reload(newAutopilot({settings: {...settings, services: []}, state, health, timing: new FakeClock(NOW)}))
    expect(await read('/alerts')).to.contain('homelab autopilot notify phone')
    autopilot.reload(newAutopilot({settings: {...DEFAULTS, channels: []}, state, health, timing: new FakeClock(NOW)}))
    expect(await read('/')).to.contain('homelab autopilot init')
    expect(await read('/alerts')).to.contain('No alerts are sent')
  })

  it('shows each of the last checks', async () => {
    const subject = {...monitored('service', 'db'), since: NOW, count: 0}
    for (const [ago, result] of [
      {state: 'up', responseMs: 20},
      {state: 'down'},
      {state: 'up', responseMs: 30},
    ].entries()) {
      database.transaction(() =>
        health.add([{...subject, ...(result as {state: 'up'}), checkedAt: NOW}], NOW - ago * 60_000),
      )
    }

    const page = await read('/services/db')
    expect(page).to.contain('Health checks since 31 Jan 2026, 11:58: 1 failed')
    expect(page).to.contain('11:58: 30 ms').and.contain('11:59: failed').and.contain('12:00: 20 ms')
  })

  it('says whether a run goes on or was interrupted', async () => {
    state.addRun('20260131-2', 'backup', ['db', 'git'])
    expectOk(state.startStep('20260131-2', 'db'))
    expect(await read('/runs/20260131-2'))
      .to.contain('running')
      .and.not.contain('resume')
    expect(JSON.parse(await read('/api/v1/services')).find(({name}: {name: string}) => name === 'db'))
      .to.include({run: '20260131-2'})
      .and.not.have.property('problem')
    database.run('delete from locks')
    expect(await read('/runs/20260131-2')).to.contain('homelab autopilot resume 20260131-2')
  })

  it('names the work on a service, and links only to a run that exists', async () => {
    store('db', NOW - 60_000, GIB)
    state.addRun('20260131-2', 'restore-test', ['db'])
    expectOk(state.startStep('20260131-2', 'db'))
    expectOk(state.lock(SERIES_RUN, 'git'))
    const db = textOf(await read('/services/db'))
    expect(db).to.contain('Last backup 1m ago').and.contain('Restore test in progress')
    expect(await read('/services/git'))
      .to.contain('snapshot in progress')
      .and.not.contain('/runs/snapshots')
  })

  it('asks no destination when an open page refreshes itself', async () => {
    const listBackups = sinon.stub().resolves()
    const list = sinon.spy(autopilot.drivers, 'destination')
    app = dashboard(autopilot, {...site, listBackups})
    const visit = async (headers: Record<string, string>): Promise<number[]> => {
      for (const page of ['/', '/backups', '/storage', '/services/db']) await ask(page, {...bearer, ...headers})

      await new Promise(setImmediate)
      return [listBackups.callCount, list.callCount]
    }

    await visit({})
    const opened = await visit({})
    ;(autopilot.timing as FakeClock).advance(2 * 86_400_000)
    expect(await visit({'X-Refresh': 'true'})).to.deep.equal(opened)
    expect((await visit({}))[1]).to.be.above(opened[1]!)
  })

  describe('outages of a service', () => {
    const subject = healthSubject(monitored('service', 'db'))
    const goDown = () =>
      state.ledger.report([], [{...backupFailed('db', 'db.lan is silent'), subject, code: 'service_down'}])
    const recover = () => state.ledger.report([subject], [])
    const db = async () => JSON.parse(await read('/api/v1/services/db'))

    it('make it unstable if there are three in an hour, until it has been quiet', async () => {
      observe(monitored('service', 'db'))
      for (const isUnstable of [undefined, undefined, true]) {
        goDown()
        recover()
        expect((await db()).isUnstable).to.equal(isUnstable)
      }

      expect((await db()).problem).to.match(/^unstable: down 3 times/)
      expect(textOf(await read('/alerts'))).to.match(/Open .*db: unstable.* Resolved /)
      ;(autopilot.timing as FakeClock).advance(16 * 60_000)
      expect(await db()).not.to.have.property('isUnstable')
    })

    it('are in the history after it was stopped on purpose', async () => {
      goDown()
      await declareStop(autopilot, 'db')
      expect(textOf(await read('/alerts'))).to.match(/Resolved .*db.lan is silent Ended: the service was stopped/)
    })
  })

  it('links steps to their services, but not nodes or what people do', async () => {
    state.addRun('20260131-2', 'drill', ['1. Call Ann', 'db'])
    const page = await read('/runs/20260131-2')
    expect(page).to.contain('<a href="/services/db">').and.to.contain('1. Call Ann').and.not.contain('/services/1.')
  })

  it('starts runs, and refuses what makes no sense', async () => {
    const post = async (body: string) => {
      const answer = await ask('/api/v1/runs', bearer, {method: 'POST', body})
      return [answer.status, await answer.text()] as const
    }

    expect(await post('{"kind": "backup", "services": ["db"]}')).to.deep.equal([202, '{"run":"20260131-1"}'])
    expect(started).to.deep.equal([['backup', ['db']]])
    expect((await post('{"kind": "backup", "services": ["gone"]}'))[0]).to.equal(404)
    for (const body of [
      '',
      '[]',
      '{"kind": 1}',
      '{"kind": "backup", "services": "db"}',
      '{"kind": "update", "services": []}',
    ]) {
      expect((await post(body))[0], body).to.equal(400)
    }

    expect((await post(' '.repeat(65 * 1024)))[0]).to.equal(413)
    expect(started).to.have.length(2)
  })

  it('shows the configuration without secrets', async () => {
    const page = await read('/configuration')
    expect(page).to.contain('https://db.lan/state').and.contain('psql').and.contain('phone')
    expect(page).not.to.contain('secret-')
  })

  it('shows every section of the config file on the Configuration page, without secrets', async () => {
    const file: RawCommon = {
      hypervisor: {host: 'pve1', username: 'root@pam', password: 'secret-1'} as RawCommon['hypervisor'],
      esxi_hosts: [{name: 'esx1', address: 'esx1.lan', password: 'secret-8'}],
      timezone: 'UTC',
      environment: ['PGHOST'],
      program_timeout: '3h',
      state_dir: '/var/lib/lab',
      log_file: '/var/log/lab.log',
      backup: {
        root: '/backups',
        copies: [{name: 'attic', repository: 'rest:https://ann:secret-2@attic.lan/', rate: '5MiB'}],
        restore_testing: {schedule: 'sun 05:00'},
      },
      monitoring: {interval: '2m'},
      heartbeat: 'https://hc.example/secret-3',
      dashboard: {url: 'https://ann:secret-4@lab.lan'},
      deploy: {start_stop: true},
      updates: {mode: 'apply'},
      notifications: [{type: 'ntfy', url: 'https://ntfy.example/secret-5'}],
      summary: {schedule: 'mon 08:00'},
      guests: 'all',
      except: ['tag=test'],
      services: [
        {name: 'wiki', type: 'generic', pre: 'dump -p secret-6', update: {strategy: 'script', command: 'up secret-7'}},
        {name: 'retired', type: 'vm', enabled: false},
        {name: 'nas', type: 'esxi'},
      ],
      snapshots: [{name: 'hourly', guests: 'all', schedule: 'hourly', keep: 24}],
      drills: [{name: 'fire'}],
    }
    const sections = keysAt(autopilotSchema, []).filter((key) => !['global', 'hypervisor_host'].includes(key))
    expect(file).to.have.all.keys(sections)
    const settings = autopilotSettings(file, [], {file: 'a.yaml', timeZone: 'UTC', env: {}} as ConfigContext)
    app = dashboard(newAutopilot({settings, state, health}), site)
    const page = await read('/configuration')
    expect([...page.matchAll(/<b>(\w+):<\/b>/g)].map(([, key]) => key)).to.have.members(sections)
    for (const value of ['attic', 'sun 05:00', 'mode: apply', 'tag=test', 'retired', 'esxi_host: esx1']) {
      expect(page).to.contain(value)
    }

    expect(page).not.to.contain('secret-')
  })

  it('shows nothing as up that the last reading of the cluster had no data for', async () => {
    observe(monitored('capacity', 'pve3'), {checkedAt: NOW - 60_000})
    observe(monitored('capacity', 'pve1'))
    observe(monitored('api'))
    observe(monitored('node', 'pve3'), {state: 'down', problem: 'pve3 is offline'})
    expect(await read('/'))
      .to.contain('Proxmox VE API: ok')
      .and.contain('capacity of pve3 unknown')
      .and.contain('no current data: pve3 is offline')
  })

  it('stops showing a service as up when its last check is no longer recent', async () => {
    observe(monitored('service', 'db'), {checkedAt: NOW - DAY_MS})
    observe(monitored('internet'), {checkedAt: NOW - DAY_MS})
    expect(JSON.parse(await read('/api/v1/services/db'))).to.include({health: 'unknown'})
    expect(await read('/metrics')).to.contain('homelab_service_up{service="db"} 0')
    expect(await read('/')).not.to.contain('internet connection')
  })

  it('does not say that all services are fine without a recent health check', async () => {
    const {settings} = autopilot
    Object.assign(settings, {services: settings.services.map((service) => ({...service, backup: false}))})
    for (const name of ['db', 'git', HOSTILE]) observe(monitored('service', name), {checkedAt: NOW})

    expect(await read('/')).to.contain('No problems, but backups are turned off')
    observe(monitored('service', 'db'), {checkedAt: NOW - DAY_MS})
    expect(await read('/')).to.contain('No recent health check for 1 service')
  })

  it('drops the figures of nodes and storages when the cluster stops answering', async () => {
    expect(await read('/metrics')).to.contain('homelab_storage_used_bytes')
    autopilot.with(ClusterWatch, {read: async () => err(failure('unreachable', 'no route'))})
    ;(autopilot.timing as FakeClock).advance(60_000)
    await read('/')
    expect(await read('/'))
      .to.contain('no route')
      .and.not.contain('CPU 50')
    expect(await read('/metrics')).not.to.contain('homelab_storage_used_bytes')
  })

  it('keeps mistakes of the program for its log', async () => {
    expect((await ask('/runs/none', bearer)).status).to.equal(404)
    database.run('drop table runs')
    for (const path of ['/runs', '/api/v1/runs', '/metrics']) {
      const answer = await ask(path, bearer)
      expect(answer.status).to.equal(500)
      expect(await answer.text()).not.to.match(/no such table|\.ts|node_modules/)
    }

    // One for each request, and one for the audit behind them.
    expect(errors.map(({message}) => message)).to.deep.equal(Array(4).fill('no such table: runs'))
    expect((await ask('/services/none', bearer)).status).to.equal(404)
  })
})
