import {described, optional} from '../../../domain/described.js'
import {fail} from '../../../domain/failure.js'
import {runPlugin} from '../../core/programs/plugin.js'
import {duration, pluginKeys, pluginName} from '../../core/settings/fields.js'
import {channelKind} from './kind.js'

export const pluginChannel = channelKind({
  type: 'plugin',
  description: 'Sends notifications through your own plugin.',
  settings: {
    plugin: described(pluginName, 'File name of a plugin in the `plugins.d` folder.'),
    options: pluginKeys.options,
    timeout: optional(duration, 'Timeout for one call of the plugin.', '1m'),
  },
  async send(_, message, {plugin: own, programs}) {
    if (own === undefined) return fail('config-invalid', 'the notification channel has no plugin setting')
    return (await runPlugin(own, {action: 'notify', message}, programs)).map(() => undefined)
  },
})
