import fs from 'node:fs'
import os from 'node:os'
import type {Hono} from 'hono'
import {ok} from 'neverthrow'
import {backupScheduleOf} from '../../backup/catalog/next-backup.js'
import {serviceStatus} from '../../backup/catalog/status.js'
import {configWarnings} from '../../config/load.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {targetsOf} from '../../core/settings/target.js'
import {testReport} from '../../restore/restore-tests/report.js'
import {updateOverview} from '../../updates/overview.js'
import type {DataSources} from '../api.js'
import {visitorOf} from './access/guard.js'
import {ROUTE_SCOPES} from './access/scopes.js'
import type {Pages} from './actions.js'
import {openFindings} from './components/findings.js'
import {SnapshotSeriesList} from './components/snapshot-series.js'
import {alertsOf} from './data/alerts.js'
import {backupCalendar} from './data/calendar.js'
import {configurationText} from './data/configuration.js'
import {destinationSummaries, offlineDestinations} from './data/destinations.js'
import {offeredActions} from './data/service-actions.js'
import {serviceViews, THIS_MACHINE, type ServiceView} from './data/service-views.js'
import {hasFiles} from './files.js'
import {AlertsPage} from './pages/alerts.js'
import {BackupsPage} from './pages/backups.js'
import {ConfigurationPage} from './pages/configuration.js'
import {LogPage} from './pages/log.js'
import {OverviewPage} from './pages/overview.js'
import {RunPage, RunsPage} from './pages/runs.js'
import {ServicePage} from './pages/service.js'
import {StoragePage} from './pages/storage.js'
import {isRefresh, rangeOf} from './request.js'

/** Adds the dashboard's routes: one for each page in the menu, and the detail pages for services and runs. */
export function addPages(app: Hono, autopilot: Autopilot, pages: Pages, sources: DataSources): void {
  const {clock, show, showError, site} = pages
  const {cluster, facts, pushUrl, slow} = sources

  app.get('/', async (c) => {
    const snapshot = await cluster.latest()
    const {group, q: text = '', show: shown = ''} = c.req.query()
    return show(
      c,
      <OverviewPage
        services={serviceViews(autopilot, facts.services(), snapshot)}
        hoursOf={(name, since) => autopilot.health.hours(name, since)}
        offline={offlineDestinations(autopilot)}
        infrastructure={facts.infrastructure()}
        cluster={snapshot}
        windows={facts.openWindows()}
        next={facts.nextJobs()}
        transfers={facts.transfers()}
        updates={updateOverview(autopilot)}
        filter={{text, show: shown, isGrouped: group === 'node'}}
        clock={clock()}
      />,
    )
  })

  app.get('/services/:name', async (c) => {
    const snapshot = await cluster.latest()
    const found = facts.service(c.req.param('name'), rangeOf(c))
    if (found.isErr()) return showError(c, found.error)

    const service = serviceViews(autopilot, [found.value], snapshot)[0]!
    const {clusterGuest: guest, name} = service
    const {services, snapshotSeries = []} = autopilot.settings
    const settings = services.find((candidate) => candidate.name === name)!
    const hasSeries = guest !== undefined && snapshotSeries.length > 0
    return show(
      c,
      <ServicePage
        service={service}
        actions={offeredActions(autopilot, site.actions, service)}
        addresses={guest === undefined ? hostNames(service) : slow.addresses(guest)}
        allBackups={service.backup === 'off' ? undefined : slow.backups(name).latest(isRefresh(c))}
        schedule={backupScheduleOf(autopilot, settings, autopilot.timing.now())}
        snapshots={hasSeries && <SnapshotSeriesList series={slow.series(guest)} clock={clock()} />}
        updateRows={
          settings.update ? updateOverview(autopilot).filter((row) => row.type !== 'node' && row.name === name) : []
        }
        hasFiles={hasFiles(autopilot, service.name)}
        pushUrl={pushUrl(c)}
        transfers={facts.transfers(service.name)}
        clock={clock()}
      />,
    )
  })

  app.get('/services/:name/screenshot', (c) => {
    const screenshot = facts.screenshot(c.req.param('name'))
    if (screenshot === undefined || site.access.isReadOnly) return c.notFound()
    return c.body(fs.readFileSync(screenshot.file), 200, {'Content-Type': 'image/png'})
  })

  app.get('/backups/report', async (c) => {
    const html = site.access.isReadOnly ? undefined : await testReport(autopilot.fresh())
    if (html === undefined) return c.notFound()

    // The report embeds its style and pictures. Its own policy allows only that style.
    c.header(
      'Content-Security-Policy',
      "default-src 'none'; img-src data:; style-src 'unsafe-inline'; frame-ancestors 'none'",
    )
    return c.html(html)
  })

  app.get('/backups', async (c) => {
    const storages = (await cluster.latest()).facts?.storages ?? []
    const statuses = serviceStatus(autopilot, autopilot.timing.now())
    return show(
      c,
      <BackupsPage
        storages={storages}
        calendar={backupCalendar(autopilot, statuses)}
        destinations={destinationSummaries(autopilot, statuses)}
        forecasts={slow.forecasts.latest(isRefresh(c))}
        hasReport={autopilot.testRecord !== undefined}
        scenarios={slow.survival.latest(isRefresh(c))}
        clock={clock()}
      />,
    )
  })
  app.get('/storage', async (c) =>
    show(
      c,
      <StoragePage cluster={await cluster.latest()} estimate={slow.estimate.latest(isRefresh(c))} clock={clock()} />,
    ),
  )

  app.get('/runs', (c) => {
    const hasLog = visitorOf(c)?.token.scope === ROUTE_SCOPES['GET /log']
    const runs = facts
      .runs()
      .map((run) => ({...run, names: autopilot.state.steps(run.run).map(({service}) => service)}))
    return show(c, <RunsPage runs={runs} next={facts.nextJobs()} hasLog={hasLog} clock={clock()} />)
  })
  // This form can only start backups, because every other kind of job must be previewed and confirmed first.
  app.post('/runs', (c) => {
    const started = site.start('backup', [])
    return started.isOk() ? c.redirect(`/runs/${started.value}`, 303) : showError(c, started.error)
  })
  app.get('/runs/:run', async (c) => {
    const found = facts.run(c.req.param('run'))
    if (found.isErr()) return showError(c, found.error)

    const {kind, steps} = found.value
    const restored = new Set(
      steps.filter(({outcome}) => kind === 'restore' && outcome === 'ok').map(({service}) => service),
    )
    const reported = new Set(steps.flatMap(({result}) => result?.findings ?? []).map(({id}) => id))
    const views =
      restored.size + reported.size === 0 ? [] : serviceViews(autopilot, facts.services(), await cluster.latest())
    const own = views.filter(({name}) => steps.some(({service}) => service === name))
    const findings = openFindings(own).filter(
      ({finding, service}) => restored.has(service.name) || reported.has(finding.id),
    )
    return show(
      c,
      <RunPage
        run={found.value}
        findings={findings}
        serviceOf={servicesByTarget(autopilot.settings)}
        backupTimes={facts.backupTimes(found.value)}
        transfers={facts.transfers()}
        clock={clock()}
      />,
    )
  })

  app.get('/alerts', async (c) => {
    const services = serviceViews(autopilot, facts.services(), await cluster.latest())
    const alerts = alertsOf(autopilot, services, openFindings(services))
    const channels = autopilot.settings.channels.map(({name}) => name)
    return show(c, <AlertsPage {...alerts} channels={channels} clock={clock()} />)
  })
  app.get('/log', (c) => {
    const entries = site.readLog?.() ?? ok([])
    return entries.isOk() ? show(c, <LogPage entries={entries.value} clock={clock()} />) : showError(c, entries.error)
  })
  app.get('/configuration', (c) => {
    const {fileProblem, settings} = autopilot
    const contents = {warnings: configWarnings(settings), text: configurationText(settings)}
    return show(c, <ConfigurationPage file={settings.file} problem={fileProblem} {...contents} />)
  })
}

/** Returns the service behind each name that a step can have, such as `photos` for the copy `photos@usb`. */
function servicesByTarget(settings: AutopilotSettings): Map<string, string> {
  const targets = settings.services.flatMap((service) => targetsOf(settings, service))
  return new Map(targets.map(({name, service}) => [name, service.name]))
}

/**
 * Returns the host name to show as the address of a service. Returns nothing for VMs and LXC containers, whose address
 * differs from that of their host.
 */
function hostNames({node, type}: ServiceView): string[] {
  if (node === undefined || ['esxi', 'libvirt', 'lxc', 'plugin-guest', 'vm'].includes(type)) return []
  return [node === THIS_MACHINE ? os.hostname() : node]
}
