import {hostedLines} from '../../config/draft.js'
import {addressOf, hostOf} from '../../core/programs/remote-host.js'
import type {AutopilotSettings, ServiceSettings} from '../../core/settings/settings.js'
import type {FoundService} from '../../platforms/host-kind.js'

/** Returns the discovered services that the config file does not have yet. */
export function newOnHosts<T extends FoundService>({services}: AutopilotSettings, hosted: readonly T[]): T[] {
  return hosted.filter(
    (candidate) => !services.some((service) => candidate.matches?.(service) ?? isSame(service, candidate)),
  )
}

/** Returns a config file entry with an unused name for each new service. */
export function newEntries(
  {services, skipped}: AutopilotSettings,
  found: readonly FoundService[],
): readonly {readonly name: string; readonly line: string}[] {
  const names = new Set([...services, ...skipped].map(({name}) => name))
  const before = names.size
  return hostedLines(found, names).map((line, index) => ({line, name: [...names][before + index] ?? ''}))
}

/** True if a configured service is the same as a discovered one, even under another name. */
function isSame(service: ServiceSettings, {host, name, nameSetting, settings = {}, type}: FoundService): boolean {
  const known = service as unknown as Readonly<Record<string, unknown>>
  const identity = nameSetting === undefined ? settings : {[nameSetting]: name}
  // If a service in the config file has no `project` setting, it matches any Compose project in its folder.
  const hasIdentity = Object.entries(identity).every(
    ([key, value]) => (known[key] ?? (key === 'project' ? value : key === nameSetting && service.name)) === value,
  )
  return service.type === type && addressOf(service.host) === addressOf(hostOf(host ?? 'localhost')) && hasIdentity
}
