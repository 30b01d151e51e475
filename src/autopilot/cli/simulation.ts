import fs from 'node:fs'
import path from 'node:path'
import {err, type Result} from 'neverthrow'

import {keyOf} from '../../cli/connect.js'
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
 * cluster, so this needs no login, and a simulator is remembered for the time when it is stopped.
 */
export async function isSimulated(context: ContextSettings, environment: AppEnvironment): Promise<boolean> {
  if (allowsRealHosts(environment.env)) return false
  // Simulators only listen on loopback addresses, so real clusters cost no time here.
  const endpoints = context.endpoints.filter((url) => URL.canParse(url) && isLoopbackHost(new URL(url).hostname))
  const marker = path.join(stateFolder(environment), 'endpoints', `${keyOf(context)}.simulator`)
  for (const endpoint of endpoints) {
    const certificate = await probeCertificate(endpoint, {timeoutMs: HANDSHAKE_MS})
    if (certificate.isErr()) continue
    const isSimulator = certificate.value.subject.split(', ').includes(`O=${SIMULATOR_ORGANIZATION}`)
    if (isSimulator) remember(marker)
    return isSimulator
  }

  return fs.existsSync(marker)
}

function remember(marker: string): void {
  try {
    fs.mkdirSync(path.dirname(marker), {recursive: true, mode: 0o700})
    fs.writeFileSync(marker, '', {mode: 0o600})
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
