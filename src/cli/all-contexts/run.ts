import {err, ok, type Result} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {loadConfiguration} from '../../config/load-configuration.js'
import type {AppEnvironment} from '../../config/locations.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {CommandError} from '../command-error.js'
import type {RenderOptions} from '../output/render.js'
import type {Command} from './command.js'
import {failureIn, mergeLists, mergeReports, type ContextOutcome, type Output} from './merge.js'
import {SILENCE_SECONDS, SilenceWatch} from './silence.js'

interface Invocation {
  readonly kind: 'list' | 'report'
  readonly environment: AppEnvironment
  readonly renderOptions: RenderOptions
  /** The typed flags and arguments, without values from the environment. */
  readonly tokens: readonly {readonly type: string; readonly flag?: string; readonly input: string}[]
  /** Creates another instance of the command, with the same command line. */
  readonly copy: () => Command
}

/** Runs a read-only command for all contexts at once, and merges the results. Failed contexts are named on stderr. */
export async function runInAllContexts(command: Command, invocation: Invocation): Promise<Output> {
  const {environment, kind, renderOptions, tokens} = invocation
  if (tokens.some(({flag}) => flag === 'context')) {
    command.fail('usage', '--all-contexts cannot be used with --context', {hint: 'omit one of them'})
  }

  if (renderOptions.format === 'name') {
    command.fail('usage', '--all-contexts cannot be used with -o name, because a name does not identify its server', {
      hint: 'use --json or -o csv, which include the context',
    })
  }

  const contexts = await savedContexts(command, environment)
  const all = await Promise.all(
    contexts.map(async (context) => ({name: context.name, result: await runIn(context, command, invocation)})),
  )
  if (command.signal.aborted) command.fail(command.interruption.asFailure())

  for (const {result} of all) if (result.isErr() && result.error.kind === 'usage') command.fail(result.error)

  const {platform} = command.runtime
  const outcomes = namesSeveralTargets(tokens) ? all : withoutUnmatched(all, command)
  for (const {name, result} of outcomes) {
    if (result.isErr()) await command.printError(failureIn(name, result.error, platform))
  }

  return kind === 'list'
    ? mergeLists(outcomes, renderOptions)
    : command.unwrap(mergeReports(outcomes, renderOptions, platform))
}

/** The user's own and approved contexts. Variables do not override them, because they describe only one server. */
async function savedContexts(command: Command, environment: AppEnvironment): Promise<ContextSettings[]> {
  const {contexts, unapproved} = await command.unwrap(loadConfiguration(environment))
  if (unapproved !== undefined) {
    command.note(prose`ignoring contexts in ${unapproved.file}; to approve the file: ${homelab`config trust`}`)
  }

  if (Object.keys(contexts).length === 0) {
    command.fail('config-invalid', '--all-contexts needs a saved context', {
      hint: prose`to log in: ${homelab`auth login https://HOST:8006`}`,
    })
  }

  const overrides = ['HOMELAB_ENDPOINTS', 'HOMELAB_TOKEN_ID', 'HOMELAB_USER'].filter((name) => environment.env[name])
  if (overrides.length > 0) {
    await command.warning(`--all-contexts ignores ${overrides.join(', ')}, but the commands in hints do not`)
  }

  return Object.values(contexts)
}

/** True if the context reads its secret from a variable that currently belongs to another login. */
function usesForeignSecret({login}: ContextSettings, {env}: AppEnvironment): boolean {
  const source = login?.kind === 'token' ? login.secret : login?.password
  if (source?.kind !== 'env') return false
  if (source.variable === 'HOMELAB_TOKEN_SECRET') return Boolean(env.HOMELAB_TOKEN_ID)
  return source.variable === 'HOMELAB_PASSWORD' && Boolean(env.HOMELAB_USER)
}

async function runIn(
  context: ContextSettings,
  parent: Command,
  {copy, environment, kind}: Invocation,
): Promise<Result<Output, Failure>> {
  if (usesForeignSecret(context, environment)) {
    return fail('config-invalid', 'the variable with its secret belongs to the login in the environment', {
      hint: 'unset HOMELAB_TOKEN_ID and HOMELAB_USER, or give the context a variable of its own',
    })
  }

  const command = copy()
  const ping = async () => (await command.pve()).repository(AccessRepository).version()
  const watch = new SilenceWatch(parent.runtime, ping)
  const warn = async (text: Prose) => {
    if (!command.signal.aborted) await parent.warning(prose`${context.name}: ${text}`)
  }

  const work = async () => {
    const output = await command.runAsPart({context, warn, watch})
    // `doctor` reports a failed connection as a finding, but here it means that the context was not checked.
    if (kind === 'report') await command.unwrap(ping())
    return ok(output)
  }

  const silence = watch.silent.then(() =>
    fail('unreachable', `no answer for ${SILENCE_SECONDS} seconds`, {
      hint: prose`to find the cause: ${homelab`doctor`}`,
    }),
  )

  const stop = () => command.interruption.stop('interrupted')
  parent.signal.addEventListener('abort', stop, {once: true})
  try {
    return await Promise.race([work(), silence])
  } catch (error) {
    if (error instanceof CommandError) return err(error.failure)
    // One server's malformed answer must not hide the others.
    return fail('unexpected', String(error))
  } finally {
    watch.stop()
    stop()
    await command.close()
  }
}

/** With several guests or storages, `not-found` for one of them says nothing about the others. */
function namesSeveralTargets(tokens: Invocation['tokens']): boolean {
  const guests = tokens.filter(({type}) => type === 'arg')
  const storages = tokens.filter(({flag}) => flag === 'storage').flatMap(({input}) => input.split(','))
  return guests.length > 1 || storages.length > 1
}

/** Omits contexts that lack the requested guest, node or storage. Ends the command if all of them do. */
function withoutUnmatched(outcomes: readonly ContextOutcome[], command: Command): ContextOutcome[] {
  const isAbsent = ({isDefinite, kind}: Failure) => kind === 'not-found' && isDefinite !== false
  const matched = outcomes.filter(({result}) => result.isOk() || !isAbsent(result.error))
  for (const {name, result} of outcomes) {
    if (result.isOk() || !isAbsent(result.error)) continue
    if (matched.length === 0) command.fail(result.error)

    command.note(`skipping ${name}: ${result.error.message}`)
  }

  return matched
}
