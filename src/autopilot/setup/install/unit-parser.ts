/** The values in the file of a systemd unit. Drop-ins are not included. */
interface ParsedUnit {
  /** The words of `ExecStart`. Empty if there is none. */
  readonly command: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  /** All other lines, without comments. */
  readonly otherLines: readonly string[]
}

const WORD = /(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[^\s"'\\])+/g
const QUOTED_OR_ESCAPED = /"((?:\\.|[^"\\])*)"|'([^']*)'|\\(.)/g

/** Reverses `systemdUnit`. Also reads what people write by hand: single quotes, comments and continued lines. */
export function parseUnit(text: string): ParsedUnit {
  let command: string[] = []
  const environment = new Map<string, string>()
  const otherLines: string[] = []
  const joined = text.replaceAll(/^\s*[#;].*\n?/gm, '').replaceAll(/\\\r?\n/g, ' ')
  for (const line of joined.split('\n')) {
    const [, key, value = ''] = /^(\w+)\s*=(.*)/.exec(line.trim()) ?? []
    if (key === 'ExecStart') {
      command = wordsOf(value).map((word) => word.replaceAll('$$', '$'))
    } else if (key === 'Environment') {
      for (const word of wordsOf(value)) {
        const [name = '', ...rest] = word.split('=')
        environment.set(name, rest.join('='))
      }
    } else if (line.trim() !== '') {
      otherLines.push(line.trim())
    }
  }

  return {command, environment: Object.fromEntries(environment), otherLines}
}

function wordsOf(value: string): string[] {
  const unquote = (_: string, double?: string, single?: string, escaped?: string): string =>
    double?.replaceAll(/\\(.)/g, '$1') ?? single ?? escaped ?? ''
  const words = value.match(WORD) ?? []
  return words.map((word) => word.replaceAll(QUOTED_OR_ESCAPED, unquote).replaceAll('%%', '%'))
}
