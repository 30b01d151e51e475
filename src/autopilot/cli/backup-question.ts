import type {BaseCommand} from '../../cli/base-command.js'
import {printable} from '../../cli/output/text-width.js'
import {terminalWidth, wrapProse} from '../../cli/output/wrap.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {formatTime} from '../../domain/time/format.js'
import {shortBackupId} from '../backup/catalog/selection.js'
import type {RestoreCapabilities} from '../core/drivers/restorer.js'
import type {Backup} from '../core/state/catalog-records.js'
import type {Choice, Question} from '../restore/choice.js'
import {questionTexts, type BackupOption} from '../restore/question.js'

/** Says what a restore does with data that is newer than the backup. */
export function newerDataText(
  {partInPlace}: RestoreCapabilities,
  inPlace: boolean,
  isMissingOnly: boolean,
  options: readonly BackupOption[] = [],
): string {
  if (options.some(({toFolder}) => toFolder)) {
    return 'Your current files stay as they are. Without a new folder, only missing files come back.'
  }

  if (isMissingOnly) return 'Only missing files come back. Overwritten files stay as they are.'
  if (!inPlace) return 'Your current data stays as it is.'
  return partInPlace ? 'Newer files are moved aside, not deleted.' : 'The backup replaces all newer changes.'
}

/** Asks which backup to restore, without a default. Ends the command if the question is cancelled. */
export async function askBackup(
  command: BaseCommand,
  service: string,
  question: Question,
  newerData: string,
  isMissingOnly = false,
): Promise<Choice> {
  const {options, reasons} = questionTexts(question, formatTime, isMissingOnly)
  const numbered = options.map(({text}, index) => `  ${index + 1}. ${text}`)
  const lines = [...reasons, ...numbered, newerData].map((line) => printable(line))
  // The user needs these lines to answer, even with --quiet.
  const {stderr} = command.runtime
  command.progress.stop()
  stderr.write(`${wrapProse(lines.join('\n'), terminalWidth(stderr))}\n`)
  for (;;) {
    const answer = await command.unwrap(
      command.prompt.text(`Which backup of ${service} (1-${options.length})?`, '--backup'),
    )
    const option = options[Number(answer) - 1]
    if (option !== undefined) return option.choice
  }
}

/**
 * Adds the backup's date to a restore plan if the backup is a restic snapshot. The IDs of other backups already show
 * the date.
 */
export function withDate(plan: Prose, {id, time}: Backup): Prose {
  return shortBackupId(id) === id ? plan : prose`${plan}\nthe backup is from ${formatTime(time)}`
}
