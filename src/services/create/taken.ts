import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {copiedAddresses, type GuestCopy} from '../../domain/create/copied-addresses.js'
import {checkNewNames, vmidTaken} from '../../domain/create/names.js'
import {finishHint, recreateHint} from '../../domain/create/unfinished.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import {readOrigin} from '../../domain/guest/origin.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {AddressCheck} from '../guest-config/address-check.js'
import {Service} from '../service.js'
import type {GuestCreateRequest} from './request.js'

interface CopyStart {
  readonly start: boolean
  readonly allowDuplicate?: boolean | undefined
  /** True if the source or a planned sibling is known to have the same addresses. */
  readonly isShared?: boolean | undefined
}

/** Refuses VMIDs, names and static addresses that other guests have. */
export class TakenCheck extends Service {
  private readonly addresses = this.pve.service(AddressCheck)

  /**
   * Returns the warnings of `AddressCheck.requireFree`.
   * @param addresses static IP and MAC addresses of the NICs
   */
  check(
    {allowDuplicate = false, becomesTemplate = false, vmid}: GuestCreateRequest,
    names: readonly string[],
    addresses: readonly string[],
    resources: ClusterResources,
  ): ResultAsync<string[], Failure> {
    for (const index of names.keys()) {
      const taken = vmidTaken(vmid === undefined ? undefined : vmid + index, resources.guests)
      if (taken !== undefined) return this.explain(taken, resources.guests)
    }

    // The caller decides where templates may have the same name.
    const free = allowDuplicate || becomesTemplate ? ok(undefined) : checkNewNames(names, resources.guests)
    if (free.isErr()) return this.explain(free.error, resources.guests)
    return new ResultAsync(this.addresses.requireFree(allowDuplicate ? [] : addresses, resources))
  }

  /** Returns warnings about the static addresses that a copy inherits. Fails with `conflict` if it would start with a duplicate. */
  async inherited(
    copy: GuestCopy,
    {allowDuplicate, isShared, start}: CopyStart,
    resources: ClusterResources,
  ): Promise<Result<Prose[], Failure>> {
    const copied = copiedAddresses(copy)
    const warnings = copied.map(({warning}) => warning)
    if (!start || allowDuplicate) return ok(warnings)

    for (const {address, command} of copied) {
      const free = isShared ? undefined : await this.addresses.requireFree([address], resources)
      if (free?.isOk()) {
        warnings.push(...free.value)
        continue
      }

      return fail('conflict', `${copy.name} would start with the same static address as another guest: ${address}`, {
        hint: prose`Add --allow-duplicate, or omit --start and then change the address: ${command}`,
        details: {reason: 'address-taken', address},
      })
    }

    return ok(warnings)
  }

  /** Like `inherited`, before the start of a clone that an earlier command has created. */
  beforeStart(guest: GuestOnNode, name: string): ResultAsync<unknown, Failure> {
    return this.steps(async function* () {
      const config = yield* this.guests.config(guest)
      const resources = yield* this.cluster.current({})
      const guests = resources.guests.filter(({vmid}) => vmid !== guest.vmid)
      return this.inherited({type: guest.type, name, config, overrides: {}}, {start: true}, {...resources, guests})
    })
  }

  /** Returns the failure for a name or VMID that is in use. If its guest is unfinished, the failure says how to finish it. */
  explain(taken: Failure, guests: readonly Guest[]): ResultAsync<never, Failure> {
    const vmids = [taken.details?.vmids ?? taken.details?.vmid].flat()
    const explained = async (): Promise<Result<never, Failure>> => {
      for (const guest of guests.filter(({vmid}) => vmids.includes(vmid))) {
        const config = (await this.guests.config(guest)).unwrapOr(undefined)
        const mark = readOrigin(config?.['description'], guest.vmid)?.unfinished
        if (mark === undefined) continue
        return err({
          ...taken,
          message: `${taken.message}, but the creation of ${guestLabel(guest)} has not finished`,
          hint: mark.firstBoot === 'failed' ? recreateHint(guest) : finishHint(guest),
          details: {...taken.details, reason: 'unfinished'},
        })
      }

      return err(taken)
    }

    return new ResultAsync(explained())
  }
}
