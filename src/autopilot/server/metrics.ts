import {collectDefaultMetrics, Gauge, Registry} from 'prom-client'
import {compact} from '../../domain/compact.js'
import {SEVERITIES} from '../../domain/finding.js'
import {copyVerdict} from '../backup/catalog/status.js'
import type {Autopilot} from '../core/autopilot.js'
import {runHistory} from '../core/runs/history.js'
import {Outbox} from '../notifications/outbox.js'
import type {ClusterCache} from './dashboard/data/cluster-cache.js'
import type {Facts} from './dashboard/data/facts.js'

const TEST_VALUES = {booted: 1, restored: 1, failed: 0, skipped: undefined, unconfirmed: undefined}

const DAY_SECONDS = 86_400
const ALL = -1
/** How long a scrape waits for the cluster. Prometheus times out after 10 seconds by default. */
const MAX_WAIT_MS = 5000
const OUTCOMES = ['ok', 'failed', 'open'] as const
/** Default Node.js metrics to omit. They are gauges, but Prometheus reserves their suffix `_total` for counters. */
const MISNAMED = ['handles', 'requests', 'resources'].map((kind) => `nodejs_active_${kind}_total`)

/** The metrics of the autopilot, without the prefix `homelab_`. `docs/reference/metrics.md` is generated from this list. */
export const GAUGES = [
  {
    name: 'service_up',
    labelNames: ['service'],
    help: '1 if the latest health check of the service passed and is recent, otherwise 0. Absent after `autopilot stop`.',
  },
  {
    name: 'service_uptime_ratio',
    labelNames: ['service'],
    help: 'Fraction of health checks that passed in the last 30 days, from 0 to 1.',
  },
  {name: 'service_response_seconds', labelNames: ['service'], help: 'Duration of the latest successful health check.'},
  {
    name: 'backup_ok',
    labelNames: ['service'],
    help: '1 if the state of the service is ok, 0 if it is problem or unknown. Absent if it is pending, or its backups are disabled.',
  },
  {
    name: 'copy_ok',
    labelNames: ['service', 'place'],
    help: '1 if the destination currently holds a recent, verified copy of the backup and has no unresolved problems, otherwise 0. Absent while the destination is paused.',
  },
  {
    name: 'copy_paused',
    labelNames: ['service', 'place'],
    help: '1 if the destination is paused with `enabled: false`, otherwise 0.',
  },
  {
    name: 'findings_open',
    labelNames: ['service', 'severity'],
    help: 'Number of open findings by severity: problem, notice or warning. A finding about a destination counts for each service that uses it.',
  },
  {
    name: 'problems_open',
    labelNames: ['service', 'event', 'severity'],
    help: 'Number of open problems, also muted ones, by the event and severity of their alert. `service` is empty for nodes, storages and channels.',
  },
  {name: 'backup_timestamp_seconds', labelNames: ['service'], help: 'Unix time of the latest verified backup.'},
  {name: 'backup_size_bytes', labelNames: ['service'], help: 'Size of the latest verified backup.'},
  {
    name: 'audit_findings',
    labelNames: ['code', 'severity'],
    help: 'Number of open findings of the backup audit, by code and severity: problem or notice.',
  },
  {
    name: 'restore_test_ok',
    labelNames: ['service'],
    help: '1 if the latest restore test passed, 0 if it failed. Absent if the service was not tested, or cannot be tested.',
  },
  {
    name: 'restore_test_timestamp_seconds',
    labelNames: ['service'],
    help: 'Unix time of the latest restore test that passed or failed.',
  },
  {
    name: 'restore_test_duration_seconds',
    labelNames: ['service'],
    help: 'Duration of the latest restore test, if it passed.',
  },
  {
    name: 'node_up',
    labelNames: ['node'],
    help: '1 if the Proxmox node is online, otherwise 0. Absent while the cluster does not answer.',
  },
  {
    name: 'cluster_quorate',
    labelNames: [],
    help: '1 if the cluster has quorum or is a single node, otherwise 0. Absent while the cluster does not answer.',
  },
  {
    name: 'runs',
    labelNames: ['outcome'],
    help: 'Number of recorded autopilot runs by outcome: ok, failed or open (not finished).',
  },
  {
    name: 'notifications_waiting',
    labelNames: ['channel'],
    help: 'Number of notifications that are waiting to be sent.',
  },
  {name: 'storage_size_bytes', labelNames: ['storage', 'node'], help: 'Total size of the Proxmox storage.'},
  {name: 'storage_used_bytes', labelNames: ['storage', 'node'], help: 'Used space on the Proxmox storage.'},
  {
    name: 'storage_full_in_seconds',
    labelNames: ['storage', 'node'],
    help: 'Estimated time until the Proxmox storage is full at its usual growth rate.',
  },
] as const

type GaugeName = (typeof GAUGES)[number]['name']
type Labels = Readonly<Record<string, string>>
type Sample = readonly [Labels, number | undefined]

/**
 * Exports the recorded state as Prometheus metrics. Times are timestamps, so query an age as `time() -
 * homelab_backup_timestamp_seconds`.
 */
export class Metrics {
  private readonly process = new Registry()

  constructor(
    private readonly autopilot: Autopilot,
    private readonly facts: Facts,
    private readonly cluster: ClusterCache,
  ) {
    collectDefaultMetrics({register: this.process})
    for (const name of MISNAMED) this.process.removeSingleMetric(name)
  }

  get contentType(): string {
    return this.process.contentType
  }

  async text(): Promise<string> {
    // Use a new registry for each scrape, so that removed services disappear from the metrics.
    const registry = new Registry()
    const samples = await this.samples()
    for (const {help, labelNames, name} of GAUGES) {
      const known = samples[name].flatMap(([labels, value]) => (value === undefined ? [] : [{labels, value}]))
      if (known.length === 0) continue

      const gauge = new Gauge<string>({name: `homelab_${name}`, help, labelNames, registers: [registry]})
      for (const {labels, value} of known) gauge.set(labels, value)
    }

    return Registry.merge([registry, this.process]).metrics()
  }

  private async samples(): Promise<Readonly<Record<GaugeName, readonly Sample[]>>> {
    const services = this.facts.services().map((row) => ({...row, labels: {service: row.name}}))
    const {facts: cluster} = await this.cluster.latest(MAX_WAIT_MS)
    const nodes = cluster?.nodes ?? []
    const findings = this.autopilot.catalog.openFindings()
    const audited = compact(findings.map(({audit, severity}) => audit && {code: audit.code, severity}))
    const auditGroups = Map.groupBy(audited, ({code, severity}) => `${code} ${severity}`)
    const storages = (cluster?.storages ?? []).map((storage) => ({
      ...storage,
      labels: {storage: storage.storage, node: storage.shared ? '' : storage.node},
    }))
    const problems = this.facts.problems().map(({event, service = '', severity}) => ({service, event, severity}))
    const problemGroups = Map.groupBy(problems, (labels) => JSON.stringify(labels))
    // Old rounds of snapshots are deleted, which would make the counts fall.
    const runs = runHistory(this.autopilot.state, ALL).filter(({kind}) => kind !== 'snapshots')
    const waiting = this.autopilot.part(Outbox).waiting()
    return {
      service_up: services.map(({health, labels}) => [
        labels,
        health === undefined || health === 'stopped' || health === 'waiting' ? undefined : Number(health === 'up'),
      ]),
      service_uptime_ratio: services.map(({labels, uptime}) => [labels, uptime]),
      service_response_seconds: services.map(({labels, responseMs}) => [labels, scaled(responseMs, 1 / 1000)]),
      backup_ok: services.map(({backup, labels, state}) => [
        labels,
        backup === 'off' || state === 'pending' ? undefined : Number(state === 'ok'),
      ]),
      copy_ok: services.flatMap((service) =>
        (service.copies ?? []).map((copy): Sample => [
          {...service.labels, place: copy.place},
          copy.state === 'paused' ? undefined : Number(copyVerdict(service, copy) === 'ok'),
        ]),
      ),
      copy_paused: services.flatMap(({copies = [], labels}) =>
        copies.map(({place, state}): Sample => [{...labels, place}, Number(state === 'paused')]),
      ),
      findings_open: services.flatMap(({backup, findings = [], labels}) =>
        SEVERITIES.map((severity): Sample => [
          {...labels, severity},
          backup === 'off' ? undefined : findings.filter((finding) => finding.severity === severity).length,
        ]),
      ),
      problems_open: [...problemGroups.values()].map((group) => [group[0]!, group.length]),
      backup_timestamp_seconds: services.map(({backupTime, labels}) => [
        labels,
        scaled(backupTime && Date.parse(backupTime), 1 / 1000),
      ]),
      backup_size_bytes: services.map(({labels, sizeBytes}) => [labels, sizeBytes]),
      audit_findings: [...auditGroups.values()].map((group) => [group[0]!, group.length]),
      restore_test_ok: services.map(({labels, testResult}) => [labels, testResult && TEST_VALUES[testResult]]),
      restore_test_timestamp_seconds: services.map(({labels, restoreTestedAt}) => [
        labels,
        scaled(restoreTestedAt && Date.parse(restoreTestedAt), 1 / 1000),
      ]),
      restore_test_duration_seconds: services.map(({labels, restoreSeconds}) => [labels, restoreSeconds]),
      node_up: nodes.map(({node, status}) => [{node}, Number(status === 'online')]),
      cluster_quorate: nodes.length === 0 ? [] : [[{}, Number(cluster?.quorate)]],
      runs: OUTCOMES.map((outcome) => [{outcome}, runs.filter((run) => run.outcome === outcome).length]),
      notifications_waiting: this.autopilot.settings.channels.map(({name}) => [
        {channel: name},
        waiting.filter(({channel}) => channel === name).length,
      ]),
      storage_size_bytes: storages.map(({labels, totalBytes}) => [labels, totalBytes]),
      storage_used_bytes: storages.map(({labels, usedBytes}) => [labels, usedBytes]),
      storage_full_in_seconds: storages.map(({daysLeft, labels}) => [labels, scaled(daysLeft, DAY_SECONDS)]),
    }
  }
}

function scaled(value: number | '' | undefined, factor: number): number | undefined {
  return typeof value === 'number' ? value * factor : undefined
}
