import uPlot from 'uplot'

interface Answer {
  readonly history: {readonly responses: readonly {readonly time: number; readonly responseMs: number}[]}
}

const HEIGHT = 200

/** Manages the charts of a page. */
export class Charts {
  readonly #drawn = new WeakMap<Element, uPlot>()

  /** Draws the charts, or updates existing ones. */
  async show(): Promise<void> {
    // Text on a canvas is not redrawn when its font has been loaded, so the font is loaded first.
    await document.fonts.ready
    const places = document.querySelectorAll<HTMLElement>('[data-chart]')
    await Promise.all([...places].map((place) => this.renew(place)))
  }

  private async renew(place: HTMLElement): Promise<void> {
    const answer = await fetch(place.dataset['chart'] ?? '').catch(() => undefined)
    if (answer?.ok !== true) return
    const data = withGaps(((await answer.json()) as Answer).history.responses)
    const known = this.#drawn.get(place)
    if (known === undefined) this.#drawn.set(place, draw(place, data, place.dataset['zone'] ?? 'UTC'))
    else known.setData(data)
  }
}

/** Adds empty values where responses are missing, so that the line has a gap there. */
function withGaps(responses: Answer['history']['responses']): uPlot.AlignedData {
  const times = responses.map(({time}) => time / 1000)
  const step = Math.min(...times.slice(1).map((time, at) => time - (times[at] ?? 0)))
  const [x, y]: [number[], (number | null)[]] = [[], []]
  for (const [at, {responseMs}] of responses.entries()) {
    const [time = 0, before = time] = [times[at], times[at - 1]]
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

function draw(place: HTMLElement, data: uPlot.AlignedData, timeZone: string): uPlot {
  const css = (name: string) => () => getComputedStyle(place).getPropertyValue(name)
  const clock = (options: Intl.DateTimeFormatOptions) => new Intl.DateTimeFormat('en-GB', {timeZone, ...options})
  const [day, hour] = [clock({day: 'numeric', month: 'short'}), clock({hour: '2-digit', minute: '2-digit'})]
  const whole = clock({dateStyle: 'medium', timeStyle: 'short'})
  const axis: uPlot.Axis = {
    stroke: css('--muted'),
    grid: {stroke: css('--line'), width: 1},
    ticks: {show: false},
    font: `12px ${getComputedStyle(place).fontFamily}`,
  }
  place.replaceChildren()
  const output = place.closest('figure')?.querySelector('output')
  const summary = output?.textContent ?? ''
  const chart = new uPlot(
    {
      width: place.clientWidth,
      height: HEIGHT,
      tzDate: (time) => uPlot.tzDate(new Date(time * 1000), timeZone),
      legend: {show: false},
      padding: [8, 0, 0, 0],
      cursor: {y: false, points: {size: 7}},
      hooks: {
        setCursor: [
          ({cursor: {idx}, data: [times, values]}) => {
            const [time, value] = [times[idx ?? -1], values?.[idx ?? -1]]
            const text =
              time === undefined || typeof value !== 'number' ? summary : `${whole.format(time * 1000)}: ${value} ms`
            if (output) output.textContent = text
          },
        ],
      },
      scales: {y: {range: (_, __, most) => [0, Math.max(most * 1.1, 1)]}},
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
        {...axis, size: 56, values: (_, values) => values.map((value) => `${value} ms`)},
      ],
      series: [{}, {stroke: css('--accent'), fill: css('--accent-soft'), width: 1.5, points: {show: false}}],
    },
    data,
    place,
  )
  new ResizeObserver(() => chart.setSize({width: place.clientWidth, height: HEIGHT})).observe(place)
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => chart.redraw(false))
  return chart
}
