import {Flags} from '@oclif/core'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {remainingBackupWarnings, type BackupTotal} from '../../domain/guest/vmid-history.js'
import {joinProse, type Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import {AgeService} from '../../services/guest/age.js'
import {DeleteService, type DeletionOptions, type DeletionPreview, type GuestJobs} from '../../services/guest/delete.js'
import {AbsenceCheck} from '../../services/lookup/absence.js'
import type {GuestChange} from '../../services/lookup/guests.js'
import {VmidHistories} from '../../services/lookup/vmid-history.js'
import {ifExistsFlag, ageFlag, nativeFlag} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {
  confirmByName,
  isSelection,
  GuestActionCommand,
  type AskWhen,
  guestActionFlags,
  type GuestPlan,
} from './action-command.js'

const deleteFlags = {
  ...guestActionFlags,
  ...ifExistsFlag,
  ...nativeFlag,
  'older-than': ageFlag({
    description:
      'Delete only guests older than this duration, e.g. 2h. Skips guests not created by homelab, because their age is unknown.',
  }),
  force: Flags.boolean({
    description: 'Wait for a running backup, stop running guests, and go on if another node is offline.',
  }),
  purge: Flags.boolean({description: 'Also remove the guest from backup jobs, replication jobs and HA.'}),
  'unreferenced-disks': Flags.boolean({
    description: "Also delete disks that carry the guest's VMID but are not listed in its configuration.",
  }),
}

type DeleteFlags = FlagValues<typeof deleteFlags>

/**
 * Deletes guests with their disks, after checking for references to them. Always asks for confirmation, by the guest's name or
 * the number of guests.
 */
export abstract class GuestDeleteCommand extends GuestActionCommand<DeleteFlags, GuestChange, DeletionPreview> {
  static override flags = deleteFlags

  protected override readonly filteredList = 'guests'
  protected readonly verb = 'delete'
  protected readonly past = 'deleted'
  #jobs: GuestJobs = {backups: undefined, replications: undefined}
  #backups: ReadonlyMap<number, BackupTotal> = new Map()

  protected override get ask(): AskWhen {
    return 'always'
  }

  protected override async select(names: readonly string[], flags: DeleteFlags): Promise<readonly Guest[]> {
    if (!flags['if-exists']) return super.select(names, flags)

    const waitOptions = this.waitOptions(flags)
    const guests = await this.use(AbsenceCheck)
    const [first] = names
    if (first === undefined || isSelection(flags)) {
      // A guest that is being created is not old.
      if (isSelection(flags) && flags['older-than'] === undefined) {
        await this.unwrap(guests.checkSelection(this.selectedType, flags.selector ?? [], waitOptions))
      }

      return super.select(names, flags)
    }

    const find = (name: string) => guests.find(this.selectedType, name, waitOptions)
    if (names.length === 1) return [await this.unwrap(find(first))]

    const remaining = await this.withoutAbsent(names, find)
    return remaining.length === 0 ? [] : super.select(remaining, flags)
  }

  protected override async narrow(guests: readonly Guest[], flags: DeleteFlags): Promise<readonly Guest[]> {
    const age = flags['older-than']
    if (age === undefined) return guests

    const {old, unknown} = await this.unwrap((await this.use(AgeService)).olderThan(guests, age, flags.selector ?? []))
    if (unknown.length > 0) {
      await this.warning(
        `not deleted, because their age is unknown: ${unknown.map((guest) => guestLabel(guest)).join(', ')}`,
      )
    }

    return old
  }

  protected override async prepare(guests: readonly Guest[]): Promise<void> {
    if (guests.length === 0) return

    const [deletion, histories] = [await this.use(DeleteService), await this.use(VmidHistories)]
    const [jobs, backups] = await Promise.all([deletion.guestJobs(), histories.promptBackups()])
    this.#jobs = jobs
    this.#backups = backups
  }

  protected async plan(guest: Guest, flags: DeleteFlags) {
    const planned = await (await this.use(DeleteService)).plan(guest, optionsFrom(flags), this.#jobs)
    return planned.map((plan) => ({
      ...plan,
      warnings: [...plan.warnings, ...remainingBackupWarnings(guest, this.#backups)],
    }))
  }

  protected override planned(guest: Guest, preview: DeletionPreview, flags: DeleteFlags): Prose {
    return joinProse([super.planned(guest, preview, flags), ...deletedItems(preview, flags.purge)], '\n')
  }

  protected override async question(
    plans: readonly GuestPlan<DeletionPreview, GuestChange>[],
    flags: DeleteFlags,
  ): Promise<void> {
    for (const {plan, target: guest} of plans) {
      const refused = plan.isErr() ? `: will be refused, ${plan.error.message}` : ''
      this.note(`  ${guestLabel(guest)} on ${guest.node}, ${guest.status}${refused}`)
      if (plan.isOk()) for (const line of deletedItems(plan.value.preview, flags.purge)) this.note(`  ${line}`)
    }

    await confirmByName(this, this.selectedType, (what) => `Delete ${what}? This cannot be undone.`, plans)
  }
}

/** Lists everything that is deleted with a guest. */
function deletedItems({backupJobs, disks, haState, replicationJobs}: DeletionPreview, purge: boolean): string[] {
  return [
    ...disks.map(
      ({key, sizeBytes, volume}) =>
        `  ${key ?? 'not in its configuration'}: ${volume}${sizeBytes === undefined ? '' : `, ${formatSize(sizeBytes)}`}`,
    ),
    ...(purge && haState !== undefined ? [`  high-availability resource (${haState})`] : []),
    ...(purge ? replicationJobs.map((id) => `  replication job ${id}`) : []),
    ...(purge ? backupJobs.map((id) => `  its entry in backup job ${id}`) : []),
  ]
}

function optionsFrom(flags: DeleteFlags): DeletionOptions {
  return {
    stopFirst: flags.force,
    needsAllNodes: !flags.force,
    purge: flags.purge,
    unreferencedDisks: flags['unreferenced-disks'],
  }
}
