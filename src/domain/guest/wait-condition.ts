import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {guestNoun, type GuestType} from '../guest.js'
import type {Prose} from '../text/advice.js'
import {closest} from '../text/suggest.js'
import type {CurrentGuestStatus} from './current-status.js'

/** A condition to wait for. `text` is what the user wrote. */
export type WaitCondition = {readonly text: string} & (
  | {readonly kind: 'agent' | 'cloud-init' | 'ip4' | 'ip6' | 'lock-free' | 'running' | 'stopped'}
  /** A GET request to the guest's own address; without `port` to the default port of the scheme. */
  | {readonly kind: 'http'; readonly scheme: 'http' | 'https'; readonly port?: number; readonly path: string}
  | {readonly kind: 'tcp'; readonly port: number}
  /** A GET request to any URL. */
  | {readonly kind: 'url'; readonly url: string}
)

/** Whether a condition is met now, or can be met at all. `seen` describes the current state in a few words. */
export interface ConditionVerdict {
  readonly state: 'impossible' | 'met' | 'pending'
  readonly seen: string
  /** What to do instead, if the condition cannot be met. */
  readonly hint?: Prose
  /** True if the condition is pending, and the guest agent does not answer. */
  readonly isAgentSilent?: boolean
}

const PLAIN = ['running', 'stopped', 'agent', 'ip4', 'ip6', 'cloud-init', 'lock-free'] as const
/** All conditions, for hints and help texts. */
export const WAIT_CONDITIONS = [...PLAIN, 'tcp:PORT', 'http:[PORT]/PATH', 'https:[PORT]/PATH'] as const

/**
 * Parses a condition: `running`, `tcp:22`, `http:/health`, `https:8443/health`, `https://app.lan/health`. Fails with
 * `usage` for an invalid condition, or a URL with credentials.
 */
export function parseWaitCondition(text: string): Result<WaitCondition, Failure> {
  const plain = PLAIN.find((known) => known === text)
  if (plain !== undefined) return ok({text, kind: plain})
  if (/^https?:\/\//.test(text)) return parseUrl(text)

  const tcp = /^tcp:(\d+)$/.exec(text)
  if (tcp !== null) return portOf(text, tcp[1] ?? '').map((port) => ({text, kind: 'tcp', port}))

  const http = /^(https?):(\d*)(\/\S*)?$/.exec(text)
  if (http !== null && (http[2] !== '' || http[3] !== undefined)) {
    const scheme = http[1] === 'https' ? 'https' : 'http'
    const path = http[3] ?? '/'
    if (http[2] === '') return ok({text, kind: 'http', scheme, path})
    return portOf(text, http[2] ?? '').map((port) => ({text, kind: 'http', scheme, port, path}))
  }

  return refuse(text, 'is not a condition')
}

function parseUrl(text: string): Result<WaitCondition, Failure> {
  if (!URL.canParse(text)) return refuse(text, 'is not a valid URL')

  const {username, password} = new URL(text)
  return username === '' && password === ''
    ? ok({text, kind: 'url', url: text})
    : fail('usage', 'the URL to wait for must not contain a user name or password', {
        hint: 'Remove the credentials from the URL',
      })
}

function portOf(text: string, digits: string): Result<number, Failure> {
  const port = Number(digits)
  return port >= 1 && port <= 65_535 ? ok(port) : refuse(text, `has no port between 1 and 65535`)
}

function refuse(text: string, why: string): Result<never, Failure> {
  const near = closest(text, PLAIN)
  return fail('usage', `"${text}" ${why}`, {
    hint: `${near === undefined ? '' : `did you mean ${near}? `}use one of ${WAIT_CONDITIONS.join(', ')}`,
    details: {value: text, known: WAIT_CONDITIONS},
  })
}

/** True for conditions that can only be met while the guest runs. */
export function needsRunning({kind}: WaitCondition): boolean {
  return kind !== 'stopped' && kind !== 'lock-free' && kind !== 'url'
}

/**
 * Checks wait conditions before any request is sent. Fails with `not-supported` if this type of guest can never meet
 * one, and with `usage` if they exclude each other.
 */
export function checkConditions(
  conditions: readonly WaitCondition[],
  type: GuestType,
  any: boolean,
): Result<readonly WaitCondition[], Failure> {
  const foreign = type === 'lxc' ? conditions.find(({kind}) => kind === 'agent' || kind === 'cloud-init') : undefined
  if (foreign !== undefined) {
    const what = foreign.kind === 'agent' ? 'guest agent' : 'cloud-init'
    return fail('not-supported', `cannot wait for ${foreign.text}: a ${guestNoun(type)} has no ${what} in Proxmox VE`, {
      hint: 'Wait for running, ip4 or tcp:22 instead',
      details: {condition: foreign.text, type},
    })
  }

  const stopped = conditions.find(({kind}) => kind === 'stopped')
  const running = conditions.find((condition) => needsRunning(condition))
  if (!any && stopped !== undefined && running !== undefined) {
    return fail('usage', `${stopped.text} and ${running.text} cannot be true at the same time`, {
      hint: 'Leave one of them out, or wait for either with --any',
    })
  }

  return ok(conditions)
}

/** Checks a condition with the guest's status; undefined if that is not enough to decide. */
export function checkConditionByStatus(
  condition: WaitCondition,
  now: CurrentGuestStatus,
): ConditionVerdict | undefined {
  const {kind} = condition
  const {agentEnabled, lock, status} = now
  if (kind === 'url') return undefined
  if (kind === 'stopped') return status === 'stopped' ? met(status) : pending(status)
  if (kind === 'lock-free') return lock === undefined ? met('not locked') : pending(`locked (${lock})`)
  if (now.template) return {state: 'impossible', seen: 'it is a template, which never runs'}
  if (kind === 'running') return status === 'running' ? met(status) : pending(status)
  if (agentEnabled === false && kind !== 'tcp' && kind !== 'http') {
    return NO_AGENT
  }

  return status === 'running' ? undefined : pending(status)
}

export const NO_AGENT: ConditionVerdict = {
  state: 'impossible',
  seen: 'the guest agent is not enabled in its configuration',
}

export function met(seen: string): ConditionVerdict {
  return {state: 'met', seen}
}

export function pending(seen: string): ConditionVerdict {
  return {state: 'pending', seen}
}
