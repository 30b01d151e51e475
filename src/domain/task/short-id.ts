import {createHash} from 'node:crypto'

/** The ID of a task for people to type. It depends only on the UPID, so it never changes. */
export function shortTaskId(upid: string): string {
  return createHash('sha256').update(upid).digest('hex').slice(0, 8)
}

/** True for a complete short ID. A prefix is not enough, because `task stop 1000` could then hit an unrelated task. */
export function isShortTaskId(text: string): boolean {
  return /^[\da-f]{8}$/.test(text)
}
