import {optional} from '../../../domain/described.js'
import {errorOutput, type Failure} from '../../../domain/failure.js'
import {namedScript} from '../../../domain/shell/script-name.js'
import {isHostKeyRefused} from '../../../domain/shell/ssh-messages.js'
import {lacksPrivilege} from '../../../domain/shell/system-messages.js'
import {shellLine, shellWord} from '../../../domain/text/shell-words.js'
import type {CheckKind, CheckWith} from '../../core/drivers/check.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {cannotCheck, checkFailed, noAnswer, type CheckProblem} from '../../core/settings/check-outcome.js'
import {sshHost, words, commandArguments} from '../../core/settings/fields.js'
import type {HealthCheck} from '../../core/settings/health-check.js'

const settings = {
  command: optional(
    words,
    'Command to run, without a shell. A command health check requires either `command` or `script`.',
  ),
  script: optional(words, 'Alternative name for the `command` key of a health check.'),
  host: sshHost,
}

const MAX_BYTES = 2 ** 20
/** The exit codes of `systemctl is-active` which mean that it has printed the unit's state. */
const STATE_EXIT_CODES = [0, 3, 4]

export interface CommandCheck extends HealthCheck {
  readonly command: readonly string[]
  /**
   * If set, the health check passes when its command prints one of these outputs, regardless of the exit code. By
   * default, it passes on exit code 0.
   */
  readonly outputs?: readonly string[]
  readonly host?: RemoteHost
}

/** Runs a `CommandCheck`. Each type that builds one adds its own settings and their rules. */
export const commandRunner: Omit<CheckKind, 'description' | 'type'> = {
  usesPrograms: true,
  targetOf: ({command: [file]}: CommandCheck) => file,

  async find({command: [file = '', ...args], host, outputs}: CommandCheck, {programs}) {
    const accepted = outputs === undefined ? [0] : STATE_EXIT_CODES
    const done = await programs.run(
      {command: file, args, host},
      {accepted, discardsOutput: outputs === undefined, mostBytes: MAX_BYTES},
    )
    return done.match(
      (text) => {
        const output = text.trim()
        return (outputs?.includes(output) ?? true) ? undefined : checkFailed(`${args.at(-1)} is ${output || 'unknown'}`)
      },
      // A permission error normally means "cannot be checked". But for a command that the user wrote, any nonzero exit
      // code means that the service is down.
      (failed) =>
        outputs === undefined && failed.kind === 'task-failed' ? checkFailed(failed.message) : problemOf(failed),
    )
  },

  inside({command: line, outputs}: CommandCheck) {
    const run = shellLine(line)
    const expected = outputs?.map((output) => shellWord(output)).join('|')
    const script =
      expected === undefined
        ? `output=$(${run} 2>&1) || printf 'failed: %s\\n' "$output" | tail -n 3`
        : `output=$(${run} 2>&1); case "$output" in ${expected}) ;; *) printf 'is %s\\n' "$output" | tail -n 3 ;; esac`
    // Only unit checks get a name, because the simulator cannot know the result of any other command.
    return {name: line.join(' '), script: line[0] === 'systemctl' ? namedScript('check-unit', script) : script}
  },
}

export const command: CheckKind = {
  ...commandRunner,
  type: 'command',
  description: 'The health check passes if a command exits with code 0.',
  otherTypes: ['database', 'custom'],
  settings,
  violations(entry) {
    if ('command' in entry !== 'script' in entry) return []
    return 'command' in entry
      ? [
          {
            path: ['script'],
            message: 'this setting cannot be combined with "command"',
            remedy: 'keep either "command" or "script"',
          },
        ]
      : [
          {
            path: ['command'],
            message: 'is missing',
            remedy: 'add a command that exits with 0 when the service is healthy',
          },
        ]
  },
  read: ({command: line, host, script = []}: CheckWith<typeof settings>, service) => ({
    command: commandArguments(line ?? script),
    ...service.hostOf(host),
  }),
}

/**
 * Describes why a health check's program failed. A missing program or a permission error is reported as "cannot be
 * checked", because the service itself may be up.
 */
export function problemOf(failed: Failure): CheckProblem {
  const {kind, message} = failed
  const output = errorOutput(failed)
  const cannotRun =
    kind === 'not-supported' || kind === 'permission' || lacksPrivilege(output) || isHostKeyRefused(output)
  if (cannotRun) return cannotCheck(message)
  return kind === 'unreachable' ? noAnswer(message) : checkFailed(message)
}
