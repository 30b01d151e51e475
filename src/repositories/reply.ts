import {err, ok, ResultAsync, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {failure, type Failure} from '../domain/failure.js'
import type {GuestType} from '../domain/guest.js'
import {isRecord} from '../domain/unknown-value.js'
import {RequestError} from '../proxmox/request-error.js'
import {logWrite, workLog} from './work-log.js'

/**
 * Parses a number in a response (docs/proxmox/api.md, "Values in answers"). Like the other parsers here, returns
 * undefined if the value is missing or invalid.
 */
export function asNumber(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  if (typeof value !== 'string' || value.trim() === '') return undefined

  const number = Number(value)
  return Number.isNaN(number) ? undefined : number
}

/** Rounds averages, which have fractions of bytes. */
export function asRounded(value: unknown): number | undefined {
  const number = asNumber(value)
  return number === undefined ? undefined : Math.round(number)
}

export function asText(value: unknown): string | undefined {
  if (typeof value === 'string') return value === '' ? undefined : value
  return typeof value === 'number' ? String(value) : undefined
}

/** Converts an option that is returned as an object back into a property string. */
export function asPropertyString(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return asText(value)
  return Object.entries(value)
    .map(([key, part]) => `${key}=${String(part)}`)
    .join(',')
}

export function asFlag(value: unknown): boolean {
  return value === 1 || value === '1' || value === true
}

export function asGuestType(value: unknown): GuestType | undefined {
  if (value === 'openvz') return 'lxc'
  return value === 'qemu' || value === 'lxc' ? value : undefined
}

/** Accepts any object. Its fields are validated when they are read. */
export const record = z.custom<Record<string, unknown>>(isRecord, 'expected an object')
export const records = z.array(record)
/** Rejects shell syntax, except for the `>` in the ID of a task that reassigns a disk: `110-scsi1>109-scsi2`. */
const upidText = z.string().check(z.regex(/^UPID:[\w.-]+:(?:[^\s'"`\\$;&|<>]|>(?=\d+-[a-z]+\d*:))*$/))
export type Fields = z.infer<typeof record>

/**
 * Sends one request and parses its response.
 * @param what action for the failure's message: `start VM 101`
 */
export function requestAndParse<S extends z.ZodMiniType>(
  what: string,
  send: () => Promise<unknown>,
  schema: S,
): ResultAsync<z.output<S>, Failure> {
  return new ResultAsync(
    send().then(
      (data): Result<z.output<S>, Failure> => {
        const parsed = schema.safeParse(data)
        return parsed.success ? ok(parsed.data) : err(unreadable(what, parsed.error))
      },
      async (error: unknown) => err(await requestFailure(error, what)),
    ),
  )
}

/** Sends a request that returns a list of objects. */
export function requestRows(what: string, send: () => Promise<unknown>): ResultAsync<Fields[], Failure> {
  return requestAndParse(what, send, records)
}

/** Sends a request that returns one object. */
export function requestRecord(what: string, send: () => Promise<unknown>): ResultAsync<Fields, Failure> {
  return requestAndParse(what, send, record)
}

/** Sends a request that starts a task, and returns the UPID. */
export function requestTask(what: string, send: () => Promise<unknown>): ResultAsync<string, Failure> {
  return requestAndParse(what, send, upidText)
}

/** Sends a request whose response has no useful data. */
export function requestChange(what: string, send: () => Promise<unknown>): ResultAsync<void, Failure> {
  return requestAndParse(what, send, z.unknown()).map((data) => logWrite(what, data))
}

/** Sends a write that the server may carry out at once, or in a task. Returns the UPID in the second case. */
export function requestChangeOrTask(
  what: string,
  send: () => Promise<unknown>,
): ResultAsync<string | undefined, Failure> {
  return requestAndParse(what, send, z.nullish(upidText))
    .andTee((upid) => logWrite(what, upid))
    .map((upid) => upid ?? undefined)
}

/** Converts a request error to a failure. The error rules are loaded lazily, because most commands never need them. */
export async function requestFailure(error: unknown, what: string): Promise<Failure> {
  const {failureFromRequest} = await import('./failure-from-request.js')
  const failed = failureFromRequest(error, {what})
  const isRead = error instanceof RequestError && error.method === 'get'
  if (isRead && failed.kind !== 'interrupted') workLog()?.failedReads.push(failed)
  if (failed.kind !== 'invalid-parameter') return failed

  const {typoHint} = await import('./typo-hint.js')
  const suggestion = typoHint(error)
  return suggestion === '' ? failed : {...failed, hint: suggestion.trim(), details: {...failed.details, reason: 'typo'}}
}

function unreadable(what: string, error: z.core.$ZodError): Failure {
  const first = error.issues[0]
  const where = first === undefined ? '' : ` at ${['data', ...first.path].join('.')}: ${first.message}`
  return failure('protocol-error', `${what}: the server's response has an unexpected format${where}`, {
    hint: 'Is this the address of a Proxmox VE server? Add --debug to see the requests',
  })
}
