import type {Prose} from '../../domain/text/advice.js'
import type {Column} from './columns.js'

export const OUTPUT_FORMATS = ['table', 'wide', 'json', 'yaml', 'csv', 'name'] as const
/** `-o wide` is a table with `--wide`. */
export type OutputFormat = Exclude<(typeof OUTPUT_FORMATS)[number], 'wide'>

/**
 * True if a failure is also printed to stdout as JSON. With `--jq` it is not, because a script would take it for the value.
 * Does not parse the command line, so it also works for usage errors.
 */
export function wantsErrorDocument(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): boolean {
  const end = argv.indexOf('--')
  const words = end === -1 ? argv : argv.slice(0, end)
  if (words.some((word) => /^--jq(=|$)/.test(word))) return false

  let output = env['HOMELAB_OUTPUT']
  for (const [i, word] of words.entries()) {
    if (/^--json(=|$)/.test(word)) return true
    if (word === '--output' || /^-[qvny]*o$/.test(word)) output = words[i + 1]
    else if (word.startsWith('--output=')) output = word.slice('--output='.length)
    else output = /^-[qvny]*o=?(.+)$/.exec(word)?.[1] ?? output
  }

  return output === 'json'
}

/** How to show a command's result to users. JSON needs no description: it is what `run()` returns. */
export interface View<Row = never> {
  /** The rows of the table, if they are not the result itself (`{"results": […]}`). */
  readonly rows?: readonly Row[]
  readonly columns?: readonly Column<Row>[]
  /** The field that `-o name` prints, if it is not the name or VMID. */
  readonly nameKey?: string
  /** Like `nameKey`, if the name consists of more than one field. */
  readonly nameOf?: (row: Row) => string
  /** Text above the table. `--no-header` omits it, and the footer too. */
  readonly headline?: Prose
  /** Text below the table. */
  readonly footer?: Prose
  /** Message on stderr for an empty list: `no VMs found`. */
  readonly empty?: Prose
  /** Complete text for users, instead of a table. If empty, nothing is printed. */
  readonly text?: Prose
  /** True if `text` is a file, script or log. Otherwise it is prose, which is wrapped on a terminal. */
  readonly verbatim?: boolean
  /** Adds colours to `text`, after control characters from the server were removed. */
  readonly paint?: (text: string) => Promise<string>
}
