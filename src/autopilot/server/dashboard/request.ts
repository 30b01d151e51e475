import type {Context, MiddlewareHandler} from 'hono'
import {bodyLimit} from 'hono/body-limit'
import {LIMITS} from '../../../domain/limits.js'
import type {Range} from './data/facts.js'

/** The file browser submits the paths of up to 1,000 files to this page. */
const RESTORE = /^\/services\/[^/]+\/do\/restore$/

const KEPT_BYTES = 4096

const limitOf = (maxSize: number): MiddlewareHandler =>
  bodyLimit({maxSize, onError: (c) => c.text(`the request body is larger than ${maxSize / 1024} KiB`, 413)})

/**
 * Reads the complete request body before any route runs. An unreadable body, such as an aborted upload, gets status
 * 400, and an oversized body gets 413. Neither is logged, so that unauthenticated clients cannot fill the log.
 */
export function receive(): MiddlewareHandler {
  return async (c, next) => {
    const limit = limitOf(RESTORE.test(c.req.path) ? LIMITS.dashboardRestoreBytes : LIMITS.dashboardRequestBytes)
    try {
      const tooLarge = await limit(c, async () => {})
      if (tooLarge) return tooLarge

      // Hono caches the request body, so reading the body again in a route cannot fail.
      await c.req.arrayBuffer()
    } catch {
      return c.text('the request is malformed or incomplete', 400)
    }

    return next()
  }
}

/** Reads a body of any size, and keeps only its end. A client that is cut off while it sends would report a failure. */
export async function endOfBody(c: Context): Promise<string> {
  let end = Buffer.alloc(0)
  const write = (chunk: Uint8Array): void => {
    end = Buffer.concat([end, chunk.subarray(-KEPT_BYTES)]).subarray(-KEPT_BYTES)
  }

  await c.req.raw.body?.pipeTo(new WritableStream({write})).catch(() => {})
  return end.toString()
}

/** Returns the text fields of a submitted form, or no fields if the body is not a valid form. */
export async function formOf(c: Context): Promise<Readonly<Record<string, string>>> {
  const fields = Object.entries(await c.req.parseBody().catch(() => ({})))
  return Object.fromEntries(fields.filter((field): field is [string, string] => typeof field[1] === 'string'))
}

/** True if an open page asks for itself again. That must start no program, or a wall tablet would keep disks awake. */
export function isRefresh(c: Context): boolean {
  return c.req.header('X-Refresh') !== undefined
}

/** Returns the time range that a request selects for the health charts. */
export function rangeOf(c: Context): Range {
  return c.req.query('range') === '90d' ? '90d' : '48h'
}
