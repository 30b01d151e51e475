import {Readable} from 'node:stream'
import type {UserData} from '../../domain/guest-config/user-data.js'
import type {Guest} from '../../domain/guest.js'
import type {SetupScript} from '../../services/create/setup-script.js'
import {NodeSshService} from '../../services/node/ssh.js'
import type {BaseCommand} from '../base-command.js'
import {nodeShellOf} from '../node/node-shell.js'
import {runInContainer} from '../shell/container-shell.js'
import {Ssh} from '../shell/ssh.js'

/** Connects the script of a new container to the route of `lxc exec`. SSH never prompts. */
export async function setupScriptOf(caller: BaseCommand, userData: UserData): Promise<SetupScript> {
  const pve = await caller.pve()
  const nodes = new NodeSshService(pve, (await caller.settings()).ssh)
  const exec: SetupScript['exec'] = (container, command, input, signal) => {
    const started: Guest = {...container, status: 'running', template: false, tags: []}
    return nodes.target(container.node).andThen((target) =>
      runInContainer(new Ssh(caller.runtime, pve), started, target, {
        command,
        tty: false,
        batch: true,
        isQuiet: true,
        stdin: Readable.from([input]),
        stdout: 'keep',
        stderr: 'keep',
        signal,
      }),
    )
  }

  return {userData, exec, ssh: await nodeShellOf(caller)}
}
