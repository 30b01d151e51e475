import * as z from 'zod/mini'
import type {Violation} from '../../config/format/cross-checks.js'
import {schemasAt} from '../../config/format/known-keys.js'
import {readValues} from '../../config/format/parse-checked.js'
import type {ConfigProblem} from '../../config/problem.js'
import {parseRate} from '../../domain/text/size.js'
import {parseDuration} from '../../domain/time/duration.js'
import {unsupportedExclude} from '../backup/unsupported-excludes.js'
import {incompleteAddresses} from '../notifications/channels/email-addresses.js'
import type {RawAutopilot, RawService} from './schema.js'

/** The value formats that flags read more strictly than config files do, by their title in the schema. */
const FORMATS = [
  {title: 'duration', parseFlag: parseDuration, meaning: 'minutes'},
  {title: 'rate', parseFlag: parseRate, meaning: 'bytes, not bits'},
]

/** A valid config file with its values: one for the main file, and one per service for a file in `services.d`. */
export interface ParsedFile {
  readonly file: string
  readonly text: string
  readonly values: readonly unknown[]
}

/** Finds the values that a flag would refuse, such as `6M` or `20Mb`. */
export function unitProblems(parsed: ParsedFile, schema: z.ZodMiniType): ConfigProblem[] {
  return locatedProblems(parsed, (value) => ambiguousUnits(value, [], schema))
}

/** Finds the exclude patterns that a flag would refuse, such as `./cache`. */
export function excludeProblems(parsed: ParsedFile): ConfigProblem[] {
  return locatedProblems(parsed, (value) => {
    const {global, services} = value as RawAutopilot
    const list = services === undefined ? ['global', 'services'] : ['services']
    const listed = (services ?? global?.services ?? []).flatMap((service, index) =>
      unsupportedExcludes(service, [...list, index]),
    )
    // A file in `services.d` has the service at its top.
    return [...unsupportedExcludes(value as RawService, []), ...listed]
  })
}

/** Finds the senders and recipients of email channels that are no full address. */
export function addressProblems(parsed: ParsedFile): ConfigProblem[] {
  return locatedProblems(parsed, (value) => badAddresses(value, []))
}

function badAddresses(value: unknown, path: readonly PropertyKey[]): Violation[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => badAddresses(item, [...path, index]))
  if (typeof value !== 'object' || value === null) return []

  const fields = value as Readonly<Record<string, unknown>>
  if (!('smtp_host' in fields)) {
    return Object.entries(fields).flatMap(([key, inner]) => badAddresses(inner, [...path, key]))
  }

  return ['from', 'to'].flatMap((key) =>
    [fields[key] ?? []]
      .flat()
      .flatMap((entry) => incompleteAddresses(String(entry)))
      .map((text) => ({
        path: [...path, key],
        message: `"${text}" is not an email address`,
        remedy: 'write it as name@example.org',
      })),
  )
}

function unsupportedExcludes(service: RawService, path: readonly PropertyKey[]): Violation[] {
  const {backup_paths: paths = [], exclude = []} = service
  return exclude.flatMap((pattern, index) => {
    const found = unsupportedExclude(pattern, paths[0])
    return found === undefined ? [] : [{path: [...path, 'exclude', index], message: found.message, remedy: found.hint}]
  })
}

function locatedProblems({file, text, values}: ParsedFile, find: (value: unknown) => Violation[]): ConfigProblem[] {
  // Only the parser knows the line numbers, and most files need no second parse.
  if (values.every((value) => find(value).length === 0)) return []

  const located = readValues(text, file, {exactNumbers: false, several: true}).unwrapOr([])
  return located.flatMap(({locate, value}) => find(value).map(locate))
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
