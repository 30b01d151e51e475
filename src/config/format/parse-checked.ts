import {err, ok, type Result} from 'neverthrow'
import {
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
  visit,
  type Document,
} from 'yaml'
import type {ZodMiniType} from 'zod/mini'
import type {$ZodIssue} from 'zod/v4/core'

import {dictionary} from '../../domain/dictionary.js'
import {closest} from '../../domain/text/suggest.js'
import type {Finding} from './cross-checks.js'
import type {Problem} from '../problem.js'

export interface TextForm<T> {
  /** Schema of the values. Its objects must be strict, so that unknown keys are reported. */
  readonly schema: ZodMiniType<T>
  /** The allowed keys at a path, for "did you mean". */
  readonly knownKeys: (path: readonly PropertyKey[]) => readonly string[]
  /** Returns how to write the value at a path, if there are several ways. If undefined, the value can be a text or a list of texts. */
  readonly remedyAt: (path: readonly PropertyKey[]) => string | undefined
  /** Read numbers as text, so that `0900` and `1.10` keep their zeros. */
  readonly exactNumbers?: boolean
  /** Additional checks; must accept invalid values too. */
  readonly crossChecks?: (value: unknown) => Finding[]
}

/** Reads YAML or JSON, and reports all problems with their positions. An empty text is an empty map. */
export function parseChecked<T>(text: string, file: string, form: TextForm<T>): Result<T, Problem[]> {
  return parseEach(text, file, form, false).map(({values: [only]}) => only as T)
}

export interface Values<T> {
  readonly values: readonly T[]
  /** The text has a list or several documents. */
  readonly several: boolean
}

/**
 * Like `parseChecked`, for one or more values: a list, or several documents.
 * @param several false: allow only a single value
 */
export function parseEach<T>(
  text: string,
  file: string,
  form: TextForm<T>,
  several = true,
): Result<Values<T>, Problem[]> {
  const lines = new LineCounter()
  const parsed = parseAllDocuments(text, {lineCounter: lines, merge: true, prettyErrors: false})
  const documents = 'empty' in parsed ? [] : parsed
  const problemAt = ({message, offset, remedy}: SyntaxProblem): Problem => {
    const {col, line} = lines.linePos(offset)
    return {file, line, column: col, message, remedy}
  }
  const syntax = documents.flatMap((document) => syntaxProblems(document))
  if (syntax.length > 0) return err(syntax.map(problemAt))
  const [, second] = documents
  if (!several && second !== undefined) {
    const remedy = 'use a separate file for each document'
    return err([problemAt({offset: second.range[0], message: 'contains a second document', remedy})])
  }

  const problems: Problem[] = []
  const values: T[] = []
  let isList = false
  for (const document of documents) {
    const read = valuesIn(document, form, several)
    if (read.isErr())
      return err([problemAt({offset: document.range[0], message: read.error, remedy: 'write it without aliases'})])
    for (const {at, value} of read.value) {
      isList ||= at.length > 0
      const checked = form.schema.safeParse(value)
      const findings = [
        ...(checked.error?.issues ?? []).flatMap((issue) => findingsOf(issue, value, form)),
        ...(form.crossChecks?.(value) ?? []),
      ]
      if (checked.success) values.push(checked.data)
      for (const finding of findings)
        problems.push(locate({...finding, path: [...at, ...finding.path]}, document, lines, file))
    }
  }

  if (problems.length > 0)
    return err(problems.sort((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0)))
  if (values.length > 0) return ok({values, several: isList || values.length > 1})
  const empty = form.schema.safeParse({})
  return empty.success
    ? ok({values: [empty.data], several: false})
    : err([{file, message: 'is empty', remedy: 'fill it'}])
}

interface SyntaxProblem {
  /** Position in the text, in characters. */
  readonly offset: number
  readonly message: string
  readonly remedy: string
}

/** Far more levels than any real file has, and far fewer than overflow the stack. A map counts as two. */
const MAX_DEPTH = 100

/** Finds everything that keeps a document from being a finite tree of plain values, which all later checks assume. */
function syntaxProblems(document: Document): SyntaxProblem[] {
  const problems = document.errors.map(({message, pos}) => ({
    offset: pos[0],
    message: `is not valid YAML: ${message}`,
    remedy: 'fix the syntax',
  }))
  if (problems.length > 0) return problems

  visit(document, {
    Node(role, node, ancestors) {
      const report = (message: string, remedy: string): symbol => {
        problems.push({offset: node.range?.[0] ?? 0, message, remedy})
        return visit.SKIP
      }

      if (ancestors.length > MAX_DEPTH) return report('is nested too deeply', 'use fewer levels')
      const target = isAlias(node) ? node.resolve(document) : node
      if (target === undefined)
        return report('has an alias without an anchor', 'define &name before *name, or quote the text')
      if (ancestors.includes(target)) return report('has an alias inside its own anchor', 'remove the alias')
      if (role === 'key' && !isScalar(target))
        return report('has a list or a map as a key', 'use a name, or quote the text')
      // Node throws if a path, an argument or a variable contains one.
      if (isScalar(target) && String(target.value).includes('\0'))
        return report('has a null character', 'remove it, or use single quotes to keep a backslash')
      const parent = ancestors.at(-1)
      if (role === 'value' && isPair(parent) && isMergeKey(parent.key) && !isMergeable(target, document))
        return report('merges something that is not a map', 'use a map or an alias of a map after <<')
      return undefined
    },
  })
  return problems
}

const isMergeKey = (key: unknown): boolean => isScalar(key) && typeof key.value === 'symbol'

function isMergeable(node: unknown, document: Document): boolean {
  const sources: readonly unknown[] = isSeq(node) ? node.items : [node]
  return sources.every((source) => isMap(isAlias(source) ? source.resolve(document) : source))
}

function valuesIn(
  document: Document,
  {exactNumbers}: Pick<TextForm<unknown>, 'exactNumbers'>,
  several: boolean,
): Result<{at: PropertyKey[]; value: unknown}[], string> {
  if (exactNumbers === true) {
    visit(document, {
      Scalar(_, node) {
        if (typeof node.value === 'number') node.value = node.source ?? String(node.value)
      },
    })
  }

  return toValue(document).map((value) => {
    if (value === null) return []
    return several && Array.isArray(value) ? value.map((one, index) => ({at: [index], value: one})) : [{at: [], value}]
  })
}

function toValue(document: Document): Result<unknown, string> {
  try {
    return ok(document.toJS() ?? null)
  } catch (error) {
    return err(error instanceof Error ? error.message : 'cannot be read')
  }
}

/** Never includes the value, which may be a secret. */
function findingsOf(issue: $ZodIssue, root: unknown, form: TextForm<unknown>): Finding[] {
  const severalForms = (path: readonly PropertyKey[]) => form.remedyAt(path) ?? 'write a text or a list of texts'
  const path = issue.path
  if (issue.code !== 'unrecognized_keys' && valueAt(root, path) === undefined) {
    return [{path, message: 'is missing', remedy: 'add it'}]
  }

  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => {
        const known = form.knownKeys(path)
        const near = closest(key, known)
        return {
          path: [...path, key],
          message: 'is not a known key',
          remedy: near === undefined ? `known are ${known.join(', ')}` : `did you mean ${near}?`,
        }
      })

    case 'invalid_type': {
      const what = NAMES[issue.expected] ?? issue.expected
      return [{path, message: `is not ${what}`, remedy: `write ${what}`}]
    }

    case 'invalid_union':
      return [{path, message: 'is not valid', remedy: severalForms(path)}]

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

function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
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
  string: 'a text',
})

/** Position of a finding: its key, or the closest parent that exists. */
function locate(finding: Finding, document: Document, lines: LineCounter, file: string): Problem {
  let offset = 0
  let node: unknown = document.contents
  for (const part of finding.path) {
    let next: unknown
    if (isMap(node)) {
      const pair = node.items.find((item) => isPair(item) && String(item.key) === String(part))
      if (!pair) break
      if (isNode(pair.key)) offset = pair.key.range?.[0] ?? offset
      next = pair.value
    } else {
      next =
        isNode(node) && 'get' in node
          ? (node as {get: (key: unknown, keep: boolean) => unknown}).get(part, true)
          : undefined
      if (isNode(next)) offset = next.range?.[0] ?? offset
    }

    node = next
  }

  const {col, line} = lines.linePos(offset)
  const {message, path, remedy} = finding
  return {file, line, column: col, ...(path.length > 0 && {path: pathText(path)}), message, remedy}
}

function pathText(path: readonly PropertyKey[]): string {
  return path
    .map((part, i) => (typeof part === 'number' ? `[${part}]` : `${i === 0 ? '' : '.'}${String(part)}`))
    .join('')
}
