/** Recognizes that cloud-init has skipped user data. It only logs a warning then, and still reports a success. */

import {shellScript} from '../shell/script.js'
import findSkippedPart from './scripts/find-skipped-part.sh'

const WARNINGS = {
  SKIPPED_PART: 'Ignoring jinja template for|Unhandled unknown content-type|Failed calling handler',
  // Only both together count: an empty part is not merged either, and the invalid YAML may be a file of the image.
  INVALID_YAML: 'Failed loading yaml blob',
  NOT_MERGED: 'Failed at merging in cloud config part',
}

export const SKIPPED_USER_DATA = 'cloud-init could not use the user data; see /var/log/cloud-init.log in the VM'

/** Shell code that defines `has_skipped_part LOG_FILE`. */
export const FIND_SKIPPED_PART = shellScript([findSkippedPart], WARNINGS)

/** @param output of `cloud-init status --long`, which lists warnings since release 23.4 */
export function hasSkippedPart(output: string): boolean {
  const has = (pattern: string): boolean => new RegExp(pattern).test(output)
  return has(WARNINGS.SKIPPED_PART) || (has(WARNINGS.INVALID_YAML) && has(WARNINGS.NOT_MERGED))
}
