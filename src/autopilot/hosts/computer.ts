import {hostOf} from '../programs/program.js'
import {findServices} from '../services/finders.js'
import {SERVICES} from '../services/list.js'
import type {HostKind} from './kind.js'

/** This computer, or another one that is reached through SSH, with what the kinds of services find there. */
export const computer: HostKind = {
  prefix: '',
  async find(name, programs) {
    const host = name === 'localhost' ? undefined : hostOf(name)
    const found = await findServices(SERVICES, host, programs)
    return found.map((services) => services.map((service) => (host === undefined ? service : {...service, host: name})))
  },
}
