import {RESULT_EXIT} from '../../domain/guest-config/seed-scripts.js'
import {parseScriptHeader, type ScriptName} from '../../domain/shell/script-name.js'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {hasProgram} from '../qemu/agent/guest-programs.js'
import {failedUnits, restartingUnits} from './boot.js'
import {hasCloudInit, resultFile, seedStatusFile} from './cloud-init/status.js'
import {systemOf} from './disk.js'
import {type CommandResult, failed, scriptOf, success} from './shell.js'
import {listUpdates, needsReboot, pollUpdateJob, removeUpdateJob, startUpdateJob} from './updates.js'

/** The error of every program in a guest that a bad update has broken. */
export const BROKEN = 'error while loading shared libraries: libc.so.6: invalid ELF header'
const NOT_FOUND = 127

interface ScriptCall {
  readonly world: World
  readonly guest: GuestRecord
  readonly script: string
  readonly variant: string | undefined
  /** `$0`, `$1` and so on. */
  readonly args: readonly string[]
}

/** Returns undefined if this variant of the script is not simulated. */
type Handler = (call: ScriptCall) => CommandResult | undefined

/** A check passes by printing nothing. */
const passCheck: Handler = () => success()

/**
 * How a Debian guest answers each script. `update-job` is an argument of `start-update-job`, `run-user-data` needs the
 * machine's shell, and the other two are parts of a seed.
 */
const HANDLERS: Readonly<
  Record<Exclude<ScriptName, 'install-agent' | 'report-status' | 'run-user-data' | 'update-job'>, Handler>
> = {
  'check-http': passCheck,
  'check-port': passCheck,
  'check-systemd': passCheck,
  'check-unit': passCheck,
  'cloud-init-result': cloudInitResult,
  'find-package-manager': () => success('apt\n'),
  'find-program': ({args: [program = ''], guest, world}) => exitWith(hasProgram(world, guest, program) ? 0 : NOT_FOUND),
  'list-failed-units': listFailedUnits,
  'list-units': listUnits,
  'list-updates': ({guest, script, variant, world}) =>
    variant === 'apt' ? listUpdates(world, guest.vmid, script) : undefined,
  'needs-reboot': ({guest, world}) => success(needsReboot(world, guest.vmid) ? 'yes\n' : 'no\n'),
  'poll-update-job': ({args: [folder = ''], guest, world}) => pollUpdateJob(world, guest.vmid, folder),
  'remove-update-job': ({args: [folder = ''], guest, world}) => removeUpdateJob(world, guest.vmid, folder),
  'show-units': () => success(),
  'start-update-job': ({args: [folder = '', job = ''], guest, world}) => startUpdateJob(world, guest.vmid, folder, job),
}

/**
 * Answers a script that the client has named with `namedScript`. These scripts are too complex for the simulated shell.
 * An unknown name fails with exit code 127. In a guest that a bad update has broken, every command fails.
 * @returns undefined for other commands, and for package managers other than apt
 */
export function runNamedScript(world: World, vmid: number, words: readonly string[]): CommandResult | undefined {
  if (systemOf(world, vmid).isBroken) return failed(`${words[0]}: ${BROKEN}`)

  const {script = '', args = []} = scriptOf(words) ?? {}
  const header = parseScriptHeader(script)
  const guest = world.store.of('guests').get(vmid)
  if (header === undefined || guest === undefined) return undefined

  const {name, variant} = header
  if (!hasHandler(name)) return failed(`the simulator does not know the script ${name}`, NOT_FOUND)
  return HANDLERS[name]({world, guest, script, variant, args})
}

function hasHandler(name: string): name is keyof typeof HANDLERS {
  return Object.hasOwn(HANDLERS, name)
}

function cloudInitResult({guest, world}: ScriptCall): CommandResult {
  if (!hasCloudInit(guest)) return exitWith(RESULT_EXIT.noCloudInit)

  const result =
    guest.run?.cloudInit?.statusSeconds === undefined ? resultFile(world, guest) : seedStatusFile(world, guest)
  return result === undefined ? exitWith(RESULT_EXIT.running) : success(result)
}

function listFailedUnits({guest, script}: ScriptCall): CommandResult {
  const restarting = script.includes('auto-restart') ? restartingUnits(guest) : []
  const lines = [...failedUnits(guest), ...restarting].map((unit) => `${unit} failed\n`)
  return success(lines.join(''))
}

function listUnits({guest}: ScriptCall): CommandResult {
  const stateOf = (unit: string): string => {
    if (failedUnits(guest).includes(unit)) return 'failed failed'
    return restartingUnits(guest).includes(unit) ? 'activating auto-restart' : 'active running'
  }

  const units = new Set(['cron.service', 'postgresql.service', 'ssh.service', ...failedUnits(guest)])
  const services = [...units].filter((unit) => unit.endsWith('.service'))
  return success(services.map((unit) => `${unit} loaded ${stateOf(unit)} ${unit}\n`).join(''))
}

function exitWith(exitCode: number): CommandResult {
  return {...success(), exitCode}
}
