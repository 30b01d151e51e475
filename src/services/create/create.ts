import {topicOf} from '../../domain/guest.js'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {isTaskStillRunning} from '../operation/wait-options.js'
import type {Expected} from './existing.js'
import {GuestFinishService} from './finish.js'
import {NameClaim} from './name-claim.js'

import type {GuestPreparation, PreparedGuest} from './prepare.js'
import type {CreatedGuest, GuestPreview} from './report.js'
import type {GuestBatch, GuestCreateRequest} from './request.js'
import type {MadeGuest, PlacedGuest} from './sources.js'

export type GuestCreatePlan = Plan<GuestPreview, CreatedGuest>

/** Base of `vm create` and `lxc create`: creates guests, and then applies all other requested settings. */
export abstract class GuestCreateService<R extends GuestCreateRequest> extends Service {
  abstract readonly preparation: GuestPreparation<R>
  private readonly finisher = this.pve.service(GuestFinishService)
  private readonly names = this.pve.service(NameClaim)

  /** Returns one plan per guest. Fails if any of the guests cannot be created. */
  plan(batches: readonly GuestBatch<R>[]): ResultAsync<GuestCreatePlan[], Failure> {
    return this.preparation.prepare(batches).map((all) => all.map((prepared) => this.planOf(prepared)))
  }

  /** Describes a request for `ExistingGuests`, which compares or completes a guest that already has the name. */
  expected(request: R): Expected {
    const {creation} = this.preparation
    const {handover, layers, name, node, start, vmid, waitFor} = request
    // Compare without the defaults, which only apply to new guests. Also skip the disk size and storage of a machine
    // class, which do not apply to every source.
    const {diskBytes: _size, storage: _storage, ...ofClass} = layers.machineClass ?? {}
    const explicit = {...ofClass, ...layers.requested}
    return {
      handover,
      name,
      start,
      waitFor,
      settings: {...creation.settings(request), node, vmid, creation: explicit},
      resume: (unfinished) => creation.makerOf(request, unfinished.resources).resume(request, unfinished),
    }
  }

  private planOf(prepared: PreparedGuest): GuestCreatePlan {
    const {guest, vmid} = prepared
    const {after, before, making, name, node, notes = [], parameters, placement, source, warnings} = guest
    return makePlan({
      preview: {
        vmid,
        name,
        type: this.preparation.creation.type,
        node,
        source,
        placement,
        steps: [...before, making, ...after],
        ...(notes.length > 0 && {notes}),
        parameters,
        ...(warnings.length > 0 && {warnings}),
      },
      warnings,
      commands: guest.native(vmid),
      apply: (options) => new ResultAsync(this.create(prepared, options)),
    })
  }

  /** Creates a guest. With `removeOnFailure`, the guest is removed if waiting for it ends early. */
  private async make(
    guest: PlacedGuest,
    firstVmid: number,
    what: 'clone' | 'create',
    options: ApplyOptions,
  ): Promise<Result<MadeGuest, Failure>> {
    const {name, node, removeOnFailure} = guest
    if (!removeOnFailure || options.detach === true) return guest.make(options, firstVmid)
    const {type} = this.preparation.creation
    const leave = options.onCritical?.(`${name} may be left on ${node}. See: homelab proxmox ${topicOf(type)} list`)
    const made = await guest.make(options, firstVmid)
    const failed = made.isErr() ? made.error : undefined
    const vmid = failed?.details?.['vmid']
    // Without a running task and a VMID, nothing was created yet.
    const isUnderWay = failed?.upid !== undefined && typeof vmid === 'number' && isTaskStillRunning(failed)
    const undone = isUnderWay
      ? await this.finisher.undo({vmid, name, type, node}, {at: what, done: [], cause: failed}, options)
      : failed
    leave?.()
    return undone === undefined ? made : err(undone)
  }

  private async create(
    {guest, keepsMark, sharesName, vmid: firstVmid}: PreparedGuest,
    options: ApplyOptions,
  ): Promise<Result<CreatedGuest, Failure>> {
    const {name, warnings: known} = guest
    const {type} = this.preparation.creation
    const rest = [...guest.before, ...guest.after]
    const what = guest.source.kind === 'template' ? 'clone' : 'create'
    if (options.detach === true && rest.length > 0) {
      return fail('usage', `--no-wait cannot be combined with further steps: ${rest.join(', ')}`, {
        hint: `Omit --no-wait, or run these steps later with homelab proxmox ${topicOf(type)} commands`,
      })
    }

    const made = await this.make(guest, firstVmid, what, options)
    if (made.isErr()) return err(made.error)
    const {finish, node, placement, source, task, vmid} = made.value
    const facts = {vmid, name, type, node, changed: true as const, source, placement}
    const warned = (warnings: readonly string[]) => (warnings.length > 0 ? {warnings} : {})
    if (options.detach === true) return ok({...facts, upid: task.upid, ...warned(known)})
    const fresh = {vmid, name, type, node, made: what} as const
    const claimed = sharesName ? ok(undefined) : await this.names.settle(fresh, options)
    if (claimed.isErr()) return err(claimed.error)
    const finished = await this.finisher.finish(
      fresh,
      {...finish, sharesName, ...(keepsMark && {isMarked: false})},
      options,
    )
    return finished.map(({status, steps: later, warnings}) => {
      for (const text of warnings) options.onWarning?.(`${name}: ${text}`)
      const steps = [...made.value.steps, ...later]
      return {
        ...facts,
        status,
        task,
        ...defined({steps: steps.length > 0 ? steps : undefined}),
        ...warned([...known, ...warnings]),
      }
    })
  }
}
