import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {AUTHORITY_VARIABLES} from '../../../config/network/authorities.js'
import {replaceFile} from '../../../config/replace-file.js'
import type {Failure} from '../../../domain/failure.js'
import {homelab, joinProse, prose, runOn, type Prose} from '../../../domain/text/advice.js'
import type {Programs} from '../../core/programs/program.js'
import {parseOptions, type DaemonOptions} from './options.js'
import {systemdUnit} from './systemd-unit.js'
import {parseUnit} from './unit-parser.js'

const NAME = 'homelab-autopilot'
/**
 * Environment variables that are copied to the systemd unit, so that the daemon uses the same config and state folders
 * as the CLI, and trusts the same certificate authorities.
 */
const PASSED_VARIABLES = [
  'HOMELAB_CONFIG_DIR',
  'HOMELAB_STATE_DIR',
  'XDG_CONFIG_HOME',
  'XDG_DATA_HOME',
  ...AUTHORITY_VARIABLES,
]
/**
 * The daemon's PATH. The calling shell's PATH is not copied, because other users may be able to write to its folders.
 */
const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin'

const local = runOn('this-computer')
const LINGER = prose`${local`loginctl enable-linger`}  # keeps the service running after you log out`

interface Unit {
  readonly file: string
  readonly text: string
  /** The commands that start the autopilot's systemd unit. */
  readonly next: readonly Prose[]
  /** The command that restarts the autopilot's systemd unit if it is running. */
  readonly restart: Prose
}

/**
 * Returns the command line that starts `homelab`.
 * @param root the installation folder of the package
 */
export function ownProgram(root: string): readonly string[] {
  // The standalone binary runs by itself, whereas Node.js needs the path of `run.js`. In the binary, `root` is in Bun's
  // virtual filesystem, `/$bunfs/`.
  return root.startsWith('/$bunfs/') ? [process.execPath] : [process.execPath, `${root}/bin/run.js`]
}

/** True if systemd is running on this machine. Containers and WSL often have `systemctl` without a running systemd. */
export async function hasSystemd(programs: Programs): Promise<boolean> {
  const line = 'command -v systemctl && test "$(systemctl is-system-running)" != offline'
  return (await programs.run({command: 'sh', args: ['-c', line]})).isOk()
}

/**
 * Returns a systemd unit that runs a command: a system unit if called by root, otherwise a unit of the user.
 * @param keptVariables variables of the installed unit that the environment does not set
 */
export function unitFor(
  command: readonly string[],
  {env, home, uid}: AppEnvironment,
  keptVariables: Readonly<Record<string, string>> = {},
): Unit {
  const variables = {...env, ...keptVariables}
  const isRoot = uid === 0
  const folder = isRoot
    ? '/etc/systemd/system'
    : path.join(env['XDG_CONFIG_HOME'] ?? path.join(home, '.config'), 'systemd/user')
  const control = systemctl(uid)
  return {
    file: path.join(folder, `${NAME}.service`),
    text: systemdUnit({
      command,
      environment: {
        ...Object.fromEntries(PASSED_VARIABLES.flatMap((name) => (variables[name] ? [[name, variables[name]]] : []))),
        PATH: isRoot ? SYSTEM_PATH : `${path.join(home, '.local/bin')}:${SYSTEM_PATH}`,
      },
      ...(isRoot && {user: 'root'}),
    }),
    restart: local`${control} try-restart ${NAME}`,
    next: [local`${control} daemon-reload`, local`${control} enable --now ${NAME}`, ...(isRoot ? [] : [LINGER])],
  }
}

/** What an earlier `autopilot install` has written. */
export interface InstalledUnit {
  readonly options: DaemonOptions
  /** True if the file in `options` exists. */
  readonly hasConfigFile: boolean
  /** The variables that select the config and state folders, and the certificate authorities. */
  readonly variables: Readonly<Record<string, string>>
  /** Changes with the text of the unit. */
  readonly digest: string
  /** True if the unit lacks a line that this version writes, or if its program is gone. Added lines do not count. */
  readonly isOutdated: boolean
}

/** Reads the systemd unit of this user. Returns undefined if there is none, or if it does not run the daemon. */
export function installedUnit(environment: AppEnvironment): InstalledUnit | undefined {
  const current = unitFor([], environment)
  const text = Result.fromThrowable(() => fs.readFileSync(current.file, 'utf8'))().unwrapOr('')
  const {command, environment: variables, otherLines} = parseUnit(text)
  const start = command.findIndex((word, index) => word === 'autopilot' && command[index + 1] === 'serve')
  if (start === -1) return undefined

  const lacksLine = parseUnit(current.text).otherLines.some((line) => !otherLines.includes(line))
  const lacksProgram = command.slice(0, start).some((word) => path.isAbsolute(word) && !fs.existsSync(word))
  const options = parseOptions(command.slice(start + 2))
  return {
    options,
    hasConfigFile: fs.existsSync(options.file ?? ''),
    variables: Object.fromEntries(Object.entries(variables).filter(([name]) => PASSED_VARIABLES.includes(name))),
    digest: createHash('sha256').update(text).digest('hex'),
    isOutdated: lacksLine || lacksProgram,
  }
}

/** True if `autopilot install` has written the systemd unit of this user. */
export function hasUnit(environment: AppEnvironment): boolean {
  return fs.existsSync(unitFor([], environment).file)
}

function systemctl(uid: AppEnvironment['uid']): string[] {
  return uid === 0 ? ['systemctl'] : ['systemctl', '--user']
}

/**
 * Stops and deletes the systemd unit of this user, and the previous version that `writeUnit` has kept. Fails with
 * `task-failed` if `systemctl` fails. The unit then stays, because its daemon may still be running.
 */
export function removeUnit(programs: Programs, environment: AppEnvironment): ResultAsync<void, Failure> {
  const {file} = unitFor([], environment)
  const control = (words: string) =>
    programs.run({command: 'sh', args: ['-c', `${systemctl(environment.uid).join(' ')} ${words}`]})
  return safeTry(async function* () {
    const isManaged = await hasSystemd(programs)
    if (isManaged) yield* await control(`disable --now ${NAME}`)

    for (const version of [file, `${file}.old`]) fs.rmSync(version, {force: true})
    if (isManaged) yield* await control('daemon-reload')
    return ok()
  })
}

/**
 * Writes a systemd unit file. An existing file with different contents is renamed first, and its new path is returned.
 */
export function writeUnit({file, text}: Unit, {unique}: Pick<AppEnvironment, 'unique'>): string | undefined {
  fs.mkdirSync(path.dirname(file), {recursive: true})
  const isChanged = fs.existsSync(file) && fs.readFileSync(file, 'utf8') !== text
  if (isChanged) fs.renameSync(file, `${file}.old`)

  replaceFile(file, text, unique())
  return isChanged ? `${file}.old` : undefined
}

/**
 * Starts a systemd unit. For a user unit, also enables lingering, so that it keeps running after logout. Returns a
 * warning if that fails, which happens for non-root users without polkit. Fails with `task-failed` if `systemctl`
 * fails.
 */
export async function startUnit(
  {next}: Unit,
  programs: Programs,
  {env, uid}: Pick<AppEnvironment, 'env' | 'uid'>,
): Promise<Result<Prose | undefined, Failure>> {
  for (const line of next.filter((command) => command !== LINGER)) {
    const done = await programs.run({command: 'sh', args: ['-c', String(line)]})
    if (done.isErr()) {
      const hint = prose`The systemd unit is installed, but the service is not running. To start it: ${joinProse(next, '; ')}`
      return err({...done.error, hint})
    }
  }

  if (!next.includes(LINGER)) return ok(undefined)

  const enabled = await programs.run({command: 'loginctl', args: ['enable-linger']})
  // Ask systemd whether lingering is on, instead of trusting the exit code of `enable-linger`. That command can fail
  // although lingering was already on.
  const shown = await programs.run({command: 'loginctl', args: ['show-user', String(uid), '--property=Linger']})
  if (shown.unwrapOr('').trim() === 'Linger=yes') return ok(undefined)

  const reason = enabled.isErr() ? enabled.error.message : 'loginctl reports that lingering is off'
  const fix = local`sudo loginctl enable-linger ${env['USER'] ?? String(uid)}`
  return ok(
    prose`the autopilot will stop when you log out and will not start at boot, because systemd lingering could not be enabled for your user (${reason}). To fix that: ${fix}`,
  )
}

/**
 * Returns a hint on how to make the dashboard reachable from a phone.
 */
export function phoneAccessText(environment: AppEnvironment): Prose {
  const everywhere = '0.0.0.0:8417'
  const step = hasUnit(environment)
    ? prose`run: ${homelab`autopilot install --start --listen ${everywhere}`}`
    : prose`stop the daemon and run: ${homelab`autopilot serve --listen ${everywhere}`}`
  return prose`only this machine can open the dashboard, so alerts have no links to it. To open it on your phone, ${step}`
}

/**
 * Returns a message that says whether the daemon is running, and if not, how to start it.
 * @param processId the daemon's PID; undefined if it is not running
 */
export function daemonText(processId: number | undefined, platform: NodeJS.Platform): Prose {
  const start = platform === 'linux' ? homelab`autopilot install --start` : homelab`autopilot deploy`
  return processId === undefined
    ? prose`no daemon is running on this machine, so the autopilot is idle. To start it: ${start}`
    : `the daemon is running (process ${processId})`
}
