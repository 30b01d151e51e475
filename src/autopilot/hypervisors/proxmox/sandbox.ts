import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {guestLabel, nameOf, type Guest} from '../../../domain/guest.js'
import type {Autopilot} from '../../autopilot.js'
import type {Async} from '../../catalog/payload.js'
import type {Sandbox, TestGuest} from '../../catalog/restorer.js'
import {notTestable} from '../../catalog/test-outcome.js'
import {guestAccess} from '../../programs/guest-programs.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {isDeployed, TEST_POOL} from './deployed.js'
import {stage, unstage} from './staging.js'
import {TestGuests} from '../../../services/restore-test/test-guests.js'

/** Runs restore tests in the cluster, with VMIDs from the configured range. */
export function guestSandbox(service: ServiceSettings, autopilot: Autopilot): Sandbox {
  const connect = (): Async<TestGuests> =>
    safeTry(async function* () {
      const pve = yield* await autopilot.cluster()
      const pool = (await isDeployed(autopilot)) ? TEST_POOL : undefined
      return ok(new TestGuests(pve, {...autopilot.settings.restoreTests, pool}, await guestAccess(autopilot)))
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
        const guests = yield* connect()
        if (service.type === 'lxc') yield* await guests.checkSsh('run programs in containers')
        return ok(await guests.original(service))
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
        const restored = await guests.restore(run, service.name, volume, silent !== undefined)
        if (payload.native?.ref === undefined) await unstage(autopilot, volume)
        if (restored.isOk()) return ok({...testGuest(guests, restored.value), lacks: restored.value.lacks})

        // Delete the incomplete guest of a failed restore test now. It has no tags yet, so a later cleanup would not
        // find it.
        const {leftBehind, node, vmid} = restored.error.details ?? {}
        if (leftBehind === true)
          await guests.deleteRemains(service.type === 'vm' ? 'qemu' : 'lxc', Number(vmid), String(node))
        return err(restored.error)
      }),
  }
}

function testGuest(guests: TestGuests, guest: Guest): TestGuest {
  return {
    name: nameOf(guest),
    label: guestLabel(guest),
    isolate: () => guests.isolate(guest),
    start: () => new ResultAsync(guests.start(guest)),
    watch: (signal) => new ResultAsync(guests.watch(guest, signal)),
    execute: (script) => new ResultAsync(guests.execute(guest, script)),
    delete: () => new ResultAsync(guests.delete(guest)),
  }
}
