import {autopilotSettings} from '../../../src/autopilot/config/settings.js'
import type {ConfigContext} from '../../../src/autopilot/core/config-context.js'
import type {AutopilotSettings} from '../../../src/autopilot/core/settings/settings.js'

/** The settings of an empty config file. */
export const DEFAULTS: AutopilotSettings = autopilotSettings({}, [], {
  file: 'autopilot.yaml',
  timeZone: 'UTC',
  env: {},
} as ConfigContext)
