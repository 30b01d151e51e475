import {err} from 'neverthrow'
import {CopyRuns} from '../../../autopilot/backup/copy.js'
import {refreshTargets} from '../../../autopilot/backup/verify.js'
import {AutopilotCommand, runFlags, serviceArgs} from '../../../autopilot/cli/command.js'
import {COPIES} from '../../../autopilot/cli/output/runs.js'
import {isActive, pausedDestination, resumeHint} from '../../../autopilot/core/settings/target.js'
import {recommendCopyTests} from '../../../autopilot/restore/restore-tests/copy-advice.js'
import {textFlag} from '../../../cli/flags.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {prose} from '../../../domain/text/advice.js'

export default class AutopilotBackupCopy extends AutopilotCommand {
  static override summary = 'Copy the latest backups to additional destinations.'
  static override description = [
    'Copies the latest backup of each service to the destinations listed under backup.copies in the autopilot config file. Each backup copy is verified. A backup that is already at the destination is not copied again.',
    'Old backup copies are deleted according to the retention policy of each destination. A destination with enabled: false is paused, and is skipped.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --to cloud',
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...runFlags,
    to: textFlag('Copy backups only to this destination.', 'PLACE'),
  }

  protected override readonly needsLinux = 'backup'
  protected override readonly memoryFallbackNote = 'copies are made, but not recorded, and old ones are kept'

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(AutopilotBackupCopy)
    limitHeapGrowth()
    const {parallel, to} = flags
    const copies = await this.copies(argv as string[], to)
    const paused = new Set(copies.filter((copy) => !isActive(copy)).map(({destination}) => destination))
    for (const destination of paused) {
      if (to !== undefined) this.unwrap(err(pausedDestination(destination)))

      this.note(prose`${destination.name} is paused. ${resumeHint(destination.name)}`)
    }

    const targets = copies.filter(isActive).filter(({destination}) => !destination.isSynced || to !== undefined)
    const autopilot = await this.open('create')
    const texts = paused.size === 0 ? COPIES : {...COPIES, nothing: 'nothing to copy'}
    return this.report(autopilot, targets.length, texts, async (onDone) => {
      const copied = await new CopyRuns(autopilot).start(targets, {parallel, signal: this.signal, onDone})
      await refreshTargets(autopilot, [])
      for (const advice of recommendCopyTests(autopilot)) this.onClose(() => this.note(advice))

      return copied
    })
  }
}
