import {err, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {redact} from '../../domain/text/redact.js'
import {formatDuration} from '../../domain/time/duration.js'
import type {Ended, Programs} from './program.js'

/** A program of the user that does something for a service or a channel. The protocol is in docs/guides/plugins.md. */
export interface Plugin {
  readonly name: string
  /** Options from the autopilot file, which are passed to the plugin unchanged. May contain secrets. */
  readonly options: Readonly<Record<string, unknown>>
  readonly timeoutMs: number
  /** Returns the path of the program. Fails if another user could have changed it. */
  find(): Result<string, Failure>
}

/** The request that a plugin reads from stdin, together with its options. */
export interface PluginRequest {
  readonly action:
    | 'backup'
    | 'check'
    | 'notify'
    | 'restore'
    | 'rollback'
    | 'services'
    | 'start'
    | 'stop'
    | 'update'
    | 'updates'
  readonly service?: {readonly name: string}
  /** Folder for the files of a backup. */
  readonly directory?: string
  readonly message?: object
}

const SECRET_NAME = /(?:password|passphrase|secret|token|key)s?$/i

/** Returns the values of options whose names suggest a secret. They are removed from messages. */
export function secretsOf(value: unknown, isSecret = false): string[] {
  if (typeof value === 'string' || typeof value === 'number') return isSecret ? [String(value)] : []
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, inner]) => secretsOf(inner, isSecret || SECRET_NAME.test(name)))
}

/** Python would write compiled files beside the libraries of a plugin, and `config trust` covers every file there. */
const NO_CACHE = {PYTHONDONTWRITEBYTECODE: '1'}
const MOST_BYTES = 2 ** 20
const MOST_TEXT = 500

const answerSchema = z.strictObject({
  error: z.optional(z.string()),
  services: z.optional(z.array(z.object({name: z.string(), options: z.optional(z.record(z.string(), z.unknown()))}))),
  warnings: z.optional(z.array(z.string())),
  updates: z.optional(
    z.array(z.object({name: z.string(), installed: z.optional(z.string()), available: z.optional(z.string())})),
  ),
})
export type PluginAnswer = z.infer<typeof answerSchema>

/** Runs a plugin until it ends. Afterwards, all processes that it has started are killed. */
export async function runPlugin(
  {find, name, options, timeoutMs}: Plugin,
  request: PluginRequest,
  programs: Programs,
): Promise<Result<PluginAnswer, Failure>> {
  const file = find()
  if (file.isErr()) return err(file.error)
  const parts: Buffer[] = []
  let bytes = 0
  const result = await programs.within(timeoutMs, (limited) => {
    const {ended, process: child, stop} = limited.start({command: file.value, args: [], env: NO_CACHE})
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', ({length}: Buffer | string) => {
        bytes += length
        if (bytes <= MOST_BYTES) return
        stream.destroy()
        stop()
      })
    }

    child.stdout.on('data', (part: Buffer) => parts.push(part))
    child.once('exit', stop)
    child.stdin.end(`${JSON.stringify({...request, options})}\n`)
    return ended
  })
  const clean = (text: string): string => redact(text, secretsOf(options))
  const answer =
    bytes > MOST_BYTES
      ? err('printed more than 1 MiB')
      : result.isLate === true
        ? err(`did not end within ${formatDuration(timeoutMs / 1000)}`)
        : answerOf({...result, stderr: clean(result.stderr)}, clean(Buffer.concat(parts).toString()))
  return answer.mapErr((text) => failure('task-failed', `plugin ${name}: ${text.slice(0, MOST_TEXT)}`))
}

function answerOf({code, notFound, stderr}: Ended, text: string): Result<PluginAnswer, string> {
  if (notFound) return err('cannot be started: the program in its first line is not installed')
  if (code !== 0) {
    const last = trimmedLines(stderr).slice(-3).join('; ')
    return err(last === '' ? (code === undefined ? 'was stopped' : `failed with exit code ${code}`) : last)
  }

  let document: unknown
  try {
    document = JSON.parse(text)
  } catch {
    return err(text.trim() === '' ? 'printed nothing instead of JSON, e.g. {}' : 'did not print one JSON document')
  }

  const {data, error} = answerSchema.safeParse(document)
  if (data === undefined) {
    const [issue] = error?.issues ?? []
    const place = issue?.code === 'unrecognized_keys' ? issue.keys[0] : issue?.path.join('.')
    return err(
      `printed JSON that does not fit${place ? `: ${place}` : ''}; known are error, services, warnings and updates`,
    )
  }

  return data.error === undefined ? ok(data) : err(data.error)
}
