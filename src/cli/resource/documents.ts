import {err, ok, type Result} from 'neverthrow'
import type {Violation} from '../../config/format/cross-checks.js'
import {keysAt} from '../../config/format/known-keys.js'
import {checkValue, readValues, type LocatedValue} from '../../config/format/parse-checked.js'
import type {Vocabulary} from '../../config/format/violations.js'
import type {ConfigProblem} from '../../config/problem.js'
import {defined} from '../../domain/defined.js'
import {dictionary} from '../../domain/dictionary.js'
import {desiredFrom, mistakesIn, schemaOf, type Format} from '../../domain/resource/format.js'
import {isDocument, type Desired, type Document} from '../../domain/resource/resource.js'
import {closest} from '../../domain/text/suggest.js'
import {kindNamed, KINDS} from '../../services/resource/stages.js'

/** Parses the texts of resource files. */
export class DocumentParser {
  /** @returns the desired states in the text, or all its problems with their positions */
  parse(text: string, file: string): Result<Desired[], ConfigProblem[]> {
    return readValues(text, file, {exactNumbers: true, several: true}).andThen((values) => {
      const results = values.map((value) => this.check(value))
      const problems = results.flatMap((result) => (result.isErr() ? result.error : []))
      return problems.length > 0 ? err(problems) : ok(results.flatMap((result) => result.unwrapOr([])))
    })
  }

  private check(read: LocatedValue): Result<Desired[], ConfigProblem[]> {
    const located = {...read, value: withGuestKind(read.value)}
    const format = formatOf(located.value)
    if (format.isErr()) return err([located.locate(format.error)])

    const schema = schemaOf(format.value)
    const document = located.value as Document
    const vocabulary: Vocabulary = {
      knownKeys: (path) => keysAt(schema, path),
      remedyAt: () => undefined,
      unknownKey: (key, path) => unknownKey(key, keysAt(schema, path), path.length === 0 ? format.value.secrets : {}),
      hasRemedyMessages: true,
      quotesValues: true,
    }
    const crossChecks = () => (schema.safeParse(document).success ? mistakesIn(format.value, document) : [])
    const locate = (path: readonly string[]) => {
      const {column, file, line} = located.locate({path, message: '', remedy: ''})
      return defined({file, line, column})
    }

    return checkValue(located, {...vocabulary, schema, crossChecks}).map(() =>
      (format.value.expand?.(document) ?? [document]).flatMap((single) => desiredFrom(format.value, single, locate)),
    )
  }
}

/** Files for `vm create -f` and `lxc create -f` need no `kind`. It is added if the keys fit only one of the two. */
function withGuestKind(value: unknown): unknown {
  if (!isDocument(value) || 'kind' in value) return value

  const fits = (format: Format | undefined) => {
    const known = format === undefined ? [] : keysAt(schemaOf(format), [])
    return Object.keys(value).every((key) => known.includes(key))
  }

  const [kind, other] = ['vm', 'lxc'].filter((name) => fits(kindNamed(name)))
  return kind === undefined || other !== undefined ? value : {...value, kind}
}

function formatOf(value: unknown): Result<Format, Violation> {
  if (!isDocument(value)) return err({path: [], message: 'is not a resource', remedy: 'write a map with kind and name'})

  const {kind} = value
  if (typeof kind !== 'string') {
    return err({path: ['kind'], message: 'is missing', remedy: 'add it, e.g. kind: vm or kind: lxc'})
  }

  const format = kindNamed(kind)
  if (format !== undefined) return ok(format)
  return err({path: ['kind'], message: `"${kind}" is not a known kind`, remedy: kindRemedy(kind)})
}

/** Suggests a kind for an unknown word. It also compares with the folders of an export, so `container` leads to `lxc`. */
export function kindRemedy(word: string): string {
  const names = KINDS.map(({kind}) => kind).sort()
  const folder = closest(
    word,
    KINDS.map((format) => format.folder),
  )
  const near = closest(word, names) ?? KINDS.find((format) => format.folder === folder)?.kind
  return near === undefined ? `use one of ${names.join(', ')}` : `did you mean ${near}?`
}

/** Names from other tools and from the API, whose closest spelling is a key with another meaning. */
const FOREIGN_KEYS = dictionary<string>({cpus: 'cores', ram: 'memory', proto: 'protocol', type: 'direction'})

function unknownKey(key: string, known: readonly string[], secrets: object = {}): Omit<Violation, 'path'> {
  if (Object.hasOwn(secrets, key)) return {message: 'is a secret', remedy: `use ${key}File, ${key}Env or ${key}Command`}

  const message = 'is not a known key'
  const meant = known.find((name) => name === FOREIGN_KEYS[key]) ?? closest(key, known)
  if (meant !== undefined) return {message, remedy: `did you mean ${meant}?`}

  const others = known.includes('options') ? '; other API settings go under options' : ''
  return {message, remedy: `use one of ${known.join(', ')}${others}`}
}
