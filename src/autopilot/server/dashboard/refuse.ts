import type {Context} from 'hono'
import type {ContentfulStatusCode} from 'hono/utils/http-status'
import {failureExitCode, failureDocument, type Failure} from '../../../domain/failure.js'
import {joinProse} from '../../../domain/text/advice.js'
import {jsonOutput} from '../../../domain/text/suggestions.js'
import {withWholeSeconds} from '../../../domain/time/output.js'

/** Maps the CLI exit code of a failure to an HTTP status. Exit codes that are not listed map to 500. */
const STATUS: Readonly<Record<number, ContentfulStatusCode>> = {2: 400, 4: 403, 5: 404, 6: 409, 8: 400}

export function statusOf(failed: Failure): ContentfulStatusCode {
  return failed.kind === 'authentication' ? 401 : (STATUS[failureExitCode(failed)] ?? 500)
}

/** True if a request expects an HTML page rather than JSON or metrics. */
export function isPage(c: Context): boolean {
  return !c.req.path.startsWith('/api/') && c.req.path !== '/metrics'
}

/** Responds with a failure: as JSON in the format of `--json` for API requests, and as plain text otherwise. */
export function refuse(c: Context, failed: Failure): Response {
  const {hint, message} = failed
  const status = statusOf(failed)
  if (c.req.path.startsWith('/api/')) return c.json(withWholeSeconds(jsonOutput(failureDocument(failed))), status)
  return c.text(String(joinProse([message, hint], '\n')), status)
}
