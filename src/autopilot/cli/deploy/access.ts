import {err, ok, type Result} from 'neverthrow'

import {parseCommandLine, type KnownCommand} from '../../../domain/access/command-line.js'
import {ROLE, TOKEN, USER} from '../../../domain/entry/access.js'
import type {EntryKind} from '../../../domain/entry/kind.js'
import type {Failure} from '../../../domain/failure.js'
import {GrantRepository} from '../../../repositories/access/grants.js'
import {CommandAccess} from '../../../services/access/command-access.js'
import {EntryService, type EntrySettings} from '../../../services/entry/entries.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {Readers} from '../../../services/resource/read.js'
import {Service} from '../../../services/service.js'

const USER_ID = 'homelab-autopilot@pve'
const ROLE_ID = 'HomelabAutopilot'
const CLUSTER = {base: '', values: {}}
/** Commands of the client that need the same privileges as the autopilot. */
const SAME = `backup run, backup list, backup restore, backup delete, job list, lxc delete, lxc ip, node list, node show,
snapshot create, snapshot delete, snapshot rollback, storage list, task log, vm delete, vm exec, vm ip, vm nic set, vm set --name,
vm set --on-boot, vm shutdown, vm start, vm stop`
/** Restore tests read the console of a VM. */
const MORE = ['VM.Console']

/** The name of the API token of a deployed autopilot. */
export const tokenOf = (container: string): string => `${USER_ID}!${container}`

/** The user, the role and the API tokens with which deployed autopilots log in to the cluster. */
export class DeployedAccess extends Service {
  private readonly entries = this.pve.service(EntryService)
  private readonly grants = this.pve.repository(GrantRepository)

  /** The privileges that an autopilot needs on this release of Proxmox VE. */
  async privileges(commands: readonly KnownCommand[]): Promise<Result<readonly string[], Failure>> {
    const lines = SAME.split(/,\s/).flatMap((line) => parseCommandLine(line.trim().split(' '), commands) ?? [])
    const needed = await this.pve.service(CommandAccess).needed(lines)
    if (needed.isErr()) return err(needed.error)
    const ofCommands = needed.value.flatMap(({privileges}) => privileges)
    // The export of the cluster reads every kind of resource, and the audit privileges differ between releases.
    const audits = await this.pve
      .service(Readers)
      .open()
      .andThen((reader) => reader.object('/access/roles/PVEAuditor'))
    return audits.map((role) => [...new Set([...ofCommands, ...Object.keys(role), ...MORE])].toSorted())
  }

  /** Creates the user and its role, or changes the role to these privileges. */
  async prepare(privileges: readonly string[], options: WaitOptions): Promise<Result<void, Failure>> {
    const role = await this.put(ROLE, ROLE_ID, {parameters: {privs: privileges.join(',')}}, options)
    if (role.isErr()) return role
    const user = await this.put(USER, USER_ID, {parameters: {comment: 'Autopilot of homelab'}}, options)
    if (user.isErr()) return user
    return this.grants.change({path: '/', type: 'user', subject: USER_ID, role: ROLE_ID, propagates: true}, false)
  }

  /** Creates an API token and returns its secret. One of the same name is replaced, because its secret cannot be read again. */
  async newToken(container: string, options: WaitOptions): Promise<Result<string, Failure>> {
    const id = tokenOf(container)
    const removed = await this.remove(TOKEN, id, options)
    if (removed.isErr()) return err(removed.error)
    const parameters = {privsep: '0', comment: `Autopilot in the container ${container}`}
    const created = await this.entries.planCreate(TOKEN, CLUSTER, id, {parameters})
    return created.asyncAndThen((plan) => plan.apply(options)).map(({secret = ''}) => secret)
  }

  /** Deletes the token, and with the last one the user and the role. */
  async forget(container: string, options: WaitOptions): Promise<Result<void, Failure>> {
    const removed = await this.remove(TOKEN, tokenOf(container), options)
    if (removed.isErr()) return removed
    const tokens = await this.entries.list(TOKEN, CLUSTER)
    if (tokens.isErr()) return err(tokens.error)
    if (tokens.value.some(({id}) => id?.startsWith(`${USER_ID}!`))) return ok(undefined)
    const user = await this.remove(USER, USER_ID, options)
    return user.isErr() ? user : this.remove(ROLE, ROLE_ID, options)
  }

  private async put(
    kind: EntryKind,
    id: string,
    settings: EntrySettings,
    options: WaitOptions,
  ): Promise<Result<void, Failure>> {
    const all = await this.entries.list(kind, CLUSTER)
    if (all.isErr()) return err(all.error)
    const isThere = all.value.some((entry) => entry.id === id)
    const plan = await this.entries[isThere ? 'planSet' : 'planCreate'](kind, CLUSTER, id, settings)
    return plan.asyncAndThen((one) => one.apply(options)).map(() => undefined)
  }

  private async remove(kind: EntryKind, id: string, options: WaitOptions): Promise<Result<void, Failure>> {
    const all = await this.entries.list(kind, CLUSTER)
    if (all.isErr()) return err(all.error)
    if (!all.value.some((entry) => entry.id === id)) return ok(undefined)
    return this.entries
      .planDelete(kind, CLUSTER, id)
      .andThen((plan) => plan.apply(options))
      .map(() => undefined)
  }
}
