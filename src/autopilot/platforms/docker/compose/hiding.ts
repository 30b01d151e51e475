/** Keeps Compose from reading a file in a writable mount, even if `traceProject` has missed its name. */

import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {needsFileIn} from '../../../core/programs/docker-messages.js'
import {NEW_NAMESPACE} from '../../../core/programs/no-follow.js'
import hideMounts from './hide-mounts.sh'
import type {WritableMount} from './routes.js'
import {isSystemPath} from './types.js'

const HIDE = shellScript([hideMounts])

/**
 * Shell script that runs the script `$0` in a new mount namespace, or only the command after `--` if this login cannot
 * mount. The trial must not use a folder of a container, which could make it fail on purpose.
 */
const IF_ABLE = `${NEW_NAMESPACE} mount --no-mtab --no-canonicalize --bind /proc/self /tmp 2>/dev/null &&
  exec ${NEW_NAMESPACE} sh -c "$0" sh "$@"
while [ "$1" != -- ]; do shift; done; shift; exec "$@"`

/**
 * Returns the `Program.wrapper` that hides mounts where root can mount. System folders and those that Compose itself
 * needs stay visible. Docker's daemon still sees all of them.
 */
export function hidingWrapper(mounts: readonly WritableMount[]): string[] {
  const sources = sourcesOf(mounts)
  return sources.length === 0 ? [] : ['sh', '-c', IF_ABLE, HIDE, ...sources, '--']
}

/** True if Compose has failed because it needs a file in one of the hidden mounts. */
export function needsHiddenFile(failed: Failure, mounts: readonly WritableMount[]): boolean {
  return failed.kind === 'task-failed' && needsFileIn(failed, sourcesOf(mounts))
}

function sourcesOf(mounts: readonly WritableMount[]): string[] {
  return [...new Set(mounts.map(({source}) => source))].filter((source) => !isSystemPath(source)).sort()
}
