import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {asSavedValues} from '../../domain/backup/root-settings.js'
import type {SavedConfig} from '../../domain/backup/saved-config.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {INIT_KEYS, INIT_VALUE} from '../../domain/raw-lxc-keys.js'
import {nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import type {NodeShell} from '../node/node-shell.js'

const VALID_VALUE = new RegExp(`^${INIT_VALUE}$`)

/** The options of its image that a restored container still lacks. */
export interface MissingInitOptions {
  readonly keys: readonly string[]
  readonly reason: string
  /** Adds them in a root shell on the node. */
  readonly command?: NodeCommand
}

/**
 * Gives a restored container the user, working directory and stop signal of its backup, if Proxmox VE has dropped them.
 * Returns undefined once it has them all. Fails only if its configuration cannot be read.
 */
export function addInitOptions(
  pve: Pve,
  ssh: NodeShell | undefined,
  guest: Guest,
  {values}: SavedConfig,
): ResultAsync<MissingInitOptions | undefined, Failure> {
  const savedKeys = INIT_KEYS.filter((key) => key in values)
  const readMissing = () =>
    pve
      .repository(GuestRepository)
      .config(guest)
      .map((config) => savedKeys.filter((key) => !(key in asSavedValues(config))))

  return safeTry(async function* () {
    const keys = guest.type === 'lxc' && savedKeys.length > 0 ? yield* readMissing() : []
    if (keys.length === 0) return ok(undefined)

    const words = keys.flatMap((key) => values[key]!.split('\n').flatMap((value) => [key, value]))
    if (!words.every((word) => VALID_VALUE.test(word))) return ok({keys, reason: 'a value has a control character'})

    const command = nodeCommand('addInitOptions', guest.vmid, guest.node, ...words)
    const added = await ssh?.(guest.node, command)
    if ((yield* readMissing()).length === 0) return ok(undefined)

    const cause = added?.isErr() ? ` (${added.error.message})` : ''
    return ok({keys, command, reason: `raw options need root@pam, or SSH as root to ${guest.node}${cause}`})
  })
}
