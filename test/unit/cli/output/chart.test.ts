import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {chartSvg} from '../../../../src/cli/output/chart-file.js'
import {compareCharts, figureLines, timeLabel, type Figure, type Point} from '../../../../src/cli/output/chart.js'
import {asPercent} from '../../../../src/cli/output/human.js'

interface Measured extends Point {
  readonly cpu?: number
}

const at = (minute: number): string => new Date(2026, 0, 31, 12, minute).toISOString()
const history = (...values: (number | undefined)[]): Measured[] =>
  values.map((cpu, i) => ({time: at(i), ...(cpu !== undefined && {cpu})}))
const cpu = (more: Partial<Figure<Measured>> = {}): Figure<Measured> => ({
  label: 'CPU',
  now: '50%',
  then: (point) => point.cpu,
  format: asPercent,
  ...more,
})
const style = {ascii: true, width: 80}

describe('charts', () => {
  it('charts have a scale beside them and one time axis below', () => {
    const points = history(...Array.from({length: 40}, (_, i) => i / 100))
    const lines = figureLines([cpu(), cpu({label: 'Memory', now: undefined, max: 1})], points, style)
    expect(lines).to.have.length(3)
    expect(lines[0]).to.match(/^CPU {5}50% {2}\S{40} {2}0 to 39%$/)
    expect(lines[1]).to.match(/^Memory {2}- {4}\S{40} {2}0 to 100%$/)
    expect(lines[2]).to.match(/^ {13}12:00 .*12:39$/)
    expect(lines[2]).to.have.length(13 + 40)
  })

  it('charts fill the available width, with as many time labels as fit', () => {
    const lines = (width: number) =>
      figureLines([cpu({label: 'Memory', now: '1 GiB of 2'})], history(...Array.from({length: 120}, (_, i) => i)), {
        ascii: true,
        width,
      }).map((line) => line.replace(/_+.*#+/, ({length}) => `[${length}]`))
    const scale = '0 to 11900%'
    expect(lines(200)).to.deep.equal([
      `Memory  1 GiB of 2  [120]  ${scale}`,
      `${' '.repeat(20)}12:00                       12:30                         13:00                         13:29                      13:59`,
    ])
    expect(lines(60)).to.deep.equal([
      `Memory  1 GiB of 2  [27]  ${scale}`,
      `${' '.repeat(20)}12:00      13:00      13:59`,
    ])
    expect(lines(49)).to.deep.equal([`Memory  1 GiB of 2  [16]  ${scale}`, `${' '.repeat(20)}12:00      13:59`])
    expect(lines(48)).to.deep.equal(['Memory  1 GiB of 2', `  [33]  ${scale}`, '  12:00         13:00         13:59'])
    expect(lines(20)).to.deep.equal(['Memory  1 GiB of 2', `  [16]  ${scale}`, '  12:00      13:59'])
  })

  it('an empty chart says so in its heading', () => {
    expect(compareCharts([[]], cpu(), style)).to.deep.equal({heading: 'CPU, no data', charts: ['']})
  })

  it('charts appear below their value on a narrow terminal', () => {
    const lines = figureLines([cpu({now: '3.2 GiB of 8 GiB (40%)'})], history(0, 1), {ascii: true, width: 40})
    expect(lines).to.deep.equal(['CPU  3.2 GiB of 8 GiB (40%)', '  _#  0 to 100%', '  12:00'])
  })

  it('charts without history and figures without values are omitted', () => {
    expect(figureLines([cpu(), cpu({label: 'Disk', now: undefined})], undefined, style)).to.deep.equal(['CPU  50%'])
    expect(figureLines([cpu()], history(undefined, undefined), style)[0]).to.match(/no data$/)
  })

  it('charts of several series share a scale, and have gaps for missing data', () => {
    const {charts, heading} = compareCharts([history(0.5, 0.5, 0.5), history(undefined, 1, 1)], cpu(), {
      ascii: true,
      width: 24,
    })
    expect(heading).to.equal('CPU 12:00 to 12:02, 0 to 100%')
    expect(charts).to.deep.equal(['---', ' ##'])
  })

  it('long charts label days instead of hours', () => {
    expect(timeLabel(['2026-01-01T00:00:00Z', '2026-01-02T00:00:00Z'])('2026-01-01T13:05:00Z')).to.equal('05:05')
    expect(timeLabel(['2026-01-01T00:00:00Z', '2026-01-08T00:00:00Z'])('2026-01-06T03:05:00Z')).to.equal('Jan 5')
  })

  it('SVG charts draw lines with gaps, and escape names', () => {
    const thing = {
      name: '<script>',
      figures: [cpu() as Figure<never>] as never,
      history: history(0, 1, undefined, 0.5, 1),
    }
    const svg = chartSvg('a & b', [thing, {...thing, name: 'db'}])
    expect(svg).to.contain('&#60;script&#62;').and.to.contain('a &#38; b').and.not.to.contain('<script>')
    const [path = ''] = /d="M[^"]*M[^"]*"/.exec(svg) ?? []
    // From the left edge at the bottom to the top, and after the gap from the middle to the right edge.
    expect(path).to.equal('d="M90 190L282.5 80M667.5 135L860 80"')
    expect(svg).to.contain('>100%</text>').and.to.contain('>12:04</text>')
  })

  it('the chart of two guests matches the recording (update it with RECORD=1)', () => {
    const memory = cpu({label: 'Memory', max: 2, format: String, then: (point) => (point.cpu ?? 0) * 1.5})
    const [figures, others] = [[cpu(), memory], [cpu()]] as unknown as Figure[][]
    const things = Array.from({length: 8}, (_, i) => ({
      name: `g${i}`,
      figures: i === 0 ? figures! : others!,
      history: history(0, i / 8),
    }))
    const file = fileURLToPath(new URL('../../../fixtures/usage.svg', import.meta.url))
    const svg = chartSvg('Usage', things)
    if (process.env['RECORD']) fs.writeFileSync(file, svg)

    expect(svg).to.equal(fs.readFileSync(file, 'utf8'))
  })
})
