import {Flags} from '@oclif/core'
import {nativeFlag} from '../../../cli/flags.js'
import type {Typed} from '../../../cli/ask-missing.js'
import {
  guestActionFlags,
  isSelection,
  type GuestActionFlags,
  type GuestPlan,
} from '../../../cli/guest/action-command.js'
import {SnapshotActionCommand} from '../../../cli/snapshot/action-command.js'
import {asTime} from '../../../cli/output/human.js'
import {guestsAndSnapshot} from '../../../cli/snapshot/removal-command.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {SnapshotRollbackService, type RollbackPreview, type RolledBack} from '../../../services/snapshot/rollback.js'

interface RollbackFlags extends GuestActionFlags {
  readonly start?: boolean
}

export default class SnapshotRollback extends SnapshotActionCommand<RollbackFlags, RolledBack, RollbackPreview> {
  static override summary = 'Roll back a guest to a snapshot.'
  static override description = `A rollback discards all disk and configuration changes made since the snapshot. To confirm the rollback, type the guest's name or pass --yes. To roll back several guests to snapshots with the same name, list the guests before the snapshot, or use -l or --all.

A running guest is stopped for the rollback and then started again, unless you pass --no-start. Before stopping the guest for a rollback, the command checks for locks, missing storages and storage limitations.

On ZFS and on storages that use volume chains, you can roll back only to the most recent snapshot.`
  static override usage = '<%= command.id %> GUEST... SNAPSHOT [-l key=value...] [--all] [--start | --no-start] [-y]'
  static override examples = [
    '<%= config.bin %> <%= command.id %> web before-upgrade',
    '<%= config.bin %> <%= command.id %> web db before-upgrade --no-start --yes',
    '<%= config.bin %> <%= command.id %> -l tag=lab clean --start --yes',
  ]
  static override args = guestsAndSnapshot
  static override flags = {
    ...guestActionFlags,
    ...nativeFlag,
    start: Flags.boolean({
      allowNo: true,
      description: 'Start the guest after the rollback. Default: only if it was running.',
    }),
  }

  protected readonly verb = 'roll back'
  protected readonly past = 'rolled back'
  protected override readonly ask = 'always'

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    const words: readonly Question[] = [
      {key: 'guest', ask: 'Which guest?'},
      {
        key: 'snapshot',
        ask: 'To which snapshot?',
        none: ({guest = []}) => `${(guest[0] ?? argv.join(' ')) || 'the guest'} has no snapshots`,
      },
    ]
    return words.slice(argv.length + (isSelection(flags as unknown as RollbackFlags) ? 1 : 0))
  }

  protected override read(typed: readonly string[], flags: RollbackFlags) {
    const selection = isSelection(flags)
    if (typed.length > (selection ? 0 : 1)) return {names: typed.slice(0, -1), words: typed.slice(-1), flags}
    const hint = `Write: snapshot rollback ${selection ? '-l key=value' : 'GUEST...'} SNAPSHOT`
    return this.fail('usage', 'missing snapshot name', {hint})
  }

  protected async plan(guest: Guest, {start}: RollbackFlags) {
    return (await this.use(SnapshotRollbackService)).plan(guest, this.words[0] ?? '', start)
  }

  protected override planned(guest: Guest, {createdAt, snapshot, start}: RollbackPreview): string {
    const date = createdAt === undefined ? '' : ` (${asTime(createdAt)})`
    const after = start ? 'running' : 'stopped'
    return `would roll back ${guestLabel(guest)} on ${guest.node} to ${snapshot}${date}; it would be ${after} afterwards`
  }

  protected override async question(plans: readonly GuestPlan<RollbackPreview, RolledBack>[]): Promise<void> {
    for (const {text} of plans) this.note(`  ${text}`)
    await this.confirmByName(
      (what) => `Roll back ${what} to ${this.words.join('')}? All later changes are lost.`,
      plans,
    )
  }

  protected override sentence(changed: RolledBack): string {
    return changed.upid ?? `${guestLabel(changed)} was rolled back to ${changed.snapshot} and is ${changed.status}`
  }
}
