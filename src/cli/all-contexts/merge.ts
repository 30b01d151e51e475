import {err, ok, type Result} from 'neverthrow'
import {EXIT_CODES, failureDocument, type Failure} from '../../domain/failure.js'
import {paintFindings} from '../output/findings.js'
import type {View} from '../output/format.js'
import {Hints} from '../output/hints.js'
import {render, type RenderOptions} from '../output/render.js'
import {printable} from '../output/text-width.js'

/** The result of a command, before it is printed. */
export interface Output {
  readonly value: object
  readonly view: View<unknown>
  readonly exitCode: number
}

export interface ContextOutcome {
  readonly name: string
  readonly result: Result<Output, Failure>
}

/** Joins lists into one array, with `context` in every row. */
export function mergeLists(outcomes: readonly ContextOutcome[], options: RenderOptions): Output {
  const rows = outcomes.flatMap(({name, result}) => (result.isOk() ? rowsOf(name, result.value) : []))
  const exitCode = exitCodeOfAll(outcomes)
  const empty = exitCode === 0 ? firstView(outcomes)?.empty : undefined
  return {value: rows, view: {...tableOf(outcomes, options), ...(empty !== undefined && {empty})}, exitCode}
}

/** Joins reports into `{results, summary}`, with a section of text for each. Fails with `usage` for an unknown column. */
export async function mergeReports(
  outcomes: readonly ContextOutcome[],
  options: RenderOptions,
  platform: NodeJS.Platform,
): Promise<Result<Output, Failure>> {
  const sections: string[] = []
  for (const outcome of options.format === 'table' ? outcomes : []) {
    const body = await sectionOf(outcome, options)
    if (body.isErr()) return err(body.error)

    sections.push(`== ${printable(outcome.name)} ==\n${body.value}`)
  }

  const results = outcomes.map(({name, result}) =>
    result.match(
      ({exitCode, value}) => ({target: name, ok: exitCode === 0, ...value}),
      (failed) => ({target: name, ok: false, ...failureDocument(failureIn(name, failed, platform))}),
    ),
  )
  const passed = results.filter((result) => result.ok).length
  const rows = outcomes.flatMap(({name, result}) => (result.isOk() ? rowsOf(name, result.value) : []))
  return ok({
    value: {results, summary: {ok: passed, failed: results.length - passed}},
    view: {...tableOf(outcomes, options), rows, text: sections.join('\n'), verbatim: true, paint: paintFindings},
    exitCode: exitCodeOfAll(outcomes),
  })
}

/** Names the context in the message and the hint of a failure. */
export function failureIn(context: string, failed: Failure, platform: NodeJS.Platform): Failure {
  return new Hints(platform, context).inFields({...failed, message: `${context}: ${failed.message}`})
}

async function sectionOf({result}: ContextOutcome, options: RenderOptions): Promise<Result<string, Failure>> {
  if (result.isErr()) return ok(`not checked: ${printable(result.error.message)}\n`)
  // Colours are added to the whole text, after its control characters were removed.
  return render(result.value.value, result.value.view, {...options, colored: false})
}

function rowsOf(context: string, {value, view}: Output): object[] {
  const rows = (view.rows ?? value) as readonly object[]
  return rows.map((row) => ({context, ...row}))
}

function firstView(outcomes: readonly ContextOutcome[]): View<unknown> | undefined {
  return outcomes.flatMap(({result}) => (result.isOk() ? [result.value.view] : []))[0]
}

function tableOf(outcomes: readonly ContextOutcome[], {columns = [], sort = ''}: RenderOptions): View<unknown> {
  const view = firstView(outcomes)
  if (view !== undefined) return view.columns === undefined ? {} : {columns: [{key: 'context'}, ...view.columns]}

  // Without any answer the columns are unknown, so the requested ones must not cause a usage error.
  const requested = [...columns, sort].flatMap((list) => list.match(/(?<![:\w])[\w.]+/g) ?? [])
  return {columns: [...new Set(['context', ...requested])].map((key) => ({key}))}
}

/** A problem in a report (10) outranks a missing context (9). */
function exitCodeOfAll(outcomes: readonly ContextOutcome[]): number {
  return Math.max(...outcomes.map(({result}) => (result.isOk() ? result.value.exitCode : EXIT_CODES.partial)))
}
