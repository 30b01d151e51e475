import {isWithin} from '../programs/paths.js'

/** Limits a restore in place to some folders and volumes of a service. All paths are those in the backup. */
export interface PathSelection {
  /** These stay as they are, with their databases. */
  readonly kept: readonly string[]
  /** These are known to be gone or empty. They are restored even inside a kept path, or if others mount them. */
  readonly lost: readonly string[]
  /** True to start the containers that exist, instead of creating those of the backup. */
  readonly keepsContainers?: boolean
  /** Whether the service stays stopped afterwards. By default, it starts without the containers that its owner has stopped. */
  readonly staysStopped?: boolean
}

/** True if the innermost entry of a selection around `path` is a kept one. */
export function isKept(path: string, selection: PathSelection | undefined): boolean {
  if (selection === undefined) return false

  const lostAround = selection.lost.filter((lost) => isWithin(path, lost))
  return selection.kept.some((kept) => isWithin(path, kept) && !lostAround.some((lost) => isWithin(lost, kept)))
}
