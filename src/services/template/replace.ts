import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {vmCreationTime} from '../../domain/guest/identity.js'
import {extraDisks} from '../../domain/template/carry-over.js'
import {ownProvenance, withProvenance} from '../../domain/template/provenance.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {ConfigRepository, type SettingValues} from '../../repositories/guest/config.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import {GuestGrants} from '../access/guest-grants.js'
import {DeleteService} from '../guest/delete.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import type {MadeTemplate} from './make.js'

/** The template to be replaced. */
export interface OldTemplate {
  readonly guest: Guest & {readonly name: string}
  readonly config: Readonly<Record<string, unknown>>
}

/** What happened to the old template. */
export interface PreviousTemplate {
  readonly vmid: number
  readonly deleted: boolean
  /** New name of the old template, if it was kept. */
  readonly name?: string
  readonly keptBecause?: string
}

type Successor = MadeTemplate & {readonly previous: PreviousTemplate}

const DELETION = {stopFirst: false, purge: false, unreferencedDisks: false}

/** Gives a new template the name and the grants of an old one. At any time, at least one template has this name. */
export class TemplateReplacement extends Service {
  private readonly devices = this.pve.repository(ConfigRepository)
  private readonly deletion = this.pve.service(DeleteService)
  private readonly grants = this.pve.service(GuestGrants)
  private readonly tasks = this.pve.service(TaskService)

  /** Describes the steps that follow the build. Fails like `GuestGrants.read`. */
  check(old: OldTemplate, keepOld: boolean): ResultAsync<{steps: string[]; warnings: readonly string[]}, Failure> {
    const label = `VM ${old.guest.vmid}`
    const reason = reasonToKeep(old, keepOld)
    return this.grants.read(old.guest).map(({grants, warnings}) => ({
      warnings,
      steps: [
        ...grants.map(({role, subject}) => `grant ${role} to ${subject}`),
        `rename to ${old.guest.name}`,
        reason === undefined ? `delete ${label}, or rename it if linked clones need it` : `rename ${label} (${reason})`,
      ],
    }))
  }

  /**
   * Renames the new template, then the old one, and deletes the old one unless it is still needed. If renaming fails, the new one
   * is removed, and the old one stays unchanged.
   */
  async replace(
    old: OldTemplate,
    made: MadeTemplate,
    keepOld: boolean,
    waitOptions: WaitOptions,
  ): Promise<Result<Successor, Failure>> {
    const {guest} = old
    const swapped = await this.swapNames(old, made, waitOptions)
    if (swapped.isErr()) return err(await this.undo(guest, made, swapped.error, waitOptions))

    const {dated, leftovers} = swapped.value
    for (const leftover of leftovers) await this.deleteLeftover(leftover, guest.vmid, waitOptions)

    const reason = reasonToKeep(old, keepOld)
    const deleted = reason === undefined ? await this.delete({...guest, name: dated}, waitOptions) : ok([])
    const keptBecause = deleted.isErr() ? deleted.error.message : reason
    const warnings = deleted.unwrapOr([`the old template is kept as ${dated} (VM ${guest.vmid}): ${keptBecause}`])
    for (const text of warnings) waitOptions.onWarning?.(prose`${guest.name} on ${guest.node}: ${text}`)

    const all = [...(made.warnings ?? []), ...warnings]
    const fate = keptBecause === undefined ? {deleted: true} : {deleted: false, name: dated, keptBecause}
    return ok({
      ...made,
      name: guest.name,
      previous: {vmid: guest.vmid, ...fate},
      ...(all.length > 0 && {warnings: all}),
    })
  }

  /** Returns the warnings of the deletion. */
  private async delete(template: Guest, waitOptions: WaitOptions): Promise<Result<readonly Prose[], Failure>> {
    const planned = this.deletion.plan(template, DELETION, await this.deletion.guestJobs())
    return planned.andThen((plan) => plan.apply(waitOptions).map(() => plan.warnings))
  }

  /** Returns the new name of the old template, and the other templates with the temporary name of the new one. */
  private swapNames({config, guest}: OldTemplate, made: MadeTemplate, waitOptions: WaitOptions) {
    const {name, node, vmid} = guest
    const provenance = ownProvenance(vmid, config)
    return this.steps<{dated: string; leftovers: Guest[]}>(async function* () {
      const {guests} = yield* this.cluster.current({})
      if (!guests.some((other) => other.vmid === vmid && other.name === name && other.template)) {
        return err(failure('conflict', 'it was renamed, replaced or deleted during the build'))
      }

      // The grants come first, because a client takes the new template as soon as that has the name.
      yield* this.grants.give((yield* this.grants.read(guest)).grants, made.vmid)
      yield* await this.set({...made, type: 'qemu'}, {name}, waitOptions)

      const now = new Date(this.clock.now()).toISOString()
      const createdMs = vmCreationTime(config) || this.clock.now()
      const dated = datedName(name, provenance?.builtAt ?? new Date(createdMs).toISOString(), guests)
      const notes = String(config['description'] ?? '')
      const marked = provenance && {description: withProvenance(notes, {...provenance, replacedAt: now})}
      yield* await this.set(guest, {name: dated, ...marked}, waitOptions)

      const namesakes = guests.filter((other) => other.template && other.name === made.name && other.node === node)
      return ok({dated, leftovers: namesakes.filter((other) => other.vmid !== made.vmid)})
    })
  }

  /** Deletes a template that a killed run has built for the same purpose. It can no longer get the name. */
  private async deleteLeftover(leftover: Guest, replaced: number, waitOptions: WaitOptions): Promise<void> {
    const config = await this.guests.config(leftover).unwrapOr({})
    if (ownProvenance(leftover.vmid, config)?.replaces !== replaced) return

    const deleted = await this.delete(leftover, waitOptions)
    const label = `${guestLabel(leftover)}, which an interrupted build had left`
    waitOptions.onWarning?.(deleted.isOk() ? `removed ${label}` : `cannot remove ${label}: ${deleted.error.message}`)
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

/** Only a template that a build can make again is deleted. */
function reasonToKeep({config, guest}: OldTemplate, keepOld: boolean): string | undefined {
  if (keepOld) return 'requested with --keep-old'
  if (ownProvenance(guest.vmid, config) === undefined) return 'it was not built by "template build"'
  return extraDisks(config).length > 0 ? 'it has more disks than its boot disk' : undefined
}

/**
 * Where and under which name a template is built until it replaces an old one. It is on the same node, so that one
 * list of guests always shows one of the two under the name.
 */
export function successorOf({name, node, vmid}: OldTemplate['guest']) {
  const conflicts = (other: Guest) => other.node === node && !other.template
  return {name: `${stemOf(name, 59)}-new`, node, replaces: vmid, conflicts}
}

/** Shortens the last label of a name, because a DNS label has at most 63 characters. */
function stemOf(name: string, maxLength: number): string {
  const last = name.slice(name.lastIndexOf('.') + 1)
  return (last.length > maxLength ? name.slice(0, maxLength - last.length) : name).replace(/(?<!-)-+$/, '')
}

/** A name with the build date: `ubuntu-24.04-20260203`, with a number if it is in use. */
export function datedName(name: string, builtAt: string, guests: readonly Pick<Guest, 'name'>[]): string {
  const date = builtAt.slice(0, 10).replaceAll('-', '')
  const stem = stemOf(name, 50)
  const taken = new Set(guests.map((guest) => guest.name))
  let desired = `${stem}-${date}`
  for (let number = 2; taken.has(desired); number++) desired = `${stem}-${date}-${number}`
  return desired
}
