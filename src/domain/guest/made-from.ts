import {createHash} from 'node:crypto'
import type {Guest} from '../guest.js'
import {identityOf} from './identity.js'
import {createdAt, type MadeFrom} from './origin.js'

/** How a guest was made from something else than its file names. */
export type Outdated = 'earlier-build' | 'other-source' | 'other-user-data'

/** The `userData` of `MadeFrom` that are no digests. */
export const NO_USER_DATA = 'none'
export const FROM_COMMAND = 'command'

/** What a file would make a guest from today. */
export interface CurrentSource extends Omit<MadeFrom, 'build'> {
  /** The builds of the templates with the name; empty if there is none, and undefined if one cannot be read. */
  readonly builds: readonly string[] | undefined
}

export function shortDigest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

/** Identifies a template. A change of its settings keeps the value, and a rebuild under its name or VMID does not. */
export function buildOf({type, vmid}: Pick<Guest, 'type' | 'vmid'>, config: Readonly<Record<string, unknown>>): string {
  return shortDigest(
    `${vmid} ${identityOf('qemu', config) || (createdAt(config['description'], vmid) ?? identityOf(type, config))}`,
  )
}

/**
 * Compares the record of a guest with its file. `isProved` is true only if they are known to match: user data from a
 * command, or a template that is gone, proves nothing.
 */
export function compareMadeFrom(made: MadeFrom, now: CurrentSource): {outdated: Outdated[]; isProved: boolean} {
  const {builds = []} = now
  const outdated: Outdated[] = []
  // A file can name the same template in another way, such as by its VMID.
  const isSameBuild = made.build !== undefined && builds.includes(made.build)
  if (!isSameBuild && made.source !== now.source) outdated.push('other-source')
  else if (!isSameBuild && made.build !== undefined && builds.length > 0) outdated.push('earlier-build')

  if (made.userData !== now.userData) outdated.push('other-user-data')

  const isKnownBuild = isSameBuild || (made.build === undefined && now.builds?.length === 0)
  return {outdated, isProved: outdated.length === 0 && isKnownBuild && now.userData !== FROM_COMMAND}
}
