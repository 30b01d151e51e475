import {Hono, type Context} from 'hono'
import {etag} from 'hono/etag'
import {streamSSE} from 'hono/streaming'
import {getPath} from 'hono/utils/url'
import type {Result} from 'neverthrow'

import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guard, sameOriginOnly, visitorOf} from './access/guard.js'
import {PushAddresses} from './access/push.js'
import {withoutSession} from './access/sessions.js'
import {actionsFor, addActions, type Show} from './actions.js'
import {BackupScans} from './data/backup-scans.js'
import {Changes} from './data/changes.js'
import {ClusterCache} from './data/cluster-cache.js'
import {configurationText} from './data/configuration.js'
import {EstimateView} from './estimate-view.js'
import {SurvivalView} from './survival-view.js'
import {Facts, RANGES, type Range} from './data/facts.js'
import {addFiles, hasFiles} from './files.js'
import {Metrics} from './metrics.js'
import type {Autopilot} from '../autopilot.js'
import type {Site} from './site.js'
import {ConfigurationPage} from './pages/configuration.js'
import {FormKey} from './components/form.js'
import {AlertsPage} from './pages/alerts.js'
import {ErrorPage} from './pages/error.js'
import {PageClock} from './components/indicators.js'
import {RunPage, RunsPage} from './pages/runs.js'
import {ServicePage} from './pages/service.js'
import {OverviewPage} from './pages/overview.js'
import {StoragePage} from './pages/storage.js'
import {isPage, refuse, statusOf} from './refuse.js'
import {receive} from './request.js'

const HEARTBEAT_MS = 15_000
const MAX_SENT = 200
const ICON =
  '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><rect width="16" height="16" rx="4" fill="#1f6f5c"/><path d="M4 12V7l4-3.5L12 7v5z" fill="#fff"/></svg>'
const STRIP_MS = RANGES['48h'].ms

/** Creates the web application with the pages, the API and the metrics. */
export function dashboard(autopilot: Autopilot, site: Site): Hono {
  const {timing} = autopilot
  const {assets} = site
  const facts = new Facts(autopilot)
  const cluster = new ClusterCache(autopilot)
  const survival = new SurvivalView(autopilot, site.onError)
  const estimate = new EstimateView(autopilot, site.onError)
  const backups = new BackupScans(autopilot, site.onError)
  const changes = new Changes(autopilot.state, facts, site.onError)
  const pushed = new PushAddresses(autopilot, site.access.credentials)
  const metrics = new Metrics(autopilot, facts, cluster)
  const clock = (): PageClock => new PageClock(timing.now(), autopilot.settings.timeZone)
  const show: Show = (c, page, status = 200) =>
    c.html(<FormKey.Provider value={visitorOf(c)?.formKey}>{page}</FormKey.Provider>, status)
  const problem = (c: Context, failed: Failure): Response | Promise<Response> =>
    isPage(c) ? show(c, <ErrorPage failed={failed} />, statusOf(failed)) : refuse(c, failed)
  const answer = <T,>(c: Context, result: Result<T, Failure>, show: (value: T) => Response | Promise<Response>) =>
    result.match(show, (failed) => problem(c, failed))

  const pushUrl = (c: Context): string | undefined => {
    // A push URL can hide an outage or raise an alert.
    if (visitorOf(c)?.token.scope !== 'act') return undefined
    const path = pushed.pathOf(c.req.param('name') ?? '')
    return path && (autopilot.settings.dashboardUrl ?? new URL(c.req.url).origin) + path
  }

  const app = new Hono({getPath: (request) => withoutSession(getPath(request))})
  app.use(receive())
  app.on(['GET', 'POST'], ['/push/:secret', '/push/:secret/:fail{fail}'], (c) =>
    pushed.report(c.req.param('secret'), c.req.param('fail') === undefined)
      ? c.text('ok')
      : refuse(c, failure('not-found', 'there is nothing at this address')),
  )
  app.use(
    sameOriginOnly(site.access),
    guard(site.access, () => timing.now()),
  )
  app.onError((error, c) => {
    site.onError(error)
    return problem(c, failure('unexpected', 'this page does not work; the log of homelab says why'))
  })
  app.notFound((c) => problem(c, failure('not-found', 'there is nothing at this address')))

  app.use('/assets/*', etag(), async (c, next) => {
    await next()
    c.header('Cache-Control', 'private, no-cache')
  })
  app.get('/assets/script.js', (c) => c.body(assets.script, 200, {'Content-Type': 'text/javascript'}))
  app.get('/assets/icon.svg', (c) => c.body(ICON, 200, {'Content-Type': 'image/svg+xml'}))
  app.get('/assets/style.css', (c) => c.body(assets.style, 200, {'Content-Type': 'text/css'}))

  for (const path of ['/', '/services/*', '/api/v1/services/*', '/metrics']) {
    app.use(path, async (_, next) => {
      await backups.refresh()
      await next()
    })
  }

  app.get('/', async (c) =>
    show(
      c,
      <OverviewPage
        services={facts.services()}
        hoursOf={(name) => autopilot.health.hours(name, timing.now() - STRIP_MS)}
        infrastructure={facts.infrastructure()}
        cluster={await cluster.latest()}
        next={facts.next()}
        transfers={facts.transfers()}
        filter={{text: c.req.query('q') ?? '', show: c.req.query('show') ?? ''}}
        clock={clock()}
      />,
    ),
  )
  app.get('/services/:name', (c) =>
    answer(c, facts.service(c.req.param('name'), rangeOf(c)), (service) =>
      show(
        c,
        <ServicePage
          service={service}
          actions={actionsFor(autopilot, site, service.name)}
          hasFiles={hasFiles(autopilot, service.name)}
          push={pushUrl(c)}
          transfers={facts.transfers(service.name)}
          clock={clock()}
        />,
      ),
    ),
  )
  addActions(app, autopilot, {site, show, problem})
  if (!site.access.isReadOnly) addFiles(app, autopilot, {show, problem, clock})
  app.get('/runs', (c) => show(c, <RunsPage runs={facts.runs()} next={facts.next()} clock={clock()} />))
  // Other kinds of runs need a confirmed plan, so this form can only back up.
  app.post('/runs', (c) => answer(c, site.start('backup', []), (run) => c.redirect(`/runs/${run}`, 303)))
  app.get('/runs/:run', (c) =>
    answer(c, facts.run(c.req.param('run')), (run) =>
      show(c, <RunPage run={run} transfers={facts.transfers()} clock={clock()} />),
    ),
  )

  app.get('/messages', (c) => {
    const {messages} = autopilot.state
    return show(
      c,
      <AlertsPage
        channels={autopilot.settings.channels.map(({name}) => name)}
        sent={messages.sent(MAX_SENT)}
        waiting={messages.waiting(0)}
        clock={clock()}
      />,
    )
  })
  app.get('/storage', async (c) =>
    show(
      c,
      <StoragePage
        cluster={await cluster.latest()}
        estimate={estimate.latest()}
        scenarios={survival.latest()}
        services={facts.services()}
        clock={clock()}
      />,
    ),
  )
  app.get('/configuration', (c) => {
    const {settings} = autopilot
    return show(
      c,
      <ConfigurationPage file={settings.file} warnings={settings.warnings} text={configurationText(settings)} />,
    )
  })

  app.get('/api/v1/services', (c) => c.json(facts.services()))
  app.get('/api/v1/services/:name', (c) =>
    answer(c, facts.service(c.req.param('name'), rangeOf(c)), (service) =>
      c.json({...service, ...defined({pushUrl: pushUrl(c)})}),
    ),
  )
  app.get('/api/v1/runs', (c) => c.json(facts.runs()))
  app.get('/api/v1/runs/:run', (c) => answer(c, facts.run(c.req.param('run')), (run) => c.json(run)))
  app.post('/api/v1/runs', async (c) => {
    const wanted = runRequest(await c.req.json().catch(() => undefined))
    if (wanted === undefined)
      return refuse(c, failure('usage', 'invalid request', {hint: 'Send e.g. {"kind": "backup", "services": ["db"]}'}))
    return answer(c, site.start(wanted.kind, wanted.services), (run) => c.json({run}, 202))
  })
  app.get('/api/v1/transfers', (c) => c.json(facts.transfers()))
  app.get('/api/v1/estimate', (c) => {
    const latest = estimate.latest()
    return latest === undefined ? c.json({measuring: true}, 202) : c.json(latest)
  })
  app.get('/api/v1/events', (c) => {
    // A HEAD request has no body, so a stream for it would never be read or closed.
    if (c.req.method === 'HEAD') return c.body(null)
    return streamSSE(c, async (stream) => {
      const stop = changes.listen((news) => {
        if (visitorOf(c)?.isValid() !== true) return stream.abort()
        for (const {data, event} of news) void stream.writeSSE({event, data: JSON.stringify(data)})
      })
      // Sends an empty comment regularly, because proxies close idle connections.
      const beat = (): void => void stream.write(': \n\n')
      const timer = setInterval(beat, HEARTBEAT_MS)
      beat()
      await new Promise<void>((resolve) => stream.onAbort(resolve))
      clearInterval(timer)
      stop()
    })
  })
  app.get('/metrics', async (c) => c.body(await metrics.text(), 200, {'Content-Type': metrics.contentType}))
  return app
}

function rangeOf(c: Context): Range {
  const range = c.req.query('range')
  return range === '90d' ? range : '48h'
}

function runRequest(body: unknown): {readonly kind: string; readonly services: readonly string[]} | undefined {
  if (typeof body !== 'object' || body === null) return undefined
  const {kind, services} = body as Record<string, unknown>
  if (typeof kind !== 'string') return undefined
  if (services === undefined) return {kind, services: []}
  // An empty list is refused, because it would otherwise select all services.
  const isList = Array.isArray(services) && services.length > 0 && services.every((name) => typeof name === 'string')
  return isList ? {kind, services} : undefined
}
