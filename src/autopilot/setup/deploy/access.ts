import {createHash} from 'node:crypto'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Grant} from '../../../domain/access/grant.js'
import {POOL, ROLE, TOKEN, USER} from '../../../domain/entry/access.js'
import type {Failure} from '../../../domain/failure.js'
import {homelab} from '../../../domain/text/advice.js'
import {formatDate} from '../../../domain/time/format.js'
import {GrantRepository} from '../../../repositories/access/grants.js'
import {AccessService} from '../../../services/access/tokens.js'
import {EntryService} from '../../../services/entry/entries.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {Service} from '../../../services/service.js'
import {DEPLOYED_USER, isDeployedLogin, RESTORE_POOL, TEST_POOL, tokenOf} from '../../platforms/proxmox/deployed.js'
import {changeEntry, CLUSTER_WIDE, ensureEntry, removeEntry} from './entries.js'
import {lostPrivileges, mergeAcls, sorted, type Acl} from './grants.js'
import {forgetContainer, groupOf} from './identity.js'

/** The Proxmox role that the autopilot gets on the root ACL path `/`. */
const BASE_ROLE = 'HomelabAutopilot'
const OWN_ROLE = /^HomelabAutopilot(?:-[\da-f]{8})?$/
const POOLS = [TEST_POOL, RESTORE_POOL]
const COMMENT = `Managed by ${String(homelab`autopilot deploy`)}`

/** The permissions that deployed autopilots currently have on the cluster. */
interface Granted {
  /** The ACL entries of the autopilot's user and its API tokens. */
  readonly entries: readonly Grant[]
  readonly roles: ReadonlyMap<string, readonly string[]>
  /** The privileges of each API token, by token ID. */
  readonly tokens: ReadonlyMap<string, Acl>
}

/**
 * Manages the Proxmox user, roles, pools and API tokens of deployed autopilots. Each autopilot has a token with its own
 * privileges. All tokens belong to one user, who needs all those privileges, because a token cannot have more than its
 * user.
 */
export class DeployedAccess extends Service {
  private readonly entries = this.pve.service(EntryService)
  private readonly grants = this.pve.repository(GrantRepository)

  /** Returns the privileges that the container's API token would lose if it were given this ACL. */
  revocations(container: string, wanted: Acl): ResultAsync<ReturnType<typeof lostPrivileges>, Failure> {
    return this.granted().map(({tokens}) => lostPrivileges(tokens.get(tokenOf(container)) ?? new Map(), wanted))
  }

  /**
   * Creates an API token and returns its secret. An existing token with the same name is replaced, because its secret
   * cannot be read again from Proxmox VE.
   */
  newToken(container: string, options: WaitOptions): ResultAsync<string, Failure> {
    const parameters = {privsep: '1', comment: `Autopilot in the container ${container}`}
    const create = (expire?: number) => {
      const expiry = expire === undefined ? {} : {expire: String(expire)}
      return ensureEntry(this.pve, TOKEN, tokenOf(container), {...parameters, ...expiry}, options)
    }

    const access = this.pve.service(AccessService)
    return ensureEntry(this.pve, USER, DEPLOYED_USER, {comment: 'Autopilot of homelab'}, options)
      .andThen(() => removeEntry(this.pve, TOKEN, tokenOf(container), options))
      .andThen(() => access.withRequiredExpiry(create))
      .map(async (secret = '') => {
        const expiresAt = await access.tokenExpiry(tokenOf(container))
        if (expiresAt !== undefined) {
          options.onWarning?.(
            `the datacenter's token policy makes the autopilot's API token expire on ${formatDate(expiresAt)}`,
          )
        }

        return secret
      })
  }

  /**
   * Sets the privileges of an existing API token. New ACL entries are added before old ones are removed, so a running
   * autopilot keeps working.
   */
  grant(container: string, wanted: Acl, options: WaitOptions): ResultAsync<void, Failure> {
    const {grants, pve} = this
    const granted = this.granted()
    const token = tokenOf(container)
    return safeTry(async function* () {
      const {entries, roles, tokens} = yield* granted
      const others = [...tokens].flatMap(([id, acl]) => (id === token ? [] : [acl]))
      const ofUser = mergeAcls([wanted, ...others])
      const desired = [...entriesOf(ofUser, 'user', DEPLOYED_USER), ...entriesOf(wanted, 'token', token)]
      const ownRoles = new Map([...wanted.values(), ...ofUser.values()].map((names) => [roleOf(names), names]))
      for (const [role, names] of ownRoles) {
        if (!roles.has(role)) yield* ensureEntry(pve, ROLE, role, {privs: names.join(',')}, options)
      }

      for (const pool of POOLS) {
        if (wanted.has(`/pool/${pool}`)) yield* ensureEntry(pve, POOL, pool, {comment: COMMENT}, options)
      }

      const current = entries.filter(({subject}) => subject === token || subject === DEPLOYED_USER)
      for (const entry of desired) {
        if (!current.some((other) => isSame(entry, other) && other.propagates)) yield* grants.change(entry, false)
      }

      // If someone turned privilege separation off, the token would have the privileges of all autopilots.
      if (tokens.has(token)) yield* changeEntry(pve, TOKEN, token, {privsep: '1'}, options)

      for (const entry of current) if (!desired.some((other) => isSame(entry, other))) yield* grants.change(entry, true)

      for (const [role, names] of ownRoles) {
        if ((roles.get(role) ?? names).join() !== names.join()) {
          yield* changeEntry(pve, ROLE, role, {privs: names.join(',')}, options)
        }
      }

      return ok()
    }).andThen(() => this.removeUnused(options))
  }

  /**
   * Removes an autopilot container's API token, privileges and ACL entries from the cluster. If no other autopilot has
   * a token, also deletes their shared Proxmox user, roles and empty pools.
   */
  forget(container: string, options: WaitOptions): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      yield* this.grant(container, new Map(), options)
      yield* removeEntry(this.pve, TOKEN, tokenOf(container), options)

      const {tokens} = yield* this.granted()
      if (tokens.size === 0) yield* removeEntry(this.pve, USER, DEPLOYED_USER, options)

      return forgetContainer(this.pve, container, options)
    })
  }

  /** True if the cluster still has the API token or the user group that was created for this autopilot container. */
  isGranted(container: string): ResultAsync<boolean, Failure> {
    return this.granted().andThen(({tokens}) =>
      tokens.has(tokenOf(container))
        ? ok(true)
        : this.grants.subjects('group').map((groups) => groups.includes(groupOf(container))),
    )
  }

  private granted(): ResultAsync<Granted, Failure> {
    const {entries: service, grants} = this
    return safeTry(async function* () {
      const roles = new Map((yield* grants.roles()).map(({id, privileges}) => [id, sorted(privileges.filter(Boolean))]))
      const entries = (yield* grants.list()).filter(
        ({subject}) => subject === DEPLOYED_USER || isDeployedLogin(subject),
      )
      const aclOf = (subject: string): Acl => {
        const acl = new Map<string, readonly string[]>()
        for (const {path, role} of entries.filter((entry) => entry.subject === subject)) {
          acl.set(path, sorted([...(acl.get(path) ?? []), ...(roles.get(role) ?? [])]))
        }

        return acl
      }

      const tokens = new Map<string, Acl>()
      for (const {id = ''} of yield* service.list(TOKEN, CLUSTER_WIDE)) {
        if (isDeployedLogin(id)) tokens.set(id, aclOf(id))
      }

      return ok({entries, roles, tokens})
    })
  }

  private removeUnused(options: WaitOptions): ResultAsync<void, Failure> {
    const {grants, pve} = this
    return safeTry(async function* () {
      const acl = yield* grants.list()
      for (const {id} of yield* grants.roles()) {
        if (OWN_ROLE.test(id) && !acl.some(({role}) => role === id)) yield* removeEntry(pve, ROLE, id, options)
      }

      for (const pool of POOLS.filter((name) => !acl.some(({path}) => path === `/pool/${name}`))) {
        // Proxmox VE refuses to delete a pool that still has guests. Leaving the pool is harmless, because its ACL
        // entries are gone.
        const removed = await removeEntry(pve, POOL, pool, options)
        if (removed.isErr()) options.onWarning?.(`the pool ${pool} was not deleted: ${removed.error.message}`)
      }

      return ok()
    })
  }
}

/**
 * Returns a Proxmox role name that is unique to this list of privileges. Several autopilots can then share a cluster
 * without overwriting each other's roles.
 */
function roleOf(privileges: readonly string[]): string {
  const list = privileges.join(',')
  return list === 'Sys.Audit'
    ? BASE_ROLE
    : `${BASE_ROLE}-${createHash('sha256').update(list).digest('hex').slice(0, 8)}`
}

function entriesOf(acl: Acl, type: Grant['type'], subject: string): Grant[] {
  return [...acl].map(([path, privileges]) => ({path, type, subject, role: roleOf(privileges), propagates: true}))
}

function isSame(first: Grant, second: Grant): boolean {
  return first.path === second.path && first.subject === second.subject && first.role === second.role
}
