import type {ConfigContext} from '../../src/autopilot/file/reading.js'
import {autopilotSettings} from '../../src/autopilot/file/settings-of.js'
import type {AutopilotSettings} from '../../src/autopilot/settings/settings.js'

/** The settings of an empty config file. */
export const DEFAULTS: AutopilotSettings = autopilotSettings({}, [], {
  file: 'autopilot.yaml',
  timeZone: 'UTC',
  env: {},
} as ConfigContext)
