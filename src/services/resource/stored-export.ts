import {Result} from 'neverthrow'
import {parse} from 'yaml'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {documentDifferences} from '../../domain/resource/differences.js'
import {isDocument, keyOf, type Document} from '../../domain/resource/resource.js'
import {filePaths, fileText} from './export-files.js'
import {withEarlierValue, type Export, type Exported} from './export.js'
import {isGuest} from './kinds/checks.js'
import type {Unreadable} from './read.js'
import {unknownReport, type ResourceReport} from './report.js'
import {KINDS} from './stages.js'

/** Lists the resources of a stored export, and what it lacks. `diff` and `apply` skip files whose names start with a dot. */
export const EXPORT_INDEX = '.export.json'

/** An export that was read back from its files. */
export interface StoredExport {
  /** The kinds that the program knew when it made the export. */
  readonly kinds: readonly string[]
  /** Set if the notes of guests were left out. */
  readonly lacksNotes?: true
  readonly resources: readonly Pick<Exported, 'document' | 'id' | 'kind' | 'title'>[]
  readonly unreadable: readonly {readonly kind: string; readonly id?: string; readonly message: string}[]
}

/**
 * Returns the texts of an export and its index, by relative path.
 * @param lacksNotes true to leave out the notes of guests, in which people often keep passwords
 */
export function exportFiles({resources, unreadable}: Export, lacksNotes = false): Map<string, string> {
  const paths = [...filePaths(lacksNotes ? resources.map(withoutGuestNotes) : resources)]
  const index = {
    ...(lacksNotes && {lacksNotes}),
    kinds: KINDS.map(({kind}) => kind),
    resources: paths.map(([{id, kind, title}, file]) => ({kind, id, title, file})),
    unreadable: unreadable.map(({failure: {message}, id, kind}) => ({kind, id, message})),
  }
  return new Map([
    [EXPORT_INDEX, `${JSON.stringify(index, undefined, 2)}\n`],
    ...paths.map(([resource, file]) => [file, fileText(resource)] as const),
  ])
}

function withoutGuestNotes(resource: Exported): Exported {
  const {description: _, ...document} = resource.document
  return isGuest(resource) ? {...resource, document} : resource
}

/**
 * Parses the files written by `exportFiles`. Treat the result as untrusted: anyone who can write to a backup
 * destination can forge it. Fails with `check-failed` if a file is missing or malformed.
 */
export function parseExport(files: ReadonlyMap<string, string>): Result<StoredExport, Failure> {
  const read = (): StoredExport => {
    const index = documentIn(files, EXPORT_INDEX, JSON.parse)
    return {
      ...(index['lacksNotes'] === true && {lacksNotes: true}),
      kinds: listOf(index['kinds']).map(textOf),
      resources: listOf(index['resources']).map((item) => {
        const {file, id, kind, title} = mapOf(item)
        const document = documentIn(files, textOf(file), parseYaml)
        return {kind: textOf(kind), id: textOf(id), title: textOf(title), document}
      }),
      unreadable: listOf(index['unreadable']).map((item) => {
        const {id, kind, message} = mapOf(item)
        return {kind: textOf(kind), message: textOf(message), ...(id !== undefined && {id: textOf(id)})}
      }),
    }
  }

  return Result.fromThrowable(read, (error) =>
    failure('check-failed', `the export is not valid: ${(error as Error).message}`),
  )()
}

/** Compares an earlier export with the current one. A resource that either of them may lack is unknown, never created or deleted. */
export function changesSince(earlier: StoredExport, present: Export): ResourceReport[] {
  const gaps = [...present.unreadable, ...gapsOf(earlier)]
  const before = new Map(earlier.resources.map((resource) => [keyOf(resource), resource]))
  const comparable = earlier.lacksNotes ? present.resources.map(withoutGuestNotes) : present.resources
  const after = new Map(comparable.map((resource) => [keyOf(resource), resource]))
  const known = new Map([...before, ...after])
  const explained = new Set<Unreadable>()

  const reports = [...known].map(([key, {id, kind, title}]): ResourceReport => {
    const [old, current] = [before.get(key), after.get(key)]
    if (old === undefined || current === undefined) {
      const candidates = current === undefined ? present.unreadable : gaps.slice(present.unreadable.length)
      const ofKind = candidates.filter((gap) => gap.kind === kind)
      const cause = ofKind.find((gap) => gap.id === id) ?? ofKind.find((gap) => gap.id === undefined)
      // The export of an older version says nothing about newer kinds, and the reverse.
      const isCovered = earlier.kinds.includes(kind) && KINDS.some((candidate) => candidate.kind === kind)
      if (cause?.id !== undefined) explained.add(cause)
      if (cause !== undefined || !isCovered) return {...unknownReport(kind, id, cause?.failure ?? OTHER_VERSION), title}
    }

    if (current === undefined) return {kind, id, title, action: 'delete'}

    const differences = documentDifferences(old?.document ?? {kind}, withEarlierValue(current, old?.document).document)
    const change = differences.length > 0 ? 'update' : 'none'
    const action = old === undefined ? 'create' : change
    return {kind, id, title, action, ...defined({differences: differences.length > 0 ? differences : undefined})}
  })

  // A gap in both exports is reported once.
  const remaining = gaps.filter((gap) => !explained.has(gap)).reverse()
  const distinct = new Map(remaining.map((gap) => [JSON.stringify([gap.kind, gap.id]), gap]))
  return [...reports, ...[...distinct.values()].reverse().map((gap) => unknownReport(gap.kind, gap.id, gap.failure))]
}

const OTHER_VERSION = failure(
  'not-supported',
  'the export is from a version of homelab that supports different kinds of resources',
)

function gapsOf({unreadable}: StoredExport): Unreadable[] {
  return unreadable.map(({message, ...resource}) => ({
    ...resource,
    failure: failure('not-found', `missing from the export: ${message}`),
  }))
}

/**
 * Parses YAML without aliases and tags. Exports never use them, and they could expand to huge values or to objects
 * other than maps.
 */
function parseYaml(text: string): unknown {
  return parse(text, {schema: 'core', logLevel: 'error', maxAliasCount: 0, resolveKnownTags: false})
}

function documentIn(files: ReadonlyMap<string, string>, name: string, parseText: (text: string) => unknown): Document {
  const parsed = Result.fromThrowable(parseText)(files.get(name) ?? '').unwrapOr(undefined)
  if (!isDocument(parsed)) throw new Error(`${name} is missing or malformed`)
  return parsed
}

function malformed(): never {
  throw new Error(`${EXPORT_INDEX} is malformed`)
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : malformed())
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : malformed())
const mapOf = (value: unknown): Document => (isDocument(value) ? value : malformed())
