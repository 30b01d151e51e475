import {Args, Flags} from '@oclif/core'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Grant, SubjectType} from '../../domain/access/grant.js'
import type {Failure} from '../../domain/failure.js'
import type {GrantChange} from '../../services/access/grants.js'
import {GuestService} from '../../services/lookup/guests.js'
import type {Plan} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {runChange} from '../change.js'
import {dryRunFlag, textFlag} from '../flags.js'

const ONE = {exactlyOne: ['user', 'group', 'token']}

const grantFlags = {
  role: Flags.string({description: 'Role name, e.g. PVEAuditor.', helpValue: 'ROLE', required: true}),
  user: Flags.string({description: 'User ID, e.g. ann@pve.', helpValue: 'USER', ...ONE}),
  group: textFlag('Group name.', 'GROUP'),
  token: textFlag('API token ID, e.g. ann@pve!scripts.', 'TOKEN'),
}

/**
 * Returns the ACL path for an argument, which is either a path or a guest. For a guest, fails with `not-found`,
 * `ambiguous-name` or an API failure.
 */
export function accessPath(text: string, guests: GuestService): ResultAsync<string, Failure> {
  const isPath = /\/|^(access|mapping|nodes|pool|sdn|storage|vms)?$/.test(text)
  return isPath
    ? // Proxmox VE normalizes paths to this form.
      okAsync(`/${text.replaceAll(/^\/+|\/+$/g, '')}`)
    : guests.find(undefined, text).map(({vmid}) => `/vms/${vmid}`)
}

/** Grants or revokes a role on a path. */
export abstract class GrantCommand extends BaseCommand {
  static override baseFlags = BaseCommand.baseFlags
  static override args = {
    path: Args.string({
      description: 'Guest or ACL path that the role applies to, e.g. web, /, /vms/100, /storage/local or /pool/lab.',
      required: true,
    }),
  }
  static override flags = {...grantFlags, ...dryRunFlag}

  protected abstract readonly action: GrantChange['action']

  protected abstract plan(grant: Grant): Promise<Plan<GrantChange, GrantChange>>

  override async run() {
    const {args, flags} = await this.parse(this.ctor as typeof GrantCommand)
    const [type, subject] = (['user', 'group', 'token'] as const)
      .map((subjectType): [SubjectType, string | undefined] => [subjectType, flags[subjectType]])
      .find(([, value]) => value !== undefined) ?? ['user', undefined]
    const propagates = (flags as {propagate?: boolean}).propagate ?? true
    const path = await this.unwrap(accessPath(args.path, await this.use(GuestService)))
    const grant: Grant = {path, type, subject: subject ?? '', role: flags.role, propagates}
    const plan = await this.plan(grant)
    const text = (verb: string) => (change: Grant) =>
      `${verb} ${change.role} on ${change.path} ${this.action === 'add' ? 'to' : 'from'} ${change.type} ${change.subject}`
    const created = ({subject, userCreated}: GrantChange, verb: string) =>
      userCreated === true ? `${verb} user ${subject}\n` : ''
    return runChange(this, plan, flags, {
      planned: (change) =>
        change.changed ? created(change, 'would create') + text(`would ${this.action}`)(change) : 'nothing to change',
      done: (change) =>
        change.changed
          ? created(change, 'created') + text(this.action === 'add' ? 'added' : 'removed')(change)
          : 'already granted: nothing to change',
      nameKey: 'subject',
    })
  }
}
