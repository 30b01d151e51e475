import fs from 'node:fs'
import path from 'node:path'
import {isDeepStrictEqual} from 'node:util'
import {errAsync, type ResultAsync} from 'neverthrow'
import type {ContextSettings, TrustSetting} from '../../config/configuration.js'
import {
  checkConfigWritable,
  keepTokenSecret,
  putContext,
  setTrust,
  type NewContext,
  type NewLogin,
  type StoredContext,
} from '../../config/contexts.js'
import {deploymentsUsing} from '../../config/deployments.js'
import type {Failure, FailureKind} from '../../domain/failure.js'
import {homelab, joinProse, mapText, prose, runOn, type Prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {formatDate} from '../../domain/time/format.js'
import type {Connection} from '../../proxmox/connection.js'
import {readProxySettings} from '../../proxmox/settings.js'
import {AccessService} from '../../services/access/tokens.js'
import {pinFallback, saveTicket} from '../connect.js'
import type {FlagValues} from '../list-command.js'
import {printable} from '../output/text-width.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import {ConfigurationCommand} from './configuration-command.js'
import {loginFrom, wasTyped, type LoginFlagValues, type authLoginFlags} from './login-flags.js'
import {contextNameOf, decideTrust, endpointOf, provisionalContext, type KnownContexts} from './login.js'
import {ownContextsAt, repeatedContext} from './saved-login.js'

export interface LoggedIn {
  readonly context: string
  readonly current: boolean
  readonly url: string
  readonly fingerprint?: string
  readonly version: string
  readonly tokenId?: string
  readonly tokenExpiresAt?: string
  readonly tokenCreated: boolean
  /** Set if the context's saved login still works, and was not replaced. */
  readonly loginKept?: true
  readonly user?: string
  readonly file: string
  readonly secretFile?: string
}

type ParsedFlags = FlagValues<typeof authLoginFlags>

/** `create-token` is undefined unless the user turns it on or off. */
type LoginCommandFlags = Omit<ParsedFlags, 'create-token'> & Partial<Pick<ParsedFlags, 'create-token'>>

/** An endpoint that the user trusts. */
interface Server {
  readonly endpoint: string
  readonly trust: TrustSetting
}

/**
 * Creates a context with a login, or renews the fingerprint of existing ones. No secret is sent until the server is
 * trusted, and no login is saved until the server has accepted it. This is separate from `auth login`, because commands
 * must not import `config` or `proxmox`.
 */
export abstract class LoginCommand extends ConfigurationCommand<LoggedIn> {
  protected async login(url: string, flags: LoginCommandFlags): Promise<LoggedIn> {
    this.checkFlags(flags)
    const endpoint = await this.unwrap(endpointOf(url))
    const contexts = ownContextsAt(await this.unwrap(this.configuration()), endpoint)
    const current = this.globals.context ?? (await this.currentName())
    const repeated = repeatedContext(contexts, flags, {current, endpoint})
    const newName = flags.name ?? contextNameOf(endpoint)
    // Report a name conflict before the first question.
    if (repeated === undefined) await this.contextToReplace(newName, endpoint)

    const renewable = contexts.filter(({trust}) => isDeepStrictEqual(trust, repeated?.trust))
    const server = {endpoint, trust: await this.trust(endpoint, {contexts, renewable}, flags)}
    const loggingIn =
      repeated === undefined
        ? this.newLogin(newName, server, flags)
        : this.repeatLogin({repeated, renewable, newName}, server, flags)
    return loggingIn.finally(() => this.warnAboutOutdated(server))
  }

  /**
   * Logs in again to an existing context.
   * @param renewable the contexts that trusted the same certificate as the repeated one
   */
  private async repeatLogin(
    {newName, renewable, repeated}: {newName: string; renewable: ContextSettings[]; repeated: ContextSettings},
    server: Server,
    flags: LoginCommandFlags,
  ): Promise<LoggedIn> {
    await this.renewFingerprint([repeated], server)

    // Without a renewal, the user of a password logs in again to change it, or to get a token.
    const isKeepable = repeated.login?.kind === 'token' || isOutdated(repeated, server)
    const hasNewSecret = !wasTyped(flags)
    const replacesSecret = hasNewSecret && flags.user === undefined
    const saved = isKeepable && !replacesSecret ? await this.testSaved(repeated, server) : undefined
    if (saved === undefined) return this.newLogin(repeated.name, server, flags)

    // Another server can answer at the same address, as through an SSH tunnel. This one has accepted the saved login,
    // so it is the server of the other contexts too.
    const others = renewable.filter((context) => context !== repeated)
    await this.renewFingerprint(others, server)
    const needsPassword = hasNewSecret || choosesRole(flags)
    return needsPassword ? this.newLogin(newName, server, flags, saved) : this.keep(saved, server, flags)
  }

  /** Saves a confirmed fingerprint in those of the contexts that are pinned. */
  private async renewFingerprint(contexts: readonly ContextSettings[], server: Server): Promise<void> {
    const {endpoint, trust} = server
    if (trust.kind !== 'pin') return

    const names = contexts.filter((context) => isOutdated(context, server)).map(({name}) => name)
    if (names.length > 0) await this.unwrap(setTrust(this.environment, names, trust))

    for (const name of names) this.note(`renewed the fingerprint of context ${name}`)

    await this.adviseDeployments(names)
    for (const context of contexts.filter(({endpoints}) => endpoints[0] !== endpoint)) {
      pinFallback(context, {endpoint, fingerprint: trust.fingerprint}, this.environment)
    }
  }

  private async warnAboutOutdated(server: Server): Promise<void> {
    const {contexts = {}} = (await this.configuration()).unwrapOr(undefined) ?? {}
    for (const {file, name, project} of Object.values(contexts).filter((context) => isOutdated(context, server))) {
      const remedy = project
        ? prose`change it in ${file}, then run: ${homelab`config trust`}`
        : prose`run: ${homelab`auth login ${server.endpoint} --name ${name}`}`
      await this.warning(
        prose`context ${name} has another fingerprint for this address. If it is the same server, ${remedy}`,
      )
    }
  }

  /** A deployed autopilot has its own copy of the fingerprint, and cannot reach the cluster with the old one. */
  private async adviseDeployments(renewed: readonly string[]): Promise<void> {
    for (const {context, file, name} of deploymentsUsing(this.environment, renewed).unwrapOr([])) {
      const contextFlag = context === undefined ? [] : ['-c', context]
      await this.warning(
        prose`the autopilot in the container ${name} still has the old fingerprint. To renew it: ${homelab`autopilot deploy --file ${file} ${contextFlag}`}`,
      )
    }
  }

  /** Tests a context's saved login. Returns undefined if it is missing, unreadable or rejected. */
  private async testSaved({login, name}: ContextSettings, {endpoint, trust}: Server): Promise<LoggedIn | undefined> {
    if (login === undefined) return undefined

    const checked = await this.tryConnection(provisionalContext(name, endpoint, trust, login)).andThen((connection) => {
      const access = this.createPve(connection).service(AccessService)
      return access.check().map(({version}) => ({access, connection, version}))
    })
    if (checked.isErr() && UNUSABLE_LOGIN_KINDS.has(checked.error.kind)) {
      this.note(`cannot use the saved login of context ${name}: ${checked.error.message}`)
      return undefined
    }

    const {access, connection, version} = this.unwrap(checked)
    await this.learn(connection)
    return {
      context: name,
      current: name === (await this.currentName()),
      url: endpoint,
      ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
      version,
      ...(await identityOf(login, access)),
      tokenCreated: false,
      loginKept: true,
      file: this.userFile,
    }
  }

  /** Keeps a working login. Its context may still change from a CA to a fingerprint, or the other way. */
  private async keep(saved: LoggedIn, {endpoint, trust}: Server, flags: LoginCommandFlags): Promise<LoggedIn> {
    const {endpoints, name} = await this.storedContext(saved.context)
    if (trust.kind !== 'system' && endpoints[0] === endpoint) {
      await this.unwrap(setTrust(this.environment, [name], trust))
    }

    if (flags.use) await this.useContext(name)
    return {...saved, current: saved.current || flags.use}
  }

  /** @param saved a working login, which is kept if its token has the requested user and role */
  private async newLogin(name: string, server: Server, flags: LoginCommandFlags, saved?: LoggedIn): Promise<LoggedIn> {
    const {endpoint, trust} = server
    const {prompt, runtime} = this
    const given = await this.unwrap(loginFrom(flags, {prompt, runtime}))
    const context = provisionalContext(name, endpoint, trust, given)
    const connection = await this.connectTo(context)
    const access = this.createPve(connection).service(AccessService)
    const {permittedPaths, version} = await this.unwrap(access.check())
    if (permittedPaths === 0) {
      await this.warning('this login has no permissions; a token with privilege separation needs its own')
    }

    await this.learn(connection)
    if (given.kind === 'password' && saved?.tokenId?.startsWith(`${given.username}!`)) {
      const isSame = !choosesRole(flags) || (await this.unwrap(access.hasOnlyRole(saved.tokenId, flags.role)))
      if (isSame) return this.keep(saved, server, flags)
    }

    const replaced = await this.contextToReplace(name, endpoint)
    const ownEndpoints = replaced === undefined || replaced.project ? [] : replaced.endpoints
    const token = given.kind === 'password' ? await this.offerToken(given.username, access, flags) : undefined
    const login: NewLogin = token ?? withoutTypedPassword(given, flags)
    const stored = await this.unwrap(
      this.save(
        {
          name,
          endpoints: [...new Set([endpoint, ...ownEndpoints])],
          login,
          ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
          ...(trust.kind === 'ca' && {caFile: trust.file}),
        },
        replaced,
        flags.use,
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
    return {
      context: name,
      current: stored.current,
      url: endpoint,
      ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
      version,
      ...(await identityOf(login, access)),
      tokenCreated: token !== undefined,
      file: stored.file,
      ...(stored.secretFile !== undefined && {secretFile: stored.secretFile}),
    }
  }

  /** Saves a context. The secret of a replaced token is kept in another file, but only if saving succeeds. */
  private save(
    context: NewContext & {readonly login: NewLogin},
    replaced: ContextSettings | undefined,
    use: boolean,
  ): ResultAsync<StoredContext, Failure> {
    const options = {replace: replaced !== undefined, use: use ? 'always' : 'if-none'} as const
    const put = () => putContext(this.environment, context, options)
    if (replaced === undefined) return put()
    return keepTokenSecret(this.environment, replaced, context.login).asyncAndThen((keptFile) => {
      if (keptFile === undefined) return put()

      const warning = `this login replaces the API token of context ${context.name}; its secret is kept in ${keptFile}`
      return put()
        .andTee(() => this.warning(warning))
        .orTee(() => fs.rmSync(keptFile, {force: true}))
    })
  }

  protected sentence(loggedIn: LoggedIn): Prose {
    const who = loggedIn.tokenId === undefined ? `user ${loggedIn.user ?? ''}` : `token ${loggedIn.tokenId}`
    const secret = loggedIn.secretFile === undefined ? '' : `; secret stored in ${loggedIn.secretFile}`
    const expiry =
      loggedIn.tokenExpiresAt === undefined ? '' : `\nthe token expires on ${formatDate(loggedIn.tokenExpiresAt)}`
    const use = loggedIn.current
      ? ''
      : prose`\nto use it: -c ${loggedIn.context}, or: ${homelab`context use ${loggedIn.context}`}`
    const outcome = loggedIn.loginKept
      ? 'keeps its login; for another one, add --name NAME'
      : `saved in ${loggedIn.file}`
    return prose`logged in to ${loggedIn.url} (Proxmox VE ${loggedIn.version}) as ${who}${secret}${expiry}\ncontext ${loggedIn.context} ${outcome}${use}`
  }

  private checkFlags(flags: LoginCommandFlags): void {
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
  private async contextToReplace(name: string, endpoint: string): Promise<ContextSettings | undefined> {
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

  private trust(url: string, known: KnownContexts, flags: LoginCommandFlags): Promise<TrustSetting> {
    const caFile = flags['ca-file']
    return this.unwrap(
      decideTrust({
        url,
        ...known,
        caFile: caFile === undefined ? undefined : path.resolve(this.runtime.cwd, caFile),
        fingerprint: flags.fingerprint,
        proxy: readProxySettings(this.runtime.env),
        prompt: this.prompt,
        signal: this.signal,
        show: (lines) =>
          this.introduceQuestion(
            joinProse(
              lines.map((line) => mapText(line, printable)),
              '\n',
            ),
          ),
      }),
    )
  }

  private async offerToken(
    username: string,
    access: AccessService,
    flags: LoginCommandFlags,
  ): Promise<NewToken | undefined> {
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
      ) {
        return undefined
      }
    }

    this.unwrap(checkConfigWritable(this.environment))
    let name = flags['token-name']
    const created =
      name === undefined
        ? access.createDefaultToken(username, flags.role, (attempted) => (name = attempted))
        : access.createToken(username, name, flags.role)
    const {id, secret} = await this.unwrap(created.mapErr((failed) => withTokenHint(failed, `${username}!${name}`)))
    return {kind: 'token', id, secret: {kind: 'value', value: secret}}
  }

  private async learn(connection: Connection): Promise<void> {
    const learned = await connection.learnEndpoints()
    if (learned.isErr()) this.detail('cannot read the addresses of the other nodes; using only this one')
  }

  /** Prints what the user needs to answer the next question, even with `--quiet`. */
  private introduceQuestion(text: Prose): void {
    const {stderr} = this.runtime
    stderr.write(`${wrapProse(text, terminalWidth(stderr))}\n`)
  }
}

type NewToken = Extract<NewLogin, {kind: 'token'}>

/** Failures that a new login repairs. `usage` means that the password cannot be asked for. */
const UNUSABLE_LOGIN_KINDS: ReadonlySet<FailureKind> = new Set(['authentication', 'config-invalid', 'usage'])

/** True if a context expects another certificate at the server's address. */
function isOutdated(context: ContextSettings, {endpoint, trust}: Server): boolean {
  if (context.endpoints[0] !== endpoint || context.trust.kind !== 'pin' || trust.kind !== 'pin') return false
  return context.trust.fingerprint !== trust.fingerprint
}

/** --create-token without --role asks for all permissions of the user. */
function choosesRole(flags: LoginCommandFlags): boolean {
  return flags.role !== undefined || flags['create-token'] === true
}

async function identityOf(
  login: NewLogin,
  access: AccessService,
): Promise<Pick<LoggedIn, 'tokenExpiresAt' | 'tokenId' | 'user'>> {
  if (login.kind === 'password') return {user: login.username}

  const tokenExpiresAt = await access.tokenExpiry(login.id)
  return {tokenId: login.id, ...(tokenExpiresAt !== undefined && {tokenExpiresAt})}
}

/** Failures after which the token may exist anyway. */
const UNKNOWN_OUTCOME_KINDS: ReadonlySet<FailureKind> = new Set([
  'interrupted',
  'outcome-unknown',
  'terminated',
  'timeout',
])

function withTokenHint(failed: Failure, id: string): Failure {
  if (failed.kind === 'already-exists') {
    return {...failed, hint: `choose another --token-name, or use the existing token: --token-id ${shellWord(id)}`}
  }

  if (failed.details?.reason === 'token-policy') {
    const hint =
      'If the policy requires privilege separation, add --role ROLE, e.g. --role Administrator. Otherwise create a token in the web interface, and log in with --token-id'
    return {...failed, hint}
  }

  return UNKNOWN_OUTCOME_KINDS.has(failed.kind) ? {...failed, hint: leftToken(id)} : failed
}

function leftToken(id: string): Prose {
  const [user = '', name = ''] = id.split('!')
  return prose`The API token ${id} may have been created, but its secret is lost. To remove it: ${homelab`proxmox token delete ${id}`}, or on a node: ${runOn('node')`pveum user token remove ${user} ${name}`}`
}

/** A typed password is not stored. */
function withoutTypedPassword(login: NewLogin, flags: LoginFlagValues): NewLogin {
  return login.kind === 'password' && wasTyped(flags) ? {kind: 'password', username: login.username} : login
}
