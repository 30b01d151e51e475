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
import {CONFIG_ALIASES, LIMITS} from '../../domain/limits.js'
import type {ConfigProblem} from '../problem.js'
import type {Violation} from './cross-checks.js'
import {violationsOf, type Vocabulary} from './violations.js'

interface TextForm<T> extends Vocabulary {
  /** Schema of the values. Its objects must be strict, so that unknown keys are reported. */
  readonly schema: ZodMiniType<T>
  /** Read numbers as text, so that `0900` and `1.10` keep their zeros. */
  readonly exactNumbers?: boolean
  /** Additional checks; must accept invalid values too. */
  readonly crossChecks?: (value: unknown) => Violation[]
}

/** Parses and validates YAML or JSON. An empty text is an empty map. Fails with all problems and their positions. */
export function parseChecked<T>(text: string, file: string, form: TextForm<T>): Result<T, ConfigProblem[]> {
  return parseEach(text, file, form, false).map(({values: [only]}) => only as T)
}

export interface LocatedValues<T> {
  readonly values: readonly T[]
  /** The text has a list or several documents. */
  readonly several: boolean
}

/**
 * Like `parseChecked`, for one or more values: a list, or several documents. Fails with all problems and their
 * positions.
 * @param several false: allow only a single value
 */
export function parseEach<T>(
  text: string,
  file: string,
  form: TextForm<T>,
  several = true,
): Result<LocatedValues<T>, ConfigProblem[]> {
  return readValues(text, file, {exactNumbers: form.exactNumbers === true, several}).andThen((read) => {
    const checked = read.map((located) => checkValue(located, form))
    const problems = checked.flatMap((result) => (result.isErr() ? result.error : []))
    if (problems.length > 0) return err(problems)

    const values = checked.flatMap((result) => (result.isOk() ? [result.value] : []))
    if (values.length > 0) return ok({values, several: values.length > 1 || read.some(({isListed}) => isListed)})

    const empty = form.schema.safeParse({})
    return empty.success
      ? ok({values: [empty.data], several: false})
      : err([{file, message: 'is empty', remedy: 'fill it'}])
  })
}

/** A value from a file that has not been checked yet. */
export interface LocatedValue {
  readonly value: unknown
  /** True if the value is an item of a list at the top of its document. */
  readonly isListed: boolean
  /** Adds the position of its key, or of the closest parent that exists, to a violation. */
  locate(violation: Violation): ConfigProblem
}

/**
 * Parses YAML or JSON without checking it against a schema. Empty documents are skipped. Fails with the syntax problems
 * and their positions.
 */
export function readValues(
  text: string,
  file: string,
  {exactNumbers, several}: {readonly exactNumbers: boolean; readonly several: boolean},
): Result<LocatedValue[], ConfigProblem[]> {
  const lines = new LineCounter()
  const parsed = parseAllDocuments(text, {lineCounter: lines, merge: true, prettyErrors: false})
  const documents = 'empty' in parsed ? [] : parsed
  const problemAt = ({message, offset, remedy}: SyntaxProblem): ConfigProblem => {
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

  const values: LocatedValue[] = []
  for (const document of documents) {
    const read = valuesIn(document, {exactNumbers}, several)
    if (read.isErr()) {
      return err([problemAt({offset: document.range[0], message: read.error, remedy: 'use fewer aliases'})])
    }

    for (const {at, value} of read.value) {
      const locateIn = (violation: Violation) =>
        locate({...violation, path: [...at, ...violation.path]}, document, lines, file)
      values.push({value, isListed: at.length > 0, locate: locateIn})
    }
  }

  return ok(values)
}

/** Validates a parsed value. Fails with all its problems, in the order of their positions. */
export function checkValue<T>({locate, value}: LocatedValue, form: TextForm<T>): Result<T, ConfigProblem[]> {
  const checked = form.schema.safeParse(value)
  const violations = [
    ...(checked.error?.issues ?? []).flatMap((issue) => violationsOf(issue, value, form)),
    ...(form.crossChecks?.(value) ?? []),
  ]
  if (checked.success && violations.length === 0) return ok(checked.data)
  return err(violations.map(locate).sort((a, b) => (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0)))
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

  // `Alias.resolve` would search the whole document for each alias.
  const anchors = new Map<string, unknown>()
  const resolved = (node: unknown): unknown => (isAlias(node) ? anchors.get(node.source) : node)
  visit(document, {
    Node(role, node, ancestors) {
      if (!isAlias(node) && node.anchor !== undefined) anchors.set(node.anchor, node)

      const report = (message: string, remedy: string): symbol => {
        problems.push({offset: node.range?.[0] ?? 0, message, remedy})
        return visit.SKIP
      }

      if (ancestors.length > MAX_DEPTH) return report('is nested too deeply', 'use fewer levels')

      const target = resolved(node)
      if (target === undefined) {
        return report('has an alias without an anchor', 'define &name before *name, or quote the text')
      }

      if (ancestors.some((ancestor) => ancestor === target)) {
        return report('has an alias inside its own anchor', 'remove the alias')
      }

      if (role === 'key' && !isScalar(target)) {
        return report('has a list or a map as a key', 'use a name, or quote the text')
      }

      // Node throws if a path, an argument or a variable contains one.
      if (isScalar(target) && String(target.value).includes('\0')) {
        return report('has a null character', 'remove it, or use single quotes to keep a backslash')
      }

      const parent = ancestors.at(-1)
      if (
        role === 'value' &&
        isPair(parent) &&
        isMergeKey(parent.key) &&
        !isMergeable(target, (source) => resolved(source) ?? (isAlias(source) && source.resolve(document)))
      ) {
        return report('merges something that is not a map', 'use a map or an alias of a map after <<')
      }

      return undefined
    },
  })
  return problems
}

const isMergeKey = (key: unknown): boolean => isScalar(key) && typeof key.value === 'symbol'

function isMergeable(node: unknown, resolved: (source: unknown) => unknown): boolean {
  const sources: readonly unknown[] = isSeq(node) ? node.items : [node]
  return sources.every((source) => isMap(resolved(source)))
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
    return several && Array.isArray(value)
      ? value.map((item, index) => ({at: [index], value: item}))
      : [{at: [], value}]
  })
}

function toValue(document: Document): Result<unknown, string> {
  try {
    return ok(document.toJS(CONFIG_ALIASES) ?? null)
  } catch (error) {
    // Aliases without an anchor were reported before, so only the limit causes this type of error.
    if (error instanceof ReferenceError) return err(`uses an anchor more than ${LIMITS.anchorUses} times`)
    return err(error instanceof Error ? error.message : 'cannot be read')
  }
}

/** Position of a violation: its key, or the closest parent that exists. */
function locate(violation: Violation, document: Document, lines: LineCounter, file: string): ConfigProblem {
  let offset = document.contents?.range?.[0] ?? 0
  let node: unknown = document.contents
  for (const part of violation.path) {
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
  const {message, path, remedy} = violation
  return {file, line, column: col, ...(path.length > 0 && {path: pathText(path)}), message, remedy}
}

function pathText(path: readonly PropertyKey[]): string {
  return path
    .map((part, i) => (typeof part === 'number' ? `[${part}]` : `${i === 0 ? '' : '.'}${String(part)}`))
    .join('')
}
