import {posix} from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose} from '../../../../domain/text/advice.js'
import {query} from '../../../core/programs/paths.js'
import type {Program, Programs} from '../../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../../core/programs/remote-host.js'
import {LOGIN_HOME, runOnHost} from '../../../core/programs/sudo.js'
import {parseConfig, type ComposeConfig} from './config.js'
import {DEFAULT_FILES} from './invocations.js'
import prepare from './prepare.sh'
import type {ComposeInvocation} from './types.js'

const PREPARE = shellScript([prepare])

const CHECKSUM = `for file; do [ ! -f "$file" ] || cksum "$file"; done 2>&1; printf '\\0'`

/**
 * Shell script that prints the variables for Compose under sudo: `~` and `$USER` mean the user who logged in, but
 * Docker's folder is root's.
 */
const SUDO_VARIABLES = `printf '%s\\0' "HOME=$${LOGIN_HOME}" "USER=$SUDO_USER" "DOCKER_CONFIG=\${DOCKER_CONFIG:-$HOME/.docker}"`

/** The result of `docker compose config`. */
interface Rendering {
  /** The command that starts Compose, such as `docker compose`. */
  readonly compose: readonly string[]
  readonly isOld: boolean
  readonly name: string
  readonly rendered: string
  readonly config: ComposeConfig
}

/**
 * Runs `docker compose config` for a project with all profiles enabled. Fails with `not-supported` if Compose is not
 * installed, and with `task-failed` if it rejects the files.
 * @param containerIds if not empty, the result is cached until these IDs, the Compose files or the env files change
 */
export function runConfig(
  invocation: ComposeInvocation,
  containerIds: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Rendering, Failure> {
  return safeTry(async function* () {
    const {envFiles, files, folder} = invocation
    const read = [...files, ...envFiles, ...['.env', ...DEFAULT_FILES].map((name) => posix.join(folder, name))]
    const checksums = containerIds.length === 0 ? [] : yield* query(CHECKSUM, ['sh', ...read], host, programs)
    // Cache the result, because Compose takes up to a second to start, and backups and health checks call it
    // repeatedly.
    const key = `compose ${addressOf(host)} ${invocation.name}`
    const version = JSON.stringify([invocation, containerIds, checksums, host?.sudo])
    const known = programs.memory?.results.get(key) as {version: string; rendering: Rendering} | undefined
    if (known?.version === version) return ok(known.rendering)

    const [kind, folderName = '', pwd] = yield* query(PREPARE, ['sh', folder, ...read], host, programs)
    if (kind === '') return notInstalled('Compose', 'docker-compose', host)

    const variables = host?.sudo ? yield* query(SUDO_VARIABLES, ['sh'], host, programs) : []
    const isOld = kind === 'program'
    // The Compose files use $PWD, which originally came from the user's shell. Assume that it was the project folder,
    // as it nearly always is.
    if (pwd !== undefined) variables.push(`PWD=${folder}`)

    const setVariables = variables.length === 0 ? [] : ['env', ...variables]
    const compose = [...setVariables, ...(isOld ? ['docker-compose'] : ['docker', 'compose'])]
    // Compose v1 always includes the services of all profiles, so it needs no `--profile`.
    const options = optionsOf({...invocation, profiles: isOld ? [] : ['*']})
    const printed = await programs.run({...programOf([...compose, ...options, 'config']), host})
    const rendered = yield* printed.mapErr((failed) => ({...failed, message: withoutValues(failed.message)}))
    const config = await parseConfig(rendered)
    if (config === undefined) return fail('unexpected', `cannot parse the Compose configuration in ${folder}`)

    const name = invocation.name || (config.name ?? projectNameOf(folderName))
    const rendering = {compose, isOld, name, rendered, config}
    if (containerIds.length > 0) programs.memory?.results.set(key, {version, rendering})
    return ok(rendering)
  })
}

/**
 * Removes values from a Compose error message. Compose quotes the line or value that it cannot parse, which is often
 * part of a password.
 */
function withoutValues(message: string): string {
  return message
    .replaceAll(/The \\?"\w+\\?" variable is not set|The \w+ variable is not set/g, 'A variable is not set')
    .replace(/(unexpected character|unterminated quoted value|invalid template|with another \$).*/is, '$1')
    .replace(/(invalid interpolation format for .*?): ".*/is, '$1')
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
