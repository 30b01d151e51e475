import {err, ok, Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {wireValue} from '../../domain/guest-config/config.js'
import {isRequestParameter, isSecretKey, unknownKey, checkNoRawLxcKey} from '../../domain/guest-config/keys.js'
import type {GuestType} from '../../domain/guest.js'
import {nameKey} from '../../services/guest-config/config.js'
import type {GuestFileOptions} from './description.js'

/** Converts the options given by `--set`, for which there are no separate flags. Options that identify the guest fail with `usage`. */
export function parseSetOptions(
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
  )
    .map((entries) => Object.fromEntries(entries))
    .andThrough(() => checkNoRawLxcKey(type, Object.keys(options)))
}

/**
 * Fails with `usage` if `--set` names an option that another flag sets too, because one of them would be lost.
 * @param taken the options of the guest type's own flags, by their names in the API; undefined if not given
 */
export function checkOverlap(
  set: object,
  {cores, memory, pool, tags}: GuestFileOptions,
  taken: object,
): Result<void, Failure> {
  const options = defined({cores, memory, pool, tags, ...taken})
  const key = Object.keys(set).find((name) => Object.hasOwn(options, name))
  if (key === undefined) return ok(undefined)
  return fail('usage', `--set ${key} conflicts with another flag that sets ${key}`, {
    hint: /\d$/.test(key) ? 'Use another number with --set, or leave one of them out' : 'Leave one of them out',
    details: {field: key},
  })
}
