import {startCluster} from '../helpers/proxmox/cluster.js'

const PREFIX = 'HOMELAB_LIVE_'
const REQUIRED = ['ENDPOINTS', 'TOKEN_ID', 'TOKEN_SECRET']
const LOGIN = [...REQUIRED, 'FINGERPRINT']

/** The Proxmox VE node of the live test. */
export interface LiveTarget {
  /** The environment that points a command at the node. */
  readonly env: Readonly<Record<string, string>>
  stop(): Promise<void>
}

/** Reads `HOMELAB_LIVE_<name>`. The prefix ensures that a contributor's everyday login is never used by accident. */
export const liveSetting = (name: string): string | undefined => process.env[PREFIX + name] || undefined

export const IS_SIMULATED = LOGIN.every((name) => liveSetting(name) === undefined)

/** Returns the node that the environment names, or a simulator if it names none. Throws if the login is incomplete. */
export async function liveTarget(): Promise<LiveTarget> {
  if (IS_SIMULATED) return startCluster({pveVersion: '9.3'})

  const missing = REQUIRED.filter((name) => liveSetting(name) === undefined).map((name) => PREFIX + name)
  if (missing.length > 0) throw new Error(`Set ${missing.join(' and ')}. See docs/development/test-a-real-node.md.`)

  const env: Record<string, string> = {}
  for (const name of LOGIN) {
    const value = liveSetting(name)
    if (value !== undefined) env[`HOMELAB_${name}`] = value
  }

  return {env, stop: async () => {}}
}
