import {hostOf} from '../programs/program.js'
import {findServices} from '../services/finders.js'
import {SERVICES} from '../services/list.js'
import type {HostKind} from './kind.js'

/** Discovers the services on this machine or on an SSH host. Each service type supplies its own discovery script. */
export const computer: HostKind = {
  prefix: '',
  async find(name, programs) {
    const host = name === 'localhost' ? undefined : hostOf(name)
    const found = await findServices(SERVICES, host, programs)
    return found.map((services) => services.map((service) => (host === undefined ? service : {...service, host: name})))
  },
}
