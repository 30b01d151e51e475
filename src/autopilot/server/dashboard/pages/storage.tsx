import {formatSize} from '../../../../domain/text/size.js'
import {deduplicationText} from '../../../destinations/estimate/deduplication.js'
import {useText} from '../../../destinations/estimate/recommendation.js'
import type {StorageEstimate} from '../../../destinations/estimate/storage.js'
import type {GrowingStorage} from '../../../monitoring/cluster-health.js'
import {Text} from '../components/advice.js'
import {linePath} from '../components/charts.js'
import {Pending, State} from '../components/indicators.js'
import {
  byUrgency,
  ClusterNotice,
  storageName,
  storageUsage,
  toneOfStorage,
  untilFull,
} from '../components/infrastructure.js'
import {Page} from '../components/layout.js'
import type {ClusterSnapshot} from '../data/cluster-cache.js'
import type {PageClock} from '../data/page-clock.js'

/**
 * If a storage is expected to be full within this many days, the dashboard's storage page shows a warning in its
 * headline.
 */
const SOON_DAYS = 90

interface StorageProps {
  readonly estimate: StorageEstimate | undefined
  readonly cluster: ClusterSnapshot
  readonly clock: PageClock
}

export function StoragePage({clock, cluster, estimate}: StorageProps) {
  const storages = byUrgency(cluster.facts?.storages ?? [])
  const soon = storages.find(({daysLeft = Number.POSITIVE_INFINITY}) => daysLeft < SOON_DAYS)
  return (
    <Page title="Storage" section="/backups">
      <h1>{soon?.daysLeft === undefined ? 'Storage' : `${storageName(soon)} will be ${untilFull(soon.daysLeft)}`}</h1>
      <ClusterNotice cluster={cluster} />
      <ul class="storages">
        {storages.map((storage) => (
          <li>
            <h2>
              <State tone={toneOfStorage(storage)}>{storageName(storage)}</State>
            </h2>
            <p>
              {storageUsage(storage)}
              {storage.daysLeft !== undefined && ` at ${formatSize(growth(storage))} a day`}
            </p>
            <Forecast storage={storage} now={clock.now} />
          </li>
        ))}
      </ul>
      <section aria-labelledby="needs">
        <h2 id="needs">Space needed by each backup method</h2>
        {estimate === undefined ? (
          <Pending>Measuring the data of each service. This can take a few minutes…</Pending>
        ) : (
          <EstimateTable {...estimate} />
        )}
      </section>
    </Page>
  )
}

/**
 * Shows how much space each service's backups need. The table has the current size, and the expected size once the
 * retention limit is reached.
 */
function EstimateTable({advice, deduplication = [], results}: StorageEstimate) {
  return (
    <>
      {[...deduplication.map(deduplicationText), ...advice].map((text) => (
        <p>
          <Text text={text} />
        </p>
      ))}
      <table class="cards">
        <thead>
          <tr>
            <th>Service</th>
            <th>Data</th>
            <th>Archives</th>
            <th>restic or Proxmox Backup Server</th>
          </tr>
        </thead>
        <tbody>
          {results.map((result) => (
            <tr>
              <th scope="row">{result.target}</th>
              {result.ok ? (
                <>
                  <td data-label="Data">{formatSize(result.value.sizeBytes)}</td>
                  <td data-label="Archives">{useText(result.value.files ?? result.value.vzdump)}</td>
                  <td data-label="Deduplicated">{useText(result.value.restic ?? result.value.pbs)}</td>
                </>
              ) : (
                <td class="text" colspan={3}>
                  {result.error.message}
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  )
}

const growth = ({daysLeft = Number.POSITIVE_INFINITY, totalBytes = 0, usedBytes = 0}: GrowingStorage): number =>
  (totalBytes - usedBytes) / daysLeft

const DAY_SECONDS = 86_400
const SHOWN_DAYS = 30
/**
 * Width of the storage chart in SVG units. The left half shows the last month, and the right half shows the forecast.
 */
const WIDTH = 600
const HEIGHT = 100

function Forecast({now, storage}: {readonly storage: GrowingStorage; readonly now: number}) {
  const {history = [], totalBytes = 1, usedBytes = 0} = storage
  const point = (days: number, bytes: number) => ({
    x: ((days + SHOWN_DAYS) / (2 * SHOWN_DAYS)) * WIDTH,
    y: HEIGHT * (1 - Math.min(1, bytes / totalBytes)),
  })
  const past = history
    .map(({time, usedBytes: used}) => point((time - now / 1000) / DAY_SECONDS, used))
    .filter(({x}) => x >= 0 && x <= WIDTH / 2)
  const today = point(0, usedBytes)
  const ahead = Math.min(SHOWN_DAYS, storage.daysLeft ?? SHOWN_DAYS)
  const known = linePath([...past, today])
  return (
    <figure class="forecast">
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
        <path class="area" d={`${known}V${HEIGHT}H${past[0]?.x.toFixed(1) ?? WIDTH / 2}z`} />
        <path d={known} />
        <path class="future" d={linePath([today, point(ahead, usedBytes + growth(storage) * ahead)])} />
        <path class="today" d={`M${WIDTH / 2} 0V${HEIGHT}`} />
      </svg>
      <figcaption class="line">
        <span>{SHOWN_DAYS} days ago</span>
        <span>today</span>
        <span>in {SHOWN_DAYS} days</span>
      </figcaption>
    </figure>
  )
}
