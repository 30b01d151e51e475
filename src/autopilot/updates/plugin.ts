import {ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {runPlugin, type Plugin, type PluginAnswer, type PluginRequest} from '../core/programs/plugin.js'
import type {Programs} from '../core/programs/program.js'
import type {Installer} from '../core/settings/update.js'
import {applyMinAgeToAll} from './age.js'

/** Returns an installer that updates a service with a plugin. */
export function pluginInstaller(plugin: Plugin, service: string, programs: Programs): Installer {
  const run = (action: PluginRequest['action']): Promise<Result<PluginAnswer, Failure>> =>
    runPlugin(plugin, {action, service: {name: service}}, programs)
  return {
    available: async () => (await run('updates')).map(({updates = []}) => updates.map((update) => defined(update))),
    applyAge: async (found, rule) => ok(applyMinAgeToAll(found, rule)),
    apply: async (_, again) =>
      again
        ? fail('task-failed', `plugin ${plugin.name} was interrupted`)
        : (await run('update')).map(({warnings = []}) => ({warnings})),
    // After a plugin has updated a service, there is no need to wait for it here, because the service's health checks
    // run next.
    probe: async () => ok(undefined),
  }
}
