/** Organization in the certificates of simulated nodes. Clients recognize a simulator by it, however they were configured. */
export const SIMULATOR_ORGANIZATION = 'Simulated PVE Node'

/** True if the environment allows real SSH and connections for a simulator. Tests with stand-in programs need this. */
export function allowsRealHosts(env: Readonly<Record<string, string | undefined>>): boolean {
  return env['HOMELAB_SIMULATOR_SSH'] === '1'
}
