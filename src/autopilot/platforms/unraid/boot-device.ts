import {okAsync, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RestoreRequest} from '../../core/drivers/restorer.js'
import type {Source} from '../../core/drivers/source.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileSource} from '../files/files.js'
import type {ServiceFiles} from '../files/kind.js'
import {checkPaths} from '../files/paths.js'
import {readServerState} from './state.js'

const BOOT = '/boot'
/** The folders in which Unraid keeps its previous version after an upgrade. */
const PREVIOUS_VERSIONS = ['/boot/previous', '/boot/prev']
/**
 * The files with Unraid's disk assignments. Restoring an old copy is dangerous: it may assign a data disk as parity,
 * which Unraid would then overwrite.
 */
const ASSIGNMENTS = ['/boot/config/super.dat', '/boot/config/pools']

export const bootFiles: ServiceFiles = {
  // Check for the config folder, because a disconnected boot device leaves an empty mount point.
  paths: async (service, programs) => checkPaths(service, [`${BOOT}/config`], programs).map(() => [BOOT]),
  describe: (service, programs) =>
    diskAssignments(service, programs).map((lines) => new Map([['disk-assignments.txt', `${lines.join('\n')}\n`]])),
}

/** Returns a line with the slot, the model and the serial number of each disk. Fails like `readServerState`. */
export function diskAssignments({host}: ServiceSettings, programs: Programs): ResultAsync<string[], Failure> {
  return readServerState(host, programs).map(({disks}) => disks.map(({id, slot}) => `${slot}: ${id || 'missing'}`))
}

/** Backs up the boot device of an Unraid server. Only single files and folders can be restored in place. */
export function bootDevice(service: ServiceSettings, autopilot: Autopilot): Source {
  const source = fileSource({...service, exclude: [...service.exclude, ...PREVIOUS_VERSIONS]}, bootFiles, autopilot)
  return {
    ...source,
    planRestore: (request) => checkAssignments(service, request, [BOOT]).andThen(() => source.planRestore(request)),
    restore: (request, context) =>
      checkAssignments(service, request, [BOOT]).andThen(() => source.restore(request, context)),
  }
}

/**
 * Fails with `refused` if restoring Unraid's boot device would overwrite the files that assign disks to array slots.
 * @param roots the paths in the backup
 */
export function checkAssignments(
  {name}: ServiceSettings,
  {part, target}: RestoreRequest,
  roots: readonly string[],
): ResultAsync<void, Failure> {
  // Ignore case, because Unraid's boot device uses the FAT filesystem.
  const overlaps = (file: string, path: string): boolean =>
    isWithin(file, path.toLowerCase()) || isWithin(path.toLowerCase(), file)
  const assignment = ASSIGNMENTS.find(
    (file) => overlaps(file, part?.path ?? '/') && roots.some((path) => overlaps(file, path)),
  )
  if (target !== undefined || assignment === undefined) return okAsync()

  const requestedFiles = part?.path ?? `all of ${name}`
  const reason = `older disk assignments in ${assignment} could make Unraid overwrite a data disk`
  return failAsync('refused', `cannot restore ${requestedFiles} in place: ${reason}`, {
    hint: 'Restore other files with --path, or everything with --to DIR. Assign the disks as listed in your printed recovery kit',
  })
}
