import {Flags} from '@oclif/core'
import {serviceOfGuest} from '../../../autopilot/backup/audit/scope.js'
import {AutopilotCommand, serviceArgs} from '../../../autopilot/cli/command.js'
import {RESTORE_TESTS, sweptText, testPreviewText} from '../../../autopilot/cli/output/runs.js'
import {testsReport} from '../../../autopilot/cli/output/tests.js'
import type {Autopilot} from '../../../autopilot/core/autopilot.js'
import type {TestOverrides} from '../../../autopilot/core/drivers/restorer.js'
import type {ServiceSettings} from '../../../autopilot/core/settings/settings.js'
import {copyTargets} from '../../../autopilot/core/settings/target.js'
import {chooseServicesToTest} from '../../../autopilot/restore/restore-tests/candidates.js'
import {testReport} from '../../../autopilot/restore/restore-tests/report.js'
import {RestoreTests} from '../../../autopilot/restore/restore-tests/runs.js'
import {sweepTestGuests} from '../../../autopilot/restore/restore-tests/sweep.js'
import {previewTest, type RestoreTestResult} from '../../../autopilot/restore/restore-tests/test-restore.js'
import {backupTestFlags} from '../../../cli/backup-test/flags.js'
import {checkReportWritable, saveReport} from '../../../cli/backup-test/report-file.js'
import {durationFlag, textFlag} from '../../../cli/flags.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {ceilingOf} from '../../../cli/placement-flags.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {checkSingleSelection} from '../../../domain/guest/choose.js'
import type {Prose} from '../../../domain/text/advice.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {TargetResult} from '../../../services/operation/fan-out.js'

const testFlags = {
  ...backupTestFlags,
  all: Flags.boolean({description: 'Test all services that have restore tests enabled.'}),
  from: textFlag('Test the copies at this destination. The copy of a guest is first uploaded to a node.', 'PLACE'),
  keep: Flags.boolean({description: 'Keep the isolated test guest until the next test. Implies --full.'}),
  'boot-timeout': durationFlag({description: 'Time limit for each boot and each --exec command. Default: 10m.'}),
}
type TestFlags = FlagValues<typeof testFlags>

export default class AutopilotBackupTest extends AutopilotCommand {
  static override summary = 'Test that backups can be restored.'
  static override description = `The command restores the newest backup of each service in isolation, checks it, and deletes it again. The originals are not touched, and it asks no questions. If you name no services, it tests the three that have gone longest without a test, or as many as restore_testing.random_services says.

Proxmox guests are tested as by "homelab proxmox backup test", with the health checks of their services. Both commands share their results. The flags for test guests and the report apply only to Proxmox guests.

Each test has one of these results:
- booted: the guest booted, and passed its checks.
- restored: the files of a folder or application were restored, and passed their checks.
- unconfirmed: the backup was restored, but nothing proves that it works.
- failed: the restore, the start or a check failed.
- skipped: the test could not run.

The exit code is 10 if a test failed, and 9 if one was skipped or unconfirmed, or if a test guest on Proxmox VE cannot be deleted.`

  static override examples = [
    '<%= config.bin %> <%= command.id %> nextcloud',
    '<%= config.bin %> <%= command.id %> nextcloud --from offsite',
    '<%= config.bin %> <%= command.id %> --all --report report.html',
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = testFlags

  protected override readonly needsLinux = 'backup'
  protected override readonly runsAtLowPriority = true

  async run() {
    const {argv, flags} = await this.parse(AutopilotBackupTest)
    limitHeapGrowth()
    if (flags.report !== undefined) await checkReportWritable(this, flags.report)

    const autopilot = await this.open()
    const services = await this.chosen(autopilot, argv as string[], flags)
    const {from} = flags
    const preview = async (service: ServiceSettings) => previewTest(autopilot, service, from)
    if (flags['dry-run']) return this.preview(services, preview, testPreviewText)

    // A single service is refused as by `restore --from`. Among several, it is skipped, so that the others are tested.
    if (from !== undefined && services.length === 1) await this.unwrap(previewTest(autopilot, services[0]!, from))

    const swept = await sweepTestGuests(autopilot, services)
    if (swept.isErr()) await this.warning(`cannot delete earlier test guests: ${swept.error.message}`)

    for (const guest of swept.unwrapOr([])) this.note(sweptText(guest))

    let results: readonly TargetResult<RestoreTestResult>[] = []
    const work = async (onDone: () => void, onPhase: (text: string) => void) => {
      const onNote = (text: Prose): void => this.note(text)
      const overrides = this.overrides(flags)
      const done = await autopilot.part(RestoreTests).start(services, {
        parallel: 1,
        signal: this.signal,
        onDone,
        onPhase,
        onNote,
        overrides,
        from,
      })
      results = done.results
      if (flags.report !== undefined) await this.writeReport(autopilot, flags.report)
      return done
    }

    return this.report(autopilot, services.length, RESTORE_TESTS, work, () => {
      const {exitCode: ofTests, text, value} = testsReport(results)
      const exitCode = ofTests || (swept.isErr() ? EXIT_CODES.partial : 0)
      return {value, text, ...defined({exitCode: this.signal.aborted ? undefined : exitCode})}
    })
  }

  private async chosen(autopilot: Autopilot, names: string[], flags: TestFlags): Promise<readonly ServiceSettings[]> {
    const choice = {names, selectors: flags.selector ?? [], all: flags.all}
    if (!choice.all && choice.selectors.length === 0) {
      if (names.length > 0) return this.services(names)
      return chooseServicesToTest(autopilot, this.copiedTo(autopilot, autopilot.settings.services, flags.from))
    }

    this.unwrap(checkSingleSelection(choice))
    if (choice.all) {
      const copied = this.copiedTo(autopilot, await this.services([]), flags.from)
      return copied.filter(({restoreTest}) => restoreTest !== undefined)
    }

    const pve = this.unwrap(await autopilot.cluster())
    const guests = await this.unwrap(pve.service(GuestService).select(undefined, choice))
    return compact(guests.map((guest) => serviceOfGuest(autopilot, guest)))
  }

  /** Keeps the services that have copies at the destination of `--from`, if it is given. */
  private copiedTo(
    {settings}: Autopilot,
    services: readonly ServiceSettings[],
    from?: string,
  ): readonly ServiceSettings[] {
    if (from === undefined) return services

    const targets = copyTargets(settings, services).filter(({destination}) => destination.name === from)
    if (targets.length === 0) this.fail('not-found', `no service is copied to ${from}`)
    return targets.map(({service}) => service)
  }

  private overrides(flags: TestFlags): TestOverrides {
    return defined({
      node: flags.node === 'auto' ? undefined : flags.node,
      storage: flags.storage,
      pool: flags.pool,
      acceptedKeys: flags['accept-key'],
      bandwidthKib: flags.bwlimit,
      memoryCeiling: ceilingOf(flags),
      checks: flags.exec,
      keep: flags.keep ? true : undefined,
      full: flags.full,
      bootTimeoutMs: flags['boot-timeout'],
      timeoutMs: flags.timeout,
    })
  }

  private async writeReport(autopilot: Autopilot, file: string): Promise<void> {
    const html = await testReport(autopilot)
    if (html === undefined) await this.warning('no report was written, because it covers only Proxmox guests')
    else await saveReport(this, file, html)
  }
}
