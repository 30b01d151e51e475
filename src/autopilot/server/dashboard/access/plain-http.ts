import type {Socket} from 'node:net'
import type {Hono} from 'hono'

const MAX_HEAD_BYTES = 16 * 1024
/** A larger body is not waited for, so its report has no message. */
const MAX_BODY_BYTES = 1024 * 1024
const CONTENT_LENGTH = /\r\nContent-Length: *(\d+) *\r\n/i
const REQUEST_LINE = /^(GET|HEAD|POST) (\/[!-~]*) HTTP\/1\.[01]\r\n/
const PUSH_PATH = /^\/push\/[\w-]+(?:\/\w+)?(?:\?|$)/
const HOST = /\r\nHost: *([\w.:[\]-]+) *\r\n/i
/**
 * Matches the headers of API clients and reverse proxies, which get an error instead of a redirect to HTTPS. A redirect
 * would hide that the client sent its token unencrypted, and would send a proxy into a loop.
 */
const NO_REDIRECT = /\r\n(?:Authorization|Forwarded|X-Forwarded-\w+):/i
const USE_TLS = 'this port uses TLS: use https://, or start the autopilot with --no-tls behind a reverse proxy\n'

/**
 * Answers a plain HTTP request on the HTTPS port. Browsers are redirected to HTTPS. Health pings from cron jobs are
 * accepted, because those jobs may not trust a self-signed certificate.
 * Parses the request by hand, because Bun's HTTP server cannot take over an open socket.
 * @param first the bytes that were already read
 */
export function answerPlainHttp(socket: Socket, first: Buffer, app: Pick<Hono, 'request'>): void {
  let received = ''
  const onData = (bytes: Buffer): void => {
    received += bytes.toString('latin1')
    const end = received.indexOf('\r\n\r\n')
    if (end === -1 && received.length < MAX_HEAD_BYTES) return

    const head = received.slice(0, end + 2)
    const [, , target = ''] = REQUEST_LINE.exec(head) ?? []
    const length = PUSH_PATH.test(target) ? Number(CONTENT_LENGTH.exec(head)?.[1] ?? 0) : 0
    const bodyEnd = end + 4 + (length > MAX_BODY_BYTES ? 0 : length)
    if (end !== -1 && received.length < bodyEnd) return

    socket.off('data', onData).resume()
    responseTo(head, Buffer.from(received.slice(end + 4, bodyEnd), 'latin1'), app).then(
      (response) => socket.end(response),
      () => socket.destroy(),
    )
  }

  socket.on('data', onData)
  onData(first)
}

async function responseTo(head: string, body: Buffer<ArrayBuffer>, app: Pick<Hono, 'request'>): Promise<string> {
  const [, method, target = ''] = REQUEST_LINE.exec(head) ?? []
  if (PUSH_PATH.test(target)) {
    const response = await app.request(target, {method: 'POST', body})
    return message(`${response.status} ${response.ok ? 'OK' : 'Error'}`, await response.text())
  }

  const host = HOST.exec(head)?.[1]
  if (method !== 'GET' || host === undefined || NO_REDIRECT.test(head)) return message('400 Bad Request', USE_TLS)
  return message('307 Temporary Redirect', USE_TLS, [`Location: https://${host}${target}`])
}

function message(status: string, text: string, headers: readonly string[] = []): string {
  const common = ['Connection: close', 'Content-Type: text/plain', `Content-Length: ${Buffer.byteLength(text)}`]
  return [`HTTP/1.1 ${status}`, ...common, ...headers, '', text].join('\r\n')
}
