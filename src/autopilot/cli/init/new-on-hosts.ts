import {hostedLines} from '../../file/draft.js'
import type {FoundService} from '../../hosts/kind.js'
import {addressOf} from '../../programs/program.js'
import type {AutopilotSettings, ServiceSettings} from '../../settings/settings.js'

/** Returns the services on hosts that an autopilot file does not have yet, as lines for it. */
export function newOnHosts(
  {services, skipped}: AutopilotSettings,
  hosted: readonly FoundService[],
): readonly {readonly name: string; readonly line: string}[] {
  const found = hosted.filter((one) => !services.some((service) => one.matches?.(service) ?? isSame(service, one)))
  const names = new Set([...services, ...skipped].map(({name}) => name))
  const before = names.size
  return hostedLines(found, names).map((line, index) => ({line, name: [...names][before + index] ?? ''}))
}

/** True if a service in the file is the one that was found on a host, whatever its name is. */
function isSame(service: ServiceSettings, {host, name, nameSetting, settings = {}, type}: FoundService): boolean {
  const known = service as unknown as Readonly<Record<string, unknown>>
  const place = nameSetting === undefined ? settings : {[nameSetting]: name}
  // Without `project`, a service means the project in its folder, whatever that is called.
  const isThere = Object.entries(place).every(
    ([key, value]) => (known[key] ?? (key === 'project' ? value : key === nameSetting && service.name)) === value,
  )
  return service.type === type && addressOf(service.host) === (host ?? 'localhost') && isThere
}
