import {Flags} from '@oclif/core'
import {GrantCommand} from '../../../cli/access/grant-command.js'
import {askPasswordFor} from '../../../cli/access/new-user.js'
import {secretFrom} from '../../../cli/terminal/secret.js'
import type {Grant} from '../../../domain/access/grant.js'
import {USER} from '../../../domain/entry/access.js'
import {prose} from '../../../domain/text/advice.js'
import {GrantService, type GrantChange} from '../../../services/access/grants.js'
import {EntryService} from '../../../services/entry/entries.js'
import {PlaceService} from '../../../services/entry/place.js'
import type {Plan} from '../../../services/operation/plan.js'

export default class AclAdd extends GrantCommand {
  static override summary = 'Grant a role to a user, group or API token.'
  static override examples = [
    '<%= config.bin %> <%= command.id %> / --role PVEAuditor --user ann@pve',
    {
      description: 'Let a user view, start, stop and back up one VM, and open its console',
      command: '<%= config.bin %> <%= command.id %> web --role PVEVMUser --user ann@pve --create-user',
    },
  ]
  static override flags = {
    ...GrantCommand.flags,
    propagate: Flags.boolean({
      allowNo: true,
      default: true,
      description:
        'Also grant the role on everything below the ACL path. The role propagates to lower paths by default.',
    }),
    'create-user': Flags.boolean({description: 'Create the user if it does not exist, and prompt for a password.'}),
    'password-file': Flags.string({
      description: "Read the new user's password from this file (mode 0600). Use - for stdin.",
      dependsOn: ['create-user'],
      helpValue: 'FILE',
    }),
  }
  protected readonly action = 'add'

  protected async plan(grant: Grant): Promise<Plan<GrantChange, GrantChange>> {
    const {flags} = await this.parse(AclAdd)
    const {subject: id, type} = grant
    const grants = await this.use(GrantService)
    const added = await grants.planAdd(grant)
    const isUnknownUser = added.isErr() && type === 'user' && added.error.details?.user === id
    if (!isUnknownUser) return this.unwrap(added)
    if (!flags['create-user']) {
      const {error} = added
      return this.fail({...error, hint: prose`${error.hint}, or add --create-user`})
    }

    const file = flags['password-file']
    const secrets = flags['dry-run']
      ? {}
      : await this.unwrap(
          file === undefined
            ? askPasswordFor(id, this.prompt, (text) => this.note(text))
            : secretFrom('--password-file', file, this.runtime).map((secret) => ({password: secret.reveal()})),
        )
    const place = await this.unwrap((await this.use(PlaceService)).of(USER, {}))
    const entries = await this.use(EntryService)
    const creation = await this.unwrap(entries.planCreate(USER, place, id, {parameters: {}, secrets}))
    const plan = await this.unwrap(grants.planWith(creation, grant))
    const change: GrantChange = {...grant, action: 'add', changed: true, userCreated: true}
    return {...plan, preview: change, apply: (options) => plan.apply(options).map(() => change)}
  }
}
