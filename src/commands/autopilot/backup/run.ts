import {Flags} from '@oclif/core'
import {previewBackup} from '../../../autopilot/backup/backup-preview.js'
import {BackupRuns} from '../../../autopilot/backup/backup.js'
import type {DestinationForecast} from '../../../autopilot/backup/forecast.js'
import {storeExport, storeFirstBundle} from '../../../autopilot/backup/recovery-bundle.js'
import {ScanBatch} from '../../../autopilot/backup/scan.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../../autopilot/cli/command.js'
import {reportSpace, withProblems} from '../../../autopilot/cli/output/findings.js'
import {BACKUPS, backupPreviewText} from '../../../autopilot/cli/output/runs.js'
import {lacksAutopilotFile} from '../../../autopilot/config/load.js'
import {primaryTarget} from '../../../autopilot/core/settings/target.js'
import {completeBackups} from '../../../autopilot/restore/full-backup.js'
import {recommendCopyTests} from '../../../autopilot/restore/restore-tests/copy-advice.js'
import {loadContext} from '../../../cli/connect.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import type {Failure} from '../../../domain/failure.js'
import {findGuestsByName} from '../../../domain/guest.js'
import {homelab, prose, sentences} from '../../../domain/text/advice.js'
import {withCreatedAt} from '../../../domain/time/output.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {within} from '../../../services/operation/within.js'

/** A cluster that is off must not hold up an error message. */
const LOOKUP_MS = 3000

export default class AutopilotBackupRun extends AutopilotCommand {
  static override summary = 'Back up services and verify the backups.'
  static override description = [
    'Backs up each service, verifies the new backup and compares it with the previous one. If many files were lost or a disk is missing, the autopilot opens a finding and holds the backup from before. If a disk, path or database is missing from the new backup, the command fails although the backup is kept.',
    'New backups are then copied to the other destinations, and old backups are deleted according to the retention policy. If a copy fails, the exit code is 9, unless its disk is only unplugged and the copy is not yet overdue. Failures and findings are reported to your notification channels.',
    'The command also refreshes the recovery bundle at each destination, which includes an export of the cluster configuration. To store only the bundle, pass the name `_cluster`.',
    'To continue an interrupted backup run, use `homelab autopilot resume`.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> nextcloud pve1-config',
    {description: 'Preview the backups without running them', command: '<%= config.bin %> <%= command.id %> --dry-run'},
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...dryRunFlag,
    ...runFlags,
    force: Flags.boolean({
      description:
        'Back up the named services even if a restore is unfinished, or if a VMID seems to belong to another guest.',
    }),
    protect: Flags.boolean({
      description: 'Protect the new backups from pruning, like `homelab autopilot backup protect`.',
    }),
  }

  protected override readonly needsLinux = 'backup'
  protected override readonly runsAtLowPriority = true
  protected override readonly memoryFallbackNote = 'backups are made, but not recorded, and old ones are kept'
  /** The typed names, until they are known to be services. */
  private unresolved: readonly string[] = []

  async run() {
    const {argv, flags} = await this.parse(AutopilotBackupRun)
    limitHeapGrowth()
    if (flags.force && argv.length === 0) {
      this.fail('usage', '--force needs the names of the services', {
        hint: prose`For example: ${homelab`autopilot backup run photos --force`}`,
      })
    }

    this.unresolved = argv as string[]
    const services = await this.storedServices(this.unresolved)
    this.unresolved = []

    const autopilot = await this.open(flags['dry-run'] ? 'read' : 'create')
    if (flags['dry-run']) {
      const targets = services.map((service) => primaryTarget(autopilot.settings, service))
      const batch = new ScanBatch(autopilot, targets)
      return this.preview(services, (service) => previewBackup(autopilot, service, batch), backupPreviewText)
    }

    const {clusterExport} = autopilot.settings
    if (clusterExport !== undefined && services.includes(clusterExport)) {
      if (services.length > 1) this.fail('usage', `${clusterExport.name} cannot be combined with other services`)
      if (flags.protect) this.fail('usage', `--protect does not apply to ${clusterExport.name}`)

      const exported = await storeExport(autopilot, clusterExport, true)
      await this.deliver(autopilot)
      const value = this.unwrap(exported)
      return this.showAll([{target: value.service, ok: true, value}], 1, (result) => BACKUPS.done(result), {
        output: withCreatedAt,
      })
    }

    return this.report(autopilot, services.length, BACKUPS, async (onDone, onPhase) => {
      const options = {force: flags.force, protect: flags.protect, parallel: flags.parallel, signal: this.signal}
      const forecasts: DestinationForecast[] = []
      await storeFirstBundle(autopilot)
      const runs = autopilot.part(BackupRuns)
      const made = await runs.start(services, {...options, onDone, onForecast: (found) => forecasts.push(...found)})
      const fitting = await reportSpace(this, forecasts)
      if (this.format === 'table' && fitting.length > 0) this.onClose(() => this.note(fitting.join('\n')))

      const copied = await completeBackups(autopilot, made, {...options, onPhase}, this)
      for (const advice of recommendCopyTests(autopilot)) this.onClose(() => this.note(advice))

      const {results, run} = withProblems(copied)
      return {run, results: [...results, ...copied.failedCopies]}
    })
  }

  /** Names the other backup command if all names of a failed lookup are guests of the cluster. */
  protected override async improveHint(failed: Failure): Promise<Failure> {
    const names = this.unresolved
    const isUnknown = () => failed.kind === 'not-found' || lacksAutopilotFile(this.environment, this.file)
    if (names.length === 0 || !isUnknown() || !(await this.areGuests(names))) return failed

    const other = prose`To back up a guest without the autopilot: ${homelab`proxmox backup run ${names}`}`
    return {...failed, hint: sentences(failed.hint, other)}
  }

  private async areGuests(names: readonly string[]): Promise<boolean> {
    const found = loadContext(this.environment, this.globals.context, () => {})
      .andThen((context) => this.tryConnection(context))
      .andThen((connection) => this.createPve(connection).service(GuestService).list(undefined))
    const guests = await within(found, LOOKUP_MS).unwrapOr([])
    return names.every((name) => findGuestsByName(guests, name).length > 0)
  }
}
