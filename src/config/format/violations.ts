import type {$ZodIssue} from 'zod/v4/core'
import {dictionary} from '../../domain/dictionary.js'
import {closest} from '../../domain/text/suggest.js'
import type {Violation} from './cross-checks.js'

/** What the violations need to know about a file format. */
export interface Vocabulary {
  /** The allowed keys at a path, for "did you mean". */
  readonly knownKeys: (path: readonly PropertyKey[]) => readonly string[]
  /** Returns the hint on how to write the value at a path. If undefined, the hint is derived from the schema. */
  readonly remedyAt: (path: readonly PropertyKey[]) => string | undefined
  /** Replaces the standard explanation of an unknown key in the map at a path. */
  readonly unknownKey?: (key: string, path: readonly PropertyKey[]) => Omit<Violation, 'path'>
  /** Returns the remedy for an unknown key that is not a typo. If undefined, the known keys are listed. */
  readonly searchKey?: (key: string, path: readonly PropertyKey[]) => string | undefined
  /** True if the messages of the schema's own checks are hints for the user. */
  readonly hasRemedyMessages?: boolean
  /** True if known keys hold no secrets, so that a wrong value can be quoted. */
  readonly quotesValues?: boolean
}

/** Explains an issue of zod. Includes the value, which may be a secret, only with `quotesValues`. */
export function violationsOf(issue: $ZodIssue, root: unknown, form: Vocabulary): Violation[] {
  const {path} = issue
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => ({
      path: [...path, key],
      ...(form.unknownKey?.(key, path) ?? unknownKey(key, path, form)),
    }))
  }

  const value = valueAt(root, path)
  if (value === undefined) return [{path, message: 'is missing', remedy: 'add it'}]

  const isQuoted = form.quotesValues === true && (typeof value !== 'object' || value === null)
  const invalid = (remedy = 'see the reference for its format'): Violation[] => [
    {
      path,
      message: isQuoted ? `${JSON.stringify(value)} is not valid` : 'is not valid',
      remedy: form.remedyAt(path) ?? remedy,
    },
  ]

  switch (issue.code) {
    case 'invalid_type': {
      const what = NAMES[issue.expected] ?? issue.expected
      return isQuoted ? invalid(`write ${what}`) : [{path, message: `is not ${what}`, remedy: `write ${what}`}]
    }

    case 'invalid_value':
      return invalid(`use one of ${issue.values.map(String).join(', ')}`)

    case 'invalid_key': {
      const remedy = form.hasRemedyMessages ? issue.issues[0]?.message : form.remedyAt(path)
      return [{path, message: 'is not a valid key', remedy: remedy ?? 'rename it or remove it'}]
    }

    case 'invalid_union': {
      // An alternative that accepts the type of the value explains the mistake best.
      const fitting = issue.errors.find((issues) => expectedForms(issues).length === 0)
      if (fitting !== undefined) {
        return fitting.flatMap((inner) => violationsOf({...inner, path: [...path, ...inner.path]}, root, form))
      }

      const forms = new Set(issue.errors.flatMap(expectedForms))
      return invalid(forms.size === 0 ? undefined : `write ${[...forms].join(' or ')}`)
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

    case 'too_big':
      return invalid(typeof value === 'number' ? `use ${issue.maximum} or less` : 'shorten it')

    default:
      return invalid(issue.code === 'custom' && form.hasRemedyMessages ? issue.message : undefined)
  }
}

function unknownKey(key: string, path: readonly PropertyKey[], form: Vocabulary): Omit<Violation, 'path'> {
  const known = form.knownKeys(path)
  const near = closest(key, known)
  // A similar key with another first letter can mean something else, as `exclude` does for `include`.
  const isTypo = near !== undefined && near[0] === key[0]?.toLowerCase()
  const found = isTypo ? undefined : form.searchKey?.(key, path)
  const suggestion = found ?? (near && `did you mean ${near}?`)
  return {message: 'is not a known key', remedy: suggestion ?? `known keys: ${known.join(', ')}`}
}

/** The types or words that an alternative of a union expects, or nothing if the value is one of them. */
function expectedForms([issue]: readonly $ZodIssue[]): string[] {
  if (issue === undefined || issue.path.length > 0) return []
  if (issue.code === 'invalid_type') return [NAMES[issue.expected] ?? issue.expected]
  if (issue.code === 'invalid_value') return issue.values.map(String)
  if (issue.code !== 'invalid_union') return []

  const inner = issue.errors.map(expectedForms)
  return inner.some((forms) => forms.length === 0) ? [] : inner.flat()
}

function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>(
    (value, part) => (value as Readonly<Record<PropertyKey, unknown>> | null | undefined)?.[part],
    root,
  )
}

const NAMES = dictionary<string>({
  array: 'a list',
  boolean: 'true or false',
  int: 'a whole number',
  number: 'a whole number',
  object: 'a map of keys',
  record: 'a map of keys',
  string: 'a string',
})
