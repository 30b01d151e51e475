import {defined} from '../../../domain/defined.js'
import {runPlugin, TEMPORARY_GUEST} from '../../core/programs/plugin.js'
import type {FoundService, HostKind} from '../host-kind.js'

/**
 * A host that only a plugin can access. The plugin lists what can be backed up there: services with files, or a
 * hypervisor's guests.
 */
export const pluginHostKind: HostKind = {
  prefix: 'plugin:',
  async find(pluginName, programs, pluginOf) {
    const answer = await runPlugin(pluginOf(pluginName), {action: 'services'}, programs)
    return answer.map(({guests = [], services = []}): FoundService[] => [
      ...services.map(({name, options}) => ({
        type: 'plugin',
        name,
        settings: {plugin: pluginName, ...defined({options})},
      })),
      ...guests
        .filter(({name}) => !Object.values(TEMPORARY_GUEST).some((prefix) => name.startsWith(prefix)))
        .map(({host, name, options}): FoundService => ({
          type: 'plugin-guest',
          name,
          nameSetting: 'guest',
          settings: {plugin: pluginName, ...defined({runs_on: host, options})},
          matches: ({guest, plugin: own}) => guest === name && own?.name === pluginName,
        })),
    ])
  },
}
