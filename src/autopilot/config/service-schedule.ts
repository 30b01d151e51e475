import {ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {insertSetting, removeAt, replaceAt, servicePath, valueAt, yamlValues} from './insert.js'

/**
 * Sets the schedule of a service in the text of the file that defines it, or removes it for `undefined`. Fails like
 * `replaceAt`.
 */
export function withServiceSchedule(
  text: string,
  {name, type, vmid}: ServiceSettings,
  schedule: string | undefined,
): Result<string, Failure> {
  const values = yamlValues(text)
  const entry = servicePath(values, name)
  if (entry === undefined) {
    // With `guests: all`, a guest has no entry until it needs settings of its own.
    const value = [defined({name, type, vmid, schedule})]
    return schedule === undefined ? ok(text) : insertSetting(text, {keys: ['services'], value})
  }

  const path = [...entry, 'schedule']
  if (schedule === undefined) return removeAt(text, path)
  if (valueAt(values, path) !== undefined) return replaceAt(text, path, schedule)
  return insertSetting(text, {service: name, keys: ['schedule'], value: schedule})
}
