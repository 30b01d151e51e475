import {err} from 'neverthrow'
import {guestsAwaitingBackup, previewCopy} from '../../../autopilot/backup/copy-preview.js'
import {CopyRuns} from '../../../autopilot/backup/copy.js'
import {ScanBatch} from '../../../autopilot/backup/scan.js'
import {refreshTargets} from '../../../autopilot/backup/verify.js'
import {AutopilotCommand, runFlags, serviceArgs} from '../../../autopilot/cli/command.js'
import {COPIES, copyPreviewText} from '../../../autopilot/cli/output/runs.js'
import {isActive, pausedDestination, resumeHint} from '../../../autopilot/core/settings/target.js'
import {recommendCopyTests} from '../../../autopilot/restore/restore-tests/copy-advice.js'
import {dryRunFlag, textFlag} from '../../../cli/flags.js'
import {limitHeapGrowth} from '../../../cli/process/heap.js'
import {prose} from '../../../domain/text/advice.js'

export default class AutopilotBackupCopy extends AutopilotCommand {
  static override summary = 'Copy the latest backups to additional destinations.'
  static override description = [
    'Copies the latest backup of each service to the destinations listed under backup.copies in the autopilot config file. Each backup copy is verified. A backup that is already at the destination is not copied again. If the daemon is making the same copy, the command waits for it. A guest that awaits its first backup is skipped, unless you name it.',
    'Old backup copies are deleted according to the retention policy of each destination. Those that have already expired are deleted first, to free space. A destination with enabled: false is paused, and is skipped.',
  ].join('\n\n')
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> photos --to cloud',
    {description: 'Preview what would be copied and deleted', command: '<%= config.bin %> <%= command.id %> --dry-run'},
  ]
  static override args = serviceArgs
  static override strict = false
  static override flags = {
    ...dryRunFlag,
    ...runFlags,
    to: textFlag('Copy backups only to this destination.', 'PLACE'),
  }

  protected override readonly needsLinux = 'backup'
  protected override readonly memoryFallbackNote = 'copies are made, but not recorded, and old ones are kept'

  async run() {
    const {argv, flags} = await this.parse(AutopilotBackupCopy)
    limitHeapGrowth()
    const {parallel, to} = flags
    const copies = await this.copies(argv as string[], to)
    const paused = new Set(copies.filter((copy) => !isActive(copy)).map(({destination}) => destination))
    for (const destination of paused) {
      if (to !== undefined) this.unwrap(err(pausedDestination(destination)))

      this.note(prose`${destination.name} is paused. ${resumeHint(destination.name)}`)
    }

    const active = copies.filter(isActive).filter(({destination}) => !destination.isSynced || to !== undefined)
    const autopilot = await this.open(flags['dry-run'] ? 'read' : 'create')
    // A script that names a guest relies on its copy.
    const waiting = argv.length > 0 ? [] : await guestsAwaitingBackup(autopilot, active)
    if (waiting.length > 0) this.note(`no backup to copy yet: ${waiting.join(', ')}`)

    const targets = active.filter(({service}) => !waiting.includes(service.name))
    const texts = paused.size + waiting.length === 0 ? COPIES : {...COPIES, nothing: 'nothing to copy'}
    if (flags['dry-run']) {
      if (targets.length === 0) return this.showAll([], 0, copyPreviewText, {nothing: texts.nothing})

      const batch = new ScanBatch(autopilot, targets)
      return this.preview(targets, (target) => previewCopy(autopilot, target, batch), copyPreviewText)
    }

    return this.report(autopilot, targets.length, texts, async (onDone, onPhase) => {
      const options = {parallel, signal: this.signal, onDone, onPhase, waitsForLock: true}
      const copied = await autopilot.part(CopyRuns).start(targets, options)
      await refreshTargets(autopilot, [])
      for (const advice of recommendCopyTests(autopilot)) this.onClose(() => this.note(advice))

      return copied
    })
  }
}
