import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../../domain/dictionary.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {isTimeZone} from '../../../domain/time/zone.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {NodeRepository} from '../../../repositories/node/nodes.js'
import type {Pve} from '../../../repositories/pve.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'

/** UTC and the cities in zone.tab. A node may refuse other names, such as `US/Pacific`. */
const ACCEPTED = /^(?:UTC$|(?:Africa|America|Antarctica|Arctic|Asia|Atlantic|Australia|Europe|Indian|Pacific)\/)/

/** The names in zone.tab of the zones that `Intl` reports under a former name. */
const RENAMED = dictionary<string>({
  'Africa/Asmera': 'Africa/Asmara',
  'America/Buenos_Aires': 'America/Argentina/Buenos_Aires',
  'America/Catamarca': 'America/Argentina/Catamarca',
  'America/Coral_Harbour': 'America/Atikokan',
  'America/Cordoba': 'America/Argentina/Cordoba',
  'America/Godthab': 'America/Nuuk',
  'America/Indianapolis': 'America/Indiana/Indianapolis',
  'America/Jujuy': 'America/Argentina/Jujuy',
  'America/Louisville': 'America/Kentucky/Louisville',
  'America/Mendoza': 'America/Argentina/Mendoza',
  'Asia/Calcutta': 'Asia/Kolkata',
  'Asia/Katmandu': 'Asia/Kathmandu',
  'Asia/Rangoon': 'Asia/Yangon',
  'Asia/Saigon': 'Asia/Ho_Chi_Minh',
  'Atlantic/Faeroe': 'Atlantic/Faroe',
  'Europe/Kiev': 'Europe/Kyiv',
  'Pacific/Enderbury': 'Pacific/Kanton',
  'Pacific/Ponape': 'Pacific/Pohnpei',
  'Pacific/Truk': 'Pacific/Chuuk',
})

interface ZonePlan {
  /** The `timezone` option of a new container. */
  readonly timezone?: string
  readonly warning?: string
}

/**
 * Chooses the container's time zone, which schedules use if the config file has none. An existing container keeps its
 * zone, so that a deployment on a journey does not move the backups. Fails if that zone cannot be read.
 */
export function planTimeZone(
  pve: Pve,
  existing: Guest | undefined,
  {file, hasTimeZone, timeZone}: Pick<AutopilotSettings, 'file' | 'hasTimeZone' | 'timeZone'>,
): ResultAsync<ZonePlan, Failure> {
  return safeTry(async function* () {
    if (hasTimeZone) return ok<ZonePlan>({})

    const localZone = currentName(timeZone)
    if (existing === undefined && ACCEPTED.test(localZone)) return ok({timezone: localZone})

    const containerZone = existing === undefined ? 'UTC' : yield* zoneOf(pve, existing)
    if (currentName(containerZone) === localZone) return ok({})
    return ok({
      warning: `schedules in the container use ${containerZone}, but this machine uses ${localZone}. To change that, add this line to ${file} and deploy again:\ntimezone: ${localZone}`,
    })
  })
}

/** Without the option, a container has the zone of its template, which is UTC for Debian. */
function zoneOf(pve: Pve, container: Guest): ResultAsync<string, Failure> {
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(container)
    const zone = String(config['timezone'] ?? 'UTC')
    return zone === 'host' ? pve.repository(NodeRepository).timeZone(container.node) : ok(zone)
  })
}

function currentName(zone: string): string {
  if (!isTimeZone(zone)) return zone

  const {timeZone} = new Intl.DateTimeFormat('en-US', {timeZone: zone}).resolvedOptions()
  return RENAMED[timeZone] ?? timeZone
}
