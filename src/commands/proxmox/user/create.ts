import {accessPath} from '../../../cli/access/grant-command.js'
import {askPasswordFor} from '../../../cli/access/new-user.js'
import {textFlag} from '../../../cli/flags.js'
import {createOf, type EntryTarget} from '../../../cli/entry/commands.js'
import {USER} from '../../../domain/entry/access.js'
import {GrantService} from '../../../services/access/grants.js'
import {GuestService} from '../../../services/lookup/guests.js'

const Create = createOf(USER)

export default class UserCreate extends Create {
  static override description =
    'For users in the pve realm, the command prompts for a password. In scripts, pass the password with --password-file. A user in the pve realm cannot log in without a password.'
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
  static override resultFields = [...Create.resultFields, 'grant']

  protected override async wanted(target: EntryTarget) {
    const settings = await super.wanted(target)
    const {flags, id} = target
    if (flags['dry-run'] === true || settings.secrets?.['password'] !== undefined) return settings
    return {...settings, secrets: await this.unwrap(askPasswordFor(id, this.prompt, (text) => this.note(text)))}
  }

  protected override async plan(target: EntryTarget) {
    const creation = await super.plan(target)
    const {flags, id} = target
    const {on = '/', role} = flags as {on?: string; role?: string}
    if (role === undefined) return creation
    const path = await this.unwrap(accessPath(on, await this.use(GuestService)))
    const grant = {path, type: 'user', subject: id, role, propagates: true} as const
    return this.unwrap((await this.use(GrantService)).planWith(creation, grant))
  }
}
