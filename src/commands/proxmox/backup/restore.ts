import {Flags} from '@oclif/core'
import type {Typed} from '../../../cli/ask-missing.js'
import {TestFiles} from '../../../cli/backup-test/history.js'
import {backupArg} from '../../../cli/backup/backup-command.js'
import {restorePreviewText} from '../../../cli/backup/preview-text.js'
import {restoreFlags, restoreRequest} from '../../../cli/backup/restore-flags.js'
import {restoreQuestions} from '../../../cli/backup/restore-questions.js'
import {BACKUP_TIMEOUT_MS, backupTimeoutFlag} from '../../../cli/backup/run-flags.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {applyOptions, runChange} from '../../../cli/change.js'
import {createdText} from '../../../cli/create/created-text.js'
import {confirmFlags, dryRunFlag, waitFlags, warningsFlag} from '../../../cli/flags.js'
import {createNodeShell} from '../../../cli/node/node-shell.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {staysStopped} from '../../../domain/backup/volume-fates.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import {withCreatedAt} from '../../../domain/time/output.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'
import {BackupInventoryService, skippedBackupsText, unlistedWarning} from '../../../services/backup/find.js'
import {restoredText, restoreQuestion} from '../../../services/backup/restore-text.js'
import {BackupRestoreService, type RestoredGuest} from '../../../services/backup/restore.js'
import {awaitRestores} from '../../../services/backup/running-restores.js'
import {ExistingGuests} from '../../../services/create/existing.js'
import {GuestService} from '../../../services/lookup/guests.js'

export default class BackupRestore extends BaseCommand {
  static override summary = 'Restore a VM or container from a backup.'
  static override description = `You can restore a backup in four ways:
- As a new guest: use --as NAME, or --vmid with a new VMID.
- Over the original guest: use --in-place.
- To bring back a deleted guest unchanged: use none of these flags, or --vmid with its old VMID.
- To move a guest from another server: use --keep-identity. It is refused if another guest has the same name, MAC address or static IP address. Bind mounts need --keep-mounts. An uploaded archive always needs a confirmation, or --yes.

Restoring as a new guest never affects the original. The new one gets its own MAC addresses. By default, it has its network disconnected, has no bind mounts, and does not start at boot.

An in-place restore overwrites the guest and deletes its snapshots. If it is running, add --stop. GUEST and GUEST@latest are refused if the newest backup has failed a test or a verification, or if a storage that cannot be listed may have a newer one. Give a volume ID then. The command first makes a protected backup called a safety copy. GUEST and GUEST@latest skip safety copies, so use the volume ID to restore or delete one. If the restore task fails, the command puts the copy back and exits with code 11, or with code 12 if that fails too. If the copy can only go to the Proxmox Backup Server that holds the backup, that backup must have passed a full test within the last day.

Disks that backups leave out are attached again before the guest starts, also those that have outlived a lost guest. If that is not possible, the guest stays stopped, and the exit code is 9. A restore that would erase such a disk is refused, unless you pass --no-safety-copy.

If the data does not fit on a thin storage, the restore is refused before anything changes. Only --overcommit overrides that.

To restore a deleted guest, refer to it by its VMID or the first line of its backup notes, which is usually its name.

Only root@pam can restore USB and PCI devices, passed-through disks, bind mounts and raw LXC options. With any other login, such a guest is restored as root over SSH to its node. Without SSH access, the command changes nothing and prints the command to run on the node. The options of an OCI image do not stop a restore. Afterwards, every setting that differs from the backup is reported.

Every disk in the backup is restored. A VM's disks go either to their original storages or all to one. A container's can each go to a different storage.`
  static override args = {backup: backupArg}
  static override examples = [
    {
      description: 'Restore as a new guest and keep the original',
      command: '<%= config.bin %> <%= command.id %> web --as web-restored --start',
    },
    '<%= config.bin %> <%= command.id %> dns@2026-01-31 --as dns-old --storage local-lvm --bridge vmbr9 --memory 512MiB',
    {
      description: 'Restore a deleted guest',
      command: '<%= config.bin %> <%= command.id %> 101 --vmid 101 --start',
    },
    {
      description: 'Overwrite a guest with its latest backup',
      command: '<%= config.bin %> <%= command.id %> web@latest --in-place --stop',
    },
    {
      description: 'Preview the steps of the restore',
      command: '<%= config.bin %> <%= command.id %> web@latest --in-place --stop --dry-run',
    },
  ]

  static override flags = {
    ...restoreFlags,
    'if-not-exists': Flags.boolean({
      dependsOn: ['as'],
      description: 'Succeed without restoring if the guest of --as already exists.',
      // An interrupted restore may not have disconnected the network yet, so an existing guest is never started.
      exclusive: ['in-place', 'start'],
    }),
    'poll-interval': waitFlags['poll-interval'],
    ...backupTimeoutFlag,
    ...confirmFlags,
    ...dryRunFlag,
    ...warningsFlag,
  }

  protected override async questions({args, flags}: Typed): Promise<readonly Question[]> {
    const isSettled = ['as', 'in-place', 'keep-identity', 'vmid'].some(
      (name) => flags[name] !== undefined && flags[name] !== false,
    )
    if (args['backup'] !== undefined && isSettled) return []

    const inventory = await this.use(BackupInventoryService)
    const named = args['backup'] as string | undefined
    const onUnseen = (warning: Prose) => this.warning(warning)
    const places = defined({node: flags['backup-node'] as string | undefined, onUnseen})
    const given = named === undefined ? undefined : await this.unwrap(inventory.find(named, places))
    const {backups = [], unseen = []} = given === undefined ? await this.unwrap(inventory.list()) : {}
    for (const place of unseen) await this.warning(place.isSkipped ? skippedBackupsText(place) : unlistedWarning(place))

    const guests = await this.unwrap((await this.use(GuestService)).list(undefined))
    return restoreQuestions(backups, given, isSettled, new Set(guests.map(({vmid}) => vmid)))
  }

  async run() {
    const {args, flags} = await this.parse(BackupRestore)
    const settings = await this.settings()
    const request = this.unwrap(restoreRequest(args.backup, flags, settings))
    const timedFlags = {...flags, timeout: flags.timeout ?? BACKUP_TIMEOUT_MS}
    if (flags['if-not-exists'] && flags.as !== undefined) {
      const {'allow-duplicate': allowDuplicate, as: name} = flags
      const expected = {allowDuplicate, name, vmid: request.vmid, start: false, waitFor: []}
      const guests = await this.use(ExistingGuests)
      const options = applyOptions(this, timedFlags)
      this.unwrap(await awaitRestores(await this.pve(), expected, options))
      const vm = await guests.plan('qemu', expected, options)
      // Nameless VMs of an offline node only matter if no container has the name either.
      const existing =
        vm.unwrapOr(undefined) ?? (await this.unwrap(guests.plan('lxc', expected, options))) ?? this.unwrap(vm)
      if (existing !== undefined) return this.present(existing.preview, {text: createdText(existing.preview, 0)})
    }

    const ssh = await createNodeShell(this)
    const testRecord = new TestFiles(this.environment, settings.endpoints)
    await identifyCluster(await this.pve(), testRecord)
    const onUnseen = (warning: Prose) => this.warning(warning)
    // A skipped storage may still work, so it has to be asked before a guest is overwritten.
    const onSkipped = request.inPlace ? undefined : onUnseen
    const places = defined({...request.places, onSkipped, onUnseen})
    const plan = await this.unwrap((await this.use(BackupRestoreService)).plan({...request, places, ssh, testRecord}))
    if (flags['dry-run'] && staysStopped(plan.prepared.volumes)) this.endWith(EXIT_CODES.partial)

    const confirmation = restoreQuestion(plan.prepared)
    const preview = {...plan.preview, source: withCreatedAt(plan.preview.source)}
    const result = await runChange(
      this,
      {...plan, preview, apply: (options) => plan.apply(options).map(restoredOutput)},
      timedFlags,
      {
        planned: () => restorePreviewText(plan.prepared, terminalWidth(this.runtime.stdout)),
        done: (restored) => restoredText(restored),
        progress: `restore ${plan.preview.source.volume}`,
        ...defined({question: confirmation?.question, answer: confirmation?.name}),
      },
    )
    if ('safetyCopy' in result && result.safetyCopy !== undefined) {
      this.checkWarnings(flags, [result.safetyCopy.task], result)
    }

    return result
  }
}

function restoredOutput(restored: RestoredGuest) {
  const {safetyCopy, source} = restored
  return defined({...restored, source: withCreatedAt(source), safetyCopy: safetyCopy && withCreatedAt(safetyCopy)})
}
