import type {ClusterNode} from '../../../../domain/node/node.js'
import {counted} from '../../../../domain/text/lines.js'
import {formatSize} from '../../../../domain/text/size.js'
import type {GrowingStorage} from '../../../monitoring/cluster-health.js'
import type {HealthRow} from '../../../monitoring/health-rows.js'
import type {ClusterSnapshot} from '../data/cluster-cache.js'
import {Text} from './advice.js'
import {Meter, Pending, percent, State, toneOfHealth, type Tone} from './indicators.js'

const ALMOST_FULL = 0.9
const SOON_DAYS = 7
const TWO_YEARS_DAYS = 730

interface InfrastructureProps {
  readonly cluster: ClusterSnapshot
  readonly rows: readonly HealthRow[]
}

/** Shows the nodes, storages and connections that the services depend on. */
export function Infrastructure({cluster, rows}: InfrastructureProps) {
  const {facts, problem} = cluster
  const {nodes = [], storages = []} = facts ?? {}
  // Nodes and storages have tiles that show their usage, so the list has only their problems.
  const hasTile = ({name, state}: HealthRow): boolean =>
    name.startsWith('node ') || (/^(?:storage|capacity of) /.test(name) && state === 'up')
  const listed = rows.filter((row) => facts === undefined || !hasTile(row))
  const isEmpty = problem === undefined && listed.length + nodes.length === 0
  return (
    <section aria-labelledby="infrastructure" hidden={isEmpty}>
      <h2 id="infrastructure">Infrastructure</h2>
      <ClusterNotice cluster={cluster} />
      <ul class="tiles">
        {nodes.map((node) => (
          <li>
            <State tone={nodeTone(node)}>{node.node}</State>
            <small>{nodeLoad(node)}</small>
          </li>
        ))}
      </ul>
      <ul class="tiles">
        {byUrgency(storages).map((storage) => (
          <li>
            <State tone={toneOfStorage(storage)}>
              <a href="/storage">{storageName(storage)}</a>
            </State>
            <Meter fraction={usedFraction(storage)} tone={toneOfStorage(storage)} />
            <small>{storageUsage(storage)}</small>
          </li>
        ))}
      </ul>
      <ul class="checks">
        {listed.map(({name, problem: reason, state}) => (
          <li class={reason === undefined ? undefined : 'with-reason'}>
            <State tone={toneOfHealth(state === 'unstable' ? 'failing' : state)}>{checkLabel(name, state)}</State>
            {reason !== undefined && (
              <p class="detail">
                <Text text={reason} />
              </p>
            )}
          </li>
        ))}
      </ul>
    </section>
  )
}

function nodeTone(node: ClusterNode): Tone {
  if (node.status === 'online') return 'good'
  return node.status === 'offline' ? 'bad' : 'warn'
}

/** Says `ok` instead of `up`, which does not fit a quorum, a folder or free memory. */
function checkLabel(name: string, state: HealthRow['state']): string {
  if (state === 'warning') return name
  return state === 'up' ? `${name}: ok` : `${name} ${state}`
}

/** Explains why a page has no data from the cluster. Renders nothing if the data is available. */
export function ClusterNotice({cluster: {facts, problem}}: Pick<InfrastructureProps, 'cluster'>) {
  if (problem !== undefined) return <p class="detail">Cannot reach the cluster: {problem}</p>
  return facts === undefined ? <Pending>Waiting for the cluster…</Pending> : <></>
}

/** Returns the text to show for a node: its CPU and memory usage if it is online, or else its status. */
export function nodeLoad({cpuUsage = 0, memoryBytes = 0, memoryUsedBytes = 0, status}: ClusterNode): string {
  const memory = memoryBytes === 0 ? 0 : memoryUsedBytes / memoryBytes
  return status === 'online' ? `CPU ${percent(cpuUsage, 0)}, memory ${percent(memory, 0)}` : status
}

export const usedFraction = ({totalBytes = 0, usedBytes = 0}: GrowingStorage): number =>
  totalBytes === 0 ? 0 : usedBytes / totalBytes

export function toneOfStorage(storage: GrowingStorage): Tone {
  return usedFraction(storage) >= ALMOST_FULL || (storage.daysLeft ?? Infinity) < SOON_DAYS ? 'warn' : 'good'
}

export const storageName = ({node, shared, storage}: GrowingStorage): string =>
  shared ? storage : `${storage} on ${node}`

/** Describes the usage and forecast of a storage: `80% of 100 GiB, full in 5 days`. */
export function storageUsage(storage: GrowingStorage): string {
  const usage = `${percent(usedFraction(storage), 0)} of ${formatSize(storage.totalBytes ?? 0)}`
  return storage.daysLeft === undefined ? usage : `${usage}, ${untilFull(storage.daysLeft)}`
}

export function untilFull(daysLeft: number): string {
  if (daysLeft >= TWO_YEARS_DAYS) return `full in ${Math.floor(daysLeft / 365)} years`
  return daysLeft < 1 ? 'full today' : `full in ${counted(Math.floor(daysLeft), 'day')}`
}

/** Sorts storages by the time until they are full, the soonest first. */
export function byUrgency(storages: readonly GrowingStorage[]): GrowingStorage[] {
  const days = ({daysLeft = Number.MAX_SAFE_INTEGER}: GrowingStorage): number => daysLeft
  return [...storages].sort((a, b) => days(a) - days(b) || usedFraction(b) - usedFraction(a))
}
