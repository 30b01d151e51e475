import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {DISPLACED_FOLDER, LOADING_FOLDER, PERMIT} from '../../core/drivers/metadata.js'
import {query} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import hasData from './has-data.sh'

/** Defines the shell function `has_data PATH`. */
export const HAS_DATA = shellScript([hasData], {DISPLACED_FOLDER, LOADING_FOLDER, PERMIT})

/**
 * Returns those of some paths that are not empty. Fails like `Programs.run`.
 * @param countsHidden true to also return the paths that a login other than root cannot reach, such as Docker's volumes
 */
export function nonEmptyPaths(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
  countsHidden = false,
): ResultAsync<string[], Failure> {
  const isHidden = countsHidden ? '{ [ ! -r "$path" ] && [ "$(id -u)" != 0 ]; }' : 'false'
  const script = `${HAS_DATA}
for path; do if has_data "$path" || ${isHidden}; then printf '%s\\0' "$path"; fi; done`
  return paths.length === 0 ? okAsync([]) : query(script, ['sh', ...paths], host, programs)
}
