import {didYouMean} from '../domain/text/suggest.js'
import {RequestError} from '../proxmox/request-error.js'
import {ParameterSet} from '../schema/parameter-set.js'
import {PVE_VERSIONS} from '../schema/release.js'
import {loadSchema} from '../schema/schema.js'

const UNKNOWN_NAME = /^property is not defined in schema/
const UNKNOWN_VALUE = /^value '([^']{1,64})' does not have a value in the enumeration '([^']{1,5000})'/

/**
 * Suggests a spelling for a parameter or value that the server refused.
 * @returns the start of a hint, `Did you mean "memory"? `; empty if nothing is close
 */
export function typoHint(error: unknown): string {
  if (!(error instanceof RequestError) || error.problem.kind !== 'status') return ''

  const hints = Object.entries(error.problem.errors ?? {}).map(([name, text]) => {
    if (UNKNOWN_NAME.test(text)) return didYouMean(name, knownNames(error, name))

    const [, value, choices = ''] = UNKNOWN_VALUE.exec(text) ?? []
    return value === undefined ? '' : didYouMean(value, choices.split(', '))
  })
  return hints.find((hint) => hint !== '') ?? ''
}

/** The parameters of the request's method in the newest schema. Numbered ones get the number of the refused name. */
function knownNames({method, path}: RequestError, refused: string): string[] {
  const methods = [`${method.toUpperCase()} ${path.replaceAll('%2F', '/')}`]
  const index = /\d{1,3}$/.exec(refused)?.[0] ?? '0'
  return new ParameterSet(loadSchema(PVE_VERSIONS.at(-1)!), methods).names().map((name) => name.replace('[n]', index))
}
