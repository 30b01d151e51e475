import {Args, Flags} from '@oclif/core'
import {err, ok, type Result} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import {backupTimeoutFlag} from '../../../cli/backup/run-flags.js'
import {backUpGuests, type BackupRunOutput} from '../../../cli/backup/run.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {
  bandwidthFlag,
  dryRunFlag,
  parallelFlags,
  selectorFlags,
  textFlag,
  waitFlags,
  warningsFlag,
} from '../../../cli/flags.js'
import {isSelection} from '../../../cli/guest/action-command.js'
import type {FlagValues} from '../../../cli/list-command.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {notesTemplate} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {BackupStorages} from '../../../services/backup/choose-storage.js'
import type {BackupRequest} from '../../../services/backup/send.js'
import {GuestService} from '../../../services/lookup/guests.js'

export default class BackupRun extends BaseCommand<BackupRunOutput> {
  static override summary = 'Back up VMs and containers now.'
  static override description = `Each guest is backed up in a separate task. Nodes work in parallel, but each runs one backup at a time. When a task finishes, the command checks that the new backup is on the storage.

If a guest is already being backed up to the same storage, the command waits for that backup instead of starting another. The JSON output then contains "adopted": true.

The exit code is 12 if the command cannot tell whether a backup started.`
  static override examples = [
    '<%= config.bin %> <%= command.id %> web db --storage nas',
    '<%= config.bin %> <%= command.id %> -l tag=production --storage pbs --notes "{{guestname}} before the upgrade" --protected',
    '<%= config.bin %> <%= command.id %> --all --storage nas --parallel 2',
    {
      description: 'Preview which guests would be backed up',
      command: '<%= config.bin %> <%= command.id %> --pool lab --dry-run',
    },
  ]
  static override strict = false
  static override args = {guest: Args.string({description: 'Names or VMIDs of the guests.', required: false})}
  static override flags = {
    ...selectorFlags,
    pool: textFlag('Back up all guests in this resource pool.', 'POOL'),
    storage: textFlag(
      "Storage to write the backup to. Default: the storage of the guest's backup job, then the one in /etc/vzdump.conf, then preferably one that is not on the node.",
      'STORAGE',
    ),
    mode: Flags.string({
      description:
        'Backup mode. The guest keeps running in snapshot mode, pauses in suspend mode and shuts down in stop mode.',
      default: 'snapshot',
      options: ['snapshot', 'suspend', 'stop'],
    }),
    compress: Flags.string({
      description: 'Compression algorithm for backups. Ignored by Proxmox Backup Server.',
      default: 'zstd',
      options: ['zstd', 'gzip', 'lzo', 'none'],
    }),
    notes: Flags.string({
      description: 'Notes to save with each backup. Can contain {{guestname}}, {{vmid}}, {{node}} and {{cluster}}.',
      default: '{{guestname}}',
      helpValue: 'TEMPLATE',
    }),
    protected: Flags.boolean({description: 'Protect the backup from pruning and deletion.'}),
    fleecing: textFlag(
      'Enable backup fleecing on this storage, so that a slow backup does not slow down the VM. Requires Proxmox VE 8.2 or later.',
      'STORAGE',
    ),
    bandwidth: bandwidthFlag({
      description: 'Limit the bandwidth per second, e.g. 50MiB. The default unit is KiB. Requires Sys.Modify on /.',
    }),
    prune: Flags.boolean({
      allowNo: true,
      default: false,
      description:
        "After the backup, delete old backups according to the storage's retention policy. The storage of the guest's backup job is pruned only if you name it with --storage.",
    }),
    ...waitFlags,
    ...backupTimeoutFlag,
    ...dryRunFlag,
    ...parallelFlags,
    ...warningsFlag,
  }

  /** The notes and warnings about storages that were printed. Most guests share them. */
  private readonly printed = new Set<string>()

  async run(): Promise<BackupRunOutput> {
    const {argv, flags} = await this.parse(BackupRun)
    const request = this.unwrap(backupRequest(flags))

    const names = argv as string[]
    const selectors = [...(flags.selector ?? []), ...(flags.pool === undefined ? [] : [`pool=${flags.pool}`])]
    const finder = await this.use(GuestService)
    const guests = await this.unwrap(finder.select(undefined, {names, selectors, all: flags.all}))

    if (flags.prune && flags.storage !== undefined) {
      await this.warning(
        `--prune may delete any unprotected backup of these guests on ${flags.storage}, also those of jobs`,
      )
    }

    return backUpGuests(this, flags, {
      guests,
      several: flags.all || selectors.length > 0 || names.length > 1,
      requestFor: (guest) => this.withStorage(guest, request),
    })
  }

  protected override async questions({argv, flags}: Typed): Promise<readonly Question[]> {
    const hasGuests = argv.length > 0 || isSelection(flags) || flags['pool'] !== undefined
    return hasGuests ? [] : [{key: 'guest', ask: 'Which guest?'}]
  }

  /** Names the other backup command if the autopilot has a service with the name of a missing guest. */
  protected override async improveHint(failed: Failure): Promise<Failure> {
    const name = failed.details?.name
    if (failed.kind !== 'not-found' || typeof name !== 'string') return failed

    const {hasService} = await import('../../../autopilot/cli/audit-waivers.js')
    if (!(await hasService(this, name))) return failed
    return {...failed, hint: prose`The autopilot has a service of that name: ${homelab`autopilot backup run ${name}`}`}
  }

  /** Chooses a storage for the guest and prints the choice, unless `--storage` names one. */
  private async withStorage(guest: Guest, request: BackupRequest): Promise<Result<BackupRequest, Failure>> {
    if (request.storage !== undefined) return ok(request)

    const storages = await this.use(BackupStorages)
    const choice = await storages.choose(guest, request)
    if (choice.isErr()) return err(choice.error)

    const {note, warnings} = choice.value
    for (const warning of warnings) {
      if (this.isFirstMention(warning)) await this.warning(warning)
    }

    if (this.isFirstMention(note)) this.note(note)
    return ok(choice.value.request)
  }

  private isFirstMention(text: string): boolean {
    const isFirst = !this.printed.has(text)
    this.printed.add(text)
    return isFirst
  }
}

/** Builds the backup request from the flags. Fails with `usage` for invalid notes. */
function backupRequest(flags: FlagValues<typeof BackupRun.flags>): Result<BackupRequest, Failure> {
  const {bandwidth, compress, fleecing, notes, storage} = flags
  return (notes === '' ? ok(undefined) : notesTemplate(notes)).map((template) => ({
    mode: flags.mode as BackupRequest['mode'],
    ...defined({
      compress: (compress === 'none' ? '0' : compress) as BackupRequest['compress'],
      storage,
      'notes-template': template,
      protected: flags.protected || undefined,
      fleecing: fleecing === undefined ? undefined : `enabled=1,storage=${fleecing}`,
      bwlimit: bandwidth,
      remove: flags.prune ? undefined : false,
    }),
  }))
}
