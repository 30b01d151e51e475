import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {oneLine} from '../text/lines.js'
import {plainValue, shownValue, type ConfigValues} from './config.js'
import {isSecretKey} from './keys.js'
import {isServerKey} from './server-keys.js'

const INDENT = '  '
const LINE = /^([A-Za-z][\w-]*):(?:[ \t]+([^]*))?$/

/** False for keys that are only shown. Raw LXC options can only be changed on the node, and variables are masked. */
export function isEditable(key: string): boolean {
  return !isSecretKey(key) && !isServerKey(key) && key !== 'lxc' && key !== 'env'
}

/** A configuration as text for an editor: `key: value` lines, as in the file on the node. Further lines of a value are indented. */
export function formatConfigText(values: ConfigValues, heading: readonly string[]): string {
  const lines = Object.entries(values).flatMap(([key, value]) => {
    const [first = '', ...more] = plainValue(shownValue(key, value)).split('\n')
    const text =
      more.length === 0 ? [`${key}: ${first}`] : [`${key}:`, ...[first, ...more].map((line) => INDENT + line)]
    return isEditable(key) ? text : text.map((line) => `# ${line}`)
  })
  return [...heading.map((line) => `# ${oneLine(line)}`), ...lines, ''].join('\n')
}

/**
 * Parses the edited text. Ignores lines that start with `#`, and empty lines between two keys.
 * @returns the values as they were written, or a `usage` failure that names the line
 */
export function parseConfigText(text: string): Result<Readonly<Record<string, string>>, Failure> {
  const values = new Map<string, string[]>()
  let block: string[] | undefined
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.replace(/\r$/, '')
    const indented = line.startsWith(INDENT) || line.startsWith('\t')
    if (block !== undefined && (indented || line.trim() === '')) {
      block.push(line.replace(/^(?: {2}|\t)/, ''))
      continue
    }

    if (line.startsWith('#') || line.trim() === '') continue

    const [, key, value] = LINE.exec(line) ?? []
    if (key === undefined) {
      return err(wrongLine(index, 'is not "key: value"', 'Indent the lines of a long value by two spaces'))
    }

    if (key === 'env') {
      return err(wrongLine(index, 'sets variables', 'Remove the line, and use "lxc set" with --env'))
    }

    if (values.has(key)) return err(wrongLine(index, `repeats the key ${key}`, 'Leave one of them out'))

    block = value === undefined || value.trim() === '' ? [] : undefined
    values.set(key, block ?? [value?.trimEnd() ?? ''])
  }

  const entries = [...values].map(([key, lines]): [string, string] => [key, lines.join('\n').trimEnd()])
  const empty = entries.find(([, value]) => value === '')
  return empty === undefined
    ? ok(Object.fromEntries(entries))
    : fail('usage', `${empty[0]} has no value`, {
        hint: 'To remove a key, delete its line',
        details: {field: empty[0]},
      })
}

function wrongLine(index: number, what: string, hint: string): Failure {
  return failure('usage', `line ${index + 1} ${what}`, {hint, details: {line: index + 1}})
}
