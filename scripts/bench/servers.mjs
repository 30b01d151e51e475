/** Servers on loopback that count what the benchmarks measure. */

import 'reflect-metadata'
import {webcrypto, X509Certificate} from 'node:crypto'
import {once} from 'node:events'
import http from 'node:http'
import https from 'node:https'
import {buffer} from 'node:stream/consumers'
import * as x509 from '@peculiar/x509'

/** Returns a self-signed certificate for 127.0.0.1, with its key and fingerprint. */
export async function certificate() {
  const keys = await webcrypto.subtle.generateKey({name: 'ECDSA', namedCurve: 'P-256'}, true, ['sign', 'verify'])
  x509.cryptoProvider.set(webcrypto)
  const made = await x509.X509CertificateGenerator.createSelfSigned({
    extensions: [new x509.SubjectAlternativeNameExtension([{type: 'ip', value: '127.0.0.1'}])],
    keys,
    name: 'CN=bench',
    notAfter: new Date(Date.now() + 86_400_000),
    notBefore: new Date(Date.now() - 86_400_000),
    serialNumber: '01',
    signingAlgorithm: {hash: 'SHA-256', name: 'ECDSA'},
  })
  const cert = made.toString('pem')
  const pkcs8 = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)).toString('base64')
  return {
    cert,
    fingerprint: new X509Certificate(cert).fingerprint256,
    key: `-----BEGIN PRIVATE KEY-----\n${pkcs8}\n-----END PRIVATE KEY-----\n`,
  }
}

export async function serve({cert, key}, handler) {
  const server = https.createServer({cert, key}, handler)
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {server, url: `https://127.0.0.1:${server.address().port}`}
}

/** Returns a handler that forwards requests to `target`, and appends their methods and paths to `requests`. */
export function recordingProxy(target, requests) {
  return (request, response) => {
    requests.push(`${request.method} ${request.url.replace('/api2/json', '').replace(/\?.*/, '')}`)
    const onward = https.request(target + request.url, {
      agent: false,
      headers: request.headers,
      method: request.method,
      rejectUnauthorized: false,
    })
    onward.on('response', (answer) => {
      response.writeHead(answer.statusCode, answer.statusMessage, answer.headers)
      answer.pipe(response)
    })
    onward.on('error', () => response.destroy())
    request.pipe(onward)
  }
}

export async function serveHttp(handler) {
  const server = http.createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {server, url: `http://127.0.0.1:${server.address().port}`}
}

/** Starts a REST backend for restic, which keeps its files in memory and counts their bytes. */
export async function restServer() {
  const files = new Map()
  const traffic = {uploaded: 0, downloaded: 0}
  const {server, url} = await serveHttp(async (request, response) => {
    const [name] = request.url.split('?')
    const body = await buffer(request).catch(() => undefined)
    if (body === undefined) return

    traffic.uploaded += body.length
    if (request.method === 'DELETE') files.delete(name)
    if (request.method === 'POST' && !name.endsWith('/')) files.set(name, body)
    if (request.method === 'DELETE' || request.method === 'POST') return response.end()

    if (name.endsWith('/')) {
      const inside = [...files].filter(([file]) => file.startsWith(name))
      const listing = inside.map(([file, {length}]) => ({name: file.slice(name.length), size: length}))
      return response.writeHead(200, {'Content-Type': 'application/vnd.x.restic.rest.v2'}).end(JSON.stringify(listing))
    }

    if (!files.has(name)) return response.writeHead(404).end()

    const [range, first = 0, last] = /bytes=(\d+)-(\d*)/.exec(request.headers.range ?? '') ?? []
    const data = files.get(name).subarray(Number(first), last ? Number(last) + 1 : undefined)
    if (request.method === 'GET') traffic.downloaded += data.length

    response.writeHead(range === undefined ? 200 : 206, {'Content-Length': data.length}).end(data)
  })
  return {files, server, traffic, url}
}
