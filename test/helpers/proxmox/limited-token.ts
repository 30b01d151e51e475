import {aclKey, type AclRecord} from '../../../src/simulator/kernel/state.js'
import type {TestCluster} from './cluster.js'

/** Role names by ACL path. */
export type Roles = Readonly<Record<string, readonly string[]>>

const TOKEN = 'automation@pve!limited'

/** Creates a token with privilege separation, and returns the environment that logs in with it. */
export async function limitedToken(cluster: TestCluster, roles: Roles): Promise<Record<string, string>> {
  const created = await cluster.run(['proxmox', 'api', 'post', '/access/users/automation@pve/token/limited'])
  grantRoles(cluster, roles)
  return {HOMELAB_TOKEN_ID: TOKEN, HOMELAB_TOKEN_SECRET: created.json<{value: string}>().value}
}

/** Adds roles to the token from `limitedToken`. */
export function grantRoles({simulator}: TestCluster, roles: Roles): void {
  for (const [path, names] of Object.entries(roles)) {
    for (const roleid of names) {
      const entry: AclRecord = {path, ugid: TOKEN, roleid, type: 'token', propagate: true}
      simulator.world.store.of('acl').put(aclKey(entry), entry)
    }
  }
}
