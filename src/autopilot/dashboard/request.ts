import type {Context, MiddlewareHandler} from 'hono'
import {bodyLimit} from 'hono/body-limit'

import type {Range} from './data/facts.js'

const MAX_BYTES = 64 * 1024

/**
 * Reads the complete request before any route sees it. A request that cannot be read, such as an aborted upload, is the client's
 * error: it gets status 400 (413 if it is too large) and is not logged, so that nobody can fill the log without a token.
 */
export function receive(): MiddlewareHandler {
  const limit = bodyLimit({maxSize: MAX_BYTES, onError: (c) => c.text('the request is too large', 413)})
  return async (c, next) => {
    try {
      const tooLarge = await limit(c, async () => {})
      if (tooLarge) return tooLarge
      // Hono caches the body, so later reads cannot fail.
      await c.req.arrayBuffer()
    } catch {
      return c.text('the request is malformed or incomplete', 400)
    }

    return next()
  }
}

/** Returns the text fields of a submitted form. A body that is not a valid form has none. */
export async function formOf(c: Context): Promise<Readonly<Record<string, string>>> {
  const fields = Object.entries(await c.req.parseBody().catch(() => ({})))
  return Object.fromEntries(fields.filter((field): field is [string, string] => typeof field[1] === 'string'))
}

/** Returns the time range that a request selects for the health charts. */
export function rangeOf(c: Context): Range {
  return c.req.query('range') === '90d' ? '90d' : '48h'
}
