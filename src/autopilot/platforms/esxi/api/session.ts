import type {IncomingMessage} from 'node:http'
import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure, withoutSecrets, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import {redact} from '../../../../domain/text/redact.js'
import type {Secret} from '../../../../domain/text/secret.js'
import type {Clock} from '../../../../domain/time/clock.js'
import {withTimeLimit} from '../../../../domain/time/time-limit.js'
import {NodeLimit} from '../../../../services/operation/node-limit.js'
import {withCleanup} from '../../../core/drivers/payload.js'
import type {EsxiHost} from '../settings.js'
import {readBody, send, type HttpRequest} from './http.js'
import {decodeReply, encodeCall, isFault, Ref, soapFailure, type Parameters, type XmlNode} from './soap.js'

/**
 * The oldest API version that has `VirtualTPM`. With an older version, the host would report a TPM as a generic
 * `VirtualDevice`.
 */
const API_VERSION = 'urn:vim25/6.7'
const BUSY_PAUSES_MS = [500, 2000, 10_000, 30_000, 60_000, 60_000]
/**
 * How long to wait before retrying a rejected login. By default, ESXi locks an account for 15 minutes after five wrong
 * passwords. Without this wait, the login attempts of health checks would keep the account locked.
 */
const LOGIN_PAUSE_MS = 20 * 60_000
const LOGOUT_MS = 10_000

interface Login {
  readonly cookie: string
  /** The vSphere `ServiceContent` object, which lists the API's manager objects on this host. */
  readonly content: XmlNode
}

export interface SoapCall {
  /** The action to name in error messages, such as `start web`. */
  readonly action: string
  readonly method: string
  readonly target: Ref
  readonly parameters?: Parameters
}

/** The API session with one ESXi host. Concurrent operations share it, and the last one to finish logs out. */
export class EsxiSession {
  /**
   * Allows at most two API calls and two transfers at a time on the ESXi host. Proxmox VE's ESXi importer has the same
   * total limit of four requests.
   */
  readonly #limit = new NodeLimit(2)
  #users = 0
  #login: ResultAsync<Login, Failure> | undefined
  #rejected: {readonly password: Secret; readonly until: number; readonly failed: Failure} | undefined

  constructor(
    readonly host: EsxiHost,
    readonly clock: Clock,
  ) {}

  /** Keeps the ESXi API session logged in while `work` runs. */
  hold<T>(work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    this.#users++
    return withCleanup(work(), async () => {
      if (--this.#users === 0) await this.#logOut()
    })
  }

  /** Runs a backup or a restore, but first waits if the ESXi host already has the maximum number of transfers. */
  transfer<T>(work: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    return new ResultAsync(this.#limit.run('transfers', work))
  }

  /** Runs `work` in a logged-in session. If the session has expired, logs in again and retries once. */
  authenticated<T>(
    signal: AbortSignal | undefined,
    work: (login: Login) => ResultAsync<T, Failure>,
  ): ResultAsync<T, Failure> {
    const first = this.#current(signal)
    return first.andThen(work).orElse((failed) => {
      // Concurrent operations share one ESXi login request. If one of them cancels that request, for example a health
      // check that times out, the others must log in again.
      const isCutShort = failed.kind === 'interrupted' && signal?.aborted !== true
      if (!isCutShort && !isFault(failed, 'NotAuthenticated')) return err(failed)
      if (this.#login === first) this.#login = undefined
      return this.#current(signal).andThen(work)
    })
  }

  /**
   * Sends a request to the ESXi host. Retries after HTTP 503, which means that the host was busy and did not process
   * the request.
   */
  request(request: HttpRequest, signal: AbortSignal | undefined): ResultAsync<IncomingMessage, Failure> {
    const {clock, host} = this
    const pauses = typeof request.body === 'object' ? [] : BUSY_PAUSES_MS
    return safeTry(async function* () {
      for (let attempt = 0; ; attempt++) {
        const response = yield* send(host, request, signal)
        if (response.statusCode !== 503) return ok(response)

        response.destroy()
        const pauseMs = pauses[attempt]
        if (pauseMs === undefined) return fail('unreachable', `${host.name} is too busy to answer (HTTP 503)`)

        await clock.sleep(pauseMs, signal)
      }
    })
  }

  /** Calls a SOAP method on the ESXi host, and returns the XML response together with the session cookie. */
  soap(
    {action, method, parameters = {}, target}: SoapCall,
    cookie: string,
    signal: AbortSignal | undefined,
  ): ResultAsync<{readonly reply: XmlNode; readonly cookie: string}, Failure> {
    const {host} = this
    const headers = {
      'Content-Type': 'text/xml; charset=utf-8',
      SOAPAction: API_VERSION,
      ...(cookie && {Cookie: cookie}),
    }
    const request = {method: 'POST', path: '/sdk', headers, body: encodeCall(method, target, parameters)} as const
    const exchange = () =>
      safeTry(
        async function* (this: EsxiSession) {
          const response = yield* this.request(request, signal)
          const body = yield* readBody(host, response, signal)

          const reply = decodeReply(body.toString())
          if (reply?.name === 'Fault') return err(soapFailure(action, reply))
          if (reply === undefined || response.statusCode !== 200) {
            return fail(
              'protocol-error',
              `${host.address} did not answer like an ESXi host (HTTP ${response.statusCode})`,
            )
          }

          const cookies = response.headers['set-cookie'] ?? []
          const renewed = cookies.find((line) => line.startsWith('vmware_soap_session='))?.split(';')[0]
          return ok({reply, cookie: renewed ?? cookie})
        }.bind(this),
      )
    return new ResultAsync(this.#limit.run('calls', exchange))
  }

  #current(signal: AbortSignal | undefined): ResultAsync<Login, Failure> {
    this.#login ??= this.#logIn(signal).orTee(() => (this.#login = undefined))
    return this.#login
  }

  #logIn(signal: AbortSignal | undefined): ResultAsync<Login, Failure> {
    const {address, name, password: readPassword, user} = this.host
    const action = `log in to ${name} as ${user}`
    return safeTry(
      async function* (this: EsxiSession) {
        const password = yield* readPassword()
        const rejected = this.#rejected
        if (rejected?.password.reveal() === password.reveal() && this.clock.now() < rejected.until) {
          return err(rejected.failed)
        }

        const target = new Ref('ServiceInstance', 'ServiceInstance')
        const greeting = yield* this.soap({action, method: 'RetrieveServiceContent', target}, '', signal)
        const content = greeting.reply.find('returnval')
        const manager = content?.find('sessionManager')?.ref
        if (content?.textAt('about.apiType') !== 'HostAgent' || manager === undefined) {
          return fail('not-supported', `${address} is not an ESXi host`, {
            hint: 'Use the address of the host itself. vCenter is not supported',
          })
        }

        const parameters = {userName: user, password: password.reveal()}
        const login = await this.soap({action, method: 'Login', target: manager, parameters}, greeting.cookie, signal)
        if (login.isOk()) return ok({content, cookie: login.value.cookie})
        if (!isFault(login.error, 'InvalidLogin')) {
          return err(withoutSecrets(login.error, (text) => redact(text, [password.reveal()])))
        }

        const failed = failure('authentication', `cannot ${action}: wrong user or password, or the account is locked`, {
          hint: `Check the user and the password of ${name} in esxi_hosts`,
        })
        this.#rejected = {password, failed, until: this.clock.now() + LOGIN_PAUSE_MS}
        return err(failed)
      }.bind(this),
    )
  }

  /** Logs out. */
  async #logOut(): Promise<void> {
    const login = this.#login
    this.#login = undefined
    const loggedOut = await login?.map(({content, cookie}) => {
      const call = {action: 'log out', method: 'Logout', target: content.find('sessionManager')!.ref}
      return withTimeLimit(LOGOUT_MS, (signal) => this.soap(call, cookie, signal))
    })
    ignoreFailure(loggedOut, 'the host ends an idle session by itself')
  }
}
