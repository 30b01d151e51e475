import {err, Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {wireValue} from '../../domain/guest-config/config.js'
import {isRequestParameter, isSecretKey, unknownKey} from '../../domain/guest-config/keys.js'
import type {GuestType} from '../../domain/guest.js'
import {nameKey} from '../../services/guest-config/config.js'

/** Converts the options given by `--set`, for which there are no separate flags. Options that identify the guest fail with `usage`. */
export function othersOf(
  type: GuestType,
  options: Readonly<Record<string, boolean | number | string>>,
): Result<Record<string, string>, Failure> {
  return Result.combine(
    Object.entries(options).map(([key, value]): Result<readonly [string, string], Failure> => {
      if (isRequestParameter(key)) return err(unknownKey(type, key))
      if (key === nameKey(type) || isSecretKey(key)) {
        return fail('usage', `${key} cannot be set this way`, {
          hint: isSecretKey(key) ? 'Pass the password with --password-stdin' : 'Use the NAME argument',
          details: {field: key},
        })
      }

      return wireValue(type, key, String(value)).map((text) => [key, text] as const)
    }),
  ).map((entries) => Object.fromEntries(entries))
}
