import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {DestinationForecast} from '../../../backup/forecast.js'
import {PRIMARY} from '../../../core/settings/target.js'
import type {GrowingStorage} from '../../../monitoring/cluster-health.js'
import type {DestinationSummary} from '../data/destinations.js'
import {Meter, Pending, State} from './indicators.js'
import {storageName, storageUsage, toneOfStorage, usedFraction} from './infrastructure.js'

export interface DestinationsProps {
  readonly destinations: readonly DestinationSummary[]
  /** The storage forecasts. Undefined while they are still being computed. */
  readonly forecasts: readonly DestinationForecast[] | undefined
  readonly storages: readonly GrowingStorage[]
}

/** Shows a card for each destination, with its storage use and forecast. */
export function Destinations({destinations, forecasts, storages}: DestinationsProps) {
  return (
    <ul class="destinations">
      {destinations.map((destination) => {
        const {backups, current, folder, isPaused, name, scanProblem, services, storage} = destination
        return (
          <li>
            <h3>
              {name === PRIMARY ? 'Primary' : name}{' '}
              <small>{storage === undefined ? folder : `storage ${storage}`}</small>
            </h3>
            {isPaused && <State tone="idle">paused · {counted(backups, 'backup')}</State>}
            {!isPaused && (
              <State tone={current === services ? 'good' : 'warn'}>
                {current} of {counted(services, 'service')} up to date · {counted(backups, 'backup')}
              </State>
            )}
            {!isPaused && scanProblem !== undefined && <p class="detail">The last scan failed: {scanProblem}</p>}
            {storage === undefined ? (
              <FolderUsage destination={destination} forecasts={forecasts} />
            ) : (
              storages.filter((candidate) => candidate.storage === storage).map((found) => <StorageUsage {...found} />)
            )}
          </li>
        )
      })}
    </ul>
  )
}

function StorageUsage(storage: GrowingStorage) {
  return (
    <>
      <Meter fraction={usedFraction(storage)} tone={toneOfStorage(storage)} />
      <p class="detail">
        {storageName(storage)}: {storageUsage(storage)}
        {storage.daysLeft === undefined && ', no forecast'}
      </p>
    </>
  )
}

function FolderUsage({
  destination: {name, usedBytes},
  forecasts,
}: Pick<DestinationsProps, 'forecasts'> & {readonly destination: DestinationSummary}) {
  if (forecasts === undefined) return <Pending>Computing the forecast…</Pending>

  const {neededBytes, space} = forecasts.find(({destination}) => destination === name) ?? {}
  // Never show a forecast below the space already in use. The estimate can be lower, because it is based on the newest
  // backups. Older backups might contain since-deleted data, or be kept beyond the retention policy.
  const peakBytes = neededBytes === undefined ? undefined : Math.max(neededBytes, usedBytes)
  const missingBytes = space?.missingBytes
  return (
    <>
      {space !== undefined && (
        <Meter fraction={usedBytes / Math.max(1, space.availableBytes)} tone={missingBytes ? 'warn' : 'good'} />
      )}
      <p class="detail">
        Uses about {formatSize(usedBytes)}
        {space !== undefined && ` of the available ${formatSize(space.availableBytes)}`}.
        {peakBytes !== undefined &&
          ` Forecast: up to ${formatSize(peakBytes)} once the number of backups reaches the retention limit.`}
      </p>
      {missingBytes !== undefined && <State tone="warn">Needs {formatSize(missingBytes)} more space</State>}
    </>
  )
}
