import {addressOf, hostOf} from '../programs/program.js'
import {kindOf} from '../services/list.js'
import type {Platform} from '../settings/platform.js'
import type {RawService} from './schema.js'

/** Returns the NAS system on which a service runs, if another service with the same `host` describes one. */
export function platformOf(service: RawService, services: readonly RawService[]): Platform | undefined {
  const kind = kindOf(service)
  if (kind.platform !== undefined || !('host' in kind.settings)) return undefined
  const address = ({host}: RawService): string => addressOf(host === undefined ? undefined : hostOf(host))
  const server = services.find((other) => kindOf(other).platform !== undefined && address(other) === address(service))
  return server && {...kindOf(server).platform!.storage, type: server.type, server: server.name}
}
