import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {withProvenance, type Provenance} from '../../domain/template/provenance.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {ConfigRepository, type SettingValues} from '../../repositories/guest/config.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import {DeleteService} from '../guest/delete.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import type {MadeTemplate} from './make.js'

/** The template to be replaced. */
interface OldTemplate {
  readonly guest: Guest & {readonly name: string}
  readonly provenance: Provenance
  readonly notes: string
}

/** What happened to the old template. */
export interface PreviousTemplate {
  readonly vmid: number
  readonly builtAt: string
  readonly deleted: boolean
  /** New name of the old template, if it was kept. */
  readonly name?: string
  readonly keptBecause?: string
}

const DELETION = {stopFirst: false, purge: false, unreferencedDisks: false}

/** Gives a new template the name of an old one. At any time, at least one template has this name. */
export class TemplateReplacement extends Service {
  private readonly devices = this.pve.repository(ConfigRepository)
  private readonly deletion = this.pve.service(DeleteService)
  private readonly tasks = this.pve.service(TaskService)

  /**
   * Renames the new template, then the old one, and deletes the old one unless it is still needed. If renaming fails, the new one
   * is removed, and the old one stays unchanged.
   */
  async replace(
    old: OldTemplate,
    made: MadeTemplate,
    keepOld: boolean,
    waitOptions: WaitOptions,
  ): Promise<Result<PreviousTemplate & {readonly warnings: readonly Prose[]}, Failure>> {
    const {guest, notes, provenance} = old
    const {name} = guest
    const listed = await this.cluster.current({})
    const dated = listed.map(({guests}) => datedName(name, provenance.builtAt, guests))
    if (dated.isErr()) return err(await this.undo(guest, made, dated.error, waitOptions))

    const replacedAt = new Date(this.clock.now()).toISOString()
    const named = await this.set({...made, type: 'qemu'}, {name}, waitOptions)
    if (named.isErr()) return err(await this.undo(guest, made, named.error, waitOptions))

    const description = withProvenance(notes, {...provenance, replacedAt})
    const renamed = await this.set(guest, {name: dated.value, description}, waitOptions)
    if (renamed.isErr()) return err(await this.undo(guest, made, renamed.error, waitOptions))

    const kept = {vmid: guest.vmid, builtAt: provenance.builtAt, deleted: false, name: dated.value}
    if (keepOld) return ok({...kept, keptBecause: 'requested with --keep-old', warnings: []})

    const plan = await this.deletion.plan({...guest, name: dated.value}, DELETION, await this.deletion.guestJobs())
    const warnings = plan.map((found) => found.warnings).unwrapOr([])
    const deleted = await plan.asyncAndThen((found) => found.apply(waitOptions))
    return deleted.match(
      () => ok({vmid: guest.vmid, builtAt: provenance.builtAt, deleted: true, warnings}),
      ({message}) =>
        ok({
          ...kept,
          keptBecause: message,
          warnings: [...warnings, `the old template is kept as ${dated.value} (VM ${guest.vmid}): ${message}`],
        }),
    )
  }

  /** Sets options. If the response is lost, checks whether they were set. */
  private async set(
    vm: GuestRef,
    values: SettingValues & {readonly name: string},
    waitOptions: WaitOptions,
  ): Promise<Result<void, Failure>> {
    const {devices, guests, tasks} = this
    const what = `rename ${guestLabel(vm)} to ${values.name}`
    const sent = await devices.change(vm, what, values)
    if (sent.isErr() && sent.error.kind !== 'outcome-unknown') return err(sent.error)

    const upid = sent.unwrapOr(undefined)
    if (upid !== undefined) {
      waitOptions.onStep?.({text: what})
      const ended = await tasks.waitOk(upid, what, waitOptions)
      if (ended.isErr()) return err(ended.error)
    }

    const read = await guests.config(vm)
    if (read.isErr()) return err(read.error)
    if (read.value['name'] === values.name) return ok(undefined)
    return err(sent.isErr() ? sent.error : failure('unexpected', `${guestLabel(vm)} was not renamed to ${values.name}`))
  }

  /** Removes the new template; the old one has kept its name. */
  private async undo(
    old: OldTemplate['guest'],
    made: MadeTemplate,
    cause: Failure,
    waitOptions: WaitOptions,
  ): Promise<Failure> {
    const {guests, tasks} = this
    const {node, vmid} = made
    const details = {...cause.details, cause: cause.kind, vmid: old.vmid, newVmid: vmid, node}
    const isOpen = ['interrupted', 'terminated', 'timeout', 'outcome-unknown'].includes(cause.kind)
    const left = `the new template, VM ${vmid} on ${node} exists next to the old one, VM ${old.vmid}`
    const hint = prose`To compare them: ${homelab`proxmox template list`}; to remove one: ${homelab`proxmox vm delete ${vmid}`}`
    if (isOpen) return {...cause, message: `${left}: ${cause.message}`, hint, details}

    const what = `removal of VM ${vmid}`
    const sent = await guests.delete({vmid, node, type: 'qemu'})
    const removed = sent.isErr() ? err(sent.error) : await tasks.waitOk(sent.value, what, waitOptions)
    return removed.isOk()
      ? {
          ...cause,
          kind: 'rolled-back',
          message: `${guestLabel(old)} was not replaced, and the new one was removed: ${cause.message}`,
          details,
        }
      : {
          ...cause,
          kind: 'rollback-failed',
          message: `${left}, and could not be removed: ${removed.error.message}`,
          hint,
          details,
        }
  }
}

/** A name with the build date: `ubuntu-24.04-20260203`, with a number if it is in use. */
export function datedName(name: string, builtAt: string, guests: readonly Pick<Guest, 'name'>[]): string {
  const date = builtAt.slice(0, 10).replaceAll('-', '')
  const last = name.slice(name.lastIndexOf('.') + 1)
  // A DNS label has at most 63 characters.
  const stem = (last.length > 50 ? name.slice(0, 50 - last.length) : name).replace(/(?<!-)-+$/, '')
  const taken = new Set(guests.map((guest) => guest.name))
  let desired = `${stem}-${date}`
  for (let number = 2; taken.has(desired); number++) desired = `${stem}-${date}-${number}`
  return desired
}
