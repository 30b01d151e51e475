import {collectDefaultMetrics, Gauge, Registry} from 'prom-client'

import {runHistory} from '../runs/history.js'
import type {ClusterView} from './cluster-view.js'
import type {Facts} from './facts.js'
import type {Autopilot} from '../autopilot.js'
import {Outbox} from '../channels/outbox.js'

const DAY_SECONDS = 86_400
const ALL = -1
/** Time to wait for the cluster. Prometheus gives up after 10 seconds by default. */
const PATIENCE_MS = 5000
const OUTCOMES = ['ok', 'failed', 'open'] as const
/** Default metrics that are omitted, because they are gauges with names of counters (`_total`). */
const MISNAMED = ['handles', 'requests', 'resources'].map((what) => `nodejs_active_${what}_total`)

type Labels = Readonly<Record<string, string>>
type Sample = readonly [Labels, number | undefined]

/** Provides the recorded state for Prometheus. Ages are given as timestamps, e.g. `time() - homelab_backup_timestamp_seconds`. */
export class Metrics {
  readonly #process = new Registry()

  constructor(
    private readonly autopilot: Autopilot,
    private readonly facts: Facts,
    private readonly cluster: ClusterView,
  ) {
    collectDefaultMetrics({register: this.#process})
    for (const name of MISNAMED) this.#process.removeSingleMetric(name)
  }

  get contentType(): string {
    return this.#process.contentType
  }

  async text(): Promise<string> {
    // Uses a new registry for each request, so that services that were removed have no values.
    const registry = new Registry()
    for (const [name, help, samples] of await this.gauges()) {
      const known = samples.flatMap(([labels, value]) => (value === undefined ? [] : [{labels, value}]))
      const labelNames = Object.keys(known[0]?.labels ?? {})
      if (labelNames.length === 0) continue
      const gauge = new Gauge({name: `homelab_${name}`, help, labelNames, registers: [registry]})
      for (const {labels, value} of known) gauge.set(labels, value)
    }

    return Registry.merge([registry, this.#process]).metrics()
  }

  private async gauges(): Promise<readonly (readonly [name: string, help: string, samples: readonly Sample[]])[]> {
    const services = this.facts.services().map((row) => ({...row, labels: {service: row.name}}))
    const storages = ((await this.cluster.latest(PATIENCE_MS)).facts?.storages ?? []).map((one) => ({
      ...one,
      labels: {storage: one.storage, node: one.shared ? '' : one.node},
    }))
    const runs = runHistory(this.autopilot.state, ALL)
    const waiting = this.autopilot.part(Outbox).waiting()
    return [
      [
        'service_up',
        '1 if the last check of the service succeeded and is recent, else 0.',
        services.map(({health, labels}) => [labels, health === undefined ? undefined : Number(health === 'up')]),
      ],
      [
        'service_uptime_ratio',
        'Share of successful checks in the last 30 days.',
        services.map(({labels, uptime}) => [labels, uptime]),
      ],
      [
        'service_response_seconds',
        'Duration of the last successful check.',
        services.map(({labels, responseMs}) => [labels, scaled(responseMs, 1 / 1000)]),
      ],
      [
        'backup_ok',
        '1 if a recent, verified backup was just seen in its place, else 0.',
        services.map(({backup, labels}) => [
          labels,
          backup === 'off' ? undefined : Number(backup === 'ok' || backup === 'gone'),
        ]),
      ],
      [
        'copy_ok',
        '1 if a recent, verified copy was just seen in this place, else 0.',
        services.flatMap(({copies = [], labels}) =>
          copies.map(({place, state}): Sample => [{...labels, place}, Number(state === 'ok')]),
        ),
      ],
      [
        'backup_timestamp_seconds',
        'When the last verified backup was made.',
        services.map(({backupTime, labels}) => [labels, scaled(backupTime && Date.parse(backupTime), 1 / 1000)]),
      ],
      [
        'backup_size_bytes',
        'Size of the last verified backup.',
        services.map(({labels, sizeBytes}) => [labels, sizeBytes]),
      ],
      [
        'runs',
        'Recorded runs by outcome.',
        OUTCOMES.map((outcome) => [{outcome}, runs.filter((run) => run.outcome === outcome).length]),
      ],
      [
        'notifications_waiting',
        'Messages that are not sent yet.',
        this.autopilot.settings.channels.map(({name}) => [
          {channel: name},
          waiting.filter(({channel}) => channel === name).length,
        ]),
      ],
      ['storage_size_bytes', 'Size of the storage.', storages.map(({labels, totalBytes}) => [labels, totalBytes])],
      ['storage_used_bytes', 'Used space of the storage.', storages.map(({labels, usedBytes}) => [labels, usedBytes])],
      [
        'storage_full_in_seconds',
        'Time until the storage is full if it grows as usual.',
        storages.map(({daysLeft, labels}) => [labels, scaled(daysLeft, DAY_SECONDS)]),
      ],
    ]
  }
}

function scaled(value: number | '' | undefined, factor: number): number | undefined {
  return typeof value === 'number' ? value * factor : undefined
}
