import {durationFlag} from '../../../cli/flags.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {execFlags, GuestExecCommand, SEVERAL_GUESTS_HELP} from '../../../cli/shell/exec-command.js'
import type {Guest} from '../../../domain/guest.js'
import {LIMITS} from '../../../domain/limits.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {AgentService} from '../../../services/shell/agent.js'

const SLOW_MS = 5000

const vmExecFlags = {
  ...execFlags,
  timeout: durationFlag({
    description:
      'Maximum time to wait for the operation to finish. On timeout, the exit code is 124 and the command keeps running in the VM. Default: 30m.',
  }),
}

type Flags = FlagValues<typeof vmExecFlags>

export default class VmExec extends GuestExecCommand<Flags> {
  static override summary = 'Run a command in a VM through its guest agent.'
  static override description = `Your command runs in the VM as the guest agent's user, usually root, and has no terminal. Add --shell to use pipes, variables or globs. The output appears after the command finishes, and is limited to 16 MiB each for stdout and stderr.

Piped input is passed to your command, up to 64 KiB. In a shell loop, add --no-stdin so that homelab does not consume the loop's input.

homelab exits with the exit code of the command in the VM, or 127 if the program is not found. If a signal kills your command, the exit code is 128 plus the signal number. A Windows exit code outside 0 to 255 becomes 255, and JSON has the original. Errors from homelab start with "error:" on stderr, and appear in JSON output as an "error" field instead of "exitCode".

${SEVERAL_GUESTS_HELP}

After Ctrl-C or a timeout, your command keeps running in the VM and homelab prints its process ID. Empty or non-ASCII arguments work only if the VM has /bin/sh.`

  static override examples = [
    '<%= config.bin %> <%= command.id %> web -- uptime',
    "<%= config.bin %> <%= command.id %> web --shell -- 'df -h | grep /var'",
    '<%= config.bin %> <%= command.id %> -l status=running -- uptime',
    'tar c site | <%= config.bin %> <%= command.id %> web -- tar x -C /srv',
    '<%= config.bin %> <%= command.id %> web --json --timeout 30s -- systemctl is-active nginx',
  ]

  static override flags = vmExecFlags

  private hasExplained = false

  protected async execute(vm: Guest, command: readonly string[], flags: Flags) {
    const agent = await this.use(AgentService)
    const input = this.sharedInput ?? (await this.stdinBytes(flags, LIMITS.agentInputBytes))
    const request = {command, ...(input !== undefined && {input})}
    const options = this.waitOptions(flags)
    const slowAtMs = awakeTime(this.runtime) + SLOW_MS
    const onAnswer: typeof options.onAnswer = (wait, lost) => {
      options.onAnswer?.(wait, lost)
      if (awakeTime(this.runtime) >= slowAtMs) this.explainSilence()
    }

    return agent.exec(vm, request, {...options, onAnswer})
  }

  private explainSilence(): void {
    if (this.hasExplained) return

    this.hasExplained = true
    this.note('still running; the output comes at the end, and "vm ssh" would show it live')
  }
}
