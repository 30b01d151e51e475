import type {Column} from '../../cli/output/columns.js'
import {asBytes} from '../../cli/output/human.js'
import {renderTable} from '../../cli/output/table.js'
import {compact} from '../../domain/compact.js'
import {joinProse, type Prose} from '../../domain/text/advice.js'
import {ASSUMED_CHANGE, type StorageUse} from '../backup/catalog/forecast.js'
import {downloadLines} from '../backup/forecast.js'
import {deduplicationText} from '../destinations/estimate/deduplication.js'
import {useText, type Methods} from '../destinations/estimate/recommendation.js'
import type {ServiceEstimate, StorageEstimate} from '../destinations/estimate/storage.js'

type Row = Methods & Partial<Pick<ServiceEstimate, 'backups' | 'sizeBytes'>> & {readonly service: string}

const need = (first: keyof Methods, second: keyof Methods, header: string): Column<Row> => ({
  key: 'service',
  header,
  align: 'right',
  format: (_, row) => useText(row[first] ?? row[second]),
})

const columns: readonly Column<Row>[] = [
  {key: 'service'},
  {key: 'sizeBytes', header: 'DATA', align: 'right', format: asBytes},
  {key: 'backups', align: 'right', format: (_, {backups}) => `${backups?.now} → ${backups?.full}`},
  need('files', 'vzdump', 'ARCHIVES'),
  need('restic', 'pbs', 'RESTIC OR PBS'),
]

/** Explains how the amount of data that changes between two backups was estimated. */
const CHANGES: Readonly<Record<ServiceEstimate['changes'], string>> = {
  backups: 'The amount of changed data per backup was measured from earlier backups',
  assumed: `The amount of changed data is assumed to be ${ASSUMED_CHANGE.guests * 100}% per backup for guests and ${ASSUMED_CHANGE.files * 100}% for files`,
}

/** Formats the estimate of the space that backups need as a table, with notes on its accuracy and a recommendation. */
export function estimateText(
  services: readonly ServiceEstimate[],
  {
    advice,
    deduplication = [],
    destinations = [],
    total,
  }: Pick<StorageEstimate, 'advice' | 'deduplication' | 'destinations' | 'total'>,
): Prose {
  if (services.length === 0) return 'there are no backups whose size can be estimated'

  const notes: string[] = []
  for (const [basis, text] of Object.entries(CHANGES)) {
    const names = services.filter(({changes}) => changes === basis).map(({service}) => service)
    if (names.length > 0) notes.push(`${text}: ${names.join(', ')}`)
  }

  const sum = {
    service: 'total',
    files: added(total.files, total.vzdump),
    restic: added(total.restic, total.pbs),
  }
  return joinProse(
    [
      renderTable<Row>(services.length === 1 ? services : [...services, sum], columns, {header: true}).trimEnd(),
      '',
      ...notes,
      ...guestNotes(services),
      ...deduplication.map(deduplicationText),
      ...downloadLines(destinations),
      ...advice,
    ],
    '\n',
  )
}

function guestNotes(services: readonly ServiceEstimate[]): string[] {
  const copies = compact(services.map(({resticCopies}) => resticCopies))
  if (copies.length === 0) return []

  const total = copies.reduce((sum, use) => added(sum, use))
  return [
    `For guests, the last column applies to PBS. Copies in restic would need ${useText(total)}, if each adds ${ASSUMED_CHANGE.guestsInRestic * 100}%.`,
  ]
}

function added(one: StorageUse | undefined, other: StorageUse | undefined): StorageUse {
  const [a, b] = [one ?? {nowBytes: 0, fullBytes: 0}, other ?? {nowBytes: 0, fullBytes: 0}]
  return {nowBytes: a.nowBytes + b.nowBytes, fullBytes: a.fullBytes + b.fullBytes}
}
