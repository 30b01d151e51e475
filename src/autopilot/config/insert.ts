import {isDeepStrictEqual} from 'node:util'
import {ok, Result} from 'neverthrow'
import {isMap, isNode, isPair, isScalar, isSeq, parseAllDocuments, type Pair, type YAMLMap, type YAMLSeq} from 'yaml'
import {fail, type Failure} from '../../domain/failure.js'
import {CONFIG_ALIASES} from '../../domain/limits.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {escapeControls, inline} from './draft.js'

/** The keys that lead to a value in a YAML file. The first one is the index of the YAML document. */
export type Path = readonly (number | string)[]
type Container = Record<number | string, unknown>

/** A setting to add to a config file. */
export interface Insertion {
  /** The service to add the setting to. If absent, the setting is added at the top level of the config file. */
  readonly service?: string
  readonly keys: readonly string[]
  /**
   * The value to add to the config file. If it is an array, its items are appended to the existing list. Otherwise, the
   * config key must not be set yet.
   */
  readonly value: unknown
}

/** True if a config file, or a file in `services.d`, has an entry for a service. */
export function definesService(text: string, name: string): boolean {
  return servicePath(yamlValues(text), name) !== undefined
}

/**
 * Adds a setting to YAML text, and keeps its comments and layout. Fails with `not-supported` if the edit would also
 * change other values, for example through a YAML anchor. JSON text stays valid JSON.
 */
export function insertSetting(text: string, {keys, service, value}: Insertion): Result<string, Failure> {
  const before = yamlValues(text)
  const isEmpty = before.length <= 1 && before.every((document) => document === null || document === undefined)
  if (isEmpty && service === undefined) {
    return ok(`${text.replace(/(?<=[^\n])$/, '\n')}${blockLines(keys, value).join('\n')}\n`)
  }

  const parent = service === undefined ? sectionPath(before, keys[0]!) : servicePath(before, service)
  if (parent !== undefined) {
    const [index, ...path] = [...parent, ...keys]
    const wanted = withValue(before, [...parent, ...keys], value)
    const after = Result.fromThrowable(JSON.parse)(text).isOk()
      ? `${escapeControls(JSON.stringify(valueAt(wanted, [0]), undefined, /^[\t ]+/m.exec(text)?.[0]))}\n`
      : insertInto(text, documentsOf(text)[Number(index)]?.contents, path, value)
    if (after !== undefined && isDeepStrictEqual(yamlValues(after), wanted)) return ok(after)
  }

  return fail(
    'not-supported',
    `cannot add ${keys.join('.')} automatically: the edit would also change other settings, e.g. ones that share a YAML anchor`,
    {
      hint: prose`Add ${inline(value)} by hand: ${homelab`autopilot edit`}`,
    },
  )
}

/**
 * Sets a top-level setting to a single value, and keeps the comments and layout of the YAML text. Fails with
 * `not-supported` if the edit would also change other values, for example through a YAML anchor.
 */
export function replaceSetting(text: string, keys: readonly string[], value: string): Result<string, Failure> {
  const before = yamlValues(text)
  const path = [...sectionPath(before, keys[0]!), ...keys]
  if (valueAt(before, path) === undefined) return insertSetting(text, {keys, value})
  return replaceAt(text, path, value)
}

/** Replaces an existing value with a string, or with an empty list. Fails like `replaceSetting`. */
export function replaceAt(text: string, path: Path, value: string | readonly []): Result<string, Failure> {
  const node = nodeAt(text, path)
  const [start] = rangeOf(node)
  const isPlain = isScalar(node) && node.type === 'PLAIN' && /^[A-Za-z][\w.-]*$/.test(String(value))
  const after = text.slice(0, start) + (isPlain ? inline(value) : JSON.stringify(value)) + text.slice(contentEnd(node))
  return checkEdit(after, withReplaced(yamlValues(text), path, value), path)
}

/**
 * Removes a key, a list item or a YAML document, and any list or section that it leaves empty. Keeps the comments
 * around it. Fails like `replaceSetting`.
 */
export function removeAt(text: string, path: Path): Result<string, Failure> {
  const wanted = withReplaced(yamlValues(text), path, undefined)
  const parentPath = path.slice(0, -1)
  if (parentPath.length === 0) {
    const [start, , end] = documentsOf(text)[Number(path[0])]?.range ?? [0, 0, 0]
    return checkEdit(text.slice(0, start) + text.slice(end), wanted, path)
  }

  const parent = nodeAt(text, parentPath)
  if (!isMap(parent) && !isSeq(parent)) return notEditable(path)

  const index = isSeq(parent) ? Number(path.at(-1)) : parent.items.findIndex(({key}) => String(key) === path.at(-1))
  if (parent.items[index] === undefined) return notEditable(path)

  const isLast = parent.items.length === 1
  if (isLast && (parent.flow || parentPath.length === 1)) return removeAt(text, parentPath)

  const [start, end] = spanOf(text, parent, index)
  const after = text.slice(0, start) + text.slice(end)
  if (!isLast) return checkEdit(after, wanted, path)
  // Remove the emptied key in a step of its own, so that the comments below it stay.
  return checkEdit(after, withReplaced(yamlValues(text), parentPath, null), path).andThen(() =>
    removeAt(after, parentPath),
  )
}

/** Returns the text range of a key or list item, including its comma or its dash and line break. */
function spanOf(text: string, {flow, items}: YAMLMap | YAMLSeq, index: number): readonly [start: number, end: number] {
  const [previous, item, next] = [items[index - 1], items[index], items[index + 1]]
  const startOf = (entry: unknown): number => rangeOf(isPair(entry) ? entry.key : entry)[0]
  if (flow) return next === undefined ? [contentEnd(previous), contentEnd(item)] : [startOf(item), startOf(next)]

  const first = isPair(item) ? startOf(item) : text.lastIndexOf('-', startOf(item) - 1)
  const lineStart = first - columnOf(text, first)
  // The first key of a list item shares its line with the dash, which must stay.
  if (text.slice(lineStart, first).trim() !== '') return [first, startOf(next)]
  return [lineStart, text.indexOf('\n', contentEnd(item) - 1) + 1 || text.length]
}

function checkEdit(after: string, wanted: unknown, path: Path): Result<string, Failure> {
  // Parsing throws if the edit has removed an anchor that is still in use.
  const values = Result.fromThrowable(yamlValues)(after).unwrapOr(undefined)
  return isDeepStrictEqual(values, wanted) ? ok(after) : notEditable(path)
}

function notEditable(path: Path): Result<never, Failure> {
  const keys = path.filter((key) => typeof key === 'string').join('.') || 'the entry'
  return fail('not-supported', `cannot change ${keys}: the edit would also change other settings`, {
    hint: prose`Change it by hand: ${homelab`autopilot edit`}`,
  })
}

function nodeAt(text: string, [index, ...keys]: Path): unknown {
  return documentsOf(text)[Number(index)]?.getIn(keys, true)
}

/** Returns a copy of the parsed config with another value at an existing path. `undefined` removes the value. */
function withReplaced(root: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return value

  const inner = withReplaced(valueAt(root, [key]), rest, value)
  if (Array.isArray(root)) return inner === undefined ? root.toSpliced(Number(key), 1) : root.with(Number(key), inner)

  const {[key]: _, ...others} = root as Container
  return inner === undefined ? others : {...others, [key]: inner}
}

function documentsOf(text: string) {
  return parseAllDocuments(text, {merge: true})
}

/** Parses YAML text, and returns one value per document. Returns an empty array if the text is invalid. */
export function yamlValues(text: string): unknown[] {
  const documents = documentsOf(text)
  return documents.some(({errors}) => errors.length > 0)
    ? []
    : documents.map((document): unknown => document.toJS(CONFIG_ALIASES))
}

/** Returns the value at a path in parsed YAML, or undefined. */
export function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((value, key) => (value as Container | null | undefined)?.[key], root)
}

/**
 * Returns a copy of the parsed config with a value added at the given path. Other keys are unaffected, even if they
 * share the same object through a YAML anchor.
 */
function withValue(root: unknown, [key, ...rest]: Path, value: unknown): unknown {
  if (key === undefined) return Array.isArray(root) ? root.concat(value) : value

  const inner = withValue(valueAt(root, [key]), rest, value)
  return Array.isArray(root) ? root.with(Number(key), inner) : {...(root as Container), [key]: inner}
}

/**
 * Returns where to write a config key: `[0, 'global']` if it is already in the `global` section, otherwise `[0]`, the
 * root of the first YAML document.
 */
export function sectionPath(documents: readonly unknown[], key: string): Path {
  return valueAt(documents, [0, 'global', key]) === undefined ? [0] : [0, 'global']
}

/** Returns the path of a service's entry in a config file or a file in `services.d`, if it has one. */
export function servicePath(documents: readonly unknown[], name: string): Path | undefined {
  const itemsAt = (path: Path): Path[] => {
    const list = valueAt(documents, path)
    return Array.isArray(list) ? list.map((_, index) => [...path, index]) : []
  }

  const candidates = documents.flatMap((_, index) => [
    [index],
    ...itemsAt([index]),
    ...itemsAt([index, 'services']),
    ...itemsAt([index, 'global', 'services']),
  ])
  return candidates.find((path) => valueAt(documents, [...path, 'name']) === name)
}

/**
 * Inserts a value into YAML text at a key path, creating any missing keys. Returns undefined if the path reaches a YAML
 * node that cannot be extended.
 */
function insertInto(text: string, node: unknown, path: Path, value: unknown): string | undefined {
  const [key, ...rest] = path
  if (isSeq(node)) {
    if (key !== undefined) return insertInto(text, node.items[Number(key)], rest, value)

    // Format the items as a list, because commas and brackets need quotes only there.
    const items = inline([value].flat()).slice(1, -1)
    return node.flow ? appendInline(text, node, items) : appendLines(text, node, blockLines([], value))
  }

  if (!isMap(node) || key === undefined) return undefined

  const pair = node.items.find((item) => isScalar(item.key) && item.key.value === key)
  if (pair === undefined) {
    if (!node.flow) return appendLines(text, node, blockLines(path, value))
    return appendInline(text, node, `${key}: ${inline(withValue(undefined, rest, value))}`)
  }

  const [start, end] = rangeOf(pair.value)
  const isEmpty = /^(?:|~|null|\[\s*\]|\{\s*\})$/.test(text.slice(start, end))
  if (!isEmpty) return insertInto(text, pair.value, rest, value)
  if (node.flow) return text.slice(0, start) + inline(withValue(undefined, rest, value)) + text.slice(end)
  return fillEmptyKey(text, pair, blockLines(rest, value))
}

function blockLines([key, ...rest]: Path, value: unknown): string[] {
  if (key === undefined) return Array.isArray(value) ? value.map((item) => `- ${inline(item)}`) : [inline(value)]
  if (rest.length === 0 && !Array.isArray(value)) return [`${key}: ${inline(value)}`]
  return [`${key}:`, ...blockLines(rest, value).map((line) => `  ${line}`)]
}

function appendInline(text: string, node: YAMLMap | YAMLSeq, item: string): string {
  const isEmpty = node.items.length === 0
  const position = isEmpty ? rangeOf(node)[0] + 1 : contentEnd(node.items.at(-1))
  return `${text.slice(0, position)}${isEmpty ? '' : ', '}${item}${text.slice(position)}`
}

function appendLines(text: string, node: YAMLMap | YAMLSeq, lines: readonly string[]): string {
  const column = columnOf(text, rangeOf(node)[0])
  const end = contentEnd(node)
  // Comments that are indented further belong to the last entry, such as examples to which the user may come back.
  const [owned = ''] = new RegExp(String.raw`^[^\n]*(?:\n {${column + 1},}#[^\r\n]*\r?)+`).exec(text.slice(end)) ?? []
  return insertLines(text, text[end - 1] === '\n' ? end : end + owned.trimEnd().length, column, lines)
}

function fillEmptyKey(text: string, {key, value}: Pair, lines: readonly string[]): string {
  const [start, end] = rangeOf(value)
  const [keyStart, keyEnd] = rangeOf(key)
  const cleared = start === end ? text : text.slice(0, start).replace(/ +$/, '') + text.slice(end)
  return insertLines(cleared, keyEnd, columnOf(text, keyStart) + 2, lines)
}

/** Inserts lines into a text, at the start of the first line that begins at or after the offset `position`. */
function insertLines(text: string, position: number, column: number, lines: readonly string[]): string {
  const lineBreak = text.includes('\r\n') ? '\r\n' : '\n'
  const complete = text.endsWith('\n') ? text : text + lineBreak
  const nextLine = complete.indexOf('\n', position - 1) + 1
  const added = lines.map((line) => ' '.repeat(column) + line + lineBreak).join('')
  return complete.slice(0, nextLine) + added + complete.slice(nextLine)
}

/**
 * Returns the text offset at which the last value inside a YAML node ends. The parser's own range is not used, because
 * it includes trailing comments.
 */
function contentEnd(item: unknown): number {
  if ((isMap(item) || isSeq(item)) && !item.flow) return contentEnd(item.items.at(-1))
  if (isNode(item)) return rangeOf(item)[1]

  const {key, value} = item as Pair
  const [start, end] = rangeOf(value)
  return start === end ? rangeOf(key)[1] + 1 : contentEnd(value)
}

function rangeOf(node: unknown): readonly [start: number, end: number] {
  const [start = 0, end = 0] = (isNode(node) && node.range) || []
  return [start, end]
}

function columnOf(text: string, position: number): number {
  return position - (text.slice(0, position).lastIndexOf('\n') + 1)
}
