import {ok, type Result} from 'neverthrow'
import {optional} from '../../../domain/described.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {runPlugin, type Plugin, type PluginAnswer, type PluginRequest} from '../../core/programs/plugin.js'
import type {Programs} from '../../core/programs/program.js'
import {pluginKeys, pluginName} from '../../core/settings/fields.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileSettings} from '../files/settings.js'
import {hasFiles} from '../files/staging.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'

interface PluginService extends ServiceSettings {
  readonly plugin: Plugin
}

const {exclude, post, pre, volatile} = fileSettings

/** The service type for data that a user's plugin backs up and restores. */
export const pluginServiceKind: ServiceKind = {
  type: 'plugin',
  description: 'A service that your own plugin backs up and restores.',
  settings: {
    plugin: optional(
      pluginName,
      'File name of a plugin in the `plugins.d` folder. The service types `plugin` and `plugin-guest` require the `plugin` key.',
    ),
    ...pluginKeys,
    exclude,
    post,
    pre,
    volatile,
  },
  withoutFiles: 'pass the setting to the plugin under "options"',
  power: (action, service: PluginService, {programs}) => run(service, {action}, programs),
  ...fromFiles({
    // Return no paths, because a plugin creates the files to back up only when the backup runs.
    paths: async ({plugin: own}: PluginService) => own.find().map(() => []),
    async write(service: PluginService, directory, programs) {
      return (await run(service, {action: 'backup', directory}, programs)).andThen(({warnings = []}) =>
        hasFiles(directory)
          ? ok(warnings)
          : fail('check-failed', `plugin ${service.plugin.name} wrote no files for the backup of ${service.name}`),
      )
    },
    putBack: async (service: PluginService, directory, programs) =>
      (await run(service, {action: 'restore', directory}, programs)).map(() => undefined),
  }),
}

function run(
  {name, plugin: own}: PluginService,
  request: Pick<PluginRequest, 'action' | 'directory'>,
  programs: Programs,
): Promise<Result<PluginAnswer, Failure>> {
  return runPlugin(own, {...request, service: {name}}, programs)
}
