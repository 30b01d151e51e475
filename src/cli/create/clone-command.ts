import {Args, Flags} from '@oclif/core'
import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import {GuestCloneService, type ClonedGuest, type ClonePreview} from '../../services/clone/clone.js'
import {ExistingGuests, type ExistingGuest} from '../../services/create/existing.js'
import type {ApplyOptions} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {carryOut, applyOptions} from '../change.js'
import {
  countFlag,
  dryRunFlag,
  duplicateFlag,
  ifNotExistsFlag,
  nativeFlag,
  waitFlags,
  warningsFlag,
  textFlag,
} from '../flags.js'
import {overcommitFlag, memoryCeilingFlag, newcomerOf} from '../placement-flags.js'
import {createdText} from './created-text.js'

/** Base of commands that clone a guest or template. */
export abstract class GuestCloneCommand extends BaseCommand {
  static override args = {
    source: Args.string({description: 'Guest or template to clone, by name or VMID.', required: true}),
    name: Args.string({description: 'Name of the clone.', required: true}),
  }

  static override flags = {
    full: Flags.boolean({description: 'Copy the disks (default).', exclusive: ['linked']}),
    linked: Flags.boolean({
      description: 'Share the disks of the template instead of copying them.',
      exclusive: ['storage'],
    }),
    snapshot: textFlag('Snapshot to clone instead of the current state.', 'SNAPSHOT'),
    target: textFlag(
      'Node for the clone, or "auto" for the best one [default: node of the source]. Another node needs shared storage.',
      'NODE|auto',
    ),
    storage: textFlag('Storage for the disks [default: as the source].', 'STORAGE'),
    ...overcommitFlag,
    ...memoryCeilingFlag,
    pool: textFlag('Resource pool for the clone.', 'POOL'),
    vmid: countFlag({description: 'VMID of the clone [default: a free one].', min: 0}),
    description: textFlag('Notes.', 'TEXT'),
    ...duplicateFlag,
    ...ifNotExistsFlag,
    ...waitFlags,
    ...dryRunFlag,
    ...nativeFlag,
    ...warningsFlag,
  }

  async run(): Promise<object> {
    const {args, flags} = await this.parse(this.ctor as typeof GuestCloneCommand)
    const {description, linked, overcommit, pool, snapshot, storage, target, vmid} = flags
    const node = target === 'auto' ? undefined : target
    const settings = {node, vmid, creation: defined({pool, storage}), options: defined({description})}
    const expected = {name: args.name, start: false, waitFor: [], settings}
    const guests = await this.use(ExistingGuests)
    const orExisting = <Created>(created: ResultAsync<Created, Failure>) =>
      flags['if-not-exists'] ? guests.or(created, this.guestType, expected, applyOptions(this, flags)) : created
    if (flags['if-not-exists']) {
      const existing = await this.unwrap(guests.plan(this.guestType, expected, applyOptions(this, flags)))
      for (const warning of existing?.warnings ?? []) await this.warning(warning)
      if (existing !== undefined) return this.present(existing.preview, {text: createdText(existing.preview)})
    }

    const {format} = flags as {readonly format?: string}
    const request = {
      ...{type: this.guestType, ...args, linked, allowDuplicate: flags['allow-duplicate'], overcommit},
      ...defined({description, format, pool, snapshot, storage, target, vmid}),
      ...newcomerOf(flags, await this.settings()),
    }
    const plan = await this.unwrap(orExisting((await this.use(GuestCloneService)).plan(request)))
    if (!('apply' in plan)) return this.present(plan, {text: createdText(plan)})
    const clone = {...plan, apply: (options: ApplyOptions) => orExisting(plan.apply(options))}
    return carryOut<ClonePreview, ClonedGuest | ExistingGuest>(this, clone, flags, {
      progress: `clone ${args.source} to ${args.name}`,
      planned: (preview) => `would create ${cloneText(preview)}`,
      done: (made) =>
        'source' in made ? (made.upid ?? `${cloneText(made)}, in ${made.task?.durationSeconds}s`) : createdText(made),
      ...(flags['allow-duplicate'] && {nameKey: 'vmid'}),
    })
  }
}

function cloneText({linked, source, ...clone}: ClonedGuest | ClonePreview): string {
  const from = `${source.name ?? source.vmid}${source.snapshot === undefined ? '' : ` at ${source.snapshot}`}`
  return `${guestLabel(clone)} on ${clone.node}: ${linked ? 'linked' : 'full'} clone of ${from}`
}
