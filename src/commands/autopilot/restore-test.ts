import {limitHeapGrowth} from '../../cli/process/heap.js'
import {dryRunFlag} from '../../cli/flags.js'
import {RestoreTests} from '../../autopilot/restore/restore-tests/runs.js'
import {sweptText, testPreviewText, RESTORE_TESTS} from '../../autopilot/cli/output/runs.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../autopilot/cli/command.js'

export default class AutopilotRestoreTest extends AutopilotCommand {
  static override summary = 'Test that backups can be restored.'
  static override description = [
    'Tests the latest backups by restoring them, without touching the original services. If you name no services, the command tests the three that have gone longest without a test, or as many as restore_testing.random_services says.',
    'A restore test restores a VM or container as a temporary guest with no network. The test verifies that the guest is isolated, starts it, runs the health checks of the service inside it, and then deletes it. Temporary guests use the VMIDs in restore_testing.vmid_range.',
    'A restore test of files restores them to a temporary folder and compares them with the backup.',
  ].join('\n\n')
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> nextcloud']
  static override args = serviceArgs
  static override strict = false
  static override flags = {...dryRunFlag, 'poll-interval': runFlags['poll-interval']}

  protected override readonly runsAtLowPriority = true

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotRestoreTest)
    limitHeapGrowth()
    const autopilot = await this.open()
    const tests = autopilot.part(RestoreTests)
    const services = argv.length === 0 ? tests.choose() : await this.services(argv as string[])
    if (flags['dry-run']) return this.preview(services, async (service) => tests.preview(service), testPreviewText)

    for (const guest of await this.unwrap(tests.sweep(services))) this.note(sweptText(guest))
    return this.report(autopilot, services.length, RESTORE_TESTS, (onDone, onPhase) =>
      tests.start(services, {
        parallel: 1,
        signal: this.signal,
        onDone,
        onPhase,
        onNote: (text) => this.note(text),
      }),
    )
  }
}
