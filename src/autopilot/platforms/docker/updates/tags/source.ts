/** Finds the bytes of a project's files that make up an image name, and replaces its tag there. No I/O. */

import type * as Yaml from 'yaml'
import type {ChangedLine} from '../../../../core/settings/tag-change.js'
import {parseComposeFile, variablesIn} from '../../compose/config.js'
import {repositoryName} from '../../image-identity.js'

export interface SourceFile {
  readonly path: string
  /** One character per byte (Latin-1), so that a file in any encoding is written back as it was. */
  readonly text: string
}

/** In both lists, a later file overrides an earlier one. */
export type SourceFiles = Readonly<Record<'envFiles' | 'files', readonly SourceFile[]>>

/** A YAML scalar or the value of a variable, including its quotes. */
interface Value {
  readonly file: SourceFile
  readonly start: number
  readonly end: number
}

/** A part of an image name that is written literally in a file. */
export interface Piece {
  readonly value: Value
  readonly start: number
  readonly text: string
  /** The variable that has this piece in its value or its default. */
  readonly variable: string | undefined
}

export interface Edit {
  readonly piece: Piece
  readonly text: string
}

interface Definition extends Value {
  readonly name: string
}

const BOM = '\u00EF\u00BB\u00BF'
/** Limits the chains of aliases and `extends`, which can be circular. */
const MAX_DEPTH = 20
/** A quoted value can span lines, and an unquoted one ends at a comment. */
const DEFINITION = new RegExp(
  String.raw`^((?:${BOM})?[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*)("(?:\\[^]|[^"\\])*"|'[^']*'|.*?(?=[ \t]+#|[ \t]*$))`,
  'gm',
)
/** Matches `$NAME`, `${NAME}`, and `${NAME:-default}` with its relatives, whose default may have a variable itself. */
const VARIABLE = /\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?[-?])((?:[^{}]|\{[^{}]*\})*))?\})/g

/**
 * Returns the pieces of each service's image name. A service is missing if another file sets its image. The pieces may
 * spell another name than Compose uses, for example because of a shell variable, so compare them with `nameOf`.
 */
export async function traceImages(
  services: readonly string[],
  {envFiles, files}: SourceFiles,
): Promise<Map<string, Piece[]>> {
  const yaml = await import('yaml')
  const definitions = envFiles.flatMap((file) => definitionsIn(file))
  const finders = files.flatMap((file) => imageFinders(yaml, file)).toReversed()
  const traced = new Map<string, Piece[]>()
  for (const service of services) {
    const value = finders.map((find) => find(service)).find((found) => found !== undefined)
    if (value !== undefined) traced.set(service, piecesOf(value, definitions, undefined))
  }

  return traced
}

/** Returns the variables of the env files on which a mount or the name of a volume depends. */
export async function mountVariables({envFiles, files}: SourceFiles): Promise<Set<string>> {
  const parsed = await Promise.all(files.map(({text}) => parseComposeFile(text.replace(BOM, ''))))
  const mounts = parsed.map((file) => [file?.volumes, file?.services.map(([, {volumes}]) => volumes)])
  const used = new Set(['COMPOSE_PROJECT_NAME', ...variablesIn(JSON.stringify(mounts))])
  const definitions = envFiles.flatMap((file) => definitionsIn(file))
  // A value can use only the variables that are defined before it.
  for (const {end, file, name, start} of definitions.toReversed()) {
    if (used.has(name)) for (const variable of variablesIn(file.text.slice(start, end))) used.add(variable)
  }

  return used.intersection(new Set(definitions.map(({name}) => name)))
}

/** Returns the image name that the pieces spell after some edits. */
export function nameOf(pieces: readonly Piece[], edits: readonly Edit[] = []): string {
  return pieces.map((piece) => edits.find((edit) => isLinked(edit.piece, piece))?.text ?? piece.text).join('')
}

/** True for the same bytes, and for equal defaults of one variable. */
export function isLinked(a: Piece, b: Piece): boolean {
  return isSamePlace(a, b) || (a.variable !== undefined && a.variable === b.variable && a.text === b.text)
}

/** Returns the edit that gives an image another tag. Returns undefined if more than one piece would have to change. */
export function editFor(pieces: readonly Piece[], wanted: string): Edit | undefined {
  const name = nameOf(pieces)
  const tagStart = repositoryName(name).length + 1
  let end = 0
  for (const piece of pieces) {
    const start = end
    end += piece.text.length
    const edit = {piece, text: wanted.slice(start, wanted.length - (name.length - end))}
    const hasVersion = /\d/.test(name.slice(Math.max(start, tagStart), end))
    if (hasVersion && nameOf(pieces, [edit]) === wanted) return edit
  }

  return undefined
}

/** Returns the new text of each file that the edits change, by path. */
export function editedTexts(edits: readonly Edit[]): Map<string, string> {
  const texts = new Map<string, string>()
  // From the end, so that the earlier offsets stay valid.
  for (const edit of distinct(edits).toSorted((a, b) => b.piece.start - a.piece.start)) {
    const {path, text} = edit.piece.value.file
    texts.set(path, replaced(texts.get(path) ?? text, edit, 0))
  }

  return texts
}

export function changedLines(edits: readonly Edit[]): ChangedLine[] {
  return distinct(edits).map((edit) => {
    const {end, file, start} = edit.piece.value
    const earlier = file.text.slice(0, start)
    // In flow style, a line has other settings too.
    const [key = ''] = /(?:export )?["']?[\w.-]+["']?[ \t]*[:=][ \t]*(?:&\S+ +)?$/.exec(earlier.slice(-200)) ?? []
    const before = key + file.text.slice(start, end)
    return {
      file: file.path,
      line: earlier.split('\n').length,
      before,
      after: replaced(before, edit, start - key.length),
    }
  })
}

/** @param offset where `text` starts in its file */
function replaced(text: string, edit: Edit, offset: number): string {
  const start = edit.piece.start - offset
  return text.slice(0, start) + edit.text + text.slice(start + edit.piece.text.length)
}

function isSamePlace(a: Piece, b: Piece): boolean {
  return a.value.file.path === b.value.file.path && a.start === b.start
}

function distinct(edits: readonly Edit[]): Edit[] {
  return edits.filter((edit, index) => edits.findIndex(({piece}) => isSamePlace(piece, edit.piece)) === index)
}

function definitionsIn(file: SourceFile): Definition[] {
  return [...file.text.matchAll(DEFINITION)].map(({0: all, 1: key = '', 2: name = '', index}) => ({
    file,
    name,
    start: index + key.length,
    end: index + all.length,
  }))
}

/** Returns a function for each YAML document of a file, which finds the `image` of a service. */
function imageFinders(yaml: typeof Yaml, file: SourceFile): ((service: string) => Value | undefined)[] {
  const offset = file.text.startsWith(BOM) ? BOM.length : 0
  const documents = yaml.parseAllDocuments(file.text.slice(offset), {logLevel: 'silent', uniqueKeys: false})
  return documents.map((document) => {
    const resolved = (node: unknown): unknown => (yaml.isAlias(node) ? node.resolve(document) : node)

    function child(parent: unknown, name: string, depth = 0): unknown {
      if (!yaml.isMap(parent) || depth > MAX_DEPTH) return undefined

      const own = (wanted: string) =>
        resolved(parent.items.findLast(({key}) => yaml.isScalar(key) && key.source === wanted)?.value)
      const merged = own('<<')
      const bases = yaml.isSeq(merged) ? merged.items : [merged]
      return own(name) ?? bases.map((base) => child(resolved(base), name, depth + 1)).find(Boolean)
    }

    function find(name: string, depth = 0): Value | undefined {
      const service = child(child(document.contents, 'services'), name)
      const image = child(service, 'image')
      if (yaml.isScalar(image) && image.range) {
        return {file, start: offset + image.range[0], end: offset + image.range[1]}
      }

      const extended = child(service, 'extends')
      const base = yaml.isScalar(extended) ? extended : child(extended, 'service')
      const isHere = yaml.isScalar(base) && child(extended, 'file') === undefined
      return isHere && depth < MAX_DEPTH ? find(String(base.value), depth + 1) : undefined
    }

    return (service) => find(service)
  })
}

function piecesOf(value: Value, definitions: readonly Definition[], variable: string | undefined): Piece[] {
  const quote = /^["']/.test(value.file.text.slice(value.start, value.end)) ? 1 : 0
  const text = value.file.text.slice(value.start + quote, value.end - quote)
  return expand({value, start: value.start + quote, text, variable}, definitions)
}

/** Replaces the variables in a piece with the pieces of their values. */
function expand(written: Piece, definitions: readonly Definition[]): Piece[] {
  const part = (from: number, to?: number): Piece => ({
    ...written,
    start: written.start + from,
    text: written.text.slice(from, to),
  })
  const pieces: Piece[] = []
  let done = 0
  for (const {0: all, 1: bare, 2: braced, 3: operator, 4: fallback = '', index} of written.text.matchAll(VARIABLE)) {
    pieces.push(part(done, index))
    done = index + all.length

    const variable = bare ?? braced
    const at = definitions.findLastIndex(({name}) => name === variable)
    // A value can use only the variables that are defined before it.
    const defined = at < 0 ? undefined : piecesOf(definitions[at]!, definitions.slice(0, at), variable)
    const usesDefault = operator === ':-' ? !defined?.length : operator === '-' && defined === undefined
    const byDefault = {...part(done - 1 - fallback.length, done - 1), variable}
    pieces.push(...(usesDefault ? expand(byDefault, definitions) : (defined ?? [])))
  }

  return [...pieces, part(done)].filter(({text}) => text !== '')
}
