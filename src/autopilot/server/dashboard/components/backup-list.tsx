import {compact} from '../../../../domain/compact.js'
import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import {leftOutNotes} from '../../../backup/external.js'
import type {Backup} from '../../../core/state/catalog-records.js'
import type {BackupRow} from '../data/backup-rows.js'
import type {ServiceDetails} from '../data/facts.js'
import type {PageClock} from '../data/page-clock.js'
import type {AllBackups} from '../data/slow-facts.js'
import {Text, Warnings} from './advice.js'
import {canAct} from './form.js'
import {Ago, Pending, State} from './indicators.js'
import {actionUrl, changesUrl, filesUrl} from './links.js'
import {BACKUP_TONES} from './service-states.js'

const MAX_EXPANDED = 5

interface BackupListProps {
  readonly service: ServiceDetails
  /** True if the files in the backups can be browsed. */
  readonly hasFiles: boolean
  /** The result of `backup list`, which also asks the destinations. Undefined until they have answered. */
  readonly all: AllBackups | undefined
  readonly clock: PageClock
}

/** A recorded backup, or one that only `backup list` knows. */
type Row = BackupRow & Partial<Pick<Backup, 'externalPaths' | 'from'>>

/** Lists each backup of a service once, with its places. Older backups are collapsed, except for those kept from deletion. */
export function BackupList(props: BackupListProps) {
  const {all, service} = props
  const known = new Set(service.backups.map(({run}) => run))
  const foreign = (all?.backups ?? []).filter(({from, run}) => from !== undefined && !known.has(run))
  const others = [...Map.groupBy(foreign, ({from, run}) => `${run} ${from}`).values()].map((places): Row => ({
    ...places[0]!,
    time: new Date(places[0]!.time).toISOString(),
    places,
  }))
  const backups = [...service.backups, ...others].sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
  const expanded = backups.filter(({heldBy}, index) => index < MAX_EXPANDED || heldBy !== undefined)
  const older = backups.filter((row) => !expanded.includes(row))
  return (
    <>
      {backups.length === 0 && (
        <p class="quiet">
          {service.backup === 'off' ? 'The config file turns backups off for this service.' : 'No backups yet.'}
        </p>
      )}
      {expanded.length > 0 && <BackupTable {...props} backups={expanded} />}
      {older.length > 0 && (
        <details>
          <summary>Show {counted(older.length, 'older backup')}</summary>
          <BackupTable {...props} backups={older} />
        </details>
      )}
      {all === undefined && service.backup !== 'off' && <Pending>Looking for other backups…</Pending>}
      <Warnings texts={all?.warnings ?? []} />
      {[...(all?.hints ?? []), ...leftOutNotes(all?.leftOut ?? [])].map((note) => (
        <p>
          <Text text={note} />
        </p>
      ))}
    </>
  )
}

function BackupTable({backups, clock, hasFiles, service}: BackupListProps & {readonly backups: readonly Row[]}) {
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
        {backups.map(({externalPaths, from, heldBy = [], id, places, reason, sizeBytes, state, time}) => (
          <tr>
            <th scope="row" title={id}>
              {clock.text(Date.parse(time))}{' '}
              <small>
                <Ago at={time} clock={clock} />
              </small>
            </th>
            <td>
              <State tone={BACKUP_TONES[state]}>{state}</State>
              {from !== undefined && <small> from {from}</small>}
              <Places places={places} isOwn={from === undefined} />
              {reason !== undefined && <p class="detail">{reason}</p>}
              {heldBy.map((holder) => (
                <Hold holder={holder} />
              ))}
            </td>
            <td class="number">{externalPaths && sizeBytes === 0 ? '–' : formatSize(sizeBytes)}</td>
            <td class="number">
              {canAct() && hasFiles && <a href={filesUrl(service.name, id)}>Files</a>}{' '}
              {canAct() && hasFiles && !externalPaths && <a href={changesUrl(service.name, id)}>Changes</a>}{' '}
              {canAct() && (
                <a href={actionUrl(service.name, 'restore', {backup: id, ...(externalPaths && {to: ''})})}>Restore</a>
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/** Names the destinations that have a backup, and marks a backup that only one of them has. */
function Places({isOwn, places}: Pick<Row, 'places'> & {readonly isOwn: boolean}) {
  const texts = places.map(({place, state}) => {
    const name = place === undefined ? 'primary' : `copy in ${place}`
    return state === 'ok' || places.length === 1 ? name : `${name} (${state})`
  })
  const mark = places[0]?.place === undefined ? 'no copy' : 'no other copy'
  return (
    <div class="quiet text" title={compact(places.map(({reason}) => reason)).join('\n')}>
      <small>{texts.join(' · ')}</small> {isOwn && places.length === 1 && <span class="badge">{mark}</span>}
    </div>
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
