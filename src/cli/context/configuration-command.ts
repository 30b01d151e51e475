import fs from 'node:fs'
import path from 'node:path'
import {ok, type ResultAsync} from 'neverthrow'
import {approvedProject} from '../../config/approved-copy.js'
import {AUTOPILOT_FILE, digestOf, filesOf, isFile} from '../../config/autopilot-files.js'
import type {Configuration, ContextSettings, FileSettings} from '../../config/configuration.js'
import {
  forgetLogin,
  putContext,
  removeContext,
  secretFilesOf,
  setCurrentContext,
  unknownContext,
  type NewContext,
  type NewLogin,
} from '../../config/contexts.js'
import {loadConfiguration, loadProjectFile} from '../../config/load-configuration.js'
import {stateFolder, userFile} from '../../config/locations.js'
import {approve, approvedDigest, isApproved} from '../../config/project-approval.js'
import {projectFile} from '../../config/project-file.js'
import {readText} from '../../config/read-text.js'
import {resolveContext} from '../../config/resolve-context.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {AccessService} from '../../services/access/tokens.js'
import {BaseCommand} from '../base-command.js'
import {approvalLines, contextRow, currentOf, type CheckedLogin, type ContextRow} from './fields.js'
import {loginFrom, type LoginFlagValues} from './login-flags.js'
import {endpointOf} from './login.js'

type StoredContext = ContextSettings & {readonly file: string}

/** Base of commands for the configuration, contexts and logins. */
export abstract class ConfigurationCommand<R extends object = object> extends BaseCommand<R> {
  #project: FileSettings | undefined

  protected configuration(): ResultAsync<Configuration, Failure> {
    return loadConfiguration(this.environment)
  }

  /**
   * Loads the configuration, and checks that the current context exists. That context may be selected in another file.
   */
  protected coherentConfiguration(): ResultAsync<Configuration, Failure> {
    return this.configuration().andThen((configuration) =>
      configuration.currentContext === undefined
        ? ok(configuration)
        : resolveContext(configuration, {}).map(() => configuration),
    )
  }

  /** The user's configuration file, whether it exists or not. */
  protected get userFile(): string {
    return userFile(this.environment)
  }

  protected get projectFile(): string | undefined {
    return projectFile(this.environment)
  }

  protected projectApproval(): ResultAsync<
    {readonly file: string; readonly approved: boolean; readonly lines: readonly string[]},
    Failure
  > {
    return loadProjectFile(this.environment).andThen((project) => {
      if (project === undefined) {
        return fail('not-found', 'no project file (.homelab.yaml or homelab.yaml) found in this folder or its parents')
      }

      this.#project = project.settings
      const {file, settings} = project
      return ok({file, approved: isApproved(file, settings, this.environment), lines: approvalLines(settings)})
    })
  }

  /** Like `projectApproval`, for an autopilot config file, which contains programs, hosts and secrets. */
  protected fileApproval(name: string): ReturnType<ConfigurationCommand<R>['projectApproval']> {
    const file = path.resolve(this.runtime.cwd, name)
    if (path.basename(file) !== AUTOPILOT_FILE || !isFile(file)) {
      return failAsync('usage', `${name} is not an autopilot config file`, {
        hint: `Only ${AUTOPILOT_FILE} needs approval`,
      })
    }

    const project = {contexts: {}, machineClasses: {}, digest: digestOf(file)}
    this.#project = project
    const [, ...others] = filesOf(file)
    return readText(file, name).asyncMap(async (text) => ({
      file,
      approved: isApproved(file, project, this.environment),
      lines: [
        ...text.trimEnd().split('\n'),
        ...others.flatMap((included) => [
          `# ${path.relative(path.dirname(file), included)}`,
          ...(/\.ya?ml$/.test(included) ? fs.readFileSync(included, 'utf8').trimEnd().split('\n') : []),
        ]),
      ],
    }))
  }

  /** Approves the content that `projectApproval` has read, even if the file has changed since. */
  protected setApproval(file: string, approved: boolean): ResultAsync<void, Failure> {
    return approve(file, approved ? this.#project?.digest : undefined, this.environment).map(() => {
      // Copy the approved version now, because the autopilot keeps running it after the project changes.
      if (path.basename(file) === AUTOPILOT_FILE) {
        ignoreFailure(
          approvedProject(file, this.environment)?.locate(),
          'loading the config file tries again and reports the failure',
        )
      }
    })
  }

  /** True if any version of a file is approved, even if the file has changed since. */
  protected hasApproval(file: string): boolean {
    return approvedDigest(file, this.environment) !== undefined
  }

  protected get stateDir(): string {
    return stateFolder(this.environment)
  }

  /** The given context, or the current one. */
  protected async chosenContext(name: string | undefined): Promise<ContextSettings> {
    const configuration = await this.unwrap(this.configuration())
    return this.unwrap(resolveContext(configuration, this.runtime.env, name ?? this.globals.context))
  }

  /** A context from a configuration file. Only these can be changed. */
  protected async storedContext(name: string): Promise<StoredContext> {
    const {contexts} = await this.unwrap(this.configuration())
    const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined
    if (context?.file === undefined) return this.fail(unknownContext(name, Object.keys(contexts)))
    return {...context, file: context.file}
  }

  protected async currentName(): Promise<string | undefined> {
    return currentOf(await this.unwrap(this.configuration()))
  }

  /**
   * Makes a context the current one.
   * @returns false if it already was
   */
  protected async useContext(name: string): Promise<boolean> {
    const {contexts, currentContext} = await this.unwrap(this.configuration())
    await this.unwrap(setCurrentContext(this.environment, name, Object.keys(contexts)))
    const now = await this.currentName()
    if (now !== name) {
      await this.warning(`in this folder, ${this.projectFile ?? 'the project file'} selects the context ${now ?? ''}`)
    }

    return currentContext !== name
  }

  protected async addContext(context: NewContext, flags: {use: boolean; replace: boolean}): Promise<ContextRow> {
    if (!/^[A-Za-z0-9][\w.-]*$/.test(context.name)) {
      this.fail('usage', `invalid context name "${context.name}"`, {
        hint: 'use letters, digits, dot, dash and underscore',
      })
    }

    const endpoints = await Promise.all(context.endpoints.map((endpoint) => this.unwrap(endpointOf(endpoint))))
    const caFile = context.caFile === undefined ? undefined : path.resolve(this.runtime.cwd, context.caFile)
    const options = {replace: flags.replace, use: flags.use ? 'always' : 'if-none'} as const
    await this.unwrap(putContext(this.environment, {...context, caFile, endpoints}, options))
    return contextRow(await this.storedContext(context.name), await this.currentName())
  }

  /** Returns the new login; undefined if no login flags were given. */
  protected async loginFor(flags: LoginFlagValues): Promise<NewLogin | undefined> {
    if (flags['token-id'] === undefined && flags.user === undefined) return undefined

    // Without a source for the password, each use prompts for it.
    const {prompt, runtime} = this
    const named = ['secret-file', 'secret-env', 'secret-command', 'secret-stdin'] as const
    if (flags.user !== undefined && named.every((flag) => !flags[flag])) return {kind: 'password', username: flags.user}
    return this.unwrap(loginFrom(flags, {prompt, runtime}))
  }

  /** Ends the command unless the answer is yes. */
  protected async confirmed(question: string, yes: boolean): Promise<void> {
    if (yes || (await this.unwrap(this.prompt.confirm(question, '--yes')))) return

    this.fail('refused', 'cancelled: nothing was changed')
  }

  protected async dropContext(context: StoredContext): Promise<boolean> {
    const removed = await this.unwrap(removeContext(this.environment, context.name, context.file))
    await this.#nameKeptSecrets(context)
    return removed
  }

  protected async dropLogin(context: StoredContext): Promise<boolean> {
    const forgotten = await this.unwrap(forgetLogin(this.environment, context.name, context.file))
    await this.#nameKeptSecrets(context)
    return forgotten
  }

  async #nameKeptSecrets(context: StoredContext): Promise<void> {
    for (const file of secretFilesOf(this.environment, context)) {
      await this.warning(`a secret of context ${context.name} is kept in ${file}`)
    }
  }

  /** Deletes the API token on the server; false for a login with a password. */
  protected async revokeToken(context: ContextSettings): Promise<boolean> {
    if (context.login?.kind !== 'token') return false

    const access = this.createPve(await this.connectTo(context)).service(AccessService)
    await this.unwrap(access.deleteToken(context.login.id))
    return true
  }

  /** Tests the login, and learns the addresses of the other nodes. */
  protected async checkLogin(context: ContextSettings): Promise<CheckedLogin> {
    const started = this.runtime.now()
    const connection = await this.connectTo(context)
    const access = this.createPve(connection).service(AccessService)
    const {permittedPaths, version} = await this.unwrap(access.check())
    const durationMs = this.runtime.now() - started
    if (permittedPaths === 0) {
      await this.warning('this login has no permissions; a token with privilege separation needs its own')
    }

    const learned = await connection.learnEndpoints()
    if (learned.isErr()) this.detail('cannot read the addresses of the other nodes; using only the configured ones')

    const {login} = context
    const tokenExpiresAt = login?.kind === 'token' ? await access.tokenExpiry(login.id) : undefined
    return {
      context: context.name,
      endpoint: connection.endpoints.current?.url ?? context.endpoints[0] ?? '',
      version,
      ...(login?.kind === 'token' && {tokenId: login.id}),
      ...(tokenExpiresAt !== undefined && {tokenExpiresAt}),
      ...(login?.kind === 'password' && {user: login.username}),
      permittedPaths,
      endpoints: connection.endpoints.list().map(({url}) => url),
      durationMs,
    }
  }
}
