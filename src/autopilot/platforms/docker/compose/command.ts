import {posix} from 'node:path'
import {ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, withoutSecrets, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose} from '../../../../domain/text/advice.js'
import {withoutComposeValues} from '../../../core/programs/docker-messages.js'
import {query} from '../../../core/programs/paths.js'
import type {Program} from '../../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../../core/programs/remote-host.js'
import {LOGIN_HOME, runOnHost} from '../../../core/programs/sudo.js'
import type {Docker} from '../backup/definitions.js'
import {parseConfig, unescaped, type ComposeConfig} from './config.js'
import {hidingWrapper} from './hiding.js'
import {DEFAULT_FILES} from './invocations.js'
import prepare from './prepare.sh'
import type {WritableMount} from './routes.js'
import type {ComposeInvocation} from './types.js'

const PREPARE = shellScript([prepare])

/** Shell script that prints one record for each file, which is empty if the file is missing. */
const CHECKSUM = `for file; do [ ! -f "$file" ] || cksum "$file" 2>&1; printf '\\0'; done`

/**
 * Shell script that prints the variables for Compose under sudo: `~` and `$USER` mean the user who logged in, but
 * Docker's folder is root's.
 */
const SUDO_VARIABLES = `printf '%s\\0' "HOME=$${LOGIN_HOME}" "USER=$SUDO_USER" "DOCKER_CONFIG=\${DOCKER_CONFIG:-$HOME/.docker}"`

/**
 * Failure kinds that mean the Compose files cannot be read: they are gone, Compose is not installed, or Compose rejects
 * them (for example over an unset variable).
 */
export const UNREADABLE = new Set<Failure['kind']>(['not-found', 'not-supported', 'task-failed'])

/** Matches `$$`, and a variable without a default. */
const PLAIN_VARIABLE = /\$\$|\$\{(\w+)\}|\$([A-Za-z_]\w*)/g
/** The default that reveals a variable without a value, for which Compose would insert nothing. */
const UNSET = 'homelab-unset-variable'

/** How Compose is started for a project. */
interface ComposeCommand {
  /** The command that starts Compose, such as `docker compose`. */
  readonly compose: readonly string[]
  readonly isOld: boolean
  readonly folderName: string
}

/** The result of `docker compose config`. */
interface Rendering extends ComposeCommand {
  readonly name: string
  readonly rendered: string
  readonly config: ComposeConfig
}

/** The host on which Compose runs, and the mounts that are hidden from it. */
export interface ComposeHost extends Docker {
  readonly mounts: readonly WritableMount[]
}

/**
 * Runs `docker compose config` for a project with all profiles enabled. Fails with `not-supported` if Compose is not
 * installed, and with `task-failed` if it rejects the files.
 * @param containerIds if not empty, the result is cached until these IDs, the Compose files or the env files change
 */
export function runConfig(
  invocation: ComposeInvocation,
  containerIds: readonly string[],
  site: ComposeHost,
): ResultAsync<Rendering, Failure> {
  const {host, programs} = site
  const render = () =>
    safeTry(async function* () {
      const command = yield* findCompose(invocation, site)
      // Compose v1 always includes the services of all profiles, so it needs no `--profile`.
      const {config, rendered} = yield* printConfig(
        command,
        {...invocation, profiles: command.isOld ? [] : ['*']},
        site,
      )
      const name = invocation.name || (config.name ?? projectNameOf(command.folderName))
      return ok({...command, name, rendered, config})
    })
  if (containerIds.length === 0) return render()

  return query(CHECKSUM, ['sh', ...ownFiles(invocation)], host, programs).andThen((checksums) =>
    cached(invocation.name, [invocation, containerIds, checksums], site, render),
  )
}

/**
 * Lets Compose expand the variables and `~` in file names, without showing it the project's Compose files. The result
 * lacks the names with a variable that is not set. Relative names stay relative. Fails like `runConfig`.
 * @param envFiles the files with the variables, which need not exist. No container may be able to change them.
 */
export function expandNames(
  names: readonly string[],
  envFiles: readonly string[],
  invocation: ComposeInvocation,
  site: ComposeHost,
): ResultAsync<ReadonlyMap<string, string>, Failure> {
  const expand = (existing: readonly string[]) =>
    safeTry(async function* () {
      const command = yield* findCompose(invocation, site)
      const options = {...invocation, files: ['-'], envFiles: existing, profiles: []}
      const {config} = yield* printConfig(command, options, site, fileWithNames(names))
      const expanded = new Map<string, string>()
      for (const [index, name] of names.entries()) {
        const value = config.services['names']?.environment?.[`name${index}`]
        if (typeof value !== 'string' || value.includes(UNSET)) continue

        const path = value.startsWith('~') ? config.secrets?.[`name${index}`]?.file?.slice(0, -'/_'.length) : value
        if (path !== undefined) expanded.set(name, unescaped(path))
      }

      return ok(expanded)
    })

  return query(CHECKSUM, ['sh', ...envFiles, ...ownFiles(invocation)], site.host, site.programs).andThen((checksums) =>
    cached(JSON.stringify([invocation.name, invocation.folder, names, envFiles]), checksums, site, () =>
      expand(envFiles.filter((_file, index) => checksums[index] !== '')),
    ),
  )
}

/**
 * Returns a Compose file that has each name as a variable's value, and as the folder of a secret. Compose expands `~`
 * only in the latter, and opens neither.
 */
function fileWithNames(names: readonly string[]): string {
  const environment: Record<string, string> = {}
  const secrets: Record<string, {file: string}> = {}
  for (const [index, name] of names.entries()) {
    const marked = name.replaceAll(PLAIN_VARIABLE, (text, braced?: string, bare?: string) =>
      text === '$$' ? text : `\${${braced ?? bare}-${UNSET}}`,
    )
    environment[`name${index}`] = marked
    secrets[`name${index}`] = {file: `${marked}/_`}
  }

  return JSON.stringify({services: {names: {image: 'none', environment, secrets: Object.keys(secrets)}}, secrets})
}

/** Caches a result, because Compose takes up to a second to start, and backups and health checks call it repeatedly. */
function cached<T>(
  name: string,
  inputs: unknown,
  {host, programs}: Docker,
  compute: () => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const key = `compose ${addressOf(host)} ${name}`
  const version = JSON.stringify([inputs, host?.sudo])
  const known = programs.memory?.results.get(key) as {version: string; value: T} | undefined
  if (known?.version === version) return okAsync(known.value)

  return compute().andTee((value) => programs.memory?.results.set(key, {version, value}))
}

function ownFiles({envFiles, files, folder}: ComposeInvocation): string[] {
  return [...files, ...envFiles, ...['.env', ...DEFAULT_FILES].map((name) => posix.join(folder, name))]
}

function findCompose(invocation: ComposeInvocation, {host, programs}: Docker): ResultAsync<ComposeCommand, Failure> {
  return safeTry(async function* () {
    const {folder} = invocation
    const [kind, folderName = '', pwd] = yield* query(PREPARE, ['sh', folder, ...ownFiles(invocation)], host, programs)
    if (kind === '') return notInstalled('Compose', 'docker-compose', host)

    const variables = host?.sudo ? yield* query(SUDO_VARIABLES, ['sh'], host, programs) : []
    const isOld = kind === 'program'
    // The Compose files use $PWD, which originally came from the user's shell. Assume that it was the project folder,
    // as it nearly always is.
    if (pwd !== undefined) variables.push(`PWD=${folder}`)

    const setVariables = variables.length === 0 ? [] : ['env', ...variables]
    return ok({compose: [...setVariables, ...(isOld ? ['docker-compose'] : ['docker', 'compose'])], isOld, folderName})
  })
}

function printConfig(
  {compose}: ComposeCommand,
  invocation: ComposeInvocation,
  {host, mounts, programs}: ComposeHost,
  input = '',
): ResultAsync<Pick<Rendering, 'config' | 'rendered'>, Failure> {
  return safeTry(async function* () {
    const program = programOf([...compose, ...optionsOf(invocation), 'config'])
    const printed = await programs.run({...program, host, wrapper: hidingWrapper(mounts)}, {input})
    const rendered = yield* printed.mapErr((failed) => withoutSecrets(failed, withoutComposeValues))
    const config = await parseConfig(rendered)
    if (config === undefined) {
      return fail('unexpected', `cannot parse the Compose configuration in ${invocation.folder}`)
    }

    return ok({config, rendered})
  })
}

export function optionsOf({envFiles, files, folder, name, profiles}: ComposeInvocation): string[] {
  return [
    ...(name === '' ? [] : [`--project-name=${name}`]),
    `--project-directory=${folder}`,
    ...files.map((file) => `--file=${file}`),
    ...envFiles.map((file) => `--env-file=${file}`),
    ...profiles.map((profile) => `--profile=${profile}`),
  ]
}

export function programOf([command = '', ...args]: readonly string[]): Pick<Program, 'args' | 'command'> {
  return {command, args}
}

/** Returns the name that Compose derives from the name of a folder. */
export function projectNameOf(folderName: string): string {
  return folderName.toLowerCase().replaceAll(/[^-_a-z0-9]/g, '')
}

/** Always fails with `not-supported`, saying that a program is missing on a host and how to install it. */
export function notInstalled(program: string, packages: string, host: RemoteHost | undefined): Result<never, Failure> {
  return fail('not-supported', `${program} is not installed on ${host?.destination ?? 'this machine'}`, {
    hint: prose`Install it, e.g. ${runOnHost(host)`apt install ${packages.split(' ')}`}`,
  })
}
