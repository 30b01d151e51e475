import path from 'node:path'
import {shellWord} from '../../domain/text/shell-words.js'
import {errAsync} from 'neverthrow'

import type {ContextSettings, TrustSetting} from '../../config/configuration.js'
import {checkWritable, keepTokenSecret, putContext, type NewLogin} from '../../config/contexts.js'
import type {Failure, FailureKind} from '../../domain/failure.js'
import type {Connection} from '../../proxmox/connection.js'
import {AccessService} from '../../services/access/tokens.js'
import {saveTicket} from '../connect.js'
import {ConfigurationCommand} from './configuration-command.js'
import {loginFrom, wasTyped, type LoginFlagValues} from './login-flags.js'
import {contextNameOf, decideTrust, endpointOf, provisionalContext} from './login.js'
import {printable} from '../output/text-width.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'

export interface LoggedIn {
  readonly context: string
  readonly current: boolean
  readonly url: string
  readonly fingerprint?: string
  readonly version: string
  readonly tokenId?: string
  readonly tokenExpiresAt?: string
  readonly tokenCreated: boolean
  readonly user?: string
  readonly file: string
  readonly secretFile?: string
}

interface LoginCommandFlags extends LoginFlagValues {
  readonly name?: string | undefined
  readonly fingerprint?: string | undefined
  readonly 'ca-file'?: string | undefined
  readonly 'create-token'?: boolean | undefined
  readonly 'token-name'?: string | undefined
  readonly role?: string | undefined
  readonly use: boolean
}

/**
 * Creates a context with a login. Nothing is saved until the server has accepted the login. This is separate from
 * `auth login`, because commands must not import `config` or `proxmox`.
 */
export abstract class LoginCommand extends ConfigurationCommand<LoggedIn> {
  protected async login(url: string, flags: LoginCommandFlags): Promise<LoggedIn> {
    this.#checkFlags(flags)
    const endpoint = await this.unwrap(endpointOf(url))
    const name = flags.name ?? contextNameOf(endpoint)
    const replaced = await this.#contextToReplace(name, endpoint)
    const trust = await this.#trust(endpoint, flags)
    const {prompt, runtime} = this
    const given = await this.unwrap(loginFrom(flags, {prompt, runtime}))
    const context = provisionalContext(name, endpoint, trust, given)
    const connection = await this.connectTo(context)
    const access = this.pveOf(connection).service(AccessService)
    const {permittedPaths, version} = await this.unwrap(access.check())
    if (permittedPaths === 0) {
      await this.warning('this login has no permissions; a token with privilege separation needs its own')
    }

    await this.#learn(connection)
    const keptFile = replaced && this.unwrap(keepTokenSecret(this.environment, replaced, given))
    if (keptFile !== undefined)
      await this.warning(`this login replaces the API token of context ${name}; its secret is kept in ${keptFile}`)
    const token = given.kind === 'password' ? await this.#offerToken(given.username, access, flags) : undefined
    const login: NewLogin = token ?? withoutTypedPassword(given, flags)
    const stored = await this.unwrap(
      putContext(
        this.environment,
        {
          name,
          endpoints: [endpoint],
          login,
          ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
          ...(trust.kind === 'ca' && {caFile: trust.file}),
        },
        {replace: replaced !== undefined, use: flags.use ? 'always' : 'if-none'},
      ).orElse((failed) =>
        token === undefined
          ? errAsync(failed)
          : access
              .deleteToken(token.id)
              .andThen(() => errAsync(failed))
              .mapErr((last) => (last === failed ? failed : {...failed, hint: leftToken(token.id)})),
      ),
    )
    const willPrompt = login.kind === 'password' && login.password === undefined
    if (willPrompt) await saveTicket(context, connection, {environment: this.environment, runtime})
    const tokenExpiresAt = login.kind === 'token' ? await access.tokenExpiry(login.id) : undefined
    return {
      context: name,
      current: stored.current,
      url: endpoint,
      ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
      version,
      ...(login.kind === 'token' ? {tokenId: login.id} : {user: login.username}),
      ...(tokenExpiresAt !== undefined && {tokenExpiresAt}),
      tokenCreated: token !== undefined,
      file: stored.file,
      ...(stored.secretFile !== undefined && {secretFile: stored.secretFile}),
    }
  }

  protected sentence(loggedIn: LoggedIn): string {
    const who = loggedIn.tokenId === undefined ? `user ${loggedIn.user ?? ''}` : `token ${loggedIn.tokenId}`
    const secret = loggedIn.secretFile === undefined ? '' : `; secret stored in ${loggedIn.secretFile}`
    const expiry =
      loggedIn.tokenExpiresAt === undefined ? '' : `\nthe token expires on ${loggedIn.tokenExpiresAt.slice(0, 10)}`
    const use = loggedIn.current
      ? ''
      : `\nto use it: -c ${loggedIn.context}, or: homelab context use ${loggedIn.context}`
    return `logged in to ${loggedIn.url} (Proxmox VE ${loggedIn.version}) as ${who}${secret}${expiry}\ncontext ${loggedIn.context} saved in ${loggedIn.file}${use}`
  }

  #checkFlags(flags: LoginCommandFlags): void {
    if (flags.name !== undefined && !/^[A-Za-z0-9][\w.-]*$/.test(flags.name)) {
      this.fail('usage', `--name: invalid context name "${flags.name}"`, {
        hint: 'use letters, digits, dot, dash and underscore',
      })
    }

    const wantsToken = flags['create-token'] === true || flags.role !== undefined || flags['token-name'] !== undefined
    if (wantsToken && flags['token-id'] !== undefined) {
      this.fail('usage', '--create-token, --token-name and --role require --user', {
        hint: 'omit them to use an existing token',
      })
    }

    if (flags['create-token'] === false && (flags.role !== undefined || flags['token-name'] !== undefined)) {
      this.fail('usage', '--no-create-token cannot be used with --token-name or --role', {hint: 'omit one of them'})
    }
  }

  /** Existing contexts are only replaced if they belong to the same cluster. */
  async #contextToReplace(name: string, endpoint: string): Promise<ContextSettings | undefined> {
    const {contexts} = await this.unwrap(this.configuration())
    const existing = Object.hasOwn(contexts, name) ? contexts[name] : undefined
    if (existing === undefined || existing.endpoints.includes(endpoint)) return existing
    return this.fail(
      'already-exists',
      `context ${name} already exists for another cluster (${existing.endpoints.join(', ')})`,
      {
        hint: 'choose another name: --name NAME',
      },
    )
  }

  #trust(url: string, flags: LoginCommandFlags): Promise<TrustSetting> {
    const caFile = flags['ca-file']
    return this.unwrap(
      decideTrust({
        url,
        caFile: caFile === undefined ? undefined : path.resolve(this.runtime.cwd, caFile),
        fingerprint: flags.fingerprint,
        prompt: this.prompt,
        signal: this.signal,
        show: (lines) => this.introduceQuestion(lines.map((line) => printable(line)).join('\n')),
      }),
    )
  }

  async #offerToken(username: string, access: AccessService, flags: LoginCommandFlags): Promise<NewToken | undefined> {
    const requested =
      flags['create-token'] ?? (flags.role !== undefined || flags['token-name'] !== undefined ? true : undefined)
    if (requested === false) return undefined
    if (requested === undefined) {
      if (!this.prompt.possible) return undefined
      this.introduceQuestion(
        'With an API token, no password is stored here, and you can revoke it at any time.\nThe token has all permissions of its user. To limit it, use --role ROLE.',
      )
      if (
        !(await this.unwrap(this.prompt.confirm('Create an API token?', '--create-token or --no-create-token', true)))
      )
        return undefined
    }

    this.unwrap(checkWritable(this.environment))
    const name = flags['token-name'] ?? 'homelab'
    const created = access
      .createToken(username, name, flags.role)
      .mapErr((failed) => withTokenHint(failed, `${username}!${name}`))
    const {id, secret} = await this.unwrap(created)
    return {kind: 'token', id, secret: {kind: 'value', value: secret}}
  }

  async #learn(connection: Connection): Promise<void> {
    const learned = await connection.learnEndpoints()
    if (learned.isErr()) this.detail('cannot read the addresses of the other nodes; using only this one')
  }

  /** Prints what the user needs to answer the next question, even with `--quiet`. */
  private introduceQuestion(text: string): void {
    const {stderr} = this.runtime
    stderr.write(`${wrapProse(text, terminalWidth(stderr))}\n`)
  }
}

type NewToken = Extract<NewLogin, {kind: 'token'}>

/** Failures after which the token may exist anyway. */
const UNKNOWN_OUTCOME_KINDS: ReadonlySet<FailureKind> = new Set([
  'interrupted',
  'outcome-unknown',
  'terminated',
  'timeout',
])

function withTokenHint(failed: Failure, id: string): Failure {
  if (failed.kind === 'already-exists')
    return {...failed, hint: `choose another --token-name, or use the existing token: --token-id ${id}`}
  if (failed.details?.['reason'] === 'token-policy') {
    const hint =
      'If the policy requires privilege separation, add --role ROLE, e.g. --role Administrator. Otherwise create a token in the web interface, and log in with --token-id'
    return {...failed, hint}
  }

  return UNKNOWN_OUTCOME_KINDS.has(failed.kind) ? {...failed, hint: leftToken(id)} : failed
}

function leftToken(id: string): string {
  const [user = '', name = ''] = id.split('!')
  return `The API token ${id} may have been created, but its secret is lost. To remove it: homelab proxmox token delete ${shellWord(id)}, or on a node: pveum user token remove ${user} ${shellWord(name)}`
}

/** A typed password is not stored. */
function withoutTypedPassword(login: NewLogin, flags: LoginFlagValues): NewLogin {
  return login.kind === 'password' && wasTyped(flags) ? {kind: 'password', username: login.username} : login
}
