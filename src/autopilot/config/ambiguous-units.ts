import * as z from 'zod/mini'
import type {Violation} from '../../config/format/cross-checks.js'
import {schemasAt} from '../../config/format/known-keys.js'
import {readValues} from '../../config/format/parse-checked.js'
import {problemText} from '../../config/problem.js'
import {parseRate} from '../../domain/text/size.js'
import {parseDuration} from '../../domain/time/duration.js'

/** The value formats that flags read more strictly than config files do, by their title in the schema. */
const FORMATS = [
  {title: 'duration', parseFlag: parseDuration, meaning: 'minutes'},
  {title: 'rate', parseFlag: parseRate, meaning: 'bytes, not bits'},
]

/** A valid config file with its values: one for the main file, and one per service for a file in `services.d`. */
interface ParsedFile {
  readonly file: string
  readonly text: string
  readonly values: readonly unknown[]
}

/** Returns a warning with file and line for each value that a flag would refuse, such as `6M` or `20Mb`. */
export function ambiguousUnitWarnings({file, text, values}: ParsedFile, schema: z.ZodMiniType): string[] {
  // Only the parser knows the line numbers, and most files need no second parse.
  if (values.every((value) => ambiguousUnits(value, [], schema).length === 0)) return []

  const located = readValues(text, file, {exactNumbers: false, several: true}).unwrapOr([])
  const problems = located.flatMap(({locate, value}) => ambiguousUnits(value, [], schema).map(locate))
  return problems.map((problem) => `${problemText(problem)} (${String(problem.remedy)})`)
}

function ambiguousUnits(value: unknown, path: readonly PropertyKey[], root: z.ZodMiniType): Violation[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => ambiguousUnits(item, [...path, index], root))
  if (typeof value === 'object' && value !== null) {
    return Object.entries(value).flatMap(([key, inner]) => ambiguousUnits(inner, [...path, key], root))
  }

  if (typeof value !== 'string') return []

  const titles = schemasAt(root, path).map((schema) => z.globalRegistry.get(schema)?.title)
  const format = FORMATS.find(({title}) => titles.includes(title))
  if (format === undefined) return []

  const asFlag = format.parseFlag(value)
  return asFlag.isOk()
    ? []
    : [{path, message: `"${value}" is read as ${format.meaning}`, remedy: asFlag.error.hint ?? ''}]
}
