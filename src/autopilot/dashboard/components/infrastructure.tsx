import type {ClusterNode} from '../../../domain/node/node.js'
import {formatSize} from '../../../domain/text/size.js'
import type {ClusterFacts, GrowingStorage} from '../../monitoring/cluster-health.js'
import type {HealthRow} from '../../monitoring/health-rows.js'
import {Meter, Pending, percent, State, toneOfHealth, type Tone} from './indicators.js'

export interface InfrastructureProps {
  readonly cluster: {readonly facts?: ClusterFacts; readonly problem?: string}
  readonly rows: readonly HealthRow[]
}

/** Shows everything that services need: nodes, storages and connections. */
export function Infrastructure({cluster, rows}: InfrastructureProps) {
  const {facts, problem} = cluster
  const nodes = facts?.nodes ?? []
  // If the figures of the cluster are available, nodes and storages are shown in separate lists.
  const others = facts === undefined ? rows : rows.filter(({name}) => !/^(node|storage) /.test(name))
  return (
    <>
      <section aria-labelledby="network" hidden={problem === undefined && others.length + nodes.length === 0}>
        <h2 id="network">Cluster and network</h2>
        {problem !== undefined && <p class="problem">The cluster does not answer: {problem}</p>}
        {facts === undefined && problem === undefined && <Pending>Waiting for the cluster…</Pending>}
        <ul class="signs-list">
          {others.map(({name, problem: reason, state}) => (
            <li>
              <State tone={toneOfHealth(state)}>{state === 'warning' ? name : `${name} ${state}`}</State>
              {reason !== undefined && <small class="reason">{reason}</small>}
            </li>
          ))}
        </ul>
        <ul class="tiles">
          {facts?.nodes.map((node) => (
            <NodeTile node={node} />
          ))}
        </ul>
      </section>
      {facts !== undefined && nodes.length > 0 && (
        <section aria-labelledby="storages">
          <h2 id="storages">
            <a href="/storage">Storages</a>
          </h2>
          <ul class="tiles">
            {byUrgency(facts.storages).map((one) => (
              <li>
                <div class="line">
                  <State tone={toneOfStorage(one)}>{storageName(one)}</State>
                  <span>{percent(shareOf(one), 0)}</span>
                </div>
                <Meter share={shareOf(one)} tone={toneOfStorage(one)} />
                <small>
                  of {formatSize(one.totalBytes ?? 0)}
                  {one.daysLeft !== undefined && `, ${untilFull(one.daysLeft)}`}
                </small>
              </li>
            ))}
          </ul>
        </section>
      )}
    </>
  )
}

function NodeTile({
  node: {cpuUsage = 0, memoryBytes = 0, memoryUsedBytes = 0, node, status},
}: {
  readonly node: ClusterNode
}) {
  const memory = memoryBytes === 0 ? 0 : memoryUsedBytes / memoryBytes
  return (
    <li>
      <State tone={status === 'online' ? 'good' : status === 'offline' ? 'bad' : 'warn'}>{node}</State>
      <small>{status === 'online' ? `CPU ${percent(cpuUsage, 0)}, memory ${percent(memory, 0)}` : status}</small>
    </li>
  )
}

const ALMOST_FULL = 0.9
const SOON_DAYS = 7
const LONG_DAYS = 730

export const shareOf = ({totalBytes = 0, usedBytes = 0}: GrowingStorage): number =>
  totalBytes === 0 ? 0 : usedBytes / totalBytes

export function toneOfStorage(one: GrowingStorage): Tone {
  return shareOf(one) >= ALMOST_FULL || (one.daysLeft ?? LONG_DAYS) < SOON_DAYS ? 'warn' : 'good'
}

export const storageName = ({node, shared, storage}: GrowingStorage): string =>
  shared ? storage : `${storage} on ${node}`

export function untilFull(daysLeft: number): string {
  if (daysLeft >= LONG_DAYS) return `full in ${Math.floor(daysLeft / 365)} years`
  return daysLeft < 1 ? 'full today' : `full in ${Math.floor(daysLeft)} day${daysLeft < 2 ? '' : 's'}`
}

/** Sorts storages by the time until they are full. */
export function byUrgency(storages: readonly GrowingStorage[]): GrowingStorage[] {
  const days = ({daysLeft = Number.MAX_SAFE_INTEGER}: GrowingStorage): number => daysLeft
  return [...storages].sort((a, b) => days(a) - days(b) || shareOf(b) - shareOf(a))
}
