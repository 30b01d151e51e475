import {Flags} from '@oclif/core'
import {ifExistsFlag, nativeFlag} from '../../../cli/flags.js'
import {
  guestActionFlags,
  type GuestActionFlags,
  type GuestPlan,
  isSelection,
} from '../../../cli/guest/action-command.js'
import {SnapshotRemovalCommand} from '../../../cli/snapshot/removal-command.js'
import type {Guest} from '../../../domain/guest.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {SnapshotDeleteService, type DeletedSnapshots, type SnapshotDeletion} from '../../../services/snapshot/delete.js'

interface DeleteFlags extends GuestActionFlags {
  readonly force: boolean
}

export default class SnapshotDelete extends SnapshotRemovalCommand<DeleteFlags, SnapshotDeletion> {
  static override summary = 'Delete snapshots of VMs and containers.'
  static override description = `Pass a guest, followed by the snapshots to delete. To delete snapshots from several guests, select the guests with -l or --all and pass only the snapshot names. Selected guests that do not have the snapshot to delete are skipped.

If the storage fails to delete a snapshot, the guest may stay locked. After a failed snapshot deletion, unlock the guest as the error message describes, then retry with --force.`
  static override usage = '<%= command.id %> GUEST SNAPSHOT... [-l key=value...] [--all] [--force] [-y]'
  static override hiddenAliases = ['proxmox:snapshot:rm']
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web first second --yes',
    '<%= config.bin %> <%= command.id %> -l tag=lab before-upgrade --dry-run',
  ]
  static override flags = {
    ...guestActionFlags,
    ...ifExistsFlag,
    ...nativeFlag,
    force: Flags.boolean({
      description: 'Remove the snapshot from the guest configuration even if the storage fails to delete its data.',
    }),
  }

  protected readonly verb = 'delete snapshots of'

  protected override read(typed: readonly string[], flags: DeleteFlags) {
    const names = isSelection(flags) ? [] : typed.slice(0, 1)
    const words = typed.slice(names.length)
    if (words.length > 0) return {names, words, flags}
    return this.fail('usage', 'missing snapshot name', {hint: 'Write: snapshot delete GUEST SNAPSHOT...'})
  }

  /** The snapshots of a deleted guest are gone too, so `--if-exists` accepts a missing guest. */
  protected override async select(names: readonly string[], flags: DeleteFlags): Promise<readonly Guest[]> {
    const [name] = names
    if (flags['if-exists'] !== true || name === undefined) return super.select(names, flags)
    const guests = await this.use(GuestService)
    return [await this.unwrap(guests.findForDeletion(undefined, name))]
  }

  protected override async prepare(_guests: readonly Guest[], flags: DeleteFlags): Promise<void> {
    if (!flags.wait && this.words.length > 1) {
      this.fail('usage', '--no-wait works for only one snapshot, because snapshots are deleted one at a time', {
        hint: 'Leave out --no-wait, or name one snapshot',
      })
    }
  }

  protected override async review(
    plans: readonly GuestPlan<SnapshotDeletion, DeletedSnapshots>[],
    flags: DeleteFlags,
  ): Promise<void> {
    await super.review(plans, flags)
    if (flags['if-exists'] === true) return
    if (!isSelection(flags) || plans.some(({plan}) => plan.isErr() || plan.value.changes)) return
    this.fail('not-found', `none of these guests has a snapshot ${this.words.join(' or ')}`, {
      hint: 'See: homelab proxmox snapshot list',
      details: {reason: 'snapshot-unknown', snapshots: [...this.words]},
    })
  }

  protected async plan(guest: Guest, flags: DeleteFlags) {
    const service = await this.use(SnapshotDeleteService)
    const whenMissing = isSelection(flags) || flags['if-exists'] === true ? 'ignore' : 'fail'
    return service.plan(guest, this.words, {force: flags.force, whenMissing})
  }
}
