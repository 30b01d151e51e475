import {errAsync, ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../domain/failure.js'
import {notSimulated} from '../../domain/shell/simulation.js'
import {
  directEndpoint,
  sshArguments,
  type SshEndpoint,
  type SshOptions,
  type SshTarget,
} from '../../domain/shell/ssh-command.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {SimulatedHostsService} from '../../services/shell/simulated-hosts.js'
import {runProcess, type ProcessEnd, type ProcessPlan} from '../process/run.js'
import type {Runtime} from '../process/runtime.js'

const NO_SSH = 'Install OpenSSH (the package openssh-client, or an optional feature of Windows), or put ssh on the PATH'
const NOTHING = new Uint8Array()

/** Overrides the user's SSH configuration, because a forwarded agent lets a compromised host log in to the others. */
export const NO_AGENT = {ForwardAgent: 'no'}

export interface SshRun extends SshOptions, Pick<ProcessPlan, 'signal' | 'stderr' | 'stdin' | 'stdout'> {
  /** Command line for the remote shell. Without it, `more` contains the command, or ssh opens a shell. */
  readonly line?: string
}

/** The only way for the client to start ssh. If the cluster is a simulator, the simulator runs the command instead. */
export class Ssh {
  /** @param config options of ssh_config(5) for every `run` */
  constructor(
    private readonly runtime: Runtime,
    private readonly pve: Pve,
    private readonly config: SshOptions['config'] = {},
  ) {}

  /** Runs ssh. Fails with `not-supported` if ssh is not installed, or if the simulator cannot run the command. */
  run(target: SshTarget, run: SshRun): ResultAsync<ProcessEnd, Failure> {
    if (this.pve.simulatesHosts) return this.simulate(target, run)
    // Ctrl-C may have come while the route was chosen.
    if (run.signal?.aborted === true) return failAsync('interrupted', 'interrupted')

    const config = {...run.config, ...this.config}
    const args = [...sshArguments(target, {...run, config}), ...(run.line === undefined ? [] : [run.line])]
    return this.start(args, run)
  }

  /** Prints the settings that OpenSSH has for a host. */
  settingsOf(host: string): ResultAsync<ProcessEnd, Failure> {
    if (this.pve.simulatesHosts) return errAsync(notSimulated(`connect to ${host} with SSH`))
    return this.start(['-G', host], {stdin: 'none', stdout: 'keep', stderr: 'keep'})
  }

  /** Where `run` would connect, given the user's SSH configuration; undefined with the user's own proxy, or if ssh fails. */
  async endpointOf(target: SshTarget, options: SshOptions): Promise<SshEndpoint | undefined> {
    if (this.pve.simulatesHosts) return {host: target.host, port: 22}

    // A jump host replaces the user's proxy, and connects to the endpoint itself.
    const config = {...options.config, ...(target.jump && {ProxyCommand: 'none'})}
    return directEndpoint(await this.effectiveSettings(target, {...options, config}))
  }

  /** The settings that `run` would use, as `ssh -G` prints them; empty for a simulator, or if ssh fails. */
  async effectiveSettings(target: SshTarget, options?: SshOptions): Promise<string> {
    if (this.pve.simulatesHosts) return ''
    return this.start(['-G', ...sshArguments(target, options)], {stdin: 'none', stdout: 'keep', stderr: 'keep'})
      .map(({stdout}) => new TextDecoder().decode(stdout))
      .unwrapOr('')
  }

  private start(args: readonly string[], {signal, stderr, stdin, stdout}: SshRun): ResultAsync<ProcessEnd, Failure> {
    const streams = {stdin, stdout, stderr, ...(signal !== undefined && {signal})}
    return runProcess(this.runtime, {program: 'ssh', args, missing: NO_SSH, ...streams})
  }

  private simulate({host}: SshTarget, run: SshRun): ResultAsync<ProcessEnd, Failure> {
    const {runtime} = this
    const line = run.line ?? run.more?.join(' ') ?? ''
    if (line === '' || line.startsWith('-')) {
      const hint = prose`Give a command after --, or use the console: ${homelab`proxmox vm console`}, ${homelab`proxmox lxc console`}`
      return errAsync(notSimulated('open an SSH session or use options of ssh', hint))
    }

    const stdin = run.stdin === 'pass' ? runtime.stdin : run.stdin
    const input = stdin === 'none' ? undefined : stdin
    const simulated = this.pve.service(SimulatedHostsService).run({host, words: ['sh', '-c', line], input})
    return new ResultAsync(simulated).map(async ({exitCode, stderr, stdout}) => {
      if (run.stdout === 'pass') runtime.stdout.write(stdout)
      else if (run.stdout !== 'keep') await run.stdout(stdout)
      if (run.stderr === 'pass') runtime.stderr.write(stderr)
      return {
        exitCode,
        stdout: run.stdout === 'keep' ? stdout : NOTHING,
        stderr: run.stderr === 'keep' ? stderr : NOTHING,
      }
    })
  }
}
