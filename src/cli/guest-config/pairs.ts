import {errAsync, okAsync, ResultAsync} from 'neverthrow'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {readReference} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'

/** Splits arguments into guests and `key=value` pairs. Names of guests do not contain `=`. */
export function namesAndPairs(words: readonly string[]) {
  return {names: words.filter((word) => !word.includes('=')), pairs: words.filter((word) => word.includes('='))}
}

/**
 * Parses `key=value` arguments. `key=@FILE` reads the value from a file and `key=@-` from stdin, without the trailing
 * newline. Fails with `usage` for a missing or repeated key, or an unreadable file.
 */
export function readPairs(
  pairs: readonly string[],
  runtime: Runtime,
): ResultAsync<Readonly<Record<string, string>>, Failure> {
  const values = new Map<string, string>()
  for (const pair of pairs) {
    const at = pair.indexOf('=')
    const key = pair.slice(0, at)
    if (at < 1 || values.has(key)) {
      return errAsync(
        at < 1
          ? failure('usage', `"${pair}" has no key`, {hint: 'Write key=value: cores=4'})
          : failure('usage', `${key} is given twice`, {hint: 'Leave one of them out', details: {field: key}}),
      )
    }

    values.set(key, pair.slice(at + 1))
  }

  if ([...values.values()].filter((value) => value === '@-').length > 1) {
    return failAsync('usage', 'stdin can only be used for one key', {hint: 'Use files for the others: key=@FILE'})
  }

  return ResultAsync.combine(
    [...values].map(([key, value]) => readValue(value, runtime).map((text): [string, string] => [key, text])),
  ).map((entries) => Object.fromEntries(entries))
}

function readValue(value: string, runtime: Runtime): ResultAsync<string, Failure> {
  if (!value.startsWith('@')) return okAsync(value)
  return readReference(value, runtime).map((read) => read.replace(/\r?\n$/, ''))
}
