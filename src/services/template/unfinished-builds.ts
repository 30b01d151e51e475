import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {readOrigin, type BuildLease} from '../../domain/guest/origin.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {DeleteService} from '../guest/delete.js'
import {Inventory} from '../lookup/inventory.js'
import type {WaitOptions} from '../operation/wait-options.js'

/** The process that builds templates. */
export interface Builder {
  /** See `BuildLease.builder`. */
  readonly id: string
  /** True if the process with this ID ran on this machine, and has ended. */
  hasEnded(id: string): boolean
}

/** A VM that a template build has created, and not converted yet. */
export interface UnfinishedBuild {
  readonly vm: Guest
  readonly lease: BuildLease
  /** True if no process will complete or remove the VM. */
  readonly isAbandoned: boolean
}

const DELETION = {stopFirst: true, purge: true, unreferencedDisks: false}

/** Finds the builds of the template with this name. A VM that cannot be read is not counted as a build. */
export async function unfinishedBuilds(
  pve: Pve,
  name: string,
  builder: Builder,
  guests: readonly Guest[],
): Promise<UnfinishedBuild[]> {
  const builds: UnfinishedBuild[] = []
  for (const vm of guests.filter((guest) => guest.name === name && guest.type === 'qemu' && !guest.template)) {
    const config = await pve.repository(GuestRepository).config(vm).unwrapOr(undefined)
    const lease = readOrigin(config?.['description'], vm.vmid)?.unfinished?.build
    if (lease === undefined) continue

    const isOver = builder.hasEnded(lease.builder) || pve.serverClock.now() > lease.expiresMs
    // The conversion continues without its client, and may have ended after the list was read.
    builds.push({vm, lease, isAbandoned: isOver && Number(config?.['template']) !== 1})
  }

  return builds
}

/** Deletes the VMs and seed images of killed builds that conflict with a new one, and returns their leases. Fails like `vm delete`. */
export function removeAbandonedBuilds(
  pve: Pve,
  {builder, conflicts, name}: {builder: Builder; conflicts: (vm: Guest) => boolean; name: string},
  options: WaitOptions,
): ResultAsync<BuildLease[], Failure> {
  return safeTry(async function* () {
    const {guests} = yield* pve.repository(Inventory).current({type: 'qemu'})
    const builds = await unfinishedBuilds(pve, name, builder, guests.filter(conflicts))
    const abandoned = builds.filter(({isAbandoned}) => isAbandoned)
    const deletion = pve.service(DeleteService)
    for (const {vm} of abandoned) {
      const plan = yield* deletion.plan(vm, DELETION, await deletion.guestJobs())
      yield* plan.apply(options)
      options.onWarning?.(`removed ${guestLabel(vm)} on ${vm.node}, which an interrupted build had left`)
    }

    return ok(abandoned.map(({lease}) => lease))
  })
}
