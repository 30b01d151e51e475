import type {Column} from '../../../cli/output/columns.js'
import {asTime, asUptime} from '../../../cli/output/human.js'
import type {LostPart, Survivor} from '../../backup/catalog/survival.js'

/** Returns the table columns of `autopilot status --lost`, which shows what would come back after a disaster. */
export function survivorColumns(rows: readonly Survivor[]): Column<Survivor>[] {
  return [
    {key: 'service', whole: true},
    {key: 'state', default: false},
    {key: 'isThere', header: 'ORIGINAL', format: (survives) => (survives === true ? 'survives' : 'lost')},
    {key: 'place', header: 'BACKUP IN'},
    {key: 'ageSeconds', header: 'AGE', format: asUptime, align: 'right'},
    {key: 'createdAt', header: 'TIME', format: asTime, default: false},
    {
      key: 'lostParts',
      header: 'LOST',
      format: (_, row) => lostNames(row),
      default: rows.some(({lostParts}) => lostParts.length > 0),
    },
    {key: 'problem', isText: true, isFootnote: true, default: rows.some(({problem}) => problem !== undefined)},
  ]
}

function lostNames({lostParts}: Survivor): string {
  const names = (wanted: LostPart['state']): string =>
    lostParts
      .filter(({state}) => state === wanted)
      .map(({name}) => name)
      .join(', ')
  const [lost, unknown, intended] = [names('lost'), names('unknown'), names('intended')]
  return [lost, unknown && `${unknown} (unknown)`, intended && `${intended} (intended)`].filter(Boolean).join('; ')
}
