import {Flags, type Interfaces} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../domain/failure.js'
import {HISTORY_SPANS, type HistorySpan} from '../domain/guest/current-status.js'
import {withWholeSeconds} from '../domain/time/output.js'
import {fanOut, type TargetResult} from '../services/operation/fan-out.js'
import {BaseCommand} from './base-command.js'
import {listFlags} from './flags.js'
import {globalFlags} from './global-flags.js'
import {compareCharts, figureLines, type ChartStyle, type Figure, type Point} from './output/chart.js'
import type {Column} from './output/columns.js'
import {asPercent} from './output/human.js'
import {exitCodeOfResults, summarizeResults, targetErrors, type Results} from './output/results.js'
import {isAsciiOnly} from './output/sparkline.js'

interface Stats<P extends Point = Point> {
  readonly historySpan?: HistorySpan
  /** Oldest first. Points without data only have their time. */
  readonly history?: readonly P[]
}

interface CpuPoint extends Point {
  readonly cpuUsage?: number
}

/** Guests or nodes to read, and how to show them. */
export interface StatsSource<T, S> {
  readonly targets: readonly T[]
  /** True if a single guest or node was requested, so that the result is an object instead of a list. */
  readonly isOne: boolean
  readonly parallel: number
  readonly columns: readonly Column<S>[]
  readonly empty: string
  nameOf(target: T): string
  read(target: T, span: HistorySpan | undefined): PromiseLike<Result<S, Failure>>
  /** The heading for one guest or node. */
  title(stats: S): string
  figures(stats: S): readonly Figure<never>[]
}

const WIDTH_ELSEWHERE = 80
const CELLS_IN_TABLE = 24

export const statsFlags = {
  history: Flags.boolean({
    description:
      'Include the history of resource usage. The usage history covers the last hour unless you set --since.',
  }),
  since: Flags.option({options: HISTORY_SPANS})({
    description: 'Time span of the usage history. Setting --since also turns on --history.',
    helpValue: HISTORY_SPANS.join('|'),
  }),
  'chart-file': Flags.string({
    description: 'Write charts of the usage history to this SVG file. Setting --chart-file also turns on --history.',
    helpValue: 'FILE.svg',
  }),
}

/** Base of commands that show CPU, memory, disk and network usage of guests or nodes, now and over time. */
export abstract class StatsCommand<T, S extends Stats<CpuPoint>> extends BaseCommand<Results<S> | S> {
  static override strict = false
  static override baseFlags = {...globalFlags, ...listFlags}

  protected abstract source(argv: readonly string[], flags: Record<string, unknown>): Promise<StatsSource<T, S>>

  override async run(): Promise<Results<S> | S> {
    const {argv, flags} = await this.parse()
    const chosen = flags as Interfaces.InferredFlags<typeof statsFlags> & {columns?: string[]}
    const chartFile = chosen['chart-file']
    if (chartFile !== undefined && !/\.svg$/i.test(chartFile)) {
      this.fail('usage', `--chart-file: "${chartFile}" is not an SVG file`, {hint: 'use a name that ends with .svg'})
    }

    const span = chosen.since ?? (chosen.history || chartFile !== undefined ? 'hour' : undefined)
    const source = await this.source(argv as string[], flags)
    const {targets, columns, nameOf} = source
    const {env, stdout} = this.runtime
    const style = {ascii: isAsciiOnly(env), width: (stdout.isTTY ? stdout.columns : undefined) ?? WIDTH_ELSEWHERE}

    const done = await fanOut(targets, nameOf, (target) => source.read(target, span), {
      parallel: source.parallel,
      failFast: false,
      signal: this.signal,
    })
    const rows = done.flatMap((result) => (result.ok ? [result.value] : []))
    if (chartFile !== undefined) await this.writeCharts(chartFile, source, done)
    if (source.isOne) {
      const [only] = done
      if (only?.ok !== true) return this.fail(only?.error as Failure)

      const {value} = only
      const text = [source.title(value), ...figureLines(source.figures(value), value.history as never, style)]
      const {historySpan, history = []} = value
      if (historySpan !== undefined) text.push(history.length === 0 ? 'no history yet' : `the last ${historySpan}`)
      return this.present<S>(value, {
        columns,
        ...(chosen.columns === undefined && {text: text.join('\n')}),
      } as never)
    }

    this.endWith(exitCodeOfResults(done, targets.length))
    for (const failed of targetErrors(done)) await this.printError(failed)

    // The chart column finds its rows by identity, so the output must have no reason to copy them.
    const printed = withWholeSeconds(rows)
    return this.present<Results<S>, S>(summarizeResults(done, targets.length), {
      columns: span === undefined ? columns : [...columns, cpuColumn(printed, style)],
      rows: printed,
      ...(targets.length === 0 && {empty: source.empty}),
    })
  }

  private async writeCharts(file: string, source: StatsSource<T, S>, done: readonly TargetResult<S>[]): Promise<void> {
    const [{chartSvg}, {localSink}] = await Promise.all([
      import('./output/chart-file.js'),
      import('./process/local-file.js'),
    ])
    const things = done.flatMap((result) =>
      result.ok
        ? [
            {
              name: result.target,
              figures: source.figures(result.value) as readonly Figure[],
              history: result.value.history ?? [],
            },
          ]
        : [],
    )
    const title = things.length === 1 ? (things[0]?.name ?? '') : 'Usage'
    const {sink, path} = await this.unwrap(localSink(this.runtime, file, 'usage.svg'))
    await sink.write(Buffer.from(chartSvg(title, things)))
    await this.unwrap(sink.commit())
    this.note(`charts written to ${path}`)
  }
}

/** A column with the CPU history of all rows on the same scale. */
function cpuColumn<S extends Stats<CpuPoint>>(rows: readonly S[], {ascii}: ChartStyle): Column<S> {
  const {charts, heading} = compareCharts(
    rows.map(({history = []}) => history),
    {label: 'CPU', format: asPercent, then: ({cpuUsage}) => cpuUsage},
    {ascii, width: CELLS_IN_TABLE},
  )
  return {key: 'history', header: heading, whole: true, format: (_, row) => charts[rows.indexOf(row)] ?? ''}
}
