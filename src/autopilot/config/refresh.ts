import type {GuestChanges} from '../platforms/proxmox/discovery.js'
import {guestLine} from './draft.js'
import {withoutService, withServices} from './edit.js'

interface Refreshed {
  readonly text: string
  /** Names of the services that were added to the config file. */
  readonly added: readonly string[]
  /** Names of the services that were commented out, because their guests were deleted. */
  readonly gone: readonly string[]
  /**
   * Names of services that stay in the config file although their guests were deleted, because other settings refer to
   * them.
   */
  readonly needed: readonly string[]
}

/**
 * Adds new services to the text of a config file and comments out those of deleted guests. Comments and other settings
 * are kept.
 * @param more services on other hosts, each with its YAML line
 * @param isValid returns true if a text is a valid config file
 */
export async function refreshText(
  before: string,
  {added, gone}: GuestChanges,
  more: readonly {readonly name: string; readonly line: string}[],
  isValid: (text: string) => PromiseLike<boolean>,
): Promise<Refreshed> {
  let text = before
  const removed: string[] = []
  for (const name of gone) {
    const without = withoutService(text, name, `${name} was deleted from the cluster:`)
    if (without === text || !(await isValid(without))) continue

    text = without
    removed.push(name)
  }

  const found = [...added.map((guest) => ({name: guest.name, line: guestLine(guest)})), ...more]
  return {
    text: withServices(
      text,
      found.map(({line}) => line),
    ),
    added: found.map(({name}) => name),
    gone: removed,
    needed: gone.filter((name) => !removed.includes(name)),
  }
}
