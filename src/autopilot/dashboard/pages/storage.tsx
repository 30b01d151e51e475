import {useText} from '../../estimate/recommendation.js'
import {formatSize} from '../../../domain/text/size.js'
import type {ClusterFacts, GrowingStorage} from '../../monitoring/cluster-health.js'
import type {StorageEstimate} from '../../estimate/storage.js'
import type {Scenario} from '../../recovery/survival.js'
import {line} from '../components/charts.js'
import type {ServiceRow} from '../data/facts.js'
import {CopyTable, SurvivalTable} from '../components/survival.js'
import {Page} from '../components/layout.js'
import {Pending, percent, State, type PageClock} from '../components/indicators.js'
import {byUrgency, shareOf, storageName, toneOfStorage, untilFull} from '../components/infrastructure.js'

/** Storages that will be full within this number of days are mentioned in the headline. */
const SOON_DAYS = 90

interface StorageProps {
  readonly estimate: StorageEstimate | undefined
  readonly cluster: {readonly facts?: ClusterFacts; readonly problem?: string}
  readonly scenarios: readonly Scenario[] | undefined
  readonly services: readonly ServiceRow[]
  readonly clock: PageClock
}

export function StoragePage({clock, cluster: {facts, problem}, estimate, scenarios, services}: StorageProps) {
  const storages = byUrgency(facts?.storages ?? [])
  const soon = storages.find(({daysLeft = Number.POSITIVE_INFINITY}) => daysLeft < SOON_DAYS)
  return (
    <Page title="Storage" section="/storage">
      <h1>{soon?.daysLeft === undefined ? 'Storage' : `${storageName(soon)} will be ${untilFull(soon.daysLeft)}`}</h1>
      {problem !== undefined && <p class="problem">The cluster does not answer: {problem}</p>}
      {facts === undefined && problem === undefined && <Pending>Waiting for the cluster…</Pending>}
      <ul class="storages">
        {storages.map((one) => (
          <li>
            <h2>
              <State tone={toneOfStorage(one)}>{storageName(one)}</State>
            </h2>
            <p>
              {percent(shareOf(one), 0)} of {formatSize(one.totalBytes ?? 0)}
              {one.daysLeft !== undefined && `, ${untilFull(one.daysLeft)} at ${formatSize(growth(one))} a day`}
            </p>
            <Forecast storage={one} now={clock.now} />
          </li>
        ))}
      </ul>
      <CopyTable services={services} clock={clock} />
      <SurvivalTable scenarios={scenarios} clock={clock} />
      <section aria-labelledby="needs">
        <h2 id="needs">Backups</h2>
        {estimate === undefined ? (
          <Pending>Measuring what they need, which takes some minutes…</Pending>
        ) : (
          <Needs {...estimate} />
        )}
      </section>
    </Page>
  )
}

/** Shows the storage that backups need now, and after the retention has reached its maximum number of backups. */
function Needs({recommendation, results}: StorageEstimate) {
  return (
    <>
      {recommendation?.text.split('\n').map((text) => (
        <p>{text}</p>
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
/** The chart shows the last month, and a forecast of the same length. */
const WIDTH = 600
const HEIGHT = 100

function Forecast({now, storage}: {readonly storage: GrowingStorage; readonly now: number}) {
  const {history = [], totalBytes = 1, usedBytes = 0} = storage
  const at = (days: number, bytes: number) => ({
    x: ((days + SHOWN_DAYS) / (2 * SHOWN_DAYS)) * WIDTH,
    y: HEIGHT * (1 - Math.min(1, bytes / totalBytes)),
  })
  const past = history
    .map(({time, usedBytes: used}) => at((time - now / 1000) / DAY_SECONDS, used))
    .filter(({x}) => x >= 0 && x <= WIDTH / 2)
  const today = at(0, usedBytes)
  const ahead = Math.min(SHOWN_DAYS, storage.daysLeft ?? SHOWN_DAYS)
  const known = line([...past, today])
  return (
    <figure class="forecast">
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
        <path class="area" d={`${known}V${HEIGHT}H${past[0]?.x.toFixed(1) ?? WIDTH / 2}z`} />
        <path d={known} />
        <path class="future" d={line([today, at(ahead, usedBytes + growth(storage) * ahead)])} />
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
