import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {BackupRow, ServiceDetails} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import {canAct} from './form.js'
import {Ago, State} from './indicators.js'
import {actionUrl, changesUrl, filesUrl} from './links.js'
import {BACKUP_TONES} from './service-states.js'

const MAX_EXPANDED = 5

interface BackupListProps {
  readonly service: ServiceDetails
  /** True if the files in the backups can be browsed. */
  readonly hasFiles: boolean
  readonly clock: PageClock
}

/**
 * Lists the backups of a service by date and age. Older backups are collapsed, except for those kept from deletion.
 */
export function BackupList(props: BackupListProps) {
  const {backup, backups} = props.service
  if (backups.length === 0) {
    return (
      <p class="quiet">
        {backup === 'off' ? 'The config file turns backups off for this service.' : 'No backups yet.'}
      </p>
    )
  }

  const expanded = backups.filter(({heldBy}, index) => index < MAX_EXPANDED || heldBy !== undefined)
  const older = backups.filter((row) => !expanded.includes(row))
  return (
    <>
      <BackupTable {...props} backups={expanded} />
      {older.length > 0 && (
        <details>
          <summary>Show {counted(older.length, 'older backup')}</summary>
          <BackupTable {...props} backups={older} />
        </details>
      )}
    </>
  )
}

function BackupTable({backups, clock, hasFiles, service}: BackupListProps & {readonly backups: readonly BackupRow[]}) {
  return (
    <table class="backups">
      <thead>
        <tr>
          <th scope="col">Date</th>
          <th scope="col">State</th>
          <th scope="col" class="number">
            Size
          </th>
          <td />
        </tr>
      </thead>
      <tbody>
        {backups.map(({heldBy = [], id, reason, sizeBytes, state, time}) => (
          <tr>
            <th scope="row" title={id}>
              {clock.text(Date.parse(time))}{' '}
              <small>
                <Ago at={time} clock={clock} />
              </small>
            </th>
            <td>
              <State tone={BACKUP_TONES[state]}>{state}</State>
              {reason !== undefined && <p class="detail">{reason}</p>}
              {heldBy.map((holder) => (
                <Hold holder={holder} />
              ))}
            </td>
            <td class="number">{formatSize(sizeBytes)}</td>
            <td class="number">
              {canAct() && hasFiles && <a href={filesUrl(service.name, id)}>Files</a>}{' '}
              {canAct() && hasFiles && <a href={changesUrl(service.name, id)}>Changes</a>}{' '}
              {canAct() && <a href={actionUrl(service.name, 'restore', {backup: id})}>Restore</a>}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/**
 * Shows why a backup is kept from deletion. `holder` is an entry of `Backup.heldBy`.
 */
function Hold({holder}: {readonly holder: string}) {
  if (holder === 'protected') return <State tone="held">protected</State>
  if (holder === 'baseline') return <State tone="held">kept as a reference to detect gradual file loss</State>
  return (
    <State tone="held">
      kept because of finding <a href={`#finding-${holder}`}>{holder}</a>
    </State>
  )
}
