import {homelab, type Advice} from '../../../domain/text/advice.js'
import type {Hold} from '../../core/state/catalog-records.js'
import {shortBackupId} from '../catalog/selection.js'
import type {InspectionContext} from './context.js'
import {withoutNumber} from './equal-names.js'

const MAX_QUOTED_LENGTH = 160
const SINCE = ' since '

/** Makes a file name or a warning safe and short enough for an alert. */
export function quoted(text: string, maxLength = MAX_QUOTED_LENGTH): string {
  const half = maxLength / 2
  const short = text.length > maxLength ? `${text.slice(0, half)}…${text.slice(-half)}` : text
  return short.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, '?')
}

/**
 * Formats a file name for an alert, so that it cannot pass for advice from homelab. A name with sentence or shell
 * punctuation is put in double quotes. A colon before a space becomes `?`, because `: ` introduces suggested commands.
 */
export function quotedPath(path: string): string {
  const name = quoted(withoutNumber(path))
  return /[.:!?]\s|[";|&$`]/.test(name) ? `"${name.replaceAll(/"|:(?=\s)/g, '?')}"` : name
}

/**
 * Returns the command that restores a backup that was kept because of suspected data loss. The command overwrites nothing.
 * @param toFolder false to put back missing files, or to restore a guest as a new guest
 */
export function heldRestoreCommand(
  {earlier, folderFor, service}: Pick<InspectionContext, 'earlier' | 'folderFor' | 'service'>,
  hold: Hold,
  toFolder = true,
): Advice {
  const nextSecond = new Date((Math.floor(hold.time / 1000) + 1) * 1000).toISOString().replace('.000', '')
  const name = `${service}-${nextSecond.split('T')[0]}`
  const target = toFolder ? ['--to', folderFor?.(name) ?? `./${name}`] : []
  const held = earlier.find(({run}) => run === hold.run)
  // Only an ID settles the doubts that an earlier loss casts on this backup.
  const choice = held === undefined ? ['--before', nextSecond] : ['--backup', shortBackupId(held.id)]
  return homelab`autopilot restore ${service} ${choice} ${target}`
}

/**
 * Builds the key that identifies a report of lost data, from a path and a run ID. The run ID ensures that a later loss
 * at the same path gets a new report.
 */
export function subjectSince(path: string, {run}: Hold): string {
  return `${path}${SINCE}${run}`
}

/** Extracts the path from the subject of a data loss report. The subject is a path, optionally followed by a run ID. */
export function pathOfSubject(subject: string): string {
  const end = subject.lastIndexOf(SINCE)
  return end === -1 ? subject : subject.slice(0, end)
}

export function holdOf({run, time}: Hold): Hold {
  return {run, time}
}
