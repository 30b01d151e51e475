import {createHash, createHmac} from 'node:crypto'
import {ok, safeTry} from 'neverthrow'
import {fail} from '../../../../domain/failure.js'
import type {Async} from '../../../catalog/payload.js'
import type {Login} from '../login.js'
import {send, type Reply, type Request} from './http.js'

const DEFAULT_REGION = 'us-east-1'

export interface Bucket {
  /**
   * Sends a signed S3 request for one object in the bucket.
   * @param key the object's path, relative to the repository
   */
  object(method: Request['method'], key: string, body?: string): Async<Reply>
  policy(): Async<Reply>
}

/**
 * Connects to the S3 bucket of a restic repository. Fails with `not-supported` if the credentials have no access key.
 * @param address `https://host/bucket/prefix` or `host/bucket/prefix`
 */
export function openBucket(address: string, login: Login): Async<Bucket> {
  return safeTry(async function* () {
    const text = /^https?:/.test(address) ? address : `https://${address.replace(/^\/\//, '')}`
    if (!URL.canParse(text) || !login['AWS_ACCESS_KEY_ID'] || !login['AWS_SECRET_ACCESS_KEY'])
      return fail(
        'not-supported',
        'the immutability test needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment_file',
      )
    const {origin, pathname} = new URL(text)
    const [bucket, ...prefix] = pathname.split('/').filter(Boolean)
    let region = login['AWS_DEFAULT_REGION'] ?? DEFAULT_REGION
    const request = (method: Request['method'], path: string, body = ''): Async<Reply> => {
      const url = new URL(`${origin}/${bucket}${path}`)
      return send({method, url, body, headers: signedHeaders({method, url, body}, login, region, new Date())}, login)
    }

    if (login['AWS_DEFAULT_REGION'] === undefined) {
      const {body} = yield* request('GET', '?location=')
      region = /<(?:LocationConstraint|Region)[^>]*>([\w-]+)</.exec(body)?.[1] ?? region
    }

    return ok<Bucket>({
      object: (method, key, body) => request(method, `/${[...prefix, key].map(encoded).join('/')}`, body),
      policy: () => request('GET', '?policy='),
    })
  })
}

/** Returns the headers of AWS Signature Version 4. The path and the query of the URL must be in canonical form. */
export function signedHeaders(
  {body, method, url}: Omit<Request, 'headers'>,
  {AWS_ACCESS_KEY_ID: keyId, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token}: Login,
  region: string,
  now: Date,
): Record<string, string> {
  const time = now.toISOString().replaceAll(/[-:]|\.\d+/g, '')
  // Keep these headers sorted by name, as the AWS signature requires. `content-md5` is needed because a bucket with
  // Object Lock rejects uploads without a checksum.
  const headers = {
    ...(body !== '' && {'content-md5': createHash('md5').update(body).digest('base64')}),
    host: url.host,
    'x-amz-content-sha256': sha256(body),
    'x-amz-date': time,
    ...(token !== undefined && {'x-amz-security-token': token}),
  }
  const names = Object.keys(headers).join(';')
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}`)
  const canonical = [method, url.pathname, url.search.slice(1), ...lines, '', names, sha256(body)].join('\n')
  const scope = [time.slice(0, 8), region, 's3', 'aws4_request']
  const signed = ['AWS4-HMAC-SHA256', time, scope.join('/'), sha256(canonical)].join('\n')
  let key: Buffer = Buffer.from(`AWS4${secret}`)
  for (const part of [...scope, signed]) key = createHmac('sha256', key).update(part).digest()
  const credential = `Credential=${keyId}/${scope.join('/')}`
  const authorization = `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=${names}, Signature=${key.toString('hex')}`
  return {...headers, authorization}
}

/** Escapes the characters that a URL allows but the AWS signature requires to be escaped. */
function encoded(path: string): string {
  return path.replaceAll(/[^\w%./~-]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`)
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('hex')
}
