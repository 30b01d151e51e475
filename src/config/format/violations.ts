import type {$ZodIssue} from 'zod/v4/core'

import {dictionary} from '../../domain/dictionary.js'
import {closest} from '../../domain/text/suggest.js'
import type {Violation} from './cross-checks.js'

/** What the violations need to know about a file format. */
export interface Vocabulary {
  /** The allowed keys at a path, for "did you mean". */
  readonly knownKeys: (path: readonly PropertyKey[]) => readonly string[]
  /**
   * Returns the hint on how to write the value at a path, if it has several forms. If undefined, the value can be a
   * string or a list of strings.
   */
  readonly remedyAt: (path: readonly PropertyKey[]) => string | undefined
  /** Returns what to do instead, if the key at a path was removed from the format. */
  readonly replacementAt?: (path: readonly PropertyKey[]) => string | undefined
}

/** Explains an issue of zod. Never includes the value, which may be a secret. */
export function violationsOf(issue: $ZodIssue, root: unknown, form: Vocabulary): Violation[] {
  const severalForms = (path: readonly PropertyKey[]) => form.remedyAt(path) ?? 'write a string or a list of strings'
  const path = issue.path
  if (issue.code !== 'unrecognized_keys' && valueAt(root, path) === undefined) {
    return [{path, message: 'is missing', remedy: 'add it'}]
  }

  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => {
        const remedy = form.replacementAt?.([...path, key])
        if (remedy !== undefined) return {path: [...path, key], message: 'is no longer supported', remedy}
        const known = form.knownKeys(path)
        const near = closest(key, known)
        return {
          path: [...path, key],
          message: 'is not a known key',
          remedy: near === undefined ? `known keys: ${known.join(', ')}` : `did you mean ${near}?`,
        }
      })

    case 'invalid_type': {
      const what = NAMES[issue.expected] ?? issue.expected
      return [{path, message: `is not ${what}`, remedy: `write ${what}`}]
    }

    case 'invalid_union': {
      // If only one alternative accepts the type of the value, its errors say more than "is not valid".
      const [matching, ...others] = issue.errors.filter((errors) => errors.some((inner) => inner.path.length > 0))
      if (matching === undefined || others.length > 0)
        return [{path, message: 'is not valid', remedy: severalForms(path)}]
      return matching.flatMap((inner) => violationsOf({...inner, path: [...path, ...inner.path]}, root, form))
    }

    case 'too_small': {
      const empty = issue.origin !== 'number' && issue.origin !== 'int'
      return [
        {
          path,
          message: empty ? 'is empty' : `is less than ${issue.minimum}`,
          remedy: empty ? 'fill it or remove it' : `use ${issue.minimum} or more`,
        },
      ]
    }

    default:
      return [{path, message: 'is not valid', remedy: severalForms(path)}]
  }
}

export function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (value, part) => (value as Readonly<Record<PropertyKey, unknown>> | null | undefined)?.[part],
    root,
  )
}

const NAMES = dictionary<string>({
  array: 'a list',
  int: 'a whole number',
  number: 'a whole number',
  object: 'a map of keys',
  record: 'a map of keys',
  string: 'a string',
})
