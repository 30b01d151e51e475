import {Flags} from '@oclif/core'
import {runInContainer, describeSshRoute} from '../../../cli/shell/container-shell.js'
import {execFlags, GuestExecCommand, type ExecEnd, type ExecFlags} from '../../../cli/shell/exec-command.js'
import {Ssh} from '../../../cli/shell/ssh.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {NodeSshService} from '../../../services/node/ssh.js'

interface LxcExecFlags extends ExecFlags {
  readonly tty?: boolean | undefined
}

export default class LxcExec extends GuestExecCommand<LxcExecFlags> {
  static override summary = 'Run a command in a container (requires SSH to the node).'
  static override description = `Proxmox VE has no API for running commands in containers, so homelab connects to the node over SSH and uses "pct exec". Your command runs as root in the container. Add --shell to use pipes, variables or globs in the command that you run in the guest.

By default, homelab connects over SSH as root to the node's IP address in the cluster. SSH users other than root need sudo access to pct on the node. To change the SSH settings, add an ssh section to the context in your config file:

ssh: {user: root, port: 22, identityFile: ~/.ssh/lab, hosts: {pve1: pve1.lan}}

The input and output of your command pass through unchanged, and interactive programs work when you run homelab in a terminal.

homelab exits with the exit code of the command that ran in the container. If your command exits with 255, homelab treats it as an SSH failure and exits with code 3. Errors from homelab start with "error:" on stderr, and appear in JSON output as an "error" field instead of "exitCode".`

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
      description:
        'Allocate a pseudo-terminal for the command in the guest. By default, a pseudo-terminal is allocated when stdin and stdout are terminals.',
    }),
  }

  protected async execute(container: Guest, command: readonly string[], flags: LxcExecFlags): Promise<ExecEnd> {
    const {ssh} = await this.settings()
    const target = await this.unwrap(new NodeSshService(await this.pve(), ssh).target(container.node))
    const {runtime, printsBytes} = this
    const terminal = runtime.stdin.isTTY && runtime.stdout.isTTY && printsBytes
    this.detail(describeSshRoute(container, target))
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
