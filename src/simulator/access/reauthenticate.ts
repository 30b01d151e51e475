import type {Call} from '../kernel/call.js'
import {die, paramError, permissionError} from '../kernel/pve-error.js'
import {passwordMatches} from './secrets.js'
import {existingUser} from './users.js'

/**
 * Changing a user's credentials must be confirmed with the caller's own password, except by `root@pam`. No other user may change
 * those of `root@pam`.
 * @param parameter name of the parameter that contains the password
 */
export function reauthenticate(call: Call, userid: string, parameter: string): void {
  existingUser(call.world, userid)
  if (call.isRootPam) return
  if (userid === 'root@pam') permissionError()

  const password = call.text(parameter)
  if (password === undefined) paramError({[parameter]: 'password is required to modify user'})
  if (!passwordMatches(password!, call.world.store.of('users').get(call.userid)?.password)) die('invalid credentials')
}
