import {Args} from '@oclif/core'
import {ClaimFiles} from '../../../cli/backup-test/claim-files.js'
import {backupTestFlags} from '../../../cli/backup-test/flags.js'
import {TestFiles} from '../../../cli/backup-test/history.js'
import {exitCodeOfTests, previewText, testErrors, testsDocument, testsText} from '../../../cli/backup-test/output.js'
import {checkReportWritable, writeReport} from '../../../cli/backup-test/report-file.js'
import {BACKUP_TIMEOUT_MS} from '../../../cli/backup/run-flags.js'
import {BaseCommand} from '../../../cli/base-command.js'
import {confirm} from '../../../cli/change.js'
import type {FlagValues} from '../../../cli/list-command.js'
import {nodeShell} from '../../../cli/node/node-shell.js'
import {ceilingOf} from '../../../cli/placement-flags.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {BOOT_MS} from '../../../domain/restore-test/boot-watch.js'
import {joinProse} from '../../../domain/text/advice.js'
import {oneLine} from '../../../domain/text/lines.js'
import {BackupTestService, type BackupTestPlan} from '../../../services/backup-test/backup-test.js'
import {identifyCluster} from '../../../services/backup-test/identify.js'

export default class BackupTestCommand extends BaseCommand {
  static override summary = 'Restore backups as isolated guests, and check that they boot.'
  static override description = `The command restores the newest backup of each guest without network and host devices, boots it, and deletes it. It shows a plan first, and tests one guest per node at a time. The original guests are not touched.

Each test has one of four results:
- booted: the guest agent answered, a login prompt appeared, the VM obeyed its power button, or a container's init finished booting.
- unconfirmed: the guest started, but nothing proves that it booted. The report shows a VM's screen.
- failed: the restore, the boot or a check failed.
- skipped: the test could not run.

The exit code is 10 if a test failed, and 9 if one was skipped or unconfirmed, or if a test guest cannot be deleted. That guest is stopped, and its original gets no test until it is gone. Ctrl-C deletes the test guests. After a kill, the next run on this machine deletes them.`

  static override strict = false
  static override args = {
    guest: Args.string({
      description: 'Names or VMIDs of guests, or backups as a volume ID or GUEST@DATE.',
      required: false,
    }),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> --all --report report.html',
    '<%= config.bin %> <%= command.id %> db --exec "systemctl is-active postgresql"',
    {
      description: 'Keep an older backup running for inspection',
      command: '<%= config.bin %> <%= command.id %> web@2026-01-31 --keep',
    },
  ]

  static override flags = backupTestFlags

  protected override readonly isRecorded = false
  private testCount = 0

  async run() {
    const {argv, flags} = await this.parse(BackupTestCommand)
    if (flags.report !== undefined) await checkReportWritable(this, flags.report)

    const service = await this.service(flags)
    // Leftovers go first, because the plan needs their space and memory.
    const leftovers = flags['dry-run'] ? {deleted: [], remaining: []} : await service.removeLeftovers()
    for (const vmid of leftovers.deleted) this.note(`deleted the test guest ${vmid}, which an earlier run left behind`)

    this.progress.start('find the backups')
    const plan = await this.unwrap(
      service.plan({names: argv as string[], selectors: flags.selector ?? [], all: flags.all}),
    )
    this.progress.stop()
    for (const warning of plan.warnings) await this.warning(warning)

    const text = joinProse(plan.preview.map(previewText), '\n')
    if (flags['dry-run']) {
      const document = testsDocument(plan.preview, {dryRun: true})
      this.endWith(exitCodeOfTests(plan.preview))
      this.repeatOnStderr(testErrors(plan.preview))
      return this.present<typeof document, object>(document, {text, rows: document.results})
    }

    if (plan.changes && !flags.yes) {
      this.note(text)
      await confirm(this, 'Restore and boot these backups as isolated guests?', flags)
    }

    return this.runTests(plan, flags.report, leftovers.remaining.length > 0)
  }

  private async service(flags: FlagValues<typeof backupTestFlags>): Promise<BackupTestService> {
    const {endpoints, memoryCeiling, ssh} = await this.settings()
    const pve = await this.pve()
    const record = new TestFiles(this.environment, endpoints)
    await identifyCluster(pve, record)
    return new BackupTestService(pve, {
      ...defined({
        node: flags.node === 'auto' ? undefined : flags.node,
        storage: flags.storage,
        pool: flags.pool,
        acceptedKeys: flags['accept-key'],
        bandwidthKib: flags.bwlimit,
        memoryCeiling: ceilingOf(flags) ?? memoryCeiling,
      }),
      checks: flags.exec ?? [],
      keep: flags.keep,
      full: flags.full,
      bootTimeoutMs: flags['boot-timeout'] ?? BOOT_MS,
      earlierTests: record.list(),
      claims: new ClaimFiles(this.environment, endpoints),
      ssh: nodeShell(this.runtime, pve, ssh),
      waitOptions: () => this.waitOptions({...flags, timeout: flags.timeout ?? BACKUP_TIMEOUT_MS}),
      onTested: (test) => {
        // Each result is saved at once, so that a killed run does not lose hours of tests.
        const problem = record.add(test)
        if (problem !== undefined) void this.warning(problem)
        // The summary follows at once, and would repeat the result.
        if (this.testCount === 1) return

        const reason = test.result === 'booted' ? '' : `: ${test.reason}`
        const result = oneLine(`${guestLabel(test)}: ${test.result}${reason}`)
        if (this.runtime.stderr.isTTY || this.progress.isLog) this.note(result)
      },
    })
  }

  private async runTests(plan: BackupTestPlan, report: string | undefined, hasLeftovers: boolean) {
    this.interruption.enterCritical('A test guest may be left. The next backup test on this machine deletes it.')
    this.testCount = plan.preview.length
    this.progress.start('test the backups')
    const {tests} = await this.unwrap(plan.apply(this.waitOptions({})))
    this.progress.stop()
    if (report !== undefined) {
      await writeReport(this, report, tests)
    } else if (tests.some(({result, screenshot}) => result !== 'booted' && screenshot !== undefined)) {
      this.note('To see the screens of the VMs, add --report report.html')
    }

    const {stopped} = this.interruption
    const exitCode = exitCodeOfTests(tests) || (hasLeftovers ? EXIT_CODES.partial : 0)
    this.endWith(stopped === 'interrupted' || stopped === 'terminated' ? EXIT_CODES[stopped] : exitCode)
    this.repeatOnStderr(testErrors(tests))
    const document = testsDocument(tests)
    return this.present<typeof document, object>(document, {text: testsText(tests), rows: document.results})
  }
}
