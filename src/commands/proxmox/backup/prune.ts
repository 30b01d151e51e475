import {Args, Flags} from '@oclif/core'
import {ok} from 'neverthrow'
import {backupPlaceFlags, backupPlaces} from '../../../cli/backup/place-flags.js'
import {prunePreviewText} from '../../../cli/backup/preview-text.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChanges} from '../../../cli/change.js'
import {
  confirmFlags,
  dryRunFlag,
  parallelFlags,
  selectorFlags,
  alwaysWaitFlags,
  warningsFlag,
} from '../../../cli/flags.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import {keepFlags, retentionOf} from '../../../cli/storage/keep-flags.js'
import {keepsAll} from '../../../domain/backup/retention.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {guestNoun} from '../../../domain/guest.js'
import {checkMisspelledExclusions, checkSingleSelection} from '../../../domain/guest/choose.js'
import type {Prose} from '../../../domain/text/advice.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import type {Owner} from '../../../services/backup/owners.js'
import {BackupPruneService} from '../../../services/backup/prune.js'
import {noMatch, GuestService} from '../../../services/lookup/guests.js'

export default class BackupPrune extends BaseCommand {
  static override summary = 'Delete old backups according to a retention policy.'
  static override description = `Set the retention policy with the --keep flags, or omit them to use each storage's own. It applies separately to each guest on each storage.

Proxmox VE selects the backups to delete. The command checks them against the policy, lists them, and asks for confirmation. Pruning never deletes protected backups or renamed backup files. It also keeps the backups of another server's guest that has the same VMID as a guest in this cluster.

To prune the backups of a deleted guest, pass its VMID or use --all.`
  static override strict = false
  static override args = {guest: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override examples = [
    {
      description: 'Preview which backups would be deleted',
      command: '<%= config.bin %> <%= command.id %> web --keep-last 3 --dry-run',
    },
    '<%= config.bin %> <%= command.id %> --all --storage nas --keep-daily 7 --keep-weekly 4 --yes',
    {
      description: "Apply the storage's own retention policy",
      command: '<%= config.bin %> <%= command.id %> -l tag=dev --storage nas',
    },
  ]

  static override flags = {
    ...selectorFlags,
    ...backupPlaceFlags,
    ...keepFlags,
    'trust-server': Flags.boolean({
      description:
        'Prune even if Proxmox VE would delete different backups than homelab expects from the retention policy.',
    }),
    ...confirmFlags,
    ...dryRunFlag,
    ...alwaysWaitFlags,
    ...parallelFlags,
    ...warningsFlag,
  }

  async run() {
    const {argv, flags} = await this.parse(BackupPrune)
    const names = argv as string[]
    if (names.length === 0 && flags.selector === undefined && !flags.all) {
      this.fail('usage', 'missing guest', {hint: 'Name guests, or use -l/--selector or --all'})
    }

    this.unwrap(checkSingleSelection({names, selectors: flags.selector ?? [], all: flags.all}))
    const keep = this.unwrap(retentionOf(flags) ?? ok(undefined))
    const owners = flags.all ? undefined : await this.owners(names, flags.selector)
    const service = await this.use(BackupPruneService)
    let isComplete = true
    const onSkipped = async (warning: Prose) => {
      isComplete = false
      await this.warning(warning)
    }

    const places = {...backupPlaces(flags), onSkipped}
    const targets = await this.unwrap(
      service.plan({places, trustServer: flags['trust-server'], ...defined({keep, owners})}),
    )
    await this.warnAboutClockSkew()
    if (keep !== undefined && keepsAll(keep)) this.note('these rules keep every backup')
    else if (targets.length === 0 && isComplete) this.note('no backups found')

    const count = targets.reduce((sum, {preview}) => sum + preview.removed, 0)
    const result = await runChanges(
      this,
      {
        targets,
        several: true,
        nameOf: ({preview: {storage, vmid}}) => `${vmid}@${storage}`,
        plan: async (plan) => ok(plan),
      },
      flags,
      {
        planned: (_preview, plan) => prunePreviewText(plan, terminalWidth(this.runtime.stdout)),
        done: ({removed, storage, type, vmid}) => `${guestNoun(type)} ${vmid} on ${storage}: ${removed} deleted`,
        ...(count > 0 && {progress: 'prune backups'}),
        question: `Delete ${count} ${count === 1 ? 'backup' : 'backups'}?`,
      },
    )
    if (targets.length === 0 && !isComplete) this.endWith(EXIT_CODES.partial)
    return result
  }

  private async owners(names: readonly string[], selectors: string[] | undefined): Promise<Owner[]> {
    const guests = await this.use(GuestService)
    const inventory = await this.use(BackupInventoryService)
    const named = names.length === 0 ? [] : await this.unwrap(inventory.owners(names))
    const select = (texts: string[]) =>
      guests.listAmong(undefined, texts).andThrough(({all}) => checkMisspelledExclusions(texts, all))
    const chosen = selectors === undefined ? [] : (await this.unwrap(select(selectors))).guests
    if (selectors !== undefined && chosen.length === 0) this.fail(noMatch(undefined, selectors))

    const all = [...named, ...chosen.map(({type, vmid}): Owner => ({vmid, type}))]
    return [...new Map(all.map((owner) => [owner.vmid, owner])).values()]
  }
}
