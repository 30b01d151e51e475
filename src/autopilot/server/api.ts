import type {Context, Hono} from 'hono'
import {streamSSE} from 'hono/streaming'
import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {jsonOutput} from '../../domain/text/suggestions.js'
import {withCreatedAt, withWholeSeconds} from '../../domain/time/output.js'
import type {Autopilot} from '../core/autopilot.js'
import {stepOutput} from '../core/runs/output.js'
import {Outbox} from '../notifications/outbox.js'
import {visitorOf} from './dashboard/access/guard.js'
import {Changes} from './dashboard/data/changes.js'
import type {ClusterCache} from './dashboard/data/cluster-cache.js'
import type {Facts} from './dashboard/data/facts.js'
import type {SlowFacts} from './dashboard/data/slow-facts.js'
import {refuse} from './dashboard/refuse.js'
import {rangeOf} from './dashboard/request.js'
import type {Site} from './dashboard/site.js'
import {Metrics} from './metrics.js'

const HEARTBEAT_MS = 15_000

/** No list means all services, so a misspelled key or an empty list must not pass for none. */
const runRequestSchema = z.strictObject({
  kind: z.string(),
  services: z.optional(z.array(z.string()).check(z.minLength(1))),
})

/** The data sources that the dashboard's pages and its JSON API share. */
export interface DataSources {
  readonly facts: Facts
  readonly cluster: ClusterCache
  readonly slow: SlowFacts
  /**
   * Returns the URL at which scripts check in for the requested service, if the service has one and the user may see
   * it.
   */
  readonly pushUrl: (c: Context) => string | undefined
}

/** Adds the routes of the JSON API and the Prometheus metrics. */
export function addApi(app: Hono, autopilot: Autopilot, site: Site, sources: DataSources): void {
  const {cluster, facts, pushUrl, slow} = sources
  const changes = new Changes(autopilot.state, facts, site.onError, () => autopilot.part(Outbox).countWaiting())
  const metrics = new Metrics(autopilot, facts, cluster)

  app.get('/api/v1/services', (c) => json(c, facts.services()))
  app.get('/api/v1/services/:name', (c) => {
    const found = facts.service(c.req.param('name'), rangeOf(c))
    const output = found.map((service) => ({
      ...service,
      backups: service.backups.map((backup) => withCreatedAt(backup)),
      runs: service.runs.map((step) => stepOutput(step)),
      ...defined({pushUrl: pushUrl(c)}),
    }))
    return jsonOrFailure(c, output)
  })
  app.get('/api/v1/problems', (c) => json(c, facts.problems()))
  app.get('/api/v1/runs', (c) => json(c, facts.runs()))
  app.get('/api/v1/runs/:run', (c) => {
    const found = facts.run(c.req.param('run'))
    const output = found.map((run) => ({...run, steps: run.steps.map((step) => stepOutput(step))}))
    return jsonOrFailure(c, output)
  })
  app.post('/api/v1/runs', async (c) => {
    const request = parseRunRequest(await c.req.json().catch(() => undefined))
    const started = request.andThen(({kind, services}) => site.start(kind, services))
    return started.isOk() ? c.json({run: started.value}, 202) : refuse(c, started.error)
  })
  app.get('/api/v1/transfers', (c) => json(c, facts.transfers()))
  app.get('/api/v1/estimate', (c) => {
    const latest = slow.estimate.latest()
    return latest === undefined ? c.json({measuring: true}, 202) : json(c, latest)
  })
  // A HEAD response has no body, so its stream would never be read or closed.
  app.get('/api/v1/events', (c) => (c.req.method === 'HEAD' ? c.body(null) : streamChanges(c, changes)))
  app.get('/metrics', async (c) => c.body(await metrics.text(), 200, {'Content-Type': metrics.contentType}))
}

function json(c: Context, document: object): Response {
  return c.json(withWholeSeconds(jsonOutput(document)))
}

function jsonOrFailure(c: Context, result: Result<object, Failure>): Response {
  return result.isOk() ? json(c, result.value) : refuse(c, result.error)
}

function streamChanges(c: Context, changes: Changes): Response {
  return streamSSE(c, async (stream) => {
    const stopListening = changes.listen((batch) => {
      if (visitorOf(c)?.isValid() !== true) return stream.abort()

      for (const {data, event} of batch) {
        void stream.writeSSE({event, data: JSON.stringify(withWholeSeconds(jsonOutput(data)))})
      }
    })
    // Proxies close idle connections, so the event stream sends an empty comment at regular intervals.
    const sendHeartbeat = (): void => void stream.write(': \n\n')
    const timer = setInterval(sendHeartbeat, HEARTBEAT_MS)
    sendHeartbeat()
    await new Promise<void>((resolve) => stream.onAbort(resolve))
    clearInterval(timer)
    stopListening()
  })
}

function parseRunRequest(
  body: unknown,
): Result<{readonly kind: string; readonly services: readonly string[]}, Failure> {
  const parsed = runRequestSchema.safeParse(body)
  if (parsed.success) return ok({kind: parsed.data.kind, services: parsed.data.services ?? []})

  const unknown = parsed.error.issues.find((issue) => issue.code === 'unrecognized_keys')?.keys[0]
  const problem = unknown === undefined ? 'is invalid' : `has the unknown key ${JSON.stringify(unknown.slice(0, 100))}`
  return fail('usage', `cannot start a run: the request body ${problem}`, {
    hint: 'Send a JSON object such as {"kind": "backup", "services": ["db"]}',
  })
}
