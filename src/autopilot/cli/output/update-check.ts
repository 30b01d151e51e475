import type {View} from '../../../cli/output/format.js'
import {asTime} from '../../../cli/output/human.js'
import {TAG_LEVELS} from '../../../domain/image/newer-tags.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import type {AvailableUpdate} from '../../core/settings/update.js'
import {detailsText, type UpdateSummary} from '../../updates/overview.js'

/** A row of `update --check`: an update, or something that was not checked or needs a reboot. */
export interface UpdateCheckRow extends Omit<AvailableUpdate, 'state'> {
  /** The name of the service or node. */
  readonly service: string
  /** Set in the rows of a node. */
  readonly node?: string
  readonly state?: NonNullable<AvailableUpdate['state']> | 'reboot needed'
}

export function checkRows(
  {name, needsReboot, reason, type}: UpdateSummary,
  found: readonly AvailableUpdate[],
): UpdateCheckRow[] {
  const owner = {service: name, ...(type === 'node' && {node: name})}
  const rows: UpdateCheckRow[] = found.map((update) => ({...owner, ...update}))
  const isExplained = rows.some(({state}) => state === 'not checked')
  if (reason !== undefined && !isExplained) rows.push({...owner, name, state: 'not checked', reason})
  if (needsReboot) rows.push({...owner, name, state: 'reboot needed'})
  return rows
}

/** Suggests the smallest step for the first service that has a newer tag. */
export function newerTagsHint(rows: readonly UpdateCheckRow[]): Prose | undefined {
  for (const {newerTags, service} of rows) {
    const level = TAG_LEVELS.find((candidate) => newerTags?.[candidate] !== undefined)
    if (level) return prose`to move to a newer tag: ${homelab`autopilot update ${service} --newer ${level}`}`
  }

  return undefined
}

/** Returns the table with one line for each node and service. */
export function overviewView(summaries: readonly UpdateSummary[]): View<object> {
  const rows = summaries.map((summary) => ({
    ...summary,
    newerTags: summary.newerTags.join('; ') || undefined,
    reboot: summary.needsReboot ? 'needed' : undefined,
    details: detailsText(summary) || undefined,
  }))
  return {
    rows,
    columns: [
      {key: 'name', whole: true},
      {key: 'type'},
      {key: 'updates', align: 'right', whole: true},
      {key: 'security', align: 'right', default: rows.some(({security}) => security !== undefined)},
      {key: 'reboot', whole: true, default: rows.some(({needsReboot}) => needsReboot)},
      {key: 'newerTags', header: 'NEWER TAGS', isFootnote: true, default: rows.some(({newerTags}) => newerTags)},
      {key: 'details', isFootnote: true, default: rows.some(({details}) => details)},
    ],
  }
}

/** Returns the table with one line for each update. */
export function detailView(rows: readonly UpdateCheckRow[]): View<UpdateCheckRow> {
  return {
    columns: [
      {key: 'service', whole: true},
      {key: 'name', header: 'UPDATE'},
      {key: 'installed'},
      {key: 'available'},
      {key: 'state', default: rows.some(({state}) => state !== undefined)},
      {
        key: 'waitingUntil',
        header: 'UNTIL',
        default: rows.some(({waitingUntil}) => waitingUntil !== undefined),
        format: asTime,
      },
      {key: 'reason', default: rows.some(({reason}) => reason !== undefined), isFootnote: true, labelKey: 'name'},
    ],
    nameKey: 'service',
  }
}
