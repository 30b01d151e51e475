import {dryRunFlag} from '../../cli/flags.js'
import {RestoreTests} from '../../autopilot/restore-tests/runs.js'
import {sweptText, testPreviewText, RESTORE_TESTS} from '../../autopilot/cli/run-words.js'
import {AutopilotCommand, serviceArgs, runFlags} from '../../autopilot/cli/command.js'

export default class AutopilotRestoreTest extends AutopilotCommand {
  static override summary = 'Test that backups can be restored.'
  static override description = [
    'Restores the latest backups without touching the original services. Without arguments, the command tests the next services in the test rotation.',
    'A VM or container is restored as a temporary guest with no network. The temporary guest starts only after its isolation is verified. The health checks of the service then run inside the temporary guest, which is deleted afterwards. Temporary guests use the VMIDs in restore_testing.vmid_range.',
    'Files are restored to a temporary folder and compared with the backup.',
  ].join('\n\n')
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
