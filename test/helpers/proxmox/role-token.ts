import type {Fixture} from '../fixture.js'

const TOKEN = 'automation@pve!ci'

export interface RoleToken {
  /** The variables with which a command logs in as the token. */
  readonly env: Record<string, string>
  /** Replaces the token's role by the one that `auth role` prints for a command. */
  grantOnly(command: string, roleName: string): Promise<void>
}

/** Gives each test a token without privileges, and resets the shared cluster afterwards. */
export function useRoleToken(homelab: Fixture): RoleToken {
  const env: Record<string, string> = {HOMELAB_TOKEN_ID: TOKEN}

  beforeEach(async () => {
    const token = await homelab.json('api post /access/users/automation@pve/token/ci')
    env['HOMELAB_TOKEN_SECRET'] = token.value
  })
  afterEach(() => homelab.cluster.simulator.reset())

  async function grantOnly(command: string, roleName: string): Promise<void> {
    const acl = homelab.cluster.simulator.world.store.of('acl')
    for (const [key, {ugid}] of [...acl.entries()]) if (ugid === TOKEN) acl.delete(key)

    const role = await homelab.json(`auth role "${command}" --name ${roleName} --token '${TOKEN}'`)
    for (const line of role.commands) await homelab.json(line.replace(/^homelab /, ''))
  }

  return {env, grantOnly}
}
