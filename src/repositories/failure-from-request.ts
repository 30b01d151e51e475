import {compact} from '../domain/compact.js'
import type {FailureDetails} from '../domain/failure-details.js'
import {failure, type Failure, type FailureKind} from '../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../domain/text/advice.js'
import {FINGERPRINT_COMMAND} from '../domain/text/fingerprint.js'
import {oneLine} from '../domain/text/lines.js'
import {describe, isRejectedByProxy, RequestError, type RequestProblem} from '../proxmox/request-error.js'
import {unreachableHint} from '../proxmox/unreachable-hint.js'
import {isAboutState, classifyError, type ErrorClassification} from './failure-rules.js'

type Problem<Kind extends RequestProblem['kind']> = Extract<RequestProblem, {kind: Kind}>

/** The attempted action, as the end of a sentence that starts with "Cannot": `start VM 101`. */
interface RequestContext {
  readonly what: string
}

/**
 * Converts a failed request into a failure. This is the only place that interprets Proxmox VE's error messages; everything above
 * uses `kind` and `details`.
 * @param error a RequestError; anything else is a bug and becomes `unexpected`
 */
export function failureFromRequest(error: unknown, {what}: RequestContext): Failure {
  if (!(error instanceof RequestError)) {
    return failure('unexpected', `Cannot ${what}: ${error instanceof Error ? error.message : String(error)}`)
  }

  const cannot = `Cannot ${what}`
  const {problem} = error
  switch (problem.kind) {
    case 'not-connected':
      return failure('unreachable', `${cannot}: ${describe(problem)}`, {
        hint: unreachableHint({endpoint: error.endpoint ?? '', reason: problem.reason}),
        details: {
          reason: 'not-connected',
          endpoints: problem.attempts.map(({endpoint, reason}) => ({endpoint, reason})),
        },
      })

    case 'certificate-changed':
      return changedCertificate(error, problem, cannot)

    case 'certificate-untrusted':
      return untrustedCertificate(error, problem, cannot)

    case 'lost':
      if (isWrite(error)) return unknownOutcome(error, what, describe(problem))
      return failure('unreachable', `${cannot}: ${describe(problem)}`, {
        hint: 'The server accepted the connection, then stopped responding. Try again in a moment',
        details: {reason: 'lost', endpoint: error.endpoint},
      })

    case 'unfinished':
      return failure('unreachable', `${cannot}: ${describe(problem)}, so nothing was stored`, {
        hint: 'The connection failed during the upload. Try again',
        details: {reason: 'unfinished', endpoint: error.endpoint, sentBytes: problem.sentBytes},
      })

    case 'source':
      return failure('unexpected', `${cannot}: ${describe(problem)}. Nothing was stored`, {details: {reason: 'source'}})
    case 'proxy':
      if (isWrite(error) && !isRejectedByProxy(problem)) {
        return unknownOutcome(error, what, describe(problem), proxyDetails(problem))
      }

      return failure('unreachable', `${cannot}: ${describe(problem)}`, {
        hint: proxyHint(problem),
        details: {...proxyDetails(problem), endpoint: error.endpoint},
      })

    case 'protocol':
      return unreadableResponse(error, problem, what)

    case 'aborted':
      return interruptedRequest(error, problem, what)

    case 'second-factor':
      return secondFactorFailure(problem, cannot)

    case 'invalid-path':
      return failure('invalid-parameter', `${cannot}: ${describe(problem)}`, {details: {reason: 'invalid-path'}})
    case 'status':
      return fromStatus(error, problem, what)
  }
}

/** The failure for an error message of the guest agent. */
export function failureFromAgent(text: string, {what}: RequestContext): Failure {
  const message = `Cannot ${what}: ${oneLine(text)}`
  return withMeaning(classifyError(text) ?? {kind: 'unexpected', details: {reason: 'agent-refused'}}, message, {})
}

/** Interprets the exit status of a failed task. `vmid` is its guest, for the hint. */
export function classifyTaskExit(exitStatus: string, vmid?: string): ErrorClassification {
  const text = exitStatus.trim()
  if (/^(?:received interrupt|interrupted by signal)$/.test(text)) {
    return {kind: 'task-failed', details: {reason: 'task-stopped'}, hint: 'Someone stopped the task'}
  }

  if (/^unexpected status$|^unable to get last line/.test(text)) {
    return {
      kind: 'task-failed',
      details: {reason: 'task-died'},
      hint: 'The task stopped without an exit status: its process was killed, or its node went down. Check what it left behind',
    }
  }

  if (text === 'job errors' || /^migration (?:aborted|problems)$/.test(text)) {
    return {kind: 'task-failed', details: {reason: 'see-log'}, hint: 'The task log shows the reason'}
  }

  const meaning = classifyError(text, vmid)
  if (!meaning) return {kind: 'task-failed', details: {reason: 'task-failed'}}
  // Keep the kind only if it has an exit code that helps scripts; otherwise the task has just failed.
  return TASK_KINDS.has(meaning.kind) ? meaning : {...meaning, kind: 'task-failed'}
}

const TASK_KINDS: ReadonlySet<FailureKind> = new Set([
  'digest-changed',
  'locked',
  'no-quorum',
  'protected',
  'vmid-conflict',
] as const)

function isLogin(error: RequestError): boolean {
  return error.path === '/access/ticket'
}

/** False for a failed login, because the request itself was then never sent. */
function isWrite(error: RequestError): boolean {
  return error.method !== 'get' && !isLogin(error)
}

function changedCertificate(error: RequestError, problem: Problem<'certificate-changed'>, cannot: string): Failure {
  return failure(
    'certificate-changed',
    `${cannot}: ${error.endpoint ?? 'the server'} presented a certificate that does not match the trusted one. Nothing was sent`,
    {
      hint: prose`Expected ${problem.expected}, got ${problem.actual}. If the certificate was renewed, compare it on the node with "${FINGERPRINT_COMMAND}" and trust it: ${homelab`auth login ${error.endpoint ?? 'URL'}`}`,
      details: {endpoint: error.endpoint, expected: problem.expected, actual: problem.actual},
    },
  )
}

function untrustedCertificate(error: RequestError, problem: Problem<'certificate-untrusted'>, cannot: string): Failure {
  return failure(
    'certificate-untrusted',
    `${cannot}: the certificate of ${error.endpoint ?? 'the server'} is not trusted (${problem.code}). Nothing was sent`,
    {
      hint: untrustedHint(problem, error.endpoint),
      details: {
        endpoint: error.endpoint,
        code: problem.code,
        ...(problem.actual !== undefined && {actual: problem.actual}),
      },
    },
  )
}

function unreadableResponse(error: RequestError, problem: Problem<'protocol'>, what: string): Failure {
  // With status 200 the request was carried out, even if the rest of the response was lost.
  if (isWrite(error) && problem.status === 200) return unknownOutcome(error, what, describe(problem))
  return failure(
    'protocol-error',
    `Cannot ${what}: ${error.endpoint ?? 'the server'} did not send a Proxmox VE response: ${problem.detail}`,
    {
      hint: 'Is this the address of a Proxmox VE server, with its port (8006)? Add --debug to see the requests',
      details: {endpoint: error.endpoint, status: problem.status},
    },
  )
}

function interruptedRequest(error: RequestError, problem: Problem<'aborted'>, what: string): Failure {
  return failure('interrupted', `Interrupted while trying to ${what}`, {
    details: {sent: problem.sent},
    ...(isWrite(error) &&
      problem.sent && {
        hint: prose`The request was sent and may have been carried out. See: ${homelab`proxmox task list`}`,
      }),
  })
}

function secondFactorFailure(problem: Problem<'second-factor'>, cannot: string): Failure {
  if (problem.refused === true) {
    return failure('authentication', 'wrong code for the second factor', {
      hint: 'Each code works once and expires quickly. Too many wrong codes lock the account',
      details: {reason: 'second-factor-refused', methods: problem.methods},
    })
  }

  return failure('authentication', `${cannot}: the login needs a second factor`, {
    hint:
      problem.methods.length > 0
        ? prose`Run the command in a terminal to enter the code, or use an API token: ${homelab`auth login URL --use`}`
        : 'The second factors of this account only work in a browser. Use an API token',
    details: {reason: 'second-factor', methods: problem.methods},
  })
}

function fromStatus(error: RequestError, problem: Problem<'status'>, what: string): Failure {
  const {status, text, errors} = problem
  const login = isLogin(error)
  const details: FailureDetails = {status, ...(errors && Object.keys(errors).length > 0 && {errors})}
  const cannot = `Cannot ${what}: `
  if (status === 401) return unauthorized(cannot, text, login, details)
  if (status === 403) return forbidden(cannot, text, details)
  if (status >= 595 && status <= 599) return fromProxy(error, problem, what)

  const fields = Object.entries(errors ?? {})
  const errorText =
    fields.length > 0 ? fields.map(([name, fieldText]) => `${name}: ${oneLine(fieldText)}`).join('; ') : oneLine(text)
  const conflict = status === 400 ? classifyParameterErrors(error.path, fields) : undefined
  if (conflict !== undefined) return withMeaning(conflict, cannot + errorText, details)

  const vmid = /\/(?:qemu|lxc)\/(\d+)/.exec(error.path)?.[1]
  const meaning = classifyError(text, vmid)
  if (meaning && (status !== 501 || meaning.kind === 'not-supported')) {
    return withMeaning(meaning, cannot + errorText, details)
  }

  if (status === 400) {
    return failure('invalid-parameter', cannot + (errorText || 'a parameter is not accepted'), {
      hint: 'The server rejected this. For the options and values that it accepts, see https://pve.proxmox.com/pve-docs/api-viewer/',
      details,
    })
  }

  if (status === 501) {
    return failure('not-supported', cannot + oneLine(text), {
      hint: prose`This version of Proxmox VE does not support the request. To see the version: ${homelab`proxmox cluster status`}`,
      details,
    })
  }

  return failure('unexpected', cannot + (oneLine(text) || `the server answered ${status}`), {details})
}

/** A parameter error can report a problem other than a bad value, such as a lock. Returns undefined for bad values. */
function classifyParameterErrors(
  path: string,
  fields: readonly (readonly [string, string])[],
): ErrorClassification | undefined {
  const known = fields.map(([, text]) => classifyError(text)).find((meaning) => meaning !== undefined)
  const isConflict = fields.length > 0 && fields.every(([, text]) => isAboutState(text))
  if (known === undefined && !isConflict) return undefined

  const meaning: ErrorClassification = known ?? {kind: 'conflict', details: {reason: 'state'}}
  const hints = compact([meaning.hint, pendingHint(path, fields)])
  return hints.length === 0 ? meaning : {...meaning, hint: sentences(...hints)}
}

/** Explains that a VM keeps the value of a failed hotplug as pending. A container saves nothing (seen on 9.2). */
function pendingHint(path: string, fields: readonly (readonly [string, string])[]): Prose | undefined {
  const keys = fields.flatMap(([name, text]) => (text.startsWith('hotplug problem') ? [name] : []))
  const [, vmid] = /^\/nodes\/[^/]+\/qemu\/(\d+)\/config$/.exec(path) ?? []
  if (keys.length === 0 || vmid === undefined) return undefined

  const revert = homelab`proxmox vm config set ${vmid} --revert ${keys.join(',')}`
  return prose`The change is pending, and takes effect when the guest next starts. To discard it: ${revert}`
}

function unauthorized(cannot: string, text: string, login: boolean, details: FailureDetails): Failure {
  // The server does not say whether the name or the password is wrong; only its log does.
  if (login) {
    return failure('authentication', 'wrong user name or password', {
      hint: 'The user name includes its realm, e.g. root@pam or admin@pve',
      details: {...details, reason: 'login-refused'},
    })
  }

  const expired = /expired|disabled/.test(text)
  return failure('authentication', `${cannot}${text === '' ? 'authentication failed' : oneLine(text)}`, {
    hint: expired
      ? prose`The token or its user has expired or is disabled. Log in again: ${homelab`auth login URL`}`
      : prose`The API token is unknown, or its secret is wrong. Log in again: ${homelab`auth login URL`}`,
    details: {...details, reason: expired ? 'credentials-expired' : 'credentials-refused'},
  })
}

/**
 * `Permission check failed (/vms/100, VM.Clone)` names the missing privilege. Several privileges are separated by `|` if one of
 * them is enough.
 */
function forbidden(cannot: string, text: string, details: FailureDetails): Failure {
  const message = `${cannot}${oneLine(text)}`
  const check = /\((?<path>\/[^(,]*)?, (?<privileges>[A-Za-z.|]+)\)/.exec(text)?.groups
  if (check?.privileges !== undefined) {
    const path = check.path ?? '/'
    const privileges = check.privileges.split('|')
    return failure('permission', message, {
      hint: `The privilege ${privileges.join(' or ')} is missing on ${path}. A token with privilege separation needs its own permissions: Datacenter, Permissions, Add`,
      details: {...details, reason: 'privilege-missing', path, privileges},
    })
  }

  if (/need proper ticket|user != root@pam|only allowed for root@pam/.test(text)) {
    return failure('permission', message, {
      hint: 'API tokens cannot do this. Log in with a user name and password; some operations require root@pam',
      details: {...details, reason: /ticket/.test(text) ? 'ticket-needed' : 'root-only'},
    })
  }

  if (/pool '[^']+' does not exist/.test(text)) {
    return failure('not-found', message, {
      hint: prose`To list the pools: ${homelab`proxmox pool list`}`,
      details: {...details, reason: 'pool-unknown'},
    })
  }

  return failure('permission', message, {
    hint: prose`To list your permissions: ${homelab`proxmox api get /access/permissions`}`,
    details: {...details, reason: 'forbidden'},
  })
}

/**
 * Status 595 to 599 come from the node that received the request, and describe a problem with the node that it was forwarded to
 * (docs/proxmox/api.md, "Status codes").
 */
function fromProxy(error: RequestError, problem: Problem<'status'>, what: string): Failure {
  const node = /^\/nodes\/([^/]+)/.exec(error.path)?.[1]
  const name = node === undefined ? 'the node' : `node ${decodeURIComponent(node)}`
  const text = oneLine(problem.text)
  const details: FailureDetails = {status: problem.status, ...(node !== undefined && {node: decodeURIComponent(node)})}
  // Without a connection, or if TLS failed, the other node never received the request.
  const sent = problem.status !== 595 && !/SSL|certificate/i.test(text)
  const brokenOff = text === 'Broken pipe'
  if (sent && error.method !== 'get') {
    const why = `${name} did not answer (${problem.status} ${text})`
    return unknownOutcome(error, what, why, {...details, ...(brokenOff && {reason: 'answer-broken-off'})})
  }

  if (brokenOff) {
    return failure(
      'unreachable',
      `Cannot ${what}: ${name} closed the connection during its response (${problem.status} ${text})`,
      {
        hint: 'The node may have gone down. Proxmox VE 8 also does this if an error message contains non-ASCII characters, so check names and paths',
        details: {...details, reason: 'answer-broken-off'},
      },
    )
  }

  // A node that is online also times out while it waits for a share.
  const mayBeStorage = sent && /^\/nodes\/[^/]+\/storage\//.test(error.path)
  const seeNodes = prose`See which nodes are online: ${homelab`proxmox node list`}`
  return failure('unreachable', `Cannot ${what}: ${name} does not answer (${problem.status} ${text})`, {
    hint: mayBeStorage ? prose`Either the storage or the node is not responding. ${seeNodes}` : seeNodes,
    details: {...details, reason: sent ? 'node-silent' : 'node-unreachable'},
  })
}

function unknownOutcome(error: RequestError, what: string, why: string, details: FailureDetails = {}): Failure {
  return failure('outcome-unknown', `Unknown whether this was done: ${what}: ${why}`, {
    hint: prose`The request was not retried. Check whether it started a task before you try again: ${homelab`proxmox task list`}`,
    details: {
      ...details,
      ...(error.endpoint !== undefined && {endpoint: error.endpoint}),
      method: error.method,
      path: error.path,
    },
  })
}

function proxyDetails({retryAfterSeconds, status}: Problem<'proxy'>): FailureDetails {
  return {reason: 'proxy', status, ...(retryAfterSeconds !== undefined && {retryAfterSeconds})}
}

function proxyHint({retryAfterSeconds, status}: Problem<'proxy'>): string {
  const direct = 'connect directly to a node on port 8006'
  if (status === 413) return `The proxy limits the size of requests. Raise its limit, or ${direct}`
  if (status === 429) {
    const when = retryAfterSeconds === undefined ? 'in a moment' : `in ${Math.ceil(retryAfterSeconds)} seconds`
    return `The proxy limits the request rate. Try again ${when}, or ${direct}`
  }

  return `The proxy works, but Proxmox VE behind it does not answer. Try again in a moment, or ${direct}`
}

function withMeaning(meaning: ErrorClassification, message: string, details: FailureDetails): Failure {
  return failure(meaning.kind, message, {
    ...(meaning.hint !== undefined && {hint: meaning.hint}),
    details: {...details, ...meaning.details},
  })
}

function untrustedHint({code, actual}: Problem<'certificate-untrusted'>, endpoint = 'URL'): Prose {
  return code === 'UNKNOWN_FINGERPRINT'
    ? `The fingerprint ${actual ?? ''} is not known yet. Connect to the first endpoint to learn it, or set it in the configuration`
    : prose`To review and trust the certificate: ${homelab`auth login ${endpoint}`}; if your own CA signed it, add --ca-file FILE or set caFile`
}
