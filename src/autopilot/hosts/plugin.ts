import {defined} from '../../domain/defined.js'
import {runPlugin, TEMPORARY_GUEST} from '../programs/plugin.js'
import type {FoundService, HostKind} from './kind.js'

/** A host that only a plugin can access. The plugin lists services that it backs up as files, or the guests of a hypervisor. */
export const plugin: HostKind = {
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
