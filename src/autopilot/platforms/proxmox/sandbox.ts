import {ok, ResultAsync, safeTry} from 'neverthrow'
import {guestLabel, nameOf, type Guest} from '../../../domain/guest.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {NodeCandidate, Placement} from '../../../domain/placement/placement.js'
import {isBackupFault} from '../../../domain/restore-test/blame.js'
import type {NodeShell} from '../../../services/backup/restore-route.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Async} from '../../core/drivers/payload.js'
import type {Sandbox, TestGuest} from '../../core/drivers/restorer.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import {guestAccess, GuestPrograms} from '../../core/programs/guest-programs.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isDeployed, TEST_POOL} from './deployed.js'
import {inspectOriginal} from './original.js'
import {stage, unstage} from './staging.js'
import {refusedKeys} from '../../../services/restore-test/isolate.js'
import {TestGuests} from '../../../services/restore-test/test-guests.js'

/** Generous, because exceeding it raises an alert, and units may wait minutes for the disconnected network. */
const CONTAINER_BOOT_MS = 600_000

/** Runs restore tests in the cluster, with VMIDs from the configured range. */
export function guestSandbox(service: ServiceSettings, autopilot: Autopilot): Sandbox {
  const connect = (): Async<TestGuests> =>
    safeTry(async function* () {
      const pve = yield* await autopilot.cluster()
      const pool = (await isDeployed(autopilot)) ? TEST_POOL : undefined
      const access = await guestAccess(autopilot)
      const ssh: NodeShell = (node, words) => new GuestPrograms(pve, access).onNode(node, words)
      return ok(new TestGuests(pve, {...autopilot.settings.restoreTests, pool}, {ssh, waitOptions: access.waitOptions}))
    })

  return {
    scope: 'proxmox',
    form: 'native',
    list: (isSelected) =>
      safeTry(async function* () {
        const guests = yield* connect()
        const found = yield* guests.list(isSelected)
        return ok(found.map((guest) => testGuest(guests, guest)))
      }),
    prepare: () =>
      safeTry(async function* () {
        const pve = yield* await autopilot.cluster()
        return ok(await inspectOriginal(pve, await guestAccess(autopilot), service))
      }),
    restore: (run, {backup, open}, {silent}) =>
      safeTry(async function* () {
        const guests = yield* connect()
        const payload = yield* open()
        const send = () =>
          stage(autopilot, service, backup, payload).mapErr((failed) =>
            failed.kind === 'check-failed' ? failed : notTestable(failed),
          )
        const volume = payload.native?.ref ?? (yield* send())
        const planned = await guests.plan({run, name: service.name, volume, isSilent: silent !== undefined})
        const restored = await planned.asyncAndThen((plan) =>
          plan.restore().map((guest) => ({...testGuest(guests, guest), lacks: plan.lacks})),
        )
        if (payload.native?.ref === undefined) await unstage(autopilot, volume)
        return restored.mapErr((failed) => withBlame({...failed, ...defined({hint: remedyOf(failed)})}))
      }),
  }
}

function testGuest(guests: TestGuests, guest: Guest): TestGuest {
  return {
    name: nameOf(guest),
    label: guestLabel(guest),
    isolate: (warn) => isolate(guests, guest, warn),
    start: () => guests.start(guest).mapErr(withBlame),
    watch: (signal) => watch(guests, guest, signal),
    ...(guest.type === 'lxc' ? {isContainer: true} : {screenshot: () => guests.screenshot(guest).unwrapOr(undefined)}),
    execute: (script) => new ResultAsync(guests.execute(guest, script)),
    delete: () => new ResultAsync(guests.delete(guest)),
  }
}

function isolate(guests: TestGuests, guest: Guest, warn?: (text: string) => void): Async<void> {
  return guests
    .isolate(guest)
    .map(({removed, warnings}) => {
      for (const key of removed) warn?.(`the guest is tested without the unknown key ${key}`)
      for (const warning of warnings) warn?.(warning)
    })
    .mapErr((failed) => {
      const keys = refusedKeys(failed).join(', ')
      const hint = `If you know that this gives no access to the node or a network, add ${keys} to backup.restore_testing.accept_keys`
      return keys === '' ? failed : {...failed, hint}
    })
}

function watch(guests: TestGuests, guest: Guest, signal: AbortSignal): Async<string> {
  const limitMs = guest.type === 'lxc' ? CONTAINER_BOOT_MS : undefined
  return ResultAsync.fromSafePromise(guests.watch(guest, signal, limitMs)).andThen(({evidence, isInitStuck}) =>
    evidence.mapErr((failed): Failure => (isInitStuck ? {...failed, kind: 'check-failed'} : withBlame(failed))),
  )
}

function withBlame(failed: Failure): Failure {
  return isBackupFault(failed) ? failed : notTestable(failed)
}

/**
 * Returns advice for a failed restore test, in terms of the autopilot's settings. It replaces the default hint, which
 * mentions flags of unrelated commands.
 */
function remedyOf({details}: Failure): string | undefined {
  if (details?.['reason'] === 'storage-full')
    return 'Set backup.restore_testing.storage to a storage with more free space'
  if (details?.['reason'] === 'root-only')
    return 'A VM with a PCI device needs SSH as root to its node, and a privileged container needs the Sys.Modify privilege on /'
  const rejected = (details?.['rejected'] ?? []) as Placement<NodeCandidate>['rejected']
  return details?.['field'] === 'vmids' || rejected.some(({lacks}) => lacks === 'vmids')
    ? 'Set backup.restore_testing.vmid_range to a larger range, or delete guests in that range'
    : undefined
}
