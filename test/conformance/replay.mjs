/** Sends the requests of a single-node recording to a simulator. README.md describes the format of a recording. */

import http from 'node:http'
import https from 'node:https'
import {text} from 'node:stream/consumers'
import {setTimeout as sleep} from 'node:timers/promises'
import {compare} from './compare.mjs'

const FORM_TYPE = 'application/x-www-form-urlencoded'
const TIMEOUT_SECONDS = 60
const POLL_MS = 200

class MissingVariable extends Error {}

/** Sends one request on a new connection. Returns `{status, reason, type, json or text}`, or `{status: 0, error}`. */
async function send(url, {method, path, headers, body, scheme = 'https'}) {
  const {hostname, port} = new URL(url)
  const length = body === undefined ? {} : {'Content-Length': Buffer.byteLength(body)}
  // The server is the simulator that this run has started on loopback, with a self-signed certificate.
  const options = {
    hostname,
    port,
    method,
    path,
    headers: {...headers, ...length},
    agent: false,
    rejectUnauthorized: false,
  }
  try {
    const response = await new Promise((resolve, reject) => {
      const request = (scheme === 'https' ? https : http).request(options, resolve)
      request.setTimeout(TIMEOUT_SECONDS * 1000, () => request.destroy(new Error('timeout')))
      request.on('error', reject).end(body)
    })
    return {
      status: response.statusCode,
      reason: Buffer.from(response.statusMessage, 'latin1').toString('utf8'),
      type: response.headers['content-type'],
      ...parseBody(await text(response)),
    }
  } catch (error) {
    return {status: 0, error: error.code ?? error.message}
  }
}

function parseBody(body) {
  try {
    return {json: JSON.parse(body)}
  } catch {
    return {text: body}
  }
}

/** Returns the values at a JSON pointer. `*` matches every item, and `[key=value]` matches the items with that value. */
function lookup(document, pointer) {
  let nodes = [document]
  for (const segment of pointer.split('/').slice(1)) {
    const [, key, value] = /^\[(.+?)=(.*)\]$/.exec(segment) ?? []
    nodes = nodes.flatMap((node) => {
      if (node === null || typeof node !== 'object') return []
      if (key !== undefined) return Object.values(node).filter((item) => String(item?.[key]) === value)
      if (segment === '*') return Object.values(node)
      return segment in node ? [node[segment]] : []
    })
  }

  return nodes
}

/** Replaces the `${variable}` placeholders in all strings of a JSON value. */
function substitute(value, variables, {isPath = false} = {}) {
  if (Array.isArray(value)) return value.map((item) => substitute(item, variables))
  if (value !== null && typeof value === 'object') {
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, substitute(item, variables)]))
  }

  if (typeof value !== 'string') return value
  return value.replaceAll(/\$\{(\w+)([+-]\d+)?(?:\|(\w+))?\}/g, (_, name, offset, filter) => {
    const found = name === 'now' ? Math.floor(Date.now() / 1000) : variables[name]
    if (found === undefined) throw new MissingVariable(`no earlier step captured "${name}"`)

    const result = String(offset ? Number(found) + Number(offset) : found)
    if (filter === 'chop') return result.slice(0, -10)
    return filter === 'uri' || (isPath && filter !== 'raw') ? encodeURIComponent(result) : result
  })
}

function encodeForm(form) {
  const pairs = Array.isArray(form)
    ? form
    : Object.entries(form).flatMap(([key, values]) => [values].flat().map((value) => [key, value]))
  return pairs
    .map(([key, value]) => `${encodeURIComponent(key)}=${encodeURIComponent(value).replaceAll('%20', '+')}`)
    .join('&')
}

function encodeMultipart({fields = {}, file}) {
  const boundary = 'replay-form-boundary'
  const start = (name) => `--${boundary}\r\nContent-Disposition: form-data; name="${name}"`
  const parts = Object.entries(fields).map(([name, value]) => `${start(name)}\r\n\r\n${value}\r\n`)
  if (file) {
    parts.push(
      `${start(file.field ?? 'filename')}; filename="${file.name}"\r\nContent-Type: application/octet-stream\r\n\r\n`,
      file.base64 ? Buffer.from(file.base64, 'base64') : file.text.repeat(file.repeat ?? 1),
      '\r\n',
    )
  }

  parts.push(`--${boundary}--\r\n`)
  return {
    type: `multipart/form-data; boundary=${boundary}`,
    body: Buffer.concat(parts.map((part) => Buffer.from(part))),
  }
}

function encodeBody({form, json, multipart, body, contentType}) {
  if (form) return {type: FORM_TYPE, body: encodeForm(form)}
  if (json !== undefined) return {type: contentType ?? 'application/json', body: JSON.stringify(json)}
  if (multipart) return encodeMultipart(multipart)
  return body === undefined ? {} : {type: contentType ?? FORM_TYPE, body}
}

/** The tickets and captured variables of one recording. */
class Session {
  #variables = {}
  #logins = new Map()

  constructor(url, state, defaultAuth) {
    this.url = url
    this.state = state
    this.defaultAuth = defaultAuth
  }

  /** Runs a step, and returns its last response. */
  async run(step) {
    const response = await (step.waitTask ? this.#waitForTask(step) : this.#requestUntil(step))
    for (const [name, pointer] of Object.entries(step.capture ?? {})) {
      this.#variables[name] = lookup(response.json, pointer)[0] ?? undefined
    }

    return response
  }

  #waitForTask({waitTask, auth, seconds = TIMEOUT_SECONDS}) {
    const request = {method: 'GET', path: `/nodes/${this.state.node}/tasks/\${${waitTask}}/status`, auth}
    return this.#poll(request, seconds, ({status, json}) => status !== 200 || json?.data?.status === 'stopped')
  }

  #requestUntil(step) {
    const conditions = [step.until ?? []].flat()
    const seconds = Math.max(0, ...conditions.map((condition) => condition.seconds))
    return this.#poll(step, seconds, ({json}) =>
      conditions.every(({at, is}) => lookup(json, at).some((value) => String(value) === String(is))),
    )
  }

  async #poll(step, seconds, isDone) {
    const deadline = Date.now() + seconds * 1000
    for (;;) {
      const response = await this.#request(step)
      if (isDone(response) || Date.now() > deadline) return response

      await sleep(POLL_MS)
    }
  }

  async #request({expect: _expect, name: _name, path: template, ...fields}) {
    const step = substitute(fields, this.#variables)
    let path = substitute(template, this.#variables, {isPath: true})
    if (!step.bare) path = `/api2/${step.format ?? 'json'}${path}`
    if (step.query) path += `${path.includes('?') ? '&' : '?'}${encodeForm(step.query)}`

    const {type, body} = encodeBody(step)
    const headers = {...(await this.#authHeaders(step)), ...step.headers}
    if (type) headers['Content-Type'] = type
    return send(this.url, {method: step.method, path, headers, body, scheme: step.scheme})
  }

  async #authHeaders({auth = this.defaultAuth, method}) {
    if (auth === 'none') return {}

    const [, kind, id] = /^(token|ticket):(.+)$/.exec(auth)
    if (kind === 'token') {
      const token = this.state.tokens.find(({tokenid}) => tokenid === id)
      return {Authorization: `PVEAPIToken=${id}=${token?.secret}`}
    }

    if (!this.#logins.has(id)) this.#logins.set(id, await this.#logIn(id))

    const {ticket = '', CSRFPreventionToken = ''} = this.#logins.get(id)
    const headers = {Cookie: `PVEAuthCookie=${encodeURIComponent(ticket)}`}
    return ['GET', 'HEAD'].includes(method) ? headers : {...headers, CSRFPreventionToken}
  }

  async #logIn(username) {
    const {password} = this.state.users.find(({userid}) => userid === username)
    const {json} = await this.#request({
      method: 'POST',
      path: '/access/ticket',
      auth: 'none',
      form: {username, password},
    })
    return json?.data ?? {}
  }
}

/**
 * Replays a recording against the simulator at `url`. `state` is the content of single-node-state.json.
 * @returns `{index, step, level, problems}` for each step except pauses
 */
export async function replay(recording, url, state) {
  const session = new Session(url, state, recording.auth)
  const results = []
  for (const [index, step] of recording.steps.entries()) {
    // Pauses kept two backups on the real server out of the same second. The simulator does not need them.
    if (step.pause) continue

    const response = await session.run(step).catch((error) => {
      if (error instanceof MissingVariable) return {status: 0, error: error.message}

      throw error
    })
    results.push({index, step, ...(step.expect ? compare(step, response) : {level: 4, problems: []})})
  }

  return results
}
