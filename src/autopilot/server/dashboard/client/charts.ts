import uPlot from 'uplot'
import {formatDuration} from '../../../../domain/time/duration.js'

interface ServiceResponse {
  readonly history: {readonly responses: readonly {readonly time: number; readonly responseMs: number}[]}
  readonly restoreTimes: readonly {readonly time: number; readonly seconds: number}[]
}

interface Series {
  dataOf(service: ServiceResponse): uPlot.AlignedData
  format(value: number): string
  readonly hasPoints: boolean
  readonly axis: uPlot.Axis
}

const RESPONSES: Series = {
  dataOf: ({history}) => withGaps(history.responses),
  format: (ms) => `${ms} ms`,
  hasPoints: false,
  axis: {size: 56},
}
const RESTORES: Series = {
  dataOf: ({restoreTimes}) => [restoreTimes.map(({time}) => time / 1000), restoreTimes.map(({seconds}) => seconds)],
  format: formatDuration,
  hasPoints: true,
  axis: {size: 64, incrs: [1, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 86_400]},
}

const HEIGHT = 200

/** Draws and updates the interactive charts of a page. */
export class Charts {
  private readonly drawn = new WeakMap<Element, uPlot>()

  /** Draws the charts, or updates existing ones. */
  async show(): Promise<void> {
    // Wait for the web font, because a canvas does not redraw its text when a font finishes loading.
    await document.fonts.ready
    const containers = document.querySelectorAll<HTMLElement>('[data-chart]')
    await Promise.all([...containers].map((container) => this.refresh(container)))
  }

  private async refresh(container: HTMLElement): Promise<void> {
    const response = await fetch(container.dataset['chart'] ?? '').catch(() => undefined)
    if (response?.ok !== true) return

    const series = container.dataset['series'] === 'restores' ? RESTORES : RESPONSES
    const data = series.dataOf((await response.json()) as ServiceResponse)
    const known = this.drawn.get(container)
    if (known === undefined) {
      this.drawn.set(container, draw(container, series, data, container.dataset['zone'] ?? 'UTC'))
    } else {
      known.setData(data)
    }
  }
}

/**
 * Inserts null values where response times are missing, so that the chart shows a gap instead of connecting the points.
 */
function withGaps(responses: ServiceResponse['history']['responses']): uPlot.AlignedData {
  const times = responses.map(({time}) => time / 1000)
  const step = Math.min(...times.slice(1).map((time, index) => time - (times[index] ?? 0)))
  const [x, y]: [number[], (number | null)[]] = [[], []]
  for (const [index, {responseMs}] of responses.entries()) {
    const [time = 0, before = time] = [times[index], times[index - 1]]
    if (time - before > step * 1.5) {
      x.push(before + step)
      y.push(null)
    }

    x.push(time)
    y.push(responseMs)
  }

  return [x, y]
}

const DAY_SECONDS = 86_400

function draw(container: HTMLElement, series: Series, data: uPlot.AlignedData, timeZone: string): uPlot {
  const css = (name: string) => () => getComputedStyle(container).getPropertyValue(name)
  const clock = (options: Intl.DateTimeFormatOptions) => new Intl.DateTimeFormat('en-GB', {timeZone, ...options})
  const [day, hour] = [clock({day: 'numeric', month: 'short'}), clock({hour: '2-digit', minute: '2-digit'})]
  const dateAndTime = clock({dateStyle: 'medium', timeStyle: 'short'})
  const axis: uPlot.Axis = {
    stroke: css('--muted'),
    grid: {stroke: css('--line'), width: 1},
    ticks: {show: false},
    font: `12px ${getComputedStyle(container).fontFamily}`,
  }
  container.replaceChildren()
  const output = container.closest('figure')?.querySelector('output')
  const summary = output?.textContent ?? ''
  const chart = new uPlot(
    {
      width: container.clientWidth,
      height: HEIGHT,
      tzDate: (time) => uPlot.tzDate(new Date(time * 1000), timeZone),
      legend: {show: false},
      padding: [8, series.hasPoints ? 20 : 0, 0, 0],
      cursor: {y: false, points: {size: 7}},
      hooks: {
        setCursor: [
          ({cursor: {idx}, data: [times, values]}) => {
            const [time, value] = [times[idx ?? -1], values?.[idx ?? -1]]
            const text =
              time === undefined || typeof value !== 'number'
                ? summary
                : `${dateAndTime.format(time * 1000)}: ${series.format(value)}`
            if (output) output.textContent = text
          },
        ],
      },
      scales: {y: {range: (_, __, max) => [0, Math.max(max * 1.1, 1)]}},
      axes: [
        {
          ...axis,
          grid: {show: false},
          size: 28,
          values: (_, times, __, ___, step) =>
            times.map((time) => {
              const text = hour.format(time * 1000)
              return step >= DAY_SECONDS || text === '00:00' ? day.format(time * 1000) : text
            }),
        },
        {...axis, ...series.axis, values: (_, values) => values.map((value) => series.format(value))},
      ],
      series: [{}, {stroke: css('--accent'), fill: css('--accent-soft'), width: 1.5, points: {show: series.hasPoints}}],
    },
    data,
    container,
  )
  new ResizeObserver(() => chart.setSize({width: container.clientWidth, height: HEIGHT})).observe(container)
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => chart.redraw(false))
  return chart
}
