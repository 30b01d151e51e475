import type {Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {counted} from '../../../../domain/text/lines.js'
import type {GuestSeries} from '../../../platforms/proxmox/series/of-guest.js'
import type {PageClock} from '../data/page-clock.js'
import {Pending, State} from './indicators.js'

interface SeriesProps {
  /** Undefined while they are being read. */
  readonly series: Result<readonly GuestSeries[], Failure> | undefined
  readonly clock: PageClock
}

/** Shows the rolling snapshots of a guest. */
export function SnapshotSeriesList({clock, series}: SeriesProps) {
  if (series?.isOk() && series.value.length === 0) return <></>
  return (
    <section aria-labelledby="snapshots">
      <h2 id="snapshots">Snapshots</h2>
      {series === undefined && <Pending>Reading the snapshots…</Pending>}
      {series?.isErr() && <State tone="warn">cannot read the snapshots: {series.error.message}</State>}
      {series?.unwrapOr([]).map(({keep, missed, name, schedule, snapshots}) => (
        <>
          <p>
            The series <b>{name}</b> has the schedule <code>{schedule}</code>, and keeps {keep}.{' '}
            {snapshots.length === 0 && 'It has no snapshot yet.'}
          </p>
          {missed && (
            <p>
              <State tone="warn">
                missed since {clock.dateAndAge(missed.since)}: {missed.reason}
              </State>
            </p>
          )}
          {snapshots.length > 0 && (
            <details>
              <summary>Show {counted(snapshots.length, 'snapshot')}</summary>
              {snapshots.map(({createdAt, name: snapshot}) => (
                <p>
                  <code>{snapshot}</code>{' '}
                  {createdAt === undefined ? 'incomplete' : clock.dateAndAge(Date.parse(createdAt))}
                </p>
              ))}
            </details>
          )}
        </>
      ))}
    </section>
  )
}
