import {Flags} from '@oclif/core'
import {auditAfterBackups} from '../../../autopilot/backup/audit/run.js'
import {BackupRuns} from '../../../autopilot/backup/backup.js'
import {CopyRuns} from '../../../autopilot/backup/copy.js'
import type {DestinationForecast} from '../../../autopilot/backup/forecast.js'
import {isLostGuests} from '../../../autopilot/backup/lost-guests.js'
import {keptBundleNotes, storeExport, storeFirstBundle} from '../../../autopilot/backup/recovery-bundle.js'
import {ScanBatch} from '../../../autopilot/backup/scan.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../../autopilot/cli/command.js'
import {reportSpace, withProblems} from '../../../autopilot/cli/output/findings.js'
import {BACKUPS, backupPreviewText} from '../../../autopilot/cli/output/runs.js'
import {isUnreachableFailure} from '../../../autopilot/core/settings/run.js'
import {primaryTarget} from '../../../autopilot/core/settings/target.js'
import {Monitor} from '../../../autopilot/monitoring/monitor.js'
import {recommendCopyTests} from '../../../autopilot/restore/restore-tests/copy-advice.js'
import {loadDueDumps} from '../../../autopilot/restore/restore-tests/dumps.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {withCreatedAt} from '../../../domain/time/output.js'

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

  async run() {
    const {argv, flags} = await this.parse(AutopilotBackupRun)
    limitHeapGrowth()
    if (flags.force && argv.length === 0) {
      this.fail('usage', '--force needs the names of the services', {
        hint: prose`For example: ${homelab`autopilot backup run photos --force`}`,
      })
    }

    const services = await this.storedServices(argv as string[])
    const autopilot = await this.open(flags['dry-run'] ? 'read' : 'create')
    const runs = new BackupRuns(autopilot)
    if (flags['dry-run']) {
      const targets = services.map((service) => primaryTarget(autopilot.settings, service))
      const batch = new ScanBatch(autopilot, targets)
      return this.preview(services, (service) => runs.preview(service, batch), backupPreviewText)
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
      const made = await runs.start(services, {...options, onDone, onForecast: (found) => forecasts.push(...found)})
      const fitting = await reportSpace(this, forecasts)
      if (this.format === 'table' && fitting.length > 0) this.onClose(() => this.note(fitting.join('\n')))

      onPhase('copying')
      const copied = await new CopyRuns(autopilot).follow(made, {...options, onPhase})
      for (const advice of recommendCopyTests(autopilot)) this.onClose(() => this.note(advice))

      if (clusterExport !== undefined && !this.signal.aborted) {
        onPhase('storing the recovery bundle')
        const exported = await storeExport(autopilot, clusterExport)
        // Do not report an unreachable host again: the backups have already reported it.
        if (exported.isErr() && !isUnreachableFailure(exported.error) && !isLostGuests(exported.error)) {
          this.note(`cannot store the recovery bundle: ${exported.error.message}`)
        }

        for (const kept of keptBundleNotes(autopilot)) await this.warning(kept)
      }

      onPhase('testing the database dumps')
      const backedUp = services.filter(({name}) => made.results.some(({ok, target}) => ok && target === name))
      for (const problem of await loadDueDumps(autopilot, backedUp, this.signal)) await this.warning(problem)

      await auditAfterBackups(autopilot, backedUp)

      // Run the free-space check, which alerts if the next backups will not fit at their destination.
      await autopilot.part(Monitor).check([], this.signal, {withCluster: false})
      const {results, run} = withProblems(copied)
      return {run, results: [...results, ...copied.failedCopies]}
    })
  }
}
