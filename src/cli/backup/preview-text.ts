import {guestLabel} from '../../domain/guest.js'
import {counted} from '../../domain/text/lines.js'
import type {PrunePlan} from '../../services/backup/prune.js'
import type {PreparedRestore} from '../../services/backup/restore-request.js'
import {restoreSteps} from '../../services/backup/restore-text.js'
import {nodeField, optionFields} from '../create/preview-text.js'
import {asRate, asTime} from '../output/human.js'
import {layOutPreview, type PreviewField} from '../output/preview.js'

/** Describes a planned restore, and the settings that it overrides. @param width in terminal cells; undefined for a pipe */
export function restorePreviewText(prepared: PreparedRestore, width: number | undefined): string {
  const {backup, node, placement, plan, request, target, type} = prepared
  const {bridge, options, storage} = request.settings
  const action = target === undefined ? `create ${plan.name}` : `overwrite ${guestLabel(target)}`
  const fields: PreviewField[] = [
    ...(placement === undefined ? [] : [nodeField(placement)]),
    ['Storage', storage.all, ...[...storage.from].map(([from, to]) => `${to} instead of ${from}`)],
    ['Networks', bridge, request.keepNetwork && 'stay connected'],
    ['Identity', request.keepIdentity && 'same MAC addresses as in the backup'],
    ...optionFields(type, {...options}),
    ['Pool', request.pool],
    ['Bandwidth', request.bandwidthKib ? asRate(request.bandwidthKib * 1024) : undefined],
    ['Live', request.live && 'starts during the restore'],
    ['Safety copy', target !== undefined && !request.safetyCopy && 'none'],
    ['Steps', ...restoreSteps(prepared).split('\n')],
  ]
  return layOutPreview(`would ${action} on ${node}, from the backup of ${asTime(backup.time)}`, fields, width)
}

/** Lists a guest's backups on one storage with their marks. Volume IDs are added if they fit into `width`. */
export function prunePreviewText({owner, preview}: PrunePlan, width = Infinity): string {
  const {backups, keep, removed, storage} = preview
  const rows = backups.map(({createdAt, mark}) => `  ${mark.padEnd(9)}  ${asTime(createdAt)}`)
  const wideRows = backups.map(({volume}, index) => `${rows[index]}  ${volume}`)
  return [
    `would delete ${removed} of ${counted(backups.length, 'backup')} of ${owner} on ${storage} (${keep}):`,
    ...(wideRows.every((row) => row.length <= width) ? wideRows : rows),
  ].join('\n')
}
