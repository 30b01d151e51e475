import {Flags} from '@oclif/core'
import {runInContainer, wayTo} from '../../../cli/shell/container-shell.js'
import {execFlags, GuestExecCommand, type ExecEnd, type ExecFlags} from '../../../cli/shell/exec-command.js'
import {Ssh} from '../../../cli/shell/ssh.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {NodeSshService} from '../../../services/node/ssh.js'

interface LxcExecFlags extends ExecFlags {
  readonly tty?: boolean | undefined
}

export default class LxcExec extends GuestExecCommand<LxcExecFlags> {
  static override summary = 'Run a command in a container, over SSH to its node.'
  static override description = `Proxmox VE has no API for this: your own ssh logs in to the node as root, and "pct exec" runs the command as root, without a shell. SSH settings for the nodes are in the context:

    ssh: {user: root, port: 22, identityFile: ~/.ssh/lab, hosts: {pve1: pve1.lan}}

By default, ssh connects to the address that the cluster knows. A user other than root needs sudo for pct.

stdin, stdout and stderr are passed through unchanged. The exit code is that of the command, except 255, which means that ssh failed (exit 3). Errors of homelab itself start with "error:" on stderr, and have "error" instead of "exitCode" in JSON. On a terminal, the command gets one too.`

  static override hiddenAliases = ['proxmox:ct:exec']
  static override examples = [
    '<%= config.bin %> <%= command.id %> dns -- systemctl status unbound',
    '<%= config.bin %> <%= command.id %> dns -- bash',
    "<%= config.bin %> <%= command.id %> dns --shell -- 'journalctl -n 50 | grep error'",
    'tar c site | <%= config.bin %> <%= command.id %> proxy -- tar x -C /srv',
  ]

  static override flags = {
    ...execFlags,
    tty: Flags.boolean({
      allowNo: true,
      description: 'Allocate a terminal [default: if stdin and stdout are terminals].',
    }),
  }

  protected async execute(container: Guest, command: readonly string[], flags: LxcExecFlags): Promise<ExecEnd> {
    const {ssh} = await this.settings()
    const target = await this.unwrap(new NodeSshService(await this.pve(), ssh).target(container.node))
    const {runtime, printsBytes} = this
    const terminal = runtime.stdin.isTTY && runtime.stdout.isTTY && printsBytes
    this.detail(wayTo(container, target))
    const end = await this.unwrap(
      runInContainer(new Ssh(runtime, await this.pve()), container, target, {
        command,
        tty: flags.tty ?? (terminal && flags.stdin !== false),
        batch: this.globals['no-input'],
        stdin: flags.stdin === false ? 'none' : 'pass',
        stdout: printsBytes ? 'pass' : 'keep',
        stderr: printsBytes ? 'pass' : 'keep',
        signal: this.signal,
      }),
    )
    if (this.signal.aborted) {
      this.fail('interrupted', `interrupted; the command may still be running in ${guestLabel(container)}`, {
        hint: `See: homelab proxmox lxc exec ${container.name ?? container.vmid} -- ps -ef`,
      })
    }

    return printsBytes ? {exitCode: end.exitCode} : end
  }
}
