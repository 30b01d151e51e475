import type {ContextSettings} from '../../config/configuration.js'
import {isLoopbackHost} from '../../domain/shell/simulation.js'
import {SIMULATOR_ORGANIZATION} from '../../domain/shell/simulator-identity.js'
import {probeCertificate} from '../../proxmox/fingerprint.js'

const HANDSHAKE_MS = 1000

/** Reads from the certificate whether the cluster is a simulator; undefined if it is unreachable. */
export async function recognizeSimulator({endpoints}: ContextSettings): Promise<boolean | undefined> {
  // Simulators only listen on loopback addresses, so other clusters cost no time here.
  const local = endpoints.filter((url) => URL.canParse(url) && isLoopbackHost(new URL(url).hostname))
  for (const endpoint of local) {
    const certificate = await probeCertificate(endpoint, {publicOnly: true, timeoutMs: HANDSHAKE_MS})
    if (certificate.isOk()) return certificate.value.subject.split(', ').includes(`O=${SIMULATOR_ORGANIZATION}`)
  }

  return local.length === 0 ? false : undefined
}
