import type {ServiceKind} from './kind.js'
import {fileSettings, listedFiles, missingPaths} from './paths.js'

/** Folders and files. */
export const generic: ServiceKind = {
  type: 'generic',
  description: 'Any folders and files. This service type has no built-in check.',
  settings: fileSettings,
  missing: missingPaths,
  files: listedFiles,
}
