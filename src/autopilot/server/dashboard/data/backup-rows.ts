import {defined} from '../../../../domain/defined.js'
import {withFlaws} from '../../../backup/flaws.js'
import {backupsToShow} from '../../../backup/lookup.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {targetsOf} from '../../../core/settings/target.js'
import type {Condition} from '../../../core/state/catalog-records.js'

/** One replica of a backup. */
interface PlaceRow extends Pick<BackupRow, 'id' | 'reason' | 'state'> {
  /** The name of its destination. Absent for the primary one. */
  readonly place?: string
}

/** A backup. Its ID and state are those of its best replica. */
export interface BackupRow {
  readonly id: string
  readonly run: string
  readonly time: string
  readonly sizeBytes: number
  readonly state: Condition | 'problem'
  readonly reason?: string
  /**
   * The reasons why the backup must not be pruned: the IDs of unresolved problems, or `baseline` if newer backups are
   * compared with it to detect lost files.
   */
  readonly heldBy?: readonly string[]
  readonly places: readonly PlaceRow[]
}

const BEST_FIRST: readonly BackupRow['state'][] = ['ok', 'problem', 'unverified', 'damaged']

/** Returns each recorded backup of a service once, newest first. */
export function backupRows(autopilot: Autopilot, service: ServiceSettings): BackupRow[] {
  const known = targetsOf(autopilot.settings, service).flatMap((target) => backupsToShow(autopilot, target))
  const groups = [...Map.groupBy(withFlaws(autopilot, service, known), ({run}) => run).values()]
  const rows = groups.map((replicas): BackupRow => {
    const [best] = replicas.toSorted((a, b) => BEST_FIRST.indexOf(a.state) - BEST_FIRST.indexOf(b.state))
    const {heldBy, id, reason, run, sizeBytes, state, time} = best!
    const places = replicas.map(({id, place, reason, state}) => ({id, state, ...defined({place, reason})}))
    return {id, run, time: new Date(time).toISOString(), sizeBytes, state, ...defined({reason, heldBy}), places}
  })
  return rows.sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
}
