import {parseCommandLine, type KnownCommand} from '../../domain/access/command-line.js'
import type {Failure} from '../../domain/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {CommandAccess} from '../../services/access/command-access.js'
import {withNewGuests, type SettingSources} from '../new-guest-settings.js'
import {granteeOf} from './grantee.js'

interface Refused extends SettingSources {
  readonly typed: readonly string[]
  readonly commands: readonly KnownCommand[]
}

/**
 * Adds the missing privilege to a permission failure. This is a separate module, so that it is only loaded after such a
 * failure.
 */
export async function explainRefusal(failed: Failure, pve: Pve, refused: Refused): Promise<Failure> {
  const {login} = refused.context
  if (login === undefined) return failed

  const typed = parseCommandLine(refused.typed, refused.commands)
  // The command has already consumed stdin, so a guest file from stdin cannot be read again.
  const isKnown = typed !== undefined && !typed.args.some((word) => /^(?:-f=?|--file=)?-$/.test(word))
  const line = isKnown ? await withNewGuests(typed, refused).unwrapOr(typed) : typed
  return pve.service(CommandAccess).explain(failed, granteeOf(login), line)
}
