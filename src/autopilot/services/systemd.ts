import {unitCheck} from '../checks/systemd.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fromFiles, type ServiceKind} from './kind.js'
import {fileSettings, listedFiles, missingPaths} from './paths.js'

interface UnitService extends ServiceSettings {
  readonly unit: string
}

/** A unit of systemd, with its files. */
export const systemd: ServiceKind = {
  type: 'systemd',
  description: 'A systemd unit and its files. The built-in health check tests that the unit is active.',
  settings: fileSettings,
  missing: missingPaths,
  read: ({name, unit = name}) => ({unit: String(unit)}),
  checks: ({unit}: UnitService) => [unitCheck(unit)],
  ...fromFiles(listedFiles),
  power: (change, {host, unit}: UnitService, {programs}) =>
    programs.run({command: 'systemctl', args: [change, '--', unit], host}),
}
