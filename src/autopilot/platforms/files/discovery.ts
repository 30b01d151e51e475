import {err} from 'neverthrow'
import {sentences} from '../../../domain/text/advice.js'
import {hostOf} from '../../core/programs/remote-host.js'
import {checkDockerAccess} from '../docker/discovery.js'
import {refusePodman} from '../docker/podman.js'
import {findServices} from '../finders.js'
import type {HostKind} from '../host-kind.js'
import {SERVICES} from '../service-kinds.js'
import {chooseLogin} from './host-login.js'

/** Discovers the services on this machine or on an SSH host. Each service type supplies its own discovery script. */
export const computer: HostKind = {
  prefix: '',
  async find(typed, programs, _plugin, setup) {
    const name = await chooseLogin(typed, programs, (text) => setup?.note(text))
    const host = name === 'localhost' ? undefined : hostOf(name)
    const found = await findServices(SERVICES, host, programs)
    if (found.isErr()) return found

    const access = await checkDockerAccess(host, programs)
    if (access.isErr() && found.value.length === 0) return err(access.error)
    if (access.isErr()) await setup?.warn(sentences(access.error.message, access.error.hint))

    const engine = await refusePodman(host, programs)
    if (engine.isErr()) await setup?.warn(sentences(engine.error.message, engine.error.hint))
    return found.map((services) => services.map((service) => (host === undefined ? service : {...service, host: name})))
  },
}
