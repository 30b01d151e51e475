import type {Column} from '../../cli/output/columns.js'
import {asBytes} from '../../cli/output/human.js'
import {renderTable} from '../../cli/output/table.js'
import {formatRetention, keepsAll, type Retention} from '../../domain/backup/retention.js'
import {counted} from '../../domain/text/lines.js'
import {formatSize} from '../../domain/text/size.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {ASSUMED_CHANGE, storageUse, type StorageUse} from '../backup/catalog/forecast.js'
import {DEFAULT_RETENTION} from '../config/backup-settings.js'
import {ASSUMED_RATIO} from '../destinations/estimate/guests.js'

interface Scenario {
  readonly count?: number
  /** The data of one guest. */
  readonly sizeBytes: number
  /** The fraction of the data that changes per day. */
  readonly dailyChange?: number
  readonly retention?: Retention
}

interface MethodUse extends StorageUse {
  readonly method: 'compressed' | 'deduplicated' | 'full'
}

interface WhatIfEstimate {
  readonly methods: readonly MethodUse[]
  readonly assumptions: Required<Scenario> & {
    readonly backupsPerGuest: number
    readonly intervalSeconds: number
    /** The compressed size as a fraction of the original size. */
    readonly compressedFraction: number
    readonly notes: readonly string[]
  }
}

const NOTES = [
  'The data does not grow, and guests share no data.',
  'Deduplicated backups are compressed too.',
  'Data changes repeatedly: four days change only twice as much as one.',
]

const columns: readonly Column<MethodUse>[] = [
  {key: 'method'},
  {key: 'nowBytes', header: 'FIRST BACKUP', align: 'right', format: asBytes},
  {key: 'fullBytes', header: 'ALL BACKUPS', align: 'right', format: asBytes},
]

/** Estimates the bytes that daily backups of hypothetical guests need, with the same rules as for real guests. */
export function estimateWhatIf({
  count = 1,
  dailyChange = ASSUMED_CHANGE.guests,
  retention = DEFAULT_RETENTION,
  sizeBytes,
}: Scenario): WhatIfEstimate {
  const totalBytes = count * sizeBytes
  const forecast = (backupBytes: number) => {
    const need = {sizeBytes: totalBytes, backupBytes, changedBytes: backupBytes * dailyChange}
    return storageUse({...need, changes: 'assumed'}, 0, {intervalMs: DAY_MS, retention})
  }

  const {archives, backups, chunks} = forecast(totalBytes * ASSUMED_RATIO)
  return {
    methods: [
      {method: 'full', ...forecast(totalBytes).archives},
      {method: 'compressed', ...archives},
      {method: 'deduplicated', ...chunks},
    ],
    assumptions: {
      count,
      sizeBytes,
      dailyChange,
      retention,
      backupsPerGuest: backups.full,
      intervalSeconds: DAY_MS / 1000,
      compressedFraction: ASSUMED_RATIO,
      notes: NOTES,
    },
  }
}

/** Formats the estimate as a table, followed by its assumptions. */
export function whatIfText({assumptions, methods}: WhatIfEstimate): string {
  const {backupsPerGuest, compressedFraction, count, dailyChange, notes, retention, sizeBytes} = assumptions
  const lines = [
    `${counted(count, 'guest')} with ${formatSize(sizeBytes)} of data per guest, backed up daily.`,
    `Retention: ${keepsAll(retention) ? 'unlimited, shown after one year' : formatRetention(retention)}.`,
    `Each guest has ${counted(backupsPerGuest, 'backup')}.`,
    `${percent(dailyChange)} of the data changes per day.`,
    `Compression reduces the data to ${percent(compressedFraction)}.`,
    ...notes,
  ]
  const table = renderTable(methods, columns, {header: true}).trimEnd()
  return [table, '', 'Assumptions:', ...lines.map((line) => `- ${line}`)].join('\n')
}

function percent(fraction: number): string {
  return `${Number((fraction * 100).toPrecision(6))}%`
}
