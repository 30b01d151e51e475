import {dryRunFlag} from '../../cli/flags.js'
import {RestoreTests} from '../../autopilot/restore-tests/runs.js'
import {sweptText, testPreviewText, RESTORE_TESTS} from '../../autopilot/cli/run-words.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../autopilot/cli/command.js'

export default class AutopilotRestoreTest extends AutopilotCommand {
  static override summary = 'Restore backups next to the originals, and find out whether they work.'
  static override description = `Without names, the services whose turn it is are tested. VMs and containers get a VMID of restore_testing.vmid_range and no network; before they start, it is verified that nothing connects them to the originals. Then the checks of the service run inside, and the test guest is deleted. Files are restored to a temporary folder and compared.`
  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> nextcloud']
  static override args = serviceArgs
  static override strict = false
  static override flags = {...dryRunFlag, 'poll-interval': runFlags['poll-interval']}

  protected override readonly isPatient = true

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotRestoreTest)
    const autopilot = await this.open()
    const tests = autopilot.part(RestoreTests)
    const services = argv.length === 0 ? tests.choose() : await this.services(argv as string[])
    if (flags['dry-run']) return this.preview(services, (service) => tests.preview(service), testPreviewText)

    for (const guest of await this.unwrap(tests.sweepFor(services))) this.note(sweptText(guest))
    return this.report(autopilot, services.length, RESTORE_TESTS, (onDone, onPhase) =>
      tests.start(services, {
        ...{parallel: 1, signal: this.signal, onDone, onPhase},
        onNote: (text) => this.note(text),
      }),
    )
  }
}
