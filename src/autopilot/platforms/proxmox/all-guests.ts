import {isDeepStrictEqual} from 'node:util'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {byVmid, type Guest} from '../../../domain/guest.js'
import {poolsInSelectors} from '../../../domain/guest/choose.js'
import {identityOf} from '../../../domain/guest/identity.js'
import {isNameUnknown} from '../../../domain/guest/nameless.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import type {Pve} from '../../../repositories/pve.js'
import {Visibility} from '../../../services/access/visibility.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {fanOut} from '../../../services/operation/fan-out.js'
import type {Autopilot} from '../../core/autopilot.js'
import {nextGuests, type KnownGuest, type SeenGuest} from '../../core/settings/known-guest.js'
import {withoutTestGuests} from './test-guests.js'

const READS = 8

/** Maintains the list of guests for the setting `guests: all`, which backs up every guest without listing each one. */
export class AllGuests {
  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Returns the cluster's guests. If the cluster is unreachable, returns the last known list, or fails if that is
   * empty.
   * @param isQuick saves time by not reading every guest's UUID or MAC addresses. Never set it before a backup, because
   * these IDs link a renamed guest to its backups.
   */
  async refresh(pve: Result<Pve, Failure>, isQuick = false): Promise<Result<readonly KnownGuest[], Failure>> {
    const {settings, state} = this.autopilot
    const before = state.guests()
    const read = pve.isErr() ? err(pve.error) : await this.next(pve.value, before, isQuick)
    if (read.isErr() && before.length === 0) return err(read.error)

    // If the cluster is unreachable, use the stored list of guests. Match them to services again, because the config
    // file may have changed.
    const next = read.isOk() ? read.value : nextGuests(before, [], settings.guests?.listed ?? [], () => false)
    const guests = next.filter((guest) => !guest.isGone || this.isStored(guest))
    if (!isDeepStrictEqual(guests, before)) state.setGuests(guests)
    return ok(guests)
  }

  /** True if any destination has a backup of the guest. */
  private isStored({service}: KnownGuest): boolean {
    return this.autopilot.catalog.hasReplicas(service)
  }

  private async next(
    pve: Pve,
    before: readonly KnownGuest[],
    isQuick: boolean,
  ): Promise<Result<KnownGuest[], Failure>> {
    const inventory = pve.repository(Inventory)
    const found = await inventory.current({})
    if (found.isErr()) return err(found.error)

    const {except = [], restoreTests} = this.autopilot.settings
    const backedUp = before.filter((known) => !known.isGone && this.isStored(known))
    const isNew = ({vmid}: Guest): boolean =>
      before.length > 0 && !before.some((known) => known.vmid === vmid && !known.isGone)
    const real = await withoutTestGuests(
      pve,
      found.value.guests,
      restoreTests.vmids,
      backedUp,
      (guest) => !guest.template && isNew(guest),
    )
    const guests = this.withTemplates(real.sort(byVmid))
    // With a backup job, the first scan already finds backups, and these must stay linked to their guests.
    const isFirstWithJobs =
      isQuick && before.length === 0 && (await pve.repository(JobRepository).list().unwrapOr([])).length > 0
    const identified = await this.identified(pve, guests, before, isQuick && !isFirstWithJobs)
    const hidden = await pve.service(Visibility).hiddenPools(poolsInSelectors(except.map(String)))
    if (hidden.isErr()) return err(hidden.error)

    const hiddenPools = [...hidden.value.keys()]
    const seen = identified.map((guest) =>
      guest.pool === undefined && hiddenPools.length > 0 ? {...guest, hiddenPools} : guest,
    )
    // A guest that is missing from the list may still exist: the login may lack the privilege to see it, or it may be
    // migrating.
    const missing = before.filter((known) => !known.isGone && !guests.some(({vmid}) => vmid === known.vmid))
    const deleted = new Set<number>()
    for (const {vmid} of missing) if ((await inventory.isFree(vmid)).unwrapOr(false)) deleted.add(vmid)
    return ok(nextGuests(before, seen, this.autopilot.settings.guests?.listed ?? [], (vmid) => deleted.has(vmid)))
  }

  /**
   * Sets the template flag on templates whose node is offline. The cluster omits the flag for these guests, so its last
   * known value is read from the state database.
   */
  private withTemplates(guests: readonly Guest[]): readonly Guest[] {
    const {state} = this.autopilot
    const before = state.templates()
    const completed = guests.map((guest) =>
      isNameUnknown(guest) && before.includes(guest.vmid) ? {...guest, template: true} : guest,
    )
    const templates = completed.filter(({template}) => template).map(({vmid}) => vmid)
    if (!isDeepStrictEqual(templates, before)) state.setTemplates(templates)
    return completed
  }

  /** Adds the UUID or MAC addresses to guests that cannot be recognized by name, such as new or renamed ones. */
  private async identified(
    pve: Pve,
    guests: readonly Guest[],
    before: readonly KnownGuest[],
    isQuick: boolean,
  ): Promise<readonly SeenGuest[]> {
    const {catalog} = this.autopilot
    const needsIdentity = ({name, vmid}: Guest): boolean => {
      if (name === undefined) return true

      const entries = before.filter((known) => known.vmid === vmid)
      const isUnchanged = (known: KnownGuest): boolean => known.name === name && !known.isGone
      if (entries.some((known) => isUnchanged(known) && known.identity !== undefined)) return false
      if (!isQuick || !entries.every(isUnchanged)) return true

      const services = [name, ...entries.map(({listedAs, service}) => listedAs ?? service)]
      return services.some((service) => catalog.hasReplicas(service))
    }

    const unread = guests.filter((guest) => !isNameUnknown(guest) && !guest.template && needsIdentity(guest))
    const configs = await fanOut(
      unread,
      ({vmid}) => String(vmid),
      (guest) => pve.repository(GuestRepository).config(guest),
      {parallel: READS, signal: this.autopilot.signal},
    )
    return guests.map(({name, node, pool, status, tags, template, type, vmid}) => {
      const read = configs.find(({target}) => target === String(vmid))
      const identity = read?.ok === true ? identityOf(type, read.value) : undefined
      return {vmid, type, node, status, template, tags, ...defined({name, pool, identity})}
    })
  }
}
