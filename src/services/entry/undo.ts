import {err, ok, type Result, type ResultAsync} from 'neverthrow'

import {settingsOf, type EntryKind, type Place} from '../../domain/entry/kind.js'
import {FIREWALL_OPTIONS} from '../../domain/entry/network.js'
import {leavesOpen, type Failure} from '../../domain/failure.js'
import type {ApplyOptions} from '../operation/plan.js'
import {Service} from '../service.js'
import {EntryService, type EntryPreview} from './entries.js'
import {PendingService} from './pending.js'

/** A change of one entry, with the old values that are needed to undo it. */
export interface UndoableChange {
  readonly kind: EntryKind
  readonly place: Place
  readonly id: string
  readonly preview: EntryPreview
}

/** Enabling the firewall of the cluster. */
export const ENABLE_CLUSTER_FIREWALL: UndoableChange = {
  kind: FIREWALL_OPTIONS,
  place: {base: '/cluster/firewall', values: {}},
  id: '',
  preview: {action: 'change', changed: true, parameters: {enable: '1'}, before: {enable: '0'}},
}

/** Together about 30 seconds, after which Proxmox VE gives up on a request. The pause is short enough to keep a connection open. */
const POLLS = 15
const PAUSE_MS = 2000
const APPLY_ATTEMPTS = 3
const TIMEOUT_MS = 5 * 60_000

/** Undoes changes of networks and firewalls. */
export class UndoService extends Service {
  private readonly entries = this.pve.service(EntryService)
  private readonly pending = this.pve.service(PendingService)

  /** Reads the entries that a change affects, as a text that differs once the change is made. */
  snapshot({id, kind, place, preview}: UndoableChange): ResultAsync<string, Failure> {
    const read: ResultAsync<unknown, Failure> =
      preview.action === 'change' ? this.entries.show(kind, place, id) : this.entries.list(kind, place)
    return read.map((entries) => JSON.stringify(entries))
  }

  /**
   * Restores the old values, and applies them if the kind of entry requires that.
   * @param before the snapshot from before the change, if it is unknown whether the server received the change
   * @returns `unchanged` if the change was never made; otherwise the failure of the request that did not succeed
   */
  async undo(change: UndoableChange, before?: string): Promise<Result<'unchanged' | 'undone', Failure>> {
    const isMade = await this.waitForChange(change, before)
    if (isMade.isErr()) return err(isMade.error)
    if (!isMade.value) return ok('unchanged')
    const options = {deadline: this.clock.now() + TIMEOUT_MS}
    const restored = await this.restore(change, options)
    if (restored.isErr()) return err(restored.error)
    return (await this.apply(change, options)).map(() => 'undone')
  }

  /**
   * Waits until the server answers and shows the change, whose request may still be on its way. Rules are identified by position,
   * so undoing a change that was never made would delete or duplicate another rule.
   */
  private async waitForChange(change: UndoableChange, before: string | undefined): Promise<Result<boolean, Failure>> {
    for (let poll = 1; ; poll++) {
      const isMade = (await this.snapshot(change)).map((now) => now !== before)
      const isFinal = isMade.isOk() ? isMade.value : !leavesOpen(isMade.error)
      if (isFinal || poll === POLLS) return isMade
      await this.clock.sleep(PAUSE_MS)
    }
  }

  /** A deleted entry is created again, with the fields that we know. */
  private async restore(
    {id, kind, place, preview}: UndoableChange,
    options: ApplyOptions,
  ): Promise<Result<unknown, Failure>> {
    const {entries} = this
    const {action, before = {}, entry = {}, parameters = {}} = preview
    const carryOut = async (planned: ReturnType<EntryService['planDelete' | 'planSet']>) =>
      (await planned).asyncAndThen((plan) => plan.apply(options))
    if (action === 'create') return carryOut(entries.planDelete(kind, place, kind.isNumbered === true ? '0' : id))
    if (action === 'change') {
      const unset = Object.keys(parameters).filter((name) => name !== 'delete' && before[name] === undefined)
      return carryOut(entries.planSet(kind, place, id, {parameters: before, unset}))
    }

    // The server derives the identifier of a subnet from its address.
    const name = kind.alias === undefined ? id : String(entry[kind.alias] ?? id)
    const created = await carryOut(entries.planCreate(kind, place, name, {parameters: settingsOf(kind, entry)}))
    if (kind.isNumbered !== true || created.isErr() || id === '0') return created
    // New rules are inserted at position 0.
    return carryOut(entries.planSet(kind, place, '0', {parameters: {moveto: String(Number(id) + 1)}}))
  }

  private async apply({kind, place}: UndoableChange, options: ApplyOptions): Promise<Result<unknown, Failure>> {
    if (kind.pending === undefined) return ok(undefined)
    for (let attempt = 1; ; attempt++) {
      const applied = await this.pending.apply(kind.pending, String(place.values['node'] ?? ''), options)
      // The task fails while the node is still reloading its network for the change itself.
      if (applied.isOk() || applied.error.kind !== 'task-failed' || attempt === APPLY_ATTEMPTS) return applied
      await this.clock.sleep(PAUSE_MS)
    }
  }
}
