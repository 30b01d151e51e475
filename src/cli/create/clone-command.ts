import {Args, Flags} from '@oclif/core'
import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {findGuestsByName, guestLabel, type Guest} from '../../domain/guest.js'
import {splitVmid} from '../../domain/guest/vmid.js'
import {planClone, type ClonedGuest, type ClonePreview} from '../../services/create/clone.js'
import {ExistingGuests, type ExistingGuest} from '../../services/create/existing.js'
import {TakenCheck} from '../../services/create/taken.js'
import type {ApplyOptions} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {runChange, applyOptions} from '../change.js'
import {dryRunFlag, ifNotExistsFlag, nativeFlag, waitFlags, warningsFlag, textFlag} from '../flags.js'
import {overcommitFlag, memoryCeilingFlag, newGuestPlacement, vmidFlag} from '../placement-flags.js'
import {createdText, existingPreviewText} from './created-text.js'

/** Base of commands that clone a guest or template. */
export abstract class GuestCloneCommand extends BaseCommand {
  static override args = {
    source: Args.string({description: 'Name or VMID of the guest or template to clone.', required: true}),
    name: Args.string({description: 'Name of the clone.', required: true}),
  }

  static override flags = {
    full: Flags.boolean({
      description: 'Create a full clone, with its own copy of the disks (default).',
      exclusive: ['linked'],
    }),
    linked: Flags.boolean({
      description: "Create a linked clone, which shares the template's disks instead of copying them.",
      exclusive: ['storage'],
    }),
    snapshot: textFlag('Clone the guest from this snapshot instead of its current state.', 'SNAPSHOT'),
    node: Flags.string({
      aliases: ['target'],
      description: `Node to create the clone on, or "auto" to choose one. Cloning to another node requires shared storage. Default: the source guest's node.`,
      helpValue: 'NODE|auto',
    }),
    storage: textFlag("Storage for the cloned disks. Default: the source guest's storage.", 'STORAGE'),
    ...overcommitFlag,
    ...memoryCeilingFlag,
    pool: textFlag('Add the clone to this resource pool.', 'POOL'),
    vmid: vmidFlag({
      description: 'VMID of the clone, or a range such as 2000-2999 for its first free one. Default: a free VMID.',
    }),
    description: textFlag('Description, shown as notes in the Proxmox VE web UI.', 'TEXT'),
    start: Flags.boolean({description: 'Start the clone.'}),
    'allow-duplicate': Flags.boolean({
      description: "Allow a name that is in use or has only digits, and --start with the source's static IP address.",
    }),
    ...ifNotExistsFlag,
    ...waitFlags,
    ...dryRunFlag,
    ...nativeFlag,
    ...warningsFlag,
  }

  async run() {
    const {args, flags} = await this.parse(this.ctor as typeof GuestCloneCommand)
    const {description, linked, overcommit, pool, snapshot, storage, node: target} = flags
    const {vmid} = splitVmid(flags.vmid)
    const node = target === 'auto' ? undefined : target
    const settings = {node, vmid, creation: defined({pool, storage}), options: defined({description})}
    const acceptsTemplate = (template: Guest) =>
      !flags.start &&
      findGuestsByName([template], args.source).length === 0 &&
      template.vmid === (vmid ?? template.vmid)
    const allowDuplicate = flags['allow-duplicate']
    const expected = {acceptsTemplate, allowDuplicate, name: args.name, vmid, start: false, waitFor: [], settings}
    const guests = await this.use(ExistingGuests)
    const orExisting = <Created>(create: () => ResultAsync<Created, Failure>) =>
      flags['if-not-exists'] ? guests.orExisting(create, this.guestType, expected, applyOptions(this, flags)) : create()
    if (flags['if-not-exists']) {
      const existing = await this.unwrap(
        guests.plan(this.guestType, {...expected, start: flags.start}, applyOptions(this, flags)),
      )
      if (flags.start && existing?.changes) {
        const taken = await this.use(TakenCheck)
        if (!allowDuplicate) await this.unwrap(taken.beforeStart(existing.preview, args.name))
        return runChange<ExistingGuest, ExistingGuest>(this, existing, flags, {
          progress: `start ${args.name}`,
          planned: existingPreviewText,
          done: createdText,
        })
      }

      for (const warning of existing?.warnings ?? []) await this.warning(warning)
      if (existing !== undefined) return this.present(existing.preview, {text: createdText(existing.preview, 0)})
    }

    const {'disk-format': format} = flags as {readonly 'disk-format'?: string}
    const request = {
      type: this.guestType,
      ...args,
      linked,
      start: flags.start,
      allowDuplicate,
      overcommit,
      ...defined({description, format, pool, snapshot, storage, target, vmid}),
      ...newGuestPlacement(flags, await this.settings()),
    }
    const pve = await this.pve()
    const plan = await this.unwrap(orExisting(() => planClone(pve, request)))
    if (!('apply' in plan)) return this.present(plan, {text: createdText(plan, 0)})

    const clone = {...plan, apply: (options: ApplyOptions) => orExisting(() => plan.apply(options))}
    return runChange<ClonePreview, ClonedGuest | ExistingGuest>(this, clone, flags, {
      progress: `clone ${args.source} to ${args.name}`,
      planned: (preview) => `would create ${flags.start ? 'and start ' : ''}${cloneText(preview)}`,
      done: (made, seconds) =>
        'source' in made
          ? (made.upid ?? `${cloneText(made)}, ${flags.start ? 'started ' : ''}in ${seconds}s`)
          : createdText(made, seconds),
      ...(allowDuplicate && {nameKey: 'vmid'}),
    })
  }
}

function cloneText({linked, source, ...clone}: ClonedGuest | ClonePreview): string {
  const from = `${source.name ?? source.vmid}${source.snapshot === undefined ? '' : ` at ${source.snapshot}`}`
  return `${guestLabel(clone)} on ${clone.node}: ${linked ? 'linked' : 'full'} clone of ${from}`
}
