import {createHash} from 'node:crypto'
import aws4 from 'aws4'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {ResticLogin} from '../login.js'
import {send, type ProbeReply, type Request} from './http.js'

const DEFAULT_REGION = 'us-east-1'

export interface Bucket {
  /**
   * Sends a signed S3 request for one object in the bucket.
   * @param key the object's path, relative to the repository
   */
  object(method: Request['method'], key: string, body?: string): ResultAsync<ProbeReply, Failure>
  policy(): ResultAsync<ProbeReply, Failure>
}

/**
 * Connects to the S3 bucket of a restic repository. Fails with `not-supported` if the credentials have no access key.
 * @param address `https://host/bucket/prefix` or `host/bucket/prefix`
 */
export function openBucket(address: string, login: ResticLogin): ResultAsync<Bucket, Failure> {
  return safeTry(async function* () {
    const text = /^https?:/.test(address) ? address : `https://${address.replace(/^\/\//, '')}`
    if (!URL.canParse(text) || !login['AWS_ACCESS_KEY_ID'] || !login['AWS_SECRET_ACCESS_KEY']) {
      return fail(
        'not-supported',
        'the immutability test needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment_file',
      )
    }

    const {origin, pathname} = new URL(text)
    const [bucket, ...prefix] = pathname.split('/').filter(Boolean)
    let region = login['AWS_DEFAULT_REGION'] ?? DEFAULT_REGION
    const request = (method: Request['method'], path: string, body = ''): ResultAsync<ProbeReply, Failure> => {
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

/** Returns the headers of AWS Signature Version 4. */
export function signedHeaders(
  {body, method, url}: Omit<Request, 'headers'>,
  {
    AWS_ACCESS_KEY_ID: accessKeyId = '',
    AWS_SECRET_ACCESS_KEY: secretAccessKey = '',
    AWS_SESSION_TOKEN: sessionToken = '',
  }: ResticLogin,
  region: string,
  now: Date,
): Record<string, string> {
  const headers = {
    'x-amz-date': now.toISOString().replaceAll(/[-:]|\.\d+/g, ''),
    ...(body !== '' && {
      // A bucket with Object Lock rejects uploads without a checksum.
      'content-md5': createHash('md5').update(body).digest('base64'),
      // aws4 would declare the body as a form.
      'content-type': 'application/octet-stream',
    }),
  }
  const request = {service: 's3', region, method, host: url.host, path: url.pathname + url.search, headers, body}
  return aws4.sign(request, {accessKeyId, secretAccessKey, sessionToken}).headers as Record<string, string>
}

/** Escapes the characters that a URL allows but the AWS signature requires to be escaped. */
function encoded(path: string): string {
  return path.replaceAll(/[^\w%./~-]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`)
}
