import {formatDuration} from '../../../../domain/time/duration.js'
import type {ServiceDetails} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import {linePath} from './charts.js'
import {canAct} from './form.js'
import {servicePath} from './links.js'

const WIDTH = 1000
const HEIGHT = 200

interface HistoryProps {
  readonly service: ServiceDetails
  readonly clock: PageClock
}

/** Shows the screen at the end of the last restore test, and the durations of the passed tests. */
export function RestoreHistory({clock, service}: HistoryProps) {
  const {name, restoreTimes} = service
  const takenAt = canAct() ? service.screenshotAt : undefined
  const hasChart = restoreTimes.length > 1
  if (takenAt === undefined && !hasChart) return <></>
  return (
    <section aria-labelledby="restore-tests">
      <h2 id="restore-tests">Restore tests</h2>
      <div class="restore-history">
        {hasChart && <DurationChart service={service} clock={clock} />}
        {takenAt !== undefined && <Screenshot name={name} takenAt={takenAt} />}
      </div>
    </section>
  )
}

function Screenshot({name, takenAt}: {readonly name: string; readonly takenAt: string}) {
  // The query makes an open page load the picture of a new test.
  const url = `${servicePath(name, 'screenshot')}?at=${Date.parse(takenAt)}`
  return (
    <figure class="screenshot">
      <figcaption>Screen at the end of the last test</figcaption>
      <a href={url}>
        <img src={url} alt={`Screenshot of ${name}, restored from its backup`} />
      </a>
    </figure>
  )
}

/** Draws a static SVG, which `client/charts.ts` replaces with an interactive chart. */
function DurationChart({clock, service: {name, restoreTimes}}: HistoryProps) {
  const start = Math.min(...restoreTimes.map(({time}) => time))
  const slowest = Math.max(...restoreTimes.map(({seconds}) => seconds), 1)
  const points = restoreTimes.map(({seconds, time}) => ({
    x: ((time - start) / Math.max(clock.now - start, 1)) * WIDTH,
    y: HEIGHT - (seconds / slowest) * HEIGHT * 0.9,
  }))
  return (
    <figure>
      <figcaption class="line">
        <span>Time to restore and check</span>
        <output>at most {formatDuration(slowest)}</output>
      </figcaption>
      <div class="chart" data-chart={`/api/v1${servicePath(name)}`} data-series="restores" data-zone={clock.timeZone}>
        <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
          <path d={linePath(points)} />
        </svg>
      </div>
    </figure>
  )
}
