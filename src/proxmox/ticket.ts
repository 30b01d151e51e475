import {Secret} from '../domain/text/secret.js'
import type {Clock} from '../domain/time/clock.js'
import type {Authenticator} from './auth.js'
import type {Params} from './encode.js'
import type {Reply} from './reply.js'
import {RequestError, type Method} from './request-error.js'
import type {AskSecondFactor, SecondFactorKind} from './second-factor.js'
import type {Credentials} from './settings.js'

/**
 * A ticket older than this is renewed by the next request. Tickets are valid for two hours, which leaves a margin for
 * slow requests.
 */
const RENEW_AFTER_MS = 60 * 60_000
const EXPIRES_AFTER_MS = 119 * 60_000
const CODE_ATTEMPTS = 3
const LOGIN = {method: 'post', path: '/access/ticket'} as const

interface Ticket {
  readonly ticket: string
  readonly csrf: string
  readonly issuedAt: number
}

interface TicketDeps {
  readonly clock: Clock
  readonly otp?: AskSecondFactor | undefined
  /** Sends `POST /access/ticket`. `harmless` means that the request may be sent twice. */
  readonly login: (params: Params, options: {harmless: boolean}) => Promise<Reply>
}

/**
 * Authenticates a user with a password. Logs in before the first request, renews the ticket in time, and logs in again if the
 * server no longer accepts it (docs/proxmox/api.md, "Tickets").
 */
export class TicketAuthenticator implements Authenticator {
  readonly #username: string
  readonly #password: string
  readonly #onTicket: Extract<Credentials, {kind: 'password'}>['onTicket']
  readonly #deps: TicketDeps
  #ticket: Ticket | undefined
  #login: Promise<Ticket> | undefined
  #codes: string[] = []

  constructor(credentials: Extract<Credentials, {kind: 'password'}>, deps: TicketDeps) {
    this.#username = credentials.username
    this.#password = credentials.password.reveal()
    this.#onTicket = credentials.onTicket
    this.#deps = deps
  }

  async headers(method: Method): Promise<Readonly<Record<string, string>>> {
    const {ticket, csrf} = await this.#current()
    return {cookie: ticketCookie(ticket), ...(method !== 'get' && {csrfpreventiontoken: csrf})}
  }

  rejected(headers: Readonly<Record<string, string>>): boolean {
    // Discard the ticket only if it is the rejected one. A parallel request may already have renewed it.
    if (this.#ticket && ticketCookie(this.#ticket.ticket) === headers.cookie) this.#ticket = undefined
    return true
  }

  secrets(): readonly string[] {
    const ticket = this.#ticket
    return [this.#password, ...this.#codes, ...(ticket ? [ticket.ticket, ticket.csrf] : [])]
  }

  ticket(): string | undefined {
    return this.#ticket?.ticket
  }

  /** Returns a valid ticket. Parallel requests share one login. */
  async #current(): Promise<Ticket> {
    const held = this.#ticket
    if (held && this.#deps.clock.now() - held.issuedAt < RENEW_AFTER_MS) return held

    this.#login ??= this.#obtain(held).finally(() => {
      this.#login = undefined
    })
    return this.#login
  }

  async #obtain(held: Ticket | undefined): Promise<Ticket> {
    try {
      this.#ticket = (held && (await this.#renew(held))) ?? (await this.#logIn())
    } catch (error) {
      if (isUnauthorized(error)) this.#onTicket?.(undefined)

      throw error
    }

    this.#onTicket?.(new Secret(this.#ticket.ticket))
    return this.#ticket
  }

  /** Renews a ticket by sending it as the password, which needs no second factor. */
  async #renew(held: Ticket): Promise<Ticket | undefined> {
    const age = this.#deps.clock.now() - held.issuedAt
    if (age >= EXPIRES_AFTER_MS) return undefined

    try {
      return this.#read(await this.#post({password: held.ticket}, true)).ticket
    } catch (error) {
      if (isUnauthorized(error)) return undefined

      throw error
    }
  }

  async #logIn(): Promise<Ticket> {
    const first = this.#read(await this.#post({password: this.#password}, true))
    if (!first.challenge) return first.ticket

    const kinds = offeredFactors(first.challenge)
    for (let attempt = 1; ; attempt++) {
      const answer = await this.#deps.otp?.({
        username: this.#username,
        kinds,
        attempt,
      })
      if (!answer) {
        throw new RequestError({kind: 'second-factor', methods: kinds}, LOGIN)
      }

      // Authenticator apps show a code as "123 456".
      const code = answer.code.replaceAll(/\s/g, '')
      this.#codes.push(code)
      try {
        // A code can be used only once, so this request must not be repeated.
        const second = await this.#post(
          {password: `${answer.kind}:${code}`, 'tfa-challenge': first.ticket.ticket},
          false,
        )
        return this.#read(second).ticket
      } catch (error) {
        if (!isUnauthorized(error)) throw error
        if (attempt >= CODE_ATTEMPTS) {
          throw new RequestError({kind: 'second-factor', methods: kinds, refused: true}, LOGIN)
        }
      }
    }
  }

  #post(params: Params, harmless: boolean): Promise<Reply> {
    // Proxmox VE 7 needs `new-format`; later releases ignore it.
    return this.#deps.login({username: this.#username, 'new-format': true, ...params}, {harmless})
  }

  #read(reply: Reply): {ticket: Ticket; challenge?: Record<string, unknown>} {
    const data = (reply.data ?? {}) as Record<string, unknown>
    if (typeof data.ticket !== 'string') {
      throw new RequestError({kind: 'protocol', status: 200, detail: 'the login returned no ticket'}, LOGIN)
    }

    const csrf = typeof data.CSRFPreventionToken === 'string' ? data.CSRFPreventionToken : ''
    const ticket = {ticket: data.ticket, csrf, issuedAt: this.#deps.clock.now()}
    return data.NeedTFA ? {ticket, challenge: parseChallenge(data.ticket)} : {ticket}
  }
}

function ticketCookie(ticket: string): string {
  return `PVEAuthCookie=${encodeURIComponent(ticket)}`
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof RequestError && error.problem.kind === 'status' && error.problem.status === 401
}

/** The challenge is JSON, percent-encoded, between `PVE:!tfa!` and the next colon. */
function parseChallenge(ticket: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(decodeURIComponent(/^[^:]+:!tfa!([^:]*)/.exec(ticket)?.[1] ?? ''))
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
  } catch {
    return {}
  }
}

function offeredFactors(challenge: Record<string, unknown>): SecondFactorKind[] {
  const kinds: SecondFactorKind[] = []
  if (challenge.totp) kinds.push('totp')
  if (Array.isArray(challenge.recovery) && challenge.recovery.length > 0) kinds.push('recovery')
  if (challenge.yubico) kinds.push('yubico')
  return kinds
}
