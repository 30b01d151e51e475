import {err, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../../../domain/failure.js'
import {LIMITS} from '../../../domain/limits.js'
import {killedText} from '../../../domain/shell/signals.js'
import {lastErrorLines} from '../../../domain/text/lines.js'
import {redact} from '../../../domain/text/redact.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {startTimeout} from '../../../domain/time/time-limit.js'
import {jsonOf} from '../../../domain/unknown-value.js'
import {ProgramTimeout} from './ending.js'
import type {Ended, Programs, Running} from './program.js'

/**
 * A user-supplied program that handles an action for a service or a notification channel. The protocol is in
 * docs/reference/plugin-protocol.md.
 */
export interface Plugin {
  readonly name: string
  /** Options from the config file, which are passed to the plugin unchanged. May contain secrets. */
  readonly options: Readonly<Record<string, unknown>>
  readonly timeoutMs: number
  /** Returns the path of the plugin's executable. Fails if it is missing, or if another user could have changed it. */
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
  /** The folder that the plugin writes backup files to, or restores them from. */
  readonly directory?: string
  readonly message?: object
}

const SECRET_NAME = /(?:password|passphrase|secret|token|key)s?$/i

/** Returns the values of plugin options whose names suggest a secret, so that they can be redacted from messages. */
export function secretsOf(value: unknown, isSecret = false): string[] {
  if (typeof value === 'string' || typeof value === 'number') return isSecret ? [String(value)] : []
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, inner]) => secretsOf(inner, isSecret || SECRET_NAME.test(name)))
}

/**
 * Stops Python from writing bytecode files next to a plugin's libraries. They would count as a change to the plugin,
 * and the user would have to run `config trust` again.
 */
const NO_CACHE = {PYTHONDONTWRITEBYTECODE: '1'}
const MAX_MESSAGE_LENGTH = 500
/** After a plugin has exited, how long to wait for its child processes to finish transferring data. */
const LINGER_MS = 2000

const optionsSchema = z.optional(z.record(z.string(), z.unknown()))
/** Name prefixes of the temporary guests that the autopilot creates for restores and restore tests. */
export const TEMPORARY_GUEST = {restore: 'homelab-restore-', test: 'homelab-test-'} as const
export const guestList = z.array(
  z.object({name: z.string().check(z.minLength(1)), host: z.optional(z.string()), options: optionsSchema}),
)

const commonAnswer = {
  services: z.optional(z.array(z.object({name: z.string(), options: optionsSchema}))),
  guests: z.optional(guestList),
  warnings: z.optional(z.array(z.string())),
  updates: z.optional(
    z.array(z.object({name: z.string(), installed: z.optional(z.string()), available: z.optional(z.string())})),
  ),
}
export type PluginAnswer = AnswerWith<typeof commonAnswer>
export type AnswerWith<Keys extends z.core.$ZodShape> = z.infer<z.ZodMiniObject<Keys, z.core.$strict>>

interface PluginCall<Keys extends z.core.$ZodShape> {
  readonly request: {readonly action: string}
  /** The keys that the plugin's JSON response may have, besides `error`. */
  readonly keys: Keys
  /**
   * Returns the number of bytes transferred so far. If this callback is given, the plugin times out only when the
   * number stops growing.
   */
  readonly movedBytes?: () => number
}

/**
 * Runs a plugin for a service or a notification channel. Fails with `config-invalid` if the plugin is missing or unsafe
 * to run, and with `task-failed` if the plugin fails.
 */
export function runPlugin(
  plugin: Plugin,
  request: PluginRequest,
  programs: Programs,
): Promise<Result<PluginAnswer, Failure>> {
  return callPlugin(plugin, {request, keys: commonAnswer}, programs)
}

/**
 * Runs a plugin until it exits, and then kills all processes that it has started. Fails with `config-invalid` if the plugin must
 * not be run, and with `task-failed` for every fault of the plugin.
 */
export async function callPlugin<Keys extends z.core.$ZodShape>(
  {find, name, options, timeoutMs}: Plugin,
  {keys, movedBytes, request}: PluginCall<Keys>,
  programs: Programs,
): Promise<Result<AnswerWith<Keys>, Failure>> {
  const file = find()
  if (file.isErr()) return err(file.error)

  const parts: Buffer[] = []
  let bytes = 0
  let problem: string | undefined
  const result = await programs.within(movedBytes === undefined ? timeoutMs : Infinity, async (limited) => {
    const running = await limited.start({command: file.value, args: [], env: NO_CACHE})
    const {ended, process: child, stop} = running
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', ({length}: Buffer | string) => {
        bytes += length
        if (bytes <= LIMITS.pluginOutputBytes) return

        problem = 'the program printed more than 1 MiB'
        stream.destroy()
        stop()
      })
    }

    child.stdout.on('data', (part: Buffer) => parts.push(part))
    child.stdin.end(`${JSON.stringify({...request, options})}\n`)
    if (movedBytes === undefined) child.once('exit', stop)
    else problem = (await superviseTransfer(running, timeoutMs, movedBytes)) ?? problem
    return ended
  })
  if (result.hasTimedOut === true) problem ??= `the program did not end within ${formatDuration(timeoutMs / 1000)}`

  const clean = (text: string): string => redact(text, secretsOf(options))
  const answer =
    problem === undefined
      ? answerOf({...result, stderr: clean(result.stderr)}, clean(Buffer.concat(parts).toString()), keys)
      : err(problem)
  return answer.mapErr((text) => failure('task-failed', `plugin ${name}: ${text.slice(0, MAX_MESSAGE_LENGTH)}`))
}

/**
 * Waits for a plugin to finish a data transfer. Returns an error message if the plugin stalled, or exited while a child
 * process was still running. The transfer may then be incomplete.
 */
async function superviseTransfer(
  {ended, process: child, stop}: Running,
  timeoutMs: number,
  movedBytes: () => number,
): Promise<string | undefined> {
  const stall = new ProgramTimeout(child, timeoutMs, movedBytes)
  let hasLeftWork = false
  let stopWaiting: (() => void) | undefined
  child.once('exit', (code) => {
    stall.clear()
    if (code !== 0) return stop()

    // A plugin may exit while one of its child processes is still writing data. Wait briefly for that process, and fail
    // if it keeps running.
    stopWaiting = startTimeout(LINGER_MS, () => {
      hasLeftWork = true
      stop()
    })
  })
  await ended
  stopWaiting?.()
  stop()
  if (stall.hasExpired) return `the program transferred no data for ${formatDuration(timeoutMs / 1000)}`
  return hasLeftWork ? 'the program exited while one of its child processes was still running' : undefined
}

function answerOf<Keys extends z.core.$ZodShape>(
  {code, killedBy, notFound, stderr}: Ended,
  text: string,
  keys: Keys,
): Result<AnswerWith<Keys>, string> {
  if (notFound) return err('the program cannot be started: the interpreter in its #! line is not installed')
  if (code !== 0) {
    const last = lastErrorLines(stderr)
    if (killedBy !== undefined) return err(`the program ${killedText(killedBy)}${last === '' ? '' : `: ${last}`}`)
    if (last !== '') return err(last)
    return err(code === undefined ? 'the program was stopped' : `the program failed with exit code ${code}`)
  }

  const document = jsonOf(text)
  if (document === undefined) {
    return err(
      text.trim() === ''
        ? 'the program printed nothing, but must print JSON (at least {})'
        : 'the output is not a single JSON document',
    )
  }

  const reported = z.object({error: z.string()}).safeParse(document)
  if (reported.success) return err(reported.data.error)

  const parsed = z.strictObject(keys).safeParse(document)
  if (parsed.success) return ok(parsed.data)

  const [issue] = parsed.error.issues
  const field = issue?.code === 'unrecognized_keys' ? issue.keys[0] : issue?.path.join('.')
  const known = ['error', ...Object.keys(keys)].join(', ')
  const fieldHint = field ? `: check "${field}"` : ''
  return err(`the program printed an invalid response${fieldHint} (valid keys: ${known})`)
}
