import {hostOf} from '../../core/programs/program.js'
import {findServices} from '../finders.js'
import {SERVICES} from '../service-kinds.js'
import type {HostKind} from '../host-kind.js'

/** Discovers the services on this machine or on an SSH host. Each service type supplies its own discovery script. */
export const computer: HostKind = {
  prefix: '',
  async find(name, programs) {
    const host = name === 'localhost' ? undefined : hostOf(name)
    const found = await findServices(SERVICES, host, programs)
    return found.map((services) => services.map((service) => (host === undefined ? service : {...service, host: name})))
  },
}
