import {mkdir, writeFile} from 'node:fs/promises'
import path from 'node:path'
import {Readable} from 'node:stream'
import {ResultAsync} from 'neverthrow'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import type {Guest} from '../../domain/guest.js'
import type {SetupScript} from '../../services/create/setup-script.js'
import type {BaseCommand} from '../base-command.js'
import {NodeRoutes} from '../node/node-routes.js'
import {createNodeShell} from '../node/node-shell.js'
import {runInContainer} from '../shell/container-shell.js'
import {Ssh} from '../shell/ssh.js'

/** Connects the script of a new container to the route of `lxc exec`. SSH never prompts. */
export async function connectSetupScript(
  caller: BaseCommand,
  userData: UserData,
  environment: AppEnvironment,
): Promise<SetupScript> {
  const pve = await caller.pve()
  const nodes = new NodeRoutes(caller.runtime, pve, (await caller.settings()).ssh)
  const exec: SetupScript['exec'] = (container, command, {input, onOutput, signal}) => {
    const started: Guest = {...container, status: 'running', template: false, tags: []}
    return nodes.target(container.node).andThen((target) =>
      runInContainer(new Ssh(caller.runtime, pve), started, target, {
        command,
        tty: false,
        batch: true,
        isQuiet: true,
        stdin: input === undefined ? 'none' : Readable.from([input]),
        stdout: onOutput ?? 'keep',
        stderr: 'keep',
        signal,
      }),
    )
  }

  const saveLog: SetupScript['saveLog'] = ({vmid}, log) => {
    const name = `user-data-${vmid}-${caller.runtime.now()}.log`
    return writePrivateFile(path.join(stateFolder(environment), 'logs', name), log)
  }

  return {userData, exec, saveLog, ssh: await createNodeShell(caller)}
}

function writePrivateFile(file: string, content: Uint8Array): ResultAsync<string, Failure> {
  const write = async (): Promise<string> => {
    await mkdir(path.dirname(file), {recursive: true, mode: 0o700})
    await writeFile(file, content, {flag: 'wx', mode: 0o600})
    return file
  }

  return ResultAsync.fromPromise(write(), (error) => failure('unexpected', (error as Error).message))
}
