import {defined} from '../../../domain/defined.js'
import {optional} from '../../../domain/described.js'
import {hostName, text} from '../../core/settings/fields.js'
import type {GuestCheck} from '../../monitoring/checks/guest.js'
import {fromHypervisor, missingUpdateHost, type ServiceKind} from '../service-kind.js'
import {findGuestProblem, pluginHypervisor, pluginLimitations} from './hypervisor.js'
import {pluginServiceKind} from './service.js'

const {exclude: _exclude, volatile: _volatile, ...pluginSettings} = pluginServiceKind.settings

/** A guest of a hypervisor that a plugin controls. */
export const pluginGuest: ServiceKind = {
  type: 'plugin-guest',
  description:
    'A VM or container that a hypervisor plugin backs up, restores and controls. The built-in health check tests that the guest is running.',
  settings: {
    ...pluginSettings,
    guest: optional(text, 'Name of the guest on its hypervisor. Default: the name of the service.'),
    runs_on: optional(
      hostName,
      'Name or address of the host that runs this guest. `status --lost` uses it to show which services would be lost if that host failed. Default: this machine.',
    ),
  },
  withoutFiles: 'pass the setting to the plugin under "options"',
  read: ({guest, name, runs_on: runsOn}) => ({
    guest: String(guest ?? name),
    ...defined({runsOn: runsOn as string | undefined}),
  }),
  missing: (settings) => missingUpdateHost(settings, 'guest'),
  checks({guest = '', plugin: own, runsOn = 'localhost'}) {
    const findProblem: GuestCheck['findProblem'] = ({programs}, signal) =>
      findGuestProblem(own!, guest, programs, signal)
    return [{type: 'guest', guest, server: runsOn, findProblem} satisfies GuestCheck]
  },
  limitations: pluginLimitations,
  ...fromHypervisor(pluginHypervisor),
}
