/**
 * Splits off the context flags at the start of a command line: `-c NAME`, `-cNAME`, `-c=NAME`, `--context NAME` and
 * `--context=NAME`. A flag without a name stays in `rest`.
 */
export function splitLeadingContexts(argv: readonly string[]): {contexts: string[]; rest: readonly string[]} {
  const [first = '', second] = argv
  const isSeparate = first === '-c' || first === '--context'
  const name = isSeparate ? second : /^(?:--context=|-c=?)(.*)$/.exec(first)?.[1]
  if (!name || name.startsWith('-')) return {contexts: [], rest: argv}

  const {contexts, rest} = splitLeadingContexts(argv.slice(isSeparate ? 2 : 1))
  return {contexts: [name, ...contexts], rest}
}

/** Finds the context on a command line that cannot be parsed. Words after `--` belong to another program. */
export function typedContext(argv: readonly string[]): string | undefined {
  const words = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv
  return words.flatMap((_, index) => splitLeadingContexts(words.slice(index)).contexts)[0]
}
