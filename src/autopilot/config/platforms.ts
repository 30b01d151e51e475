import {parseSshAddress} from '../../domain/shell/ssh-address.js'
import {hostOf} from '../core/programs/remote-host.js'
import type {Platform} from '../core/settings/platform.js'
import {kindOf} from '../platforms/service-kinds.js'
import type {RawService} from './schema.js'

/**
 * Returns the NAS system, such as Unraid, on which a service runs. The config file must list the NAS as a service with
 * the same `host`.
 */
export function platformOf(service: RawService, services: readonly RawService[]): Platform | undefined {
  const kind = kindOf(service)
  if (kind.platform !== undefined || !('host' in kind.settings)) return undefined

  const server = services.find(
    (other) => kindOf(other).platform !== undefined && machineOf(other) === machineOf(service),
  )
  return server && {...kindOf(server).platform!.storage, type: server.type, server: server.name}
}

/** Returns the host name and port of a service without the SSH user, so that `tower` and `root@tower` compare as equal. */
function machineOf({host}: RawService): string {
  const {destination, port} = hostOf(host ?? 'localhost')
  return `${parseSshAddress(destination).host.toLowerCase()} ${port ?? ''}`
}
