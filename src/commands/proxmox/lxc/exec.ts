import {Readable} from 'node:stream'
import {err} from 'neverthrow'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import {runInContainer, describeSshRoute} from '../../../cli/shell/container-shell.js'
import {
  GuestExecCommand,
  SEVERAL_GUESTS_HELP,
  type ExecFlags,
  containerExecFlags,
} from '../../../cli/shell/exec-command.js'
import {Ssh} from '../../../cli/shell/ssh.js'
import {fail} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {commandEnvironment} from '../../../services/guest-config/variables.js'

export default class LxcExec extends GuestExecCommand {
  static override summary = 'Run a command in a container (requires SSH to the node).'
  static override description = `Proxmox VE has no API for running commands in containers, so homelab connects to the node over SSH and uses "pct exec". Your command runs as root in the container, with /usr/local in PATH, TERM=xterm-256color and the locale C.UTF-8. An OCI container keeps its image's PATH. Without /usr/bin/env, it keeps the whole environment of pct. Add --shell to use pipes, variables or globs.

By default, homelab connects over SSH as root to the node's IP address in the cluster, or to the login's host if that address cannot be reached. SSH users other than root need sudo access to pct on the node. To change the SSH settings, add an ssh section to the context in your config file:

ssh: {user: root, port: 22, identityFile: ~/.ssh/lab, hosts: {pve1: pve1.lan}}

The input and output of your command pass through unchanged, and interactive programs work when you run homelab in a terminal.

homelab exits with the exit code of the command that ran in the container. If your command exits with 255, homelab treats it as an SSH failure and exits with code 3. Errors from homelab start with "error:" on stderr, and appear in JSON output as an "error" field instead of "exitCode".

${SEVERAL_GUESTS_HELP}`

  static override examples = [
    '<%= config.bin %> <%= command.id %> dns -- systemctl status unbound',
    '<%= config.bin %> <%= command.id %> dns -- bash',
    "<%= config.bin %> <%= command.id %> dns --shell -- 'journalctl -n 50 | grep error'",
    '<%= config.bin %> <%= command.id %> -l status=running -- uptime',
    'tar c site | <%= config.bin %> <%= command.id %> proxy -- tar x -C /srv',
  ]

  static override flags = containerExecFlags

  protected async execute(container: Guest, command: readonly string[], flags: ExecFlags) {
    const {ssh} = await this.settings()
    const target = await new NodeRoutes(this.runtime, await this.pve(), ssh).target(container.node)
    if (target.isErr()) return err(target.error)

    const {runtime, printsBytes} = this
    const terminal = runtime.stdin.isTTY && runtime.stdout.isTTY && printsBytes
    const input = this.sharedInput && Readable.from([this.sharedInput])
    this.detail(describeSshRoute(container, target.value))
    const end = await runInContainer(new Ssh(runtime, await this.pve()), container, target.value, {
      command,
      environment: await commandEnvironment(await this.pve(), container),
      tty: flags.tty ?? (terminal && flags.stdin !== false),
      batch: this.globals['no-input'],
      stdin: input ?? (flags.stdin === false ? 'none' : 'pass'),
      stdout: printsBytes ? 'pass' : 'keep',
      stderr: printsBytes ? 'pass' : 'keep',
      signal: this.signal,
    })
    if (this.signal.aborted) {
      return fail('interrupted', `interrupted; the command may still be running in ${guestLabel(container)}`, {
        hint: prose`See: ${homelab`proxmox lxc exec ${container.name ?? container.vmid} -- ps -ef`}`,
      })
    }

    return printsBytes ? end.map(({exitCode}) => ({exitCode})) : end
  }
}
