import {accessPath} from '../../../cli/access/grant-command.js'
import {askPasswordFor} from '../../../cli/access/new-user.js'
import {runChange, type ChangeFlags} from '../../../cli/change.js'
import {createOf, type EntryTarget} from '../../../cli/entry/commands.js'
import {textFlag} from '../../../cli/flags.js'
import type {FlagValues} from '../../../cli/list-command.js'
import type {Grant} from '../../../domain/access/grant.js'
import {USER} from '../../../domain/entry/access.js'
import {GrantService} from '../../../services/access/grants.js'
import {EntryService, type EntryChange} from '../../../services/entry/entries.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {ApplyOptions} from '../../../services/operation/plan.js'

const Create = createOf(USER)

export default class UserCreate extends Create {
  static override description =
    'For users in the pve realm, the command prompts for a password. In scripts, pass the password with --password-file. A user in the pve realm cannot log in without a password.\n\nWith --if-not-exists, an existing user keeps its settings and password, but still gets --role.'
  static override examples = [
    {
      description: 'Create a user with read-only access to the whole cluster',
      command: '<%= config.bin %> <%= command.id %> ann@pve --role PVEAuditor',
    },
    '<%= config.bin %> <%= command.id %> ben@pve --groups family --password-file ben.password',
  ]
  static override flags = {
    role: textFlag('Role to grant to the new user, e.g. PVEAuditor. See `homelab proxmox role list`.', 'ROLE'),
    on: textFlag(
      'Guest or ACL path to grant the role on, e.g. /pool/lab. Default: / (the whole cluster).',
      'GUEST|PATH',
    ),
    ...Create.flags,
  }

  override async run() {
    const target = await this.target()
    const grant = target.flags['if-not-exists'] === true ? await this.requestedGrant(target) : undefined
    if (grant !== undefined && (await this.exists(target))) return this.completeExisting(grant, target.flags)
    return this.change(await this.plan(target), target)
  }

  protected override async wanted(target: EntryTarget) {
    const settings = await super.wanted(target)
    const {flags, id} = target
    if (flags['dry-run'] === true || settings.secrets?.['password'] !== undefined) return settings
    return {...settings, secrets: await this.unwrap(askPasswordFor(id, this.prompt, (text) => this.note(text)))}
  }

  protected override async plan(target: EntryTarget) {
    const creation = await super.plan(target)
    const grant = await this.requestedGrant(target)
    return grant === undefined ? creation : this.unwrap((await this.use(GrantService)).planWith(creation, grant))
  }

  private async requestedGrant({flags, id}: EntryTarget): Promise<Grant | undefined> {
    const {on = '/', role} = flags as Partial<FlagValues<typeof UserCreate.flags>>
    if (role === undefined) return undefined

    const path = await this.unwrap(accessPath(on, await this.use(GuestService)))
    return {path, type: 'user', subject: id, role, propagates: true}
  }

  private async exists({id, place}: EntryTarget): Promise<boolean> {
    const users = await this.unwrap((await this.use(EntryService)).list(USER, place))
    return users.some((user) => user.id === id)
  }

  /** Grants the role if it is missing, because an earlier run may have failed after it created the user. */
  private async completeExisting(grant: Grant, flags: ChangeFlags) {
    const plan = await this.unwrap((await this.use(GrantService)).planAdd(grant))
    const result: EntryChange & {grant: Grant} = {id: grant.subject, changed: plan.changes, action: 'change', grant}
    const apply = (options: ApplyOptions) => plan.apply(options).map(() => result)
    const sentence = (verb: string) =>
      `user ${grant.subject} already exists, and ${plan.changes ? verb : 'has'} the role ${grant.role} on ${grant.path}`
    return runChange(this, {...plan, preview: result, apply}, flags, {
      planned: () => sentence('would get'),
      done: () => sentence('now has'),
      nameKey: 'id',
    })
  }
}
