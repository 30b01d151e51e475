import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, type Result} from 'neverthrow'

import type {ContextSettings} from '../../config/configuration.js'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import type {Failure} from '../../domain/failure.js'
import {
  allowsRealHosts,
  isLoopbackHost,
  SIMULATOR_ORGANIZATION,
  type SimulatedHosts,
} from '../../domain/shell/simulation.js'
import {probeCertificate} from '../../proxmox/fingerprint.js'
import type {Pve} from '../../repositories/pve.js'
import {SimulatedHostsService} from '../../services/shell/simulated-hosts.js'

const HANDSHAKE_MS = 1000

/**
 * True if a context belongs to a simulator, so that SSH and health checks must be simulated. The autopilot also works without its
 * cluster, so this needs no login.
 * @param context undefined if there is none: `simulator stop` removes its context
 * @param file autopilot file, for which the answer is remembered for the time when the simulator is stopped
 */
export async function isSimulated(
  context: ContextSettings | undefined,
  environment: AppEnvironment,
  file?: string,
): Promise<boolean> {
  if (allowsRealHosts(environment.env)) return false
  const found = context && (await recognize(context))
  if (file === undefined) return found ?? false
  const key = createHash('sha256').update(path.resolve(environment.cwd, file)).digest('hex').slice(0, 16)
  const marker = path.join(stateFolder(environment), 'simulated', key)
  const remembered = fs.existsSync(marker)
  if (found !== undefined && found !== remembered) remember(marker, found)
  return found ?? remembered
}

/** Reads from the certificate whether the cluster is a simulator; undefined if it is unreachable. */
async function recognize({endpoints}: ContextSettings): Promise<boolean | undefined> {
  // Simulators only listen on loopback addresses, so other clusters cost no time here.
  const local = endpoints.filter((url) => URL.canParse(url) && isLoopbackHost(new URL(url).hostname))
  for (const endpoint of local) {
    const certificate = await probeCertificate(endpoint, {timeoutMs: HANDSHAKE_MS})
    if (certificate.isOk()) return certificate.value.subject.split(', ').includes(`O=${SIMULATOR_ORGANIZATION}`)
  }

  return local.length === 0 ? false : undefined
}

function remember(marker: string, isSimulator: boolean): void {
  try {
    fs.mkdirSync(path.dirname(marker), {recursive: true, mode: 0o700})
    if (isSimulator) fs.writeFileSync(marker, '', {mode: 0o600})
    else fs.rmSync(marker)
  } catch {
    // A read-only state folder must not stop a command.
  }
}

/** The hosts of a simulator, which is only contacted when they are used. */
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
