import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {closest} from '../../domain/text/suggest.js'
import {resultFieldsOf, type CommandWithFields} from '../result-fields.js'

/**
 * Keeps the top-level fields that `--json a,b` names, in an object or in each row of a list.
 * @param columnKeys the paths of a list's columns; these fields are valid even if no row has them
 * @param command the fields that its help names are also valid without a value
 * @returns the reduced result, or a usage failure for an unknown field
 */
export function selectFields(
  result: object,
  fields: readonly string[],
  columnKeys: readonly string[],
  command?: CommandWithFields,
): Result<object, Failure> {
  const isList = Array.isArray(result)
  const rows = (isList ? result : [result]) as readonly Record<string, unknown>[]
  const declared = isList ? columnKeys.map((key) => key.replace(/\..*/, '')) : []
  const printed = rows.flatMap((row) => Object.keys(row))
  const documented = command === undefined ? [] : documentedFields(command, printed)
  const known = [...new Set([...declared, ...printed, ...documented])]
  const unknown = fields.find((field) => !known.includes(field))
  if (unknown !== undefined && known.length > 0) {
    const near = closest(unknown, known)
    return fail('usage', `--json: the result has no field "${unknown}"`, {
      hint: `${near ? `did you mean ${near}? ` : ''}fields: ${known.join(', ')}`,
      details: {flag: 'json', value: unknown, known},
    })
  }

  const selected = rows.map((row) => Object.fromEntries(fields.map((field) => [field, row[field]])))
  return ok(isList ? selected : (selected[0] ?? {}))
}

/** `autopilot status` has other fields with `--lost`, so the printed ones say which list applies. */
function documentedFields(command: CommandWithFields, printed: readonly string[]): readonly string[] {
  const {lost, result = []} = resultFieldsOf(command)
  return lost !== undefined && printed.length > 0 && printed.every((field) => lost.includes(field)) ? lost : result
}
