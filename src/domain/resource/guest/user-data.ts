import type {Result} from 'neverthrow'
import type {Failure} from '../../failure.js'
import {parseUserData, parseUserScript, type UserData} from '../../guest-config/user-data.js'
import {shortDigest, FROM_COMMAND, NO_USER_DATA} from '../../guest/made-from.js'
import {withoutLabel} from '../../text/lines.js'
import type {Desired} from '../resource.js'

/** Parses the user data of a guest in a resource file. Fails like `parseUserData`, or `parseUserScript` for a container. */
export async function parseUserDataOf(
  {kind}: Desired,
  text: string,
  source: string,
): Promise<Result<UserData, Failure>> {
  const parsed = await (kind === 'lxc' ? parseUserScript : parseUserData)(text, source)
  return parsed.mapErr((failed) => ({...failed, message: withoutLabel(failed.message, '--user-data')}))
}

/** See `MadeFrom.userData`. The output of a command has secrets, which could be guessed from a digest. */
export function userDataDigest({userData, userDataCommand}: Desired): string {
  if (userDataCommand !== undefined) return FROM_COMMAND
  // Git changes the ends of lines in a checkout on Windows.
  return userData === undefined ? NO_USER_DATA : shortDigest(userData.content.reveal().replaceAll('\r\n', '\n'))
}
