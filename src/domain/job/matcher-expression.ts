/**
 * Whether a condition holds for a failed backup. `maybe`: it depends on the time. `unknown`: the condition is not
 * understood.
 */
export type Match = 'maybe' | 'unknown' | boolean

/** The metadata of a notification, e.g. `type` and `hostname`. */
export type NotificationFields = ReadonlyMap<string, string>

/** Protects the stack from a hostile expression. */
const MAX_DEPTH = 64

/** Words, `.`, anchors, alternatives, plain groups and repeated characters: these mean the same in Rust and JavaScript. */
const SIMPLE_REGEX = /^(?:[\w.][*+?]?|\\[d.-][*+?]?|[-^$|()]){0,100}$/
/** Each repetition or group multiplies the time that a hostile regular expression can take. */
const MAX_BRANCHES = 3

export function allOf(matches: readonly Match[]): Match {
  return matches.includes(false) ? false : (doubtIn(matches) ?? true)
}

export function anyOf(matches: readonly Match[]): Match {
  return matches.includes(true) ? true : (doubtIn(matches) ?? false)
}

export function not(match: Match): Match {
  return typeof match === 'boolean' ? !match : match
}

function exactlyOneOf(matches: readonly Match[]): Match {
  const count = matches.filter((match) => match === true).length
  return count > 1 ? false : (doubtIn(matches) ?? count === 1)
}

function doubtIn(matches: readonly Match[]): Match | undefined {
  if (matches.includes('unknown')) return 'unknown'
  return matches.includes('maybe') ? 'maybe' : undefined
}

/** Evaluates a matcher's `expression` (JSON text, Proxmox VE 9.3) for a notification with the severity `error`. */
export function matchExpression(expression: string, fields: NotificationFields): Match {
  return matchNode(parseJson(expression), fields, 0)
}

/** Searches a field with a regular expression from the server. Only a simple one is run; any other is `unknown`. */
export function matchRegex(regex: string, value: string | undefined): Match {
  if (value === undefined) return false

  const branches = regex.match(/[*+?(]/g)?.length ?? 0
  if (!SIMPLE_REGEX.test(regex) || branches > MAX_BRANCHES || value.length > 64) return 'unknown'

  try {
    return new RegExp(regex).test(value)
  } catch {
    return 'unknown'
  }
}

/** The expression without optional white space, for comparisons. */
export function compactExpression(expression: string): string {
  return expression.replaceAll(/("(?:[^"\\]|\\.)*"?)|\s+/gs, '$1')
}

function matchNode(node: unknown, fields: NotificationFields, depth: number): Match {
  const [entry, ...others] = isRecord(node) ? Object.entries(node) : []
  if (entry === undefined || others.length > 0 || depth > MAX_DEPTH) return 'unknown'

  const [operator, operand] = entry
  if (operator === 'constant') return typeof operand === 'boolean' ? operand : 'unknown'
  if (operator === 'not') return not(matchNode(operand, fields, depth + 1))
  if (operator === 'match') return isRecord(operand) ? matchCondition(operand, fields) : 'unknown'
  if (!Array.isArray(operand)) return 'unknown'

  const matches = operand.map((child) => matchNode(child, fields, depth + 1))
  if (operator === 'all-of') return allOf(matches)
  if (operator === 'any-of') return anyOf(matches)
  return operator === 'one-of' ? exactlyOneOf(matches) : 'unknown'
}

function matchCondition(condition: Readonly<Record<string, unknown>>, fields: NotificationFields): Match {
  const {field, regex, severities, type, values} = condition
  if (type === 'calendar') return 'maybe'
  if (type === 'severity' && Array.isArray(severities)) return severities.includes('error')
  if (type !== 'field' || typeof field !== 'string') return 'unknown'
  if (Array.isArray(values)) return values.includes(fields.get(field))
  return typeof regex === 'string' ? matchRegex(regex, fields.get(field)) : 'unknown'
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
