import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {path} from '../../core/settings/fields.js'
import {fromFiles, type ServiceKind} from '../service-kind.js'
import {fileSettings, listedFiles, missingPaths} from './settings.js'

/** The service type for a plain list of folders and files. */
export const generic: ServiceKind = {
  type: 'generic',
  description:
    'A service that backs up any folders and files that you list. The service type `generic` has no built-in health check.',
  settings: {
    ...fileSettings,
    moved_paths: optional(
      z.record(path, path),
      'Former paths of the folders in `backup_paths`, as `OLD: NEW`. Earlier backups are restored to the new paths. `recover` sets this key when it moves a folder.',
    ),
  },
  read: ({moved_paths: moved}) => (moved === undefined ? {} : {movedPaths: moved as Record<string, string>}),
  missing: missingPaths,
  ...fromFiles(listedFiles),
}
