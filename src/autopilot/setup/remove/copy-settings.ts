/** Tells the user what `remove copy` takes out of the config file, and how to get it back. */

import path from 'node:path'
import type {AppEnvironment} from '../../../config/locations.js'
import {KEEP_RULES, keepsAll} from '../../../domain/backup/retention.js'
import {defined} from '../../../domain/defined.js'
import {inline} from '../../config/draft.js'
import {localPath} from '../../core/programs/paths.js'
import {withoutLogin} from '../../core/settings/location.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import type {Fields} from '../../platforms/service-kind.js'
import {rateText} from '../add/copy.js'

/** Returns a line for each setting of a destination's entry, without secrets. */
export function settingLines(entry: Fields): string[] {
  return Object.entries(entry).map(([key, value]) => {
    if (key === 'repository_password') return `${key}: (not shown)`
    return `${key}: ${inline(key === 'repository' ? withoutLogin(String(value)) : value)}`
  })
}

/**
 * Returns the flags with which `add copy` restores a destination's settings, as far as it has flags for them.
 * @param entry the destination in `configFile`, with the password file that it will have after its removal
 */
export function addCopyFlags(
  copy: DestinationSettings,
  entry: Fields,
  configFile: string,
  {home}: AppEnvironment,
): string[] {
  const fileIn = (key: string): string | undefined => {
    const file = entry[key]
    return typeof file === 'string' ? localPath(file, {cwd: path.dirname(configFile), home}) : undefined
  }

  const values = defined({
    name: copy.name,
    'password-file': fileIn('repository_password_file'),
    'environment-file': fileIn('environment_file'),
    'max-age': entry['max_age'],
    place: copy.location,
    rate: copy.bytesPerSecond && rateText(Math.ceil(copy.bytesPerSecond / 1024)),
  })
  return [
    ...Object.entries(values).flatMap(([flag, value]) => [`--${flag}`, String(value)]),
    ...(copy.services ?? []).flatMap((service) => ['--service', service]),
    ...retentionFlags(copy, entry),
  ]
}

function retentionFlags({backup: {retention}, prune}: DestinationSettings, entry: Fields): string[] {
  if (!prune || keepsAll(retention)) return ['--keep', 'keep-all=1']
  if (entry['retention'] === undefined && entry['retention_days'] === undefined) return []

  const rules = KEEP_RULES.filter((rule) => retention[rule] !== undefined)
  return rules.flatMap((rule) => [`--keep-${rule}`, String(retention[rule])])
}
