import path from 'node:path'
import {safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {keysAt} from '../../config/format/known-keys.js'
import type {LocatedValues} from '../../config/format/parse-checked.js'
import {problemsFailure} from '../../config/problem.js'
import {dictionary} from '../../domain/dictionary.js'
import {withDetails, type Failure} from '../../domain/failure.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import {parseSize, type SizeUnit} from '../../domain/text/size.js'
import {readStdin, readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'

/** Boolean words whose meaning depends on the YAML version. */
const WORDS = dictionary<boolean>({yes: true, on: true, true: true, no: false, off: false, false: false})

const text = z.string().check(z.minLength(1))
const count = z.pipe(
  z.transform((value) => (typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value)),
  z.int().check(z.minimum(1)),
)
const vmidRange = z.pipe(
  z.string().check(z.refine((value) => parseVmidSpan(value).isOk(), {message: 'vmids'})),
  z.transform((value) => parseVmidSpan(value).unwrapOr({first: 0, last: 0})),
)
const flag = z.pipe(
  z.transform((value) => (typeof value === 'string' ? (WORDS[value.toLowerCase()] ?? value) : value)),
  z.boolean(),
)
const size = (unit: SizeUnit, least = 1) =>
  z.pipe(
    z.string().check(z.refine((value) => parseSize(value, {unit}).unwrapOr(-1) >= least, {message: 'size'})),
    z.transform((value) => parseSize(value, {unit}).unwrapOr(0)),
  )
const list = z.pipe(
  z.union([text, z.array(text)]),
  z.transform((value) => (typeof value === 'string' ? [value] : value)),
)

/**
 * Fields for files that describe guests. Sizes become bytes, and a single text becomes a list where one is expected. Numbers
 * arrive as texts (`exactNumbers`).
 */
export const specField = {
  text: z.optional(text),
  count: z.optional(count),
  /** A VMID, or a range such as `2000-2999`. */
  vmid: z.optional(z.union([count, vmidRange])),
  flag: z.optional(flag),
  /** A memory size. A plain number means MiB, as in Proxmox VE. */
  memory: z.optional(size('MiB')),
  /** Like `memory`, but allows 0 for none. */
  memoryOrNone: z.optional(size('MiB', 0)),
  /** A disk size. A plain number means GiB, as in Proxmox VE. */
  disk: z.optional(size('GiB')),
  list: z.optional(list),
}

/** How to write keys that accept several forms. */
const REMEDIES = dictionary<string>({
  memory: 'write MiB as a number, or a size like 4GiB',
  swap: 'write MiB as a number, or a size like 512MiB, or 0 for none',
  balloon: 'write MiB as a number, a size like 1GiB, or off',
  diskSize: 'write GiB as a number, or a size like 40GiB',
})

/**
 * Reads the file of `-f`, or stdin for `-`: one or more guests in YAML or JSON, as a list or as several documents. For unknown
 * keys and invalid values, the `usage` failure contains the position and the remedy.
 * @param schema a strict object, made of `specField`
 */
export function readGuestSpecs<T>(
  file: string,
  schema: z.ZodMiniType<T>,
  runtime: Runtime,
): ResultAsync<LocatedValues<T>, Failure> {
  return safeTry(async function* () {
    const read = file === '-' ? readStdin(runtime) : readTextFile(path.resolve(runtime.cwd, file))
    const content = yield* read.mapErr((failed) => withDetails(failed, {field: '--file', value: file}))

    // Loaded late, because only commands with a file need the parser.
    const {parseEach} = await import('../../config/format/parse-checked.js')
    return parseEach(content, file === '-' ? 'stdin' : file, {
      schema,
      exactNumbers: true,
      knownKeys: (place) => keysAt(schema, place),
      remedyAt: (place) => REMEDIES[String(place.at(-1))],
    }).mapErr((problems) => problemsFailure('usage', 'description of the guest', problems, 'correct them'))
  })
}
