import {Args, Flags} from '@oclif/core'
import {PrivilegeCommand} from '../../cli/access/privilege-command.js'
import {EXIT_CODES} from '../../domain/failure.js'
import {namedPools} from '../../domain/role/pool-scope.js'
import {CommandAccess, type CheckedPrivilege} from '../../services/access/command-access.js'
import {PoolRole} from '../../services/role/pool-role.js'

interface Checked {
  readonly command: string
  readonly allowed: boolean
  readonly privileges: readonly CheckedPrivilege[]
}

export default class AuthCheck extends PrivilegeCommand<Checked> {
  static override summary = 'Check whether you have permission to run a command.'
  static override description = [
    'Compares your privileges with those that a command needs, without running it. Exits with code 10 if one is missing.',
    'If the command names a guest, your permissions on that guest are checked. If it names a pool, permissions on that pool are enough. Otherwise, the check covers all guests.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %> vm start web',
    '<%= config.bin %> <%= command.id %> "vm create web debian-12 --start"',
    '<%= config.bin %> <%= command.id %> backup run web --path /storage/nas',
  ]

  static override strict = false
  static override args = {
    command: Args.string({
      description: 'The homelab command to check privileges for, in quotes if it has flags.',
      required: true,
    }),
  }
  static override flags = {
    path: Flags.string({
      description: 'Check permissions on this ACL path, e.g. /vms/100 or /storage/nas. Can be repeated.',
      helpValue: 'PATH',
      multiple: true,
      multipleNonGreedy: true,
    }),
  }

  override async run(): Promise<Checked> {
    const {argv, flags} = await this.parse(AuthCheck)
    const line = await this.commandLine((argv as string[]).join(' '))
    const access = await this.use(CommandAccess)
    let privileges = await this.unwrap(access.check(line, flags.path ?? []))
    if (privileges.some(({granted}) => !granted) && flags.path === undefined && namedPools([line]).length > 0) {
      const inPool = (await this.use(PoolRole)).needed([line]).andThen((role) => access.checkEach(role.privileges))
      privileges = await inPool.unwrapOr(privileges)
    }

    const allowed = privileges.every(({granted}) => granted)
    if (!allowed) this.endWith(EXIT_CODES['check-failed'])
    return this.present<Checked, CheckedPrivilege>(
      {command: line.command, allowed, privileges},
      {
        rows: privileges,
        columns: [{key: 'privilege', whole: true}, {key: 'path', whole: true}, {key: 'granted'}],
        nameKey: 'privilege',
        empty: `${line.command} needs no privileges`,
      },
    )
  }
}
