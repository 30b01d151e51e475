import {ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {changedKeys, type HistoryRecord, type RecordedChange} from '../../domain/history/record.js'
import {settingDifferences} from '../../domain/resource/differences.js'
import type {Difference} from '../../domain/resource/resource.js'
import {kindNamed} from '../../services/resource/stages.js'
import type {Column} from '../output/columns.js'
import {asTime} from '../output/human.js'
import type {HistoryStore} from './store.js'

interface ChangeView {
  readonly kind: string
  readonly id: string
  readonly title: string
  /** `unknown`: the state before or after the command could not be read. */
  readonly action: 'create' | 'delete' | 'unknown' | 'update'
  readonly differences: readonly Difference[]
  readonly secrets?: readonly string[]
  readonly replacedData?: boolean
}

/** A record as `history` prints it, with the keys and values of resource files. */
export interface RecordView extends Omit<HistoryRecord, 'changes' | 'endpoints'> {
  readonly changes: readonly ChangeView[]
}

/**
 * The records of a cluster, newest first. Damaged files are skipped with a warning. Fails with `unexpected` if the
 * history folder cannot be read.
 */
export function readHistory(
  store: HistoryStore,
  endpoints: readonly string[],
  warn: (text: string) => void,
): Result<HistoryRecord[], Failure> {
  try {
    return ok(store.list(endpoints, (file) => warn(`skipping ${file}, which is damaged`)))
  } catch (error) {
    return fail('unexpected', `cannot read ${store.folder} (${(error as NodeJS.ErrnoException).code})`, {
      hint: 'Check its permissions',
    })
  }
}

export function recordView({changes, command, id, startedAt, undoneAt, undoOf}: HistoryRecord): RecordView {
  return defined({id, startedAt, command, undoOf, undoneAt, changes: changes.map(changeView)})
}

export const historyColumns: readonly Column<RecordView>[] = [
  {key: 'id', align: 'right', whole: true},
  {key: 'startedAt', header: 'TIME', format: asTime},
  {key: 'command', whole: true, format: (_, record) => commandText(record)},
  {key: 'changes', isText: true, format: (_, {changes}) => changesText(changes)},
  {key: 'undoOf', default: false},
  {key: 'undoneAt', format: asTime, default: false},
]

function commandText({command, undoneAt, undoOf}: RecordView): string {
  return `${command}${undoOf === undefined ? '' : ` ${undoOf}`}${undoneAt === undefined ? '' : ' (undone)'}`
}

function changesText(changes: readonly ChangeView[]): string {
  const texts = changes.map(({action, differences, replacedData = false, secrets = [], title}) => {
    const words = {create: 'created', delete: 'deleted', unknown: 'result unknown'}
    const keys = [...differences.map(({key}) => key), ...secrets, ...(replacedData ? ['disk contents'] : [])]
    return `${title}: ${action === 'update' ? keys.join(', ') : words[action]}`
  })
  return texts.join('; ')
}

function changeView(change: RecordedChange): ChangeView {
  const {after, before, id, kind, replacedData, secrets, title} = change
  const format = kindNamed(kind)
  const action = recordedAction(change)
  const differences =
    format === undefined || action === 'unknown'
      ? []
      : settingDifferences(format, changedKeys(before, after), before ?? {}, after ?? {})
  return defined({kind, id, title, action, differences, secrets, replacedData})
}

function recordedAction({after, before, state}: RecordedChange): ChangeView['action'] {
  if (state !== 'confirmed') return 'unknown'
  if (before === undefined) return 'create'
  return after === undefined ? 'delete' : 'update'
}
