import {sentences} from '../../../domain/text/advice.js'
import {hostOf} from '../../core/programs/remote-host.js'
import {refusePodman} from '../docker/podman.js'
import {findServices} from '../finders.js'
import type {HostKind} from '../host-kind.js'
import {SERVICES} from '../service-kinds.js'

/** Discovers the services on this machine or on an SSH host. Each service type supplies its own discovery script. */
export const computer: HostKind = {
  prefix: '',
  async find(name, programs, _plugin, setup) {
    const host = name === 'localhost' ? undefined : hostOf(name)
    const found = await findServices(SERVICES, host, programs)
    if (found.isErr()) return found

    const engine = await refusePodman(host, programs)
    if (engine.isErr()) await setup?.warn(sentences(engine.error.message, engine.error.hint))
    return found.map((services) => services.map((service) => (host === undefined ? service : {...service, host: name})))
  },
}
