import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isoDrives} from '../../domain/restore-test/adapt.js'
import {connections, passthroughKeys, unknownKeys} from '../../domain/restore-test/isolation.js'
import {nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {ConfigService} from '../guest-config/config.js'
import {setArgv} from '../node/node-shell.js'
import {onNode, type TestAccess} from './scripts.js'

/** What became of the unknown keys of a test guest. */
export interface Isolation {
  readonly removed: readonly string[]
  /** Names the accepted keys that the guest still has. */
  readonly warnings: readonly string[]
}

/**
 * Removes all passed-through devices, folders, ISO images and unknown keys from a test guest. Then fails with
 * `refused` if it still has access to a network or to other guests' data, or has an unknown key.
 * `details.unknownKeys` lists those.
 * @param accepted unknown keys that may stay if they cannot be removed
 */
export function isolateGuest(
  pve: Pve,
  access: TestAccess,
  guest: Guest,
  accepted: readonly string[],
): ResultAsync<Isolation, Failure> {
  const {type, vmid} = guest
  const guests = pve.repository(GuestRepository)
  const isLive = guest.status === 'running'
  return safeTry(async function* () {
    const restored = yield* guests.config(guest)
    yield* remove(pve, access, guest, [...passthroughKeys(type, restored), ...isoDrives(type, restored)])
    // A running VM would keep a key until its next start, although its configuration no longer shows it.
    const unknown = isLive ? [] : unknownKeys(type, restored)
    const obstacles = new Map<string, string>()
    for (const key of unknown) {
      const removal = await remove(pve, access, guest, [key])
      if (removal.isErr()) obstacles.set(key, removal.error.message)
    }

    const config = yield* guests.config(guest)
    const left = unknownKeys(type, config)
    const kept = left.filter((key) => accepted.includes(key))
    const refused = left.filter((key) => !accepted.includes(key))
    // A live restore holds its lock while the VM runs.
    const allowed = new Set(isLive ? [...kept, 'lock'] : kept)
    const found = connections(
      type,
      vmid,
      Object.fromEntries(Object.entries(config).filter(([key]) => !allowed.has(key))),
    )
    if (found.length > 0) {
      const reasons = [...found, ...compact(refused.map((key) => obstacles.get(key)))]
      return fail(
        'refused',
        `${guestLabel(guest)} was not started, because it is not isolated: ${reasons.join('; ')}`,
        {
          details: {connections: found, ...(refused.length > 0 && ({unknownKeys: refused} satisfies FailureDetails))},
        },
      )
    }

    return ok({
      removed: unknown.filter((key) => !left.includes(key)),
      warnings: kept.map((key) => `the test guest keeps the unknown key ${key}, which you have accepted`),
    })
  })
}

/** Returns the unknown keys because of which `isolateGuest` has failed. */
export function refusedKeys({details}: Failure): readonly string[] {
  return details?.unknownKeys ?? []
}

/**
 * Removes settings from a test guest through the API. Uses SSH for settings that the current login cannot remove that
 * way.
 */
function remove(pve: Pve, access: TestAccess, guest: Guest, keys: readonly string[]): ResultAsync<unknown, Failure> {
  const overSsh = (words: NodeCommand): ResultAsync<string, Failure> =>
    onNode(access, guest.node, words).mapErr(({message}) =>
      failure('not-supported', `cannot remove ${keys.join(', ')} over SSH: ${message}`),
    )
  return safeTry(async function* () {
    const options = keys.filter((key) => !key.startsWith('lxc.'))
    if (options.length < keys.length) yield* overSsh(nodeCommand('removeLxcLines', `/etc/pve/lxc/${guest.vmid}.conf`))
    if (options.length === 0) return ok()

    return pve
      .service(ConfigService)
      .plan(guest, {set: {}, delete: options})
      .andThen((removal) => removal.apply(access.waitOptions()))
      .orElse((failed) =>
        failed.kind === 'permission'
          ? overSsh(setArgv(guest.type, guest.vmid, {delete: options.join(',')}))
          : err(failed),
      )
      .map(() => undefined)
  })
}
