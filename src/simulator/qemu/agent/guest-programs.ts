import type {Json} from '../../kernel/pve-error.js'
import type {GuestRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {
  cloudInitStatus,
  hasCloudInit,
  RESULT_PATH,
  resultFile,
  STATUS_PATH,
  statusFile,
} from '../../system/cloud-init/status.js'
import {systemOf} from '../../system/disk.js'

/** Result of a program in the agent's format; `error` if it could not be started. */
type ProgramEnd = {[key: string]: Json}

/** Simulates programs that the fixture does not define. A few behave like the real ones; all others succeed without output. */
export function runProgram(
  world: World,
  guest: GuestRecord,
  command: readonly string[],
  input: string | undefined,
): ProgramEnd {
  const [program = '', ...words] = command
  const name = String(guest.config['name'] ?? `vm${guest.vmid}`)
  if (String(guest.config['ostype']).startsWith('w') && program.startsWith('/')) return cannotStart(program)
  if (systemOf(world, guest.vmid).agent === 'confined') {
    if (program.endsWith('cloud-init')) return cannotStart(program, 'Permission denied')

    const log = words.find((word) => word.startsWith('/var/log/'))
    if (log !== undefined) return {exitcode: 1, 'err-data': `${program}: ${log}: Permission denied\n`}
  }

  switch (program.replace(/^(?:\/usr)?\/bin\//, '')) {
    case 'cat': {
      const contents = words.length === 0 ? [input] : words.map((path) => fileContent(world, guest, path))
      return {'out-data': contents.join('')}
    }

    case 'cloud-init': {
      if (!hasCloudInit(guest)) return cannotStart('cloud-init')

      const {exitCode, stdout} = cloudInitStatus(world, guest)
      return {exitcode: exitCode, 'out-data': stdout}
    }

    case 'echo': {
      return {'out-data': `${words.join(' ')}\n`}
    }

    case 'false': {
      return {exitcode: 1}
    }

    case 'hostname': {
      return {'out-data': `${name}\n`}
    }

    case 'sh': {
      const [, script = ''] = words
      return /^[\w./ -]+$/.test(script) ? runProgram(world, guest, script.trim().split(/ +/), input) : {}
    }

    case 'uname': {
      return {'out-data': words.includes('-a') ? `Linux ${name} 6.1.0-28-amd64 x86_64 GNU/Linux\n` : 'Linux\n'}
    }

    case 'whoami': {
      return {'out-data': 'root\n'}
    }

    default: {
      // the agent looks for a program with this name, including its arguments, which does not exist
      return /\s/.test(program) ? cannotStart(program) : {}
    }
  }
}

/** True if the agent can start the program. */
export function hasProgram(world: World, guest: GuestRecord, program: string): boolean {
  return !('error' in runProgram(world, guest, [program], undefined))
}

const cannotStart = (program: string, reason = 'No such file or directory'): ProgramEnd => ({
  error: `Guest agent command failed, error was 'Failed to execute child process “${program}” (${reason})'`,
})

/** A file that was written in the guest, with one character per byte; undefined if there is none. */
export function fileContent(world: World, guest: GuestRecord, path: string): string | undefined {
  if (path === STATUS_PATH) return statusFile(world, guest)
  return path === RESULT_PATH ? resultFile(world, guest) : systemOf(world, guest.vmid).files?.[path]
}
