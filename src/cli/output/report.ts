import {failureDocument, type Failure} from '../../domain/failure.js'
import {mapText, prose, type Prose} from '../../domain/text/advice.js'
import {withoutLongArguments} from '../../domain/text/failed-command.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {jsonOutput} from '../../domain/text/suggestions.js'
import {withWholeSeconds} from '../../domain/time/output.js'
import {wantsColor, type Runtime} from '../process/runtime.js'
import {withLocalNetworkHint} from './local-network.js'
import {jsonText} from './render.js'
import {printable} from './text-width.js'
import {singleLine, terminalWidth, wrapProse} from './wrap.js'

/**
 * Prints a failure to stderr as `error:` and `hint:`, with the task and its log between them.
 * @param withDocument also print the failure to stdout, as one JSON document
 */
export async function reportFailure(cause: Failure, runtime: Runtime, withDocument: boolean): Promise<void> {
  const failed = withLocalNetworkHint(cause, runtime.platform)
  const {bold, dim, red} = await colors(runtime)
  // Text from a server must not contain control characters.
  const message = trimmedLines(failed.message).map((line) => printable(line))
  const lines = [labelled('error:', message.join('\n  '), (label) => bold(red(label)), runtime)]
  if (failed.upid !== undefined) lines.push(`${dim('task:')} ${printable(failed.upid)}`)

  for (const line of failed.taskLog ?? []) lines.push(dim(`  ${printable(withoutLongArguments(line))}`))
  if (failed.hint !== undefined) lines.push(labelled('hint:', hintText(failed.hint), bold, runtime))

  runtime.stderr.write(`${lines.join('\n')}\n`)
  if (withDocument) runtime.stdout.write(jsonText(jsonOutput(withWholeSeconds(failureDocument(failed)))))
}

/** Prints a line to stderr with a highlighted first word, such as `warning: …`. */
export async function reportLine(word: 'warning', text: Prose, runtime: Runtime): Promise<void> {
  const {bold, yellow} = await colors(runtime)
  const message = labelled(`${word}:`, text, (label) => bold(yellow(label)), runtime)
  runtime.stderr.write(`${message}\n`)
}

/** A hint is one line, unless its first line ends with a colon and introduces a list of commands. */
function hintText(hint: Prose): Prose {
  const isList = typeof hint !== 'string' && /^.*:\n/.test(String(hint))
  if (!isList) return mapText(singleLine(hint), printable)
  // The indent keeps text from a server from posing as a message of its own.
  return mapText(hint, (text) => text.replaceAll(/\n */g, '\n  '))
}

type Paint = (text: string) => string

/** Wraps a message for stderr. The label is painted afterwards, because colour codes have no width. */
function labelled(label: string, text: Prose, paint: Paint, runtime: Runtime): string {
  return paint(label) + wrapProse(prose`${label} ${text}`, terminalWidth(runtime.stderr)).slice(label.length)
}

/** Loads chalk only if there is something to colour. */
async function colors(runtime: Runtime): Promise<{bold: Paint; dim: Paint; red: Paint; yellow: Paint}> {
  if (wantsColor(runtime.stderr, runtime.env)) {
    const {Chalk} = await import('chalk')
    return new Chalk({level: 1})
  }

  const plain: Paint = (text) => text
  return {bold: plain, dim: plain, red: plain, yellow: plain}
}
