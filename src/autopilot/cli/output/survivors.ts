import type {Column} from '../../../cli/output/columns.js'
import {asTime, asUptime} from '../../../cli/output/human.js'
import type {Survivor} from '../../backup/catalog/survival.js'

/** Returns the table columns of `autopilot status --lost`, which shows the backups that would survive a disaster. */
export function survivorColumns(rows: readonly Survivor[]): Column<Survivor>[] {
  return [
    {key: 'service', whole: true},
    {key: 'state', default: false},
    {key: 'isThere', header: 'ORIGINAL', format: (survives) => (survives === true ? 'survives' : 'lost')},
    {key: 'place', header: 'BACKUP IN'},
    {key: 'ageSeconds', header: 'AGE', format: asUptime, align: 'right'},
    {key: 'createdAt', header: 'TIME', format: asTime, default: false},
    {key: 'problem', isText: true, isFootnote: true, default: rows.some(({problem}) => problem !== undefined)},
  ]
}
