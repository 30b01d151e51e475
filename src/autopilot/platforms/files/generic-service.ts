import {fromFiles, type ServiceKind} from '../service-kind.js'
import {fileSettings, listedFiles, missingPaths} from './settings.js'

/** The service type for a plain list of folders and files. */
export const generic: ServiceKind = {
  type: 'generic',
  description:
    'A service that backs up any folders and files that you list. The service type `generic` has no built-in health check.',
  settings: fileSettings,
  missing: missingPaths,
  ...fromFiles(listedFiles),
}
