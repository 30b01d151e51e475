import {scaleOf, timeLabel, type Figure, type Point} from './chart.js'

/** A guest or node with its history, for a chart. */
interface Charted {
  readonly name: string
  readonly figures: readonly Figure[]
  readonly history: readonly Point[]
}

const WIDTH = 880
const LEFT = 90
const RIGHT = 20
const HEIGHT = 110
const TOP = 50
const STEP = HEIGHT + 60
/** Colours that remain distinguishable with all common kinds of colour blindness (Okabe and Ito, 2008). */
const COLORS = ['#0072b2', '#d55e00', '#009e73', '#cc79a7', '#e69f00', '#56b4e9', '#000000']

/** An SVG document with a chart for each figure. All charts have the same time axis, and a line for each guest or node. */
export function chartSvg(title: string, things: readonly Charted[]): string {
  const times = [...new Set(things.flatMap(({history}) => history.map(({time}) => time)))].sort()
  const from = Date.parse(times[0] ?? '')
  const span = Math.max(1, Date.parse(times.at(-1) ?? '') - from)
  const x = (time: string) => LEFT + ((Date.parse(time) - from) / span) * (WIDTH - LEFT - RIGHT)
  const labels = [...new Set(things.flatMap(({figures}) => figures.map(({label}) => label)))]

  const panels = labels.flatMap((label) => {
    const lines = things.map(({figures, history}) => {
      const figure = figures.find((candidate) => candidate.label === label)
      return {figure, points: history.map((point) => ({time: point.time, value: figure?.then(point)}))}
    })
    const max = scaleOf(
      lines.flatMap(({points}) => points.map(({value}) => value)),
      Math.max(0, ...lines.map(({figure}) => figure?.max ?? 0)),
    )
    return max === undefined ? [] : [{label, lines, max}]
  })

  const body = panels.flatMap(({label, lines, max}, at) => {
    const top = TOP + 30 + at * STEP
    const y = (value: number) => round(top + HEIGHT - (max === 0 ? 0 : value / max) * HEIGHT)
    const format = lines.find(({figure}) => figure !== undefined)?.figure?.format ?? String
    return [
      text(LEFT, top - 8, label, 'font-weight="bold"'),
      ...[0, 0.5, 1].flatMap((share) => [
        `<path d="M${LEFT} ${y(share * max)}H${WIDTH - RIGHT}" stroke="#ddd"/>`,
        text(LEFT - 8, y(share * max) + 4, format(share * max), 'text-anchor="end"'),
      ]),
      ...[0, 0.25, 0.5, 0.75, 1].map((share) => {
        const time = times[Math.round(share * (times.length - 1))] ?? ''
        const anchor = labelAnchor(share)
        return text(round(x(time)), top + HEIGHT + 18, timeLabel(times)(time), `text-anchor="${anchor}"`)
      }),
      ...lines.flatMap(({points}, i) => {
        const d = pathOf(points.map(({time, value}) => (value === undefined ? undefined : [x(time), y(value)])))
        return d === '' ? [] : [`<path d="${d}" fill="none" stroke="${colorOf(i)}" stroke-width="1.5"/>`]
      }),
    ]
  })
  const legend = things.map(({name}, i) =>
    text(LEFT + (i % 6) * 125, TOP - 8 + Math.floor(i / 6) * 14, name, `fill="${colorOf(i)}"`),
  )
  const height = TOP + 30 + panels.length * STEP
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    text(LEFT, 22, title, 'font-size="16"'),
    ...(things.length > 1 ? legend : []),
    ...body,
    '</svg>',
    '',
  ].join('\n')
}

/** Keeps the first and the last label of the time axis inside the chart. */
function labelAnchor(share: number): string {
  if (share === 0) return 'start'
  return share === 1 ? 'end' : 'middle'
}

/** Draws a line, with gaps where nothing was measured. */
function pathOf(points: readonly (readonly number[] | undefined)[]): string {
  return points
    .flatMap((point, i) => (point === undefined ? [] : [`${points[i - 1] ? 'L' : 'M'}${point.map(round).join(' ')}`]))
    .join('')
}

const colorOf = (index: number): string => COLORS[index % COLORS.length] as string
const round = (value: number): number => Math.round(value * 10) / 10

function text(x: number, y: number, content: string, attributes: string): string {
  const escaped = content.replaceAll(/[&<>"]/g, (c) => `&#${c.codePointAt(0)};`).replaceAll(/\p{Cc}/gu, '')
  return `<text x="${x}" y="${y}" ${attributes}>${escaped}</text>`
}
