import type {TaskOutcome, TaskReport} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import type {TargetResult} from '../../services/operation/fan-out.js'
import {textFlag} from '../flags.js'
import {runProcess} from '../process/run.js'
import type {Runtime} from '../process/runtime.js'
import {shellCommand} from '../process/shell.js'

/** Flag of commands that wait for tasks. */
export const notifyFlag = {
  'notify-cmd': textFlag(
    'Run this shell command when homelab stops waiting. It receives the results in the HOMELAB_TASK_* environment variables.',
    'COMMAND',
  ),
}

export const NOTIFY_HELP = `Use --notify-cmd to run a local shell command when homelab stops waiting. It also runs after a task failure or timeout, but not after Ctrl-C. It receives the results in these environment variables:
- HOMELAB_TASK_OUTCOME: the worst outcome of all tasks (ok, warnings, timeout or failed)
- HOMELAB_TASK_UPIDS: the task IDs, separated by spaces
- HOMELAB_TASK_COUNT: the number of tasks
- HOMELAB_TASK_FAILED: the number of failed tasks

These variables describe the first task with the worst outcome:
- HOMELAB_TASK_UPID, HOMELAB_TASK_NODE, HOMELAB_TASK_TYPE, HOMELAB_TASK_ID: the task and where it ran
- HOMELAB_TASK_EXIT_STATUS: the task's exit status
- HOMELAB_TASK_MESSAGE: the task's result as a readable sentence

The output of your command goes to stderr. If it fails, homelab prints a warning but keeps its own exit code.`

type Outcome = TaskOutcome | 'timeout'
const ORDER: readonly Outcome[] = ['ok', 'warnings', 'timeout', 'failed']

/** Environment variables for the notify command. */
export function notifyEnvironment(
  done: readonly TargetResult<TaskReport>[],
  platform: NodeJS.Platform,
): Record<string, string> {
  const ranked = done.map((result, index) => ({result, index, outcome: notifiedOutcome(result)}))
  const [worst] = [...ranked].sort((a, b) => ORDER.indexOf(b.outcome) - ORDER.indexOf(a.outcome) || a.index - b.index)
  const upid = worst?.result.target ?? ''
  const parts = parseUpid(upid)
  const values = {
    OUTCOME: worst?.outcome ?? 'ok',
    COUNT: String(done.length),
    FAILED: String(ranked.filter(({outcome}) => outcome === 'failed').length),
    UPIDS: done.map(({target}) => target).join(' '),
    UPID: upid,
    NODE: parts?.node ?? '',
    TYPE: parts?.type ?? '',
    ID: parts?.id ?? '',
    EXIT_STATUS: worst === undefined ? '' : notifiedExitStatus(worst.result),
    MESSAGE: worst === undefined ? '' : notifiedMessage(worst.result),
  }
  // NUL is not allowed in an environment; other control characters could disturb a terminal. cmd.exe expands %NAME%
  // before it parses the line, so its operators would let a server's text run commands.
  const unsafe = platform === 'win32' ? /[\p{Cc}"%&()<>^|]/gu : /\p{Cc}/gu
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [`HOMELAB_TASK_${name}`, value.replaceAll(unsafe, ' ')]),
  )
}

/** Runs the command; returns a warning if it fails. */
export async function notify(
  runtime: Runtime,
  command: string,
  done: readonly TargetResult<TaskReport>[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const ended = await runProcess(runtime, {
    ...shellCommand(command, runtime),
    env: notifyEnvironment(done, runtime.platform),
    stdin: 'none',
    // stdout is only for our own output.
    stdout: (bytes) => Promise.resolve(runtime.stderr.write(bytes)),
    stderr: 'pass',
    signal,
    missing: '--notify-cmd needs /bin/sh, or cmd.exe on Windows',
  })
  return ended.match(
    ({exitCode}) => (exitCode === 0 ? undefined : `the command of --notify-cmd ended with exit code ${exitCode}`),
    ({message}) => `the command of --notify-cmd did not run: ${message}`,
  )
}

function notifiedOutcome(result: TargetResult<TaskReport>): Outcome {
  if (result.ok) return result.value.outcome
  return result.error.kind === 'timeout' ? 'timeout' : 'failed'
}

function notifiedExitStatus(result: TargetResult<TaskReport>): string {
  if (result.ok) return result.value.exitStatus
  return result.error.details?.exitStatus ?? ''
}

function notifiedMessage(result: TargetResult<TaskReport>): string {
  return result.ok ? `the task ended with ${result.value.exitStatus}` : result.error.message
}
