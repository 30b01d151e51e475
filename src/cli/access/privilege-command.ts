import {
  givenArguments,
  parseCommandLine,
  unknownFlag,
  type ParsedCommandLine,
} from '../../domain/access/command-line.js'
import type {Grantee} from '../../domain/access/grant-commands.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {splitCommand} from '../../domain/text/split-command.js'
import {BaseCommand} from '../base-command.js'
import {withNewGuests} from '../new-guest-settings.js'
import {granteeOf} from './grantee.js'

/** Base of commands that show which privileges other commands need. */
export abstract class PrivilegeCommand<R extends object> extends BaseCommand<R> {
  /** Parses a command, and reads the file and the configuration that its privileges depend on. */
  protected async commandLine(typed: string): Promise<ParsedCommandLine> {
    const line =
      parseCommandLine(splitCommand(typed) ?? [], this.config.commands) ??
      this.fail('usage', `unknown command "${typed}"`, {
        hint: prose`put each command in quotes, e.g. ${homelab`auth role ${['vm create', 'backup run']}`}`,
      })
    // The built manifest has no flags, so the command is loaded.
    const {args, baseFlags, flags, strict} = await this.config
      .findCommand(line.command.replaceAll(' ', ':'), {must: true})
      .load()
    const known = {json: {type: 'boolean'}, yes: {type: 'boolean', char: 'y'}, ...baseFlags, ...flags}
    this.rejectUnknownFlag(line.command, unknownFlag(line.args, known))

    const given = givenArguments(line, known, strict === false && Object.keys(args).length === 1)
    const {environment, runtime} = this
    return this.unwrap(withNewGuests({...line, given}, {context: await this.settings(), environment, runtime}))
  }

  /** A mistyped flag would otherwise give a role that lacks the flag's privileges. */
  private rejectUnknownFlag(command: string, unknown: string | undefined): void {
    if (unknown === undefined) return

    this.fail('usage', `unknown flag ${unknown} for "${command}"`, {
      hint: prose`To list its flags: ${homelab`${command.split(' ')} --help`}`,
    })
  }

  /** The user, group or token that the flags name; by default the login of the context. */
  protected async grantee(flags: {readonly [K in Grantee['kind']]?: string | undefined}): Promise<Grantee> {
    for (const kind of ['user', 'token', 'group'] as const) {
      const id = flags[kind]
      if (id !== undefined) return {kind, id}
    }

    const {login} = await this.settings()
    return login === undefined ? {kind: 'user', id: 'USER@REALM'} : granteeOf(login)
  }
}
