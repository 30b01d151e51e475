import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, type Result} from 'neverthrow'
import {recognizeSimulator} from '../../cli/simulator/recognize.js'
import type {ContextSettings} from '../../config/configuration.js'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import type {Failure} from '../../domain/failure.js'
import type {SimulatedHosts} from '../../domain/shell/simulation.js'
import {allowsRealHosts} from '../../domain/shell/simulator-identity.js'
import type {Pve} from '../../repositories/pve.js'
import {SimulatedHostsService} from '../../services/shell/simulated-hosts.js'

/**
 * True if the cluster is a simulator. Works without logging in.
 * @param context the saved cluster connection, if any
 * @param file path of the config file. If given, the result is saved for that file, and reused once the simulator has
 * been stopped.
 */
export async function isSimulated(
  context: ContextSettings | undefined,
  environment: AppEnvironment,
  file?: string,
): Promise<boolean> {
  if (allowsRealHosts(environment.env)) return false

  const found = context && (await recognizeSimulator(context))
  if (file === undefined) return found ?? false

  const key = createHash('sha256').update(path.resolve(environment.cwd, file)).digest('hex').slice(0, 16)
  const marker = path.join(stateFolder(environment), 'simulated', key)
  const remembered = fs.existsSync(marker)
  if (found !== undefined && found !== remembered) remember(marker, found)
  return found ?? remembered
}

function remember(marker: string, isSimulator: boolean): void {
  try {
    fs.mkdirSync(path.dirname(marker), {recursive: true, mode: 0o700})
    if (isSimulator) fs.writeFileSync(marker, '', {mode: 0o600})
    else fs.rmSync(marker)
  } catch {
    // Ignore write errors, so that commands still work if the state folder is read-only.
  }
}

/** Returns the simulator's stand-ins for real hosts. The simulator is not contacted until one of them is used. */
export function simulatedHosts(cluster: () => Promise<Result<Pve, Failure>>): SimulatedHosts {
  const use = async <T>(work: (hosts: SimulatedHosts) => Promise<Result<T, Failure>>): Promise<Result<T, Failure>> => {
    const pve = await cluster()
    return pve.isErr() ? err(pve.error) : work(pve.value.service(SimulatedHostsService))
  }

  return {
    run: (command) => use((hosts) => hosts.run(command)),
    answers: (host) => use((hosts) => hosts.answers(host)),
  }
}
