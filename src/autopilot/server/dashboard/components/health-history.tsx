import {RANGES, type Range, type ServiceDetails, type ServiceHistory} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import {LastChecks, linePath, UptimeStrip} from './charts.js'
import {percent} from './indicators.js'
import {servicePath} from './links.js'

const WIDTH = 1000
const HEIGHT = 200

interface HistoryProps {
  readonly service: ServiceDetails
  readonly clock: PageClock
}

/** Shows the uptime and the response times of a service. */
export function HealthHistory({clock, service}: HistoryProps) {
  const {history, name} = service
  const {cellMs, ms} = RANGES[history.range]
  const checks = history.checks.reduce((sum, hour) => sum + hour.checks, 0)
  const failures = history.checks.reduce((sum, hour) => sum + hour.failures, 0)
  const median = medianResponse(history.responses)
  return (
    <section aria-labelledby="history">
      <div class="heading">
        <h2 id="history">Health</h2>
        <nav aria-label="Time range">
          {(Object.keys(RANGES) as Range[]).map((range) => (
            <a
              href={`${servicePath(name)}?range=${range}#history`}
              aria-current={range === history.range ? 'true' : undefined}
            >
              {RANGES[range].label}
            </a>
          ))}
        </nav>
      </div>
      <p class="quiet">
        {checks === 0 ? 'No health checks in this period' : `Uptime ${percent(1 - failures / checks)}`}
        {median !== undefined && ` · median response time ${median} ms`}
      </p>
      <UptimeStrip hours={history.checks} to={clock.now} cells={ms / cellMs} cellMs={cellMs} clock={clock} />
      {history.range === '48h' && <LastChecks checks={history.last} clock={clock} />}
      <ResponseChart service={service} clock={clock} />
    </section>
  )
}

function medianResponse(responses: ServiceHistory['responses']): number | undefined {
  const sorted = responses.map(({responseMs}) => responseMs).sort((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)]
}

/** Draws the response times as a static SVG. `client/charts.ts` replaces the SVG with an interactive chart. */
function ResponseChart({clock, service}: HistoryProps) {
  const {from, range, responses, to} = service.history
  if (responses.length < 2) return <></>

  const [start, end] = [Date.parse(from), Date.parse(to)]
  const slowest = Math.max(...responses.map(({responseMs}) => responseMs), 1)
  const points = responses.map(({responseMs, time}) => ({
    x: ((time - start) / (end - start)) * WIDTH,
    y: HEIGHT - (responseMs / slowest) * HEIGHT * 0.9,
  }))
  return (
    <figure>
      <figcaption class="line">
        <span>Response time</span>
        <output>at most {slowest} ms</output>
      </figcaption>
      <div class="chart" data-chart={`/api/v1${servicePath(service.name)}?range=${range}`} data-zone={clock.timeZone}>
        <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
          <path d={linePath(points, WIDTH / 20)} />
        </svg>
      </div>
    </figure>
  )
}
