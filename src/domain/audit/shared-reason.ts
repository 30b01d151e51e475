/** One cause reads differently for each guest, because messages contain VMIDs, dates, sizes and digests. */

import {shortList} from '../text/lines.js'

const NUMBER = /([\da-f]{8,}|\d+)/
const MASK = '#'
const MAX_PATHS = 20

/** Replaces every number and hexadecimal ID, so that equal causes compare equal. */
export function maskNumbers(text: string): string {
  return text
    .split(NUMBER)
    .filter((_, index) => index % 2 === 0)
    .join(MASK)
}

/** The first fault's reason, with `#` for each number that differs in another fault, and then the paths of all faults. */
export function sharedReason(faults: readonly {readonly reason: string; readonly paths?: readonly string[]}[]): string {
  const [first = [], ...others] = faults.map(({reason}) => reason.split(NUMBER))
  const differs = (index: number) =>
    others.some((parts) => parts[index - 1] === first[index - 1] && parts[index] !== first[index])
  const reason = first.map((part, index) => (index % 2 === 1 && differs(index) ? MASK : part)).join('')
  const paths = [...new Set(faults.flatMap((fault) => fault.paths ?? []))]
  return paths.length === 0 ? reason : `${reason}: ${shortList(paths, MAX_PATHS)}`
}
