import {runPlugin, type Plugin} from '../programs/plugin.js'
import {ownPlugin, pluginKeys} from '../settings/fields.js'
import type {HealthCheck} from '../settings/health-check.js'
import type {CheckKind} from './kind.js'

interface PluginCheck extends HealthCheck {
  readonly plugin: Plugin
  readonly service: string
}

export const plugin: CheckKind = {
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
      ({message}) => message,
    )
  },
}
