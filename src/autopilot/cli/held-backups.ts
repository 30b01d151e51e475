import {asTime} from '../../cli/output/human.js'
import {printable} from '../../cli/output/text-width.js'
import {terminalWidth, wrapProse} from '../../cli/output/wrap.js'
import {shellWord} from '../../domain/text/shell-words.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Backup} from '../core/state/catalog-records.js'
import {isNewer, shortBackupId} from '../backup/catalog/selection.js'
import {heldBackups} from '../backup/lookup.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {followsCriticalLoss, needsChoice, type HeldBackup, type Offer, type Proposal} from '../restore/choice.js'
import {findingText} from '../restore/problems.js'
import type {BaseCommand} from '../../cli/base-command.js'

/** Returns the backups older than `chosen` that are being kept because of suspected data loss, oldest first. */
export function heldBefore(autopilot: Autopilot, service: ServiceSettings, chosen: Backup): HeldBackup[] {
  return heldBackups(autopilot, service)
    .filter(({backup}) => isNewer(chosen, backup))
    .sort((a, b) => a.backup.time - b.backup.time)
}

/** Returns the held backups to search for lost files: newest first, but those that need the user's choice last. */
export function heldForLostFiles(
  autopilot: Autopilot,
  service: ServiceSettings,
  {backup: chosen, latest}: Proposal,
): (HeldBackup & Pick<Proposal, 'dilemma'>)[] {
  const held = heldBefore(autopilot, service, chosen).toReversed()
  const distant = held.filter(({backup}) => needsChoice(backup, latest))
  return [
    ...held.filter((hold) => !distant.includes(hold)),
    ...distant.map((hold) => ({...hold, dilemma: {backup: hold.backup, reason: findingText(hold.finding)}})),
  ]
}

export function heldWarning({backup, finding}: HeldBackup): string {
  return `${findingText(finding)}. The backup ${datedId(backup)} is from before this problem. To restore that backup instead, add --backup ${shellWord(backup.id)}`
}

/** Describes what each of the two backups of a dilemma lacks. */
export function dilemmaTexts(newer: Backup, {backup: older, tradeoff}: Offer): {newer: string; older: string} {
  const doubt = followsCriticalLoss(older) ? 'was itself made after a critical loss, and ' : ''
  const otherProblem = tradeoff === undefined ? '' : `. It also has another problem: ${tradeoff}`
  return {
    newer: `${datedId(newer)} has the recent changes, but also this problem`,
    older: `${datedId(older)} is from before this problem, but ${doubt}lacks all later changes${otherProblem}`,
  }
}

/** Asks whether to restore an older backup in place of `newer`. Ends the command if the question is cancelled. */
export async function prefersOlder(command: BaseCommand, newer: Backup, offer: Offer): Promise<boolean> {
  const texts = dilemmaTexts(newer, offer)
  // The user needs these lines to answer, even with --quiet.
  const {stderr} = command.runtime
  const lines = [offer.reason, `  1. ${texts.newer}`, `  2. ${texts.older}`].map((line) => printable(line))
  command.progress.stop()
  stderr.write(`${wrapProse(lines.join('\n'), terminalWidth(stderr))}\n`)
  if (offer.isAdvised !== undefined)
    return command.unwrap(command.prompt.confirm('Restore the earlier backup instead?', '--backup', offer.isAdvised))
  for (;;) {
    const answer = await command.unwrap(command.prompt.text('Which backup should be restored (1 or 2)?', '--backup'))
    if (/^[12]$/.test(answer.trim())) return answer.trim() === '2'
  }
}

export function datedId({id, time}: Backup): string {
  return `${shortBackupId(id)} (${asTime(new Date(time).toISOString())})`
}

/**
 * Adds the backup's date to a restore plan if the backup is a restic snapshot. The IDs of other backups already show
 * the date.
 */
export function withDate(plan: string, {id, time}: Backup): string {
  return shortBackupId(id) === id ? plan : `${plan}\nthe backup is from ${asTime(new Date(time).toISOString())}`
}
