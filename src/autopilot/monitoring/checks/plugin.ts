import type {CheckKind} from '../../core/drivers/check.js'
import {runPlugin, type Plugin} from '../../core/programs/plugin.js'
import {checkFailed} from '../../core/settings/check-outcome.js'
import {ownPlugin, pluginKeys} from '../../core/settings/fields.js'
import type {HealthCheck} from '../../core/settings/health-check.js'

interface PluginCheck extends HealthCheck {
  readonly plugin: Plugin
  readonly service: string
}

export const pluginCheck: CheckKind = {
  type: 'plugin',
  description: 'The health check passes if your own plugin reports success.',
  settings: {plugin: ownPlugin, options: pluginKeys.options},
  read: (settings, service) => ({plugin: service.pluginOf(settings), service: service.name}),
  usesPrograms: true,
  targetOf: ({plugin: {name}}: PluginCheck) => name,
  async find({plugin: own, service}: PluginCheck, {programs}) {
    const done = await runPlugin(own, {action: 'check', service: {name: service}}, programs)
    return done.match(
      () => undefined,
      ({message}) => checkFailed(message),
    )
  },
}
