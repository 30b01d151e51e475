import type {Result} from 'neverthrow'
import {stallReason} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import {NEW_LOGIN} from '../../domain/doctor/finding.js'
import {ALMOST_FULL, fullStorages} from '../../domain/doctor/storage-rules.js'
import type {Failure} from '../../domain/failure.js'
import type {ClusterNode} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import {clusterUnreachableText} from '../core/runs/outages.js'
import {cannotCheck, checkFailed, noAnswer, outcomeFor} from '../core/settings/check-outcome.js'
import type {Health} from '../core/settings/health.js'
import {monitored, type Monitored} from '../core/settings/monitored.js'
import type {ClusterHealthFacts} from './cluster-health.js'
import type {Observation} from './up-or-down.js'

export const API = monitored('api')
const QUORUM = monitored('quorum')
/** A storage triggers an alert if it is forecast to be full within this number of days. */
const MIN_DAYS_LEFT = 7
/** A storage with this fraction in use explains why backups to it fail. */
const FULL = 0.99
const DEPLOY_STEP = nextStep(
  'To renew the login, run this on the machine that deployed the autopilot',
  homelab`autopilot deploy`,
)

/** True for a node or storage that was removed from the cluster. */
export function hasLeftCluster(
  {key, kind}: Monitored,
  {nodes, skipped = [], storages, unavailable}: ClusterHealthFacts,
): boolean {
  const isNode = kind === 'node' || kind === 'capacity'
  if (!isNode && kind !== 'storage') return false

  const [node = '', storage] = key.split('/')
  const known = nodes.find((member) => member.node === node)
  if (isNode || (storage !== undefined && known === undefined)) return known === undefined

  // Treat a missing storage as removed only if its nodes are online, because Proxmox VE does not list the storages of
  // an offline node.
  const isComplete = storage === undefined ? nodes.every(({status}) => status === 'online') : known?.status === 'online'
  return isComplete && ![...storages, ...unavailable, ...skipped].some((entry) => storageKey(entry) === key)
}

type ClusterObservation = Omit<Observation, 'at'>

export function clusterObservations(
  cluster: Result<ClusterHealthFacts, Failure>,
  previous: ReadonlyMap<string, Health>,
  now: number,
  isDeployed = false,
): ClusterObservation[] {
  const api = {...API, event: 'service_down', dependsOn: []} as const
  return cluster.match(
    ({nodes, quorate, skipped = [], stalled = [], storages, unavailable}): ClusterObservation[] => {
      const unavailableOn = new Map<string, string[]>()
      for (const entry of unavailable) {
        unavailableOn.set(storageKey(entry), [...(unavailableOn.get(storageKey(entry)) ?? []), entry.node])
      }

      const reported = new Set([...storages, ...unavailable].map(storageKey))
      const unknown = new Map(skipped.map((entry) => [storageKey(entry), entry.node]))
      return [
        api,
        {
          ...QUORUM,
          event: 'quorum_lost',
          dependsOn: [API],
          ...(!quorate && {problem: checkFailed('the cluster has no quorum')}),
        },
        ...nodes.map(({node, status}): ClusterObservation => ({
          ...monitored('node', node),
          event: 'node_down',
          dependsOn: [API, QUORUM],
          ...(status === 'offline' && {problem: checkFailed(`${node} is offline`)}),
          ...(status === 'unknown' && {problem: cannotCheck(`${node} does not report its status`)}),
          ...(stalled.includes(node) && {problem: cannotCheck(stallReason(node))}),
        })),
        ...[...unknown]
          .filter(([key]) => !reported.has(key))
          .map(([key, node]): ClusterObservation => ({
            ...monitored('storage', key),
            event: 'service_down',
            dependsOn: [monitored('node', node)],
            problem: cannotCheck(stallReason(node)),
          })),
        ...nodes
          .filter(({status}) => status === 'online')
          .map((member): ClusterObservation => ({
            ...monitored('capacity', member.node),
            event: 'disk_space_warning',
            dependsOn: [monitored('node', member.node)],
            ...defined({problem: outcomeFor(shortage(member))}),
          })),
        ...[...unavailableOn].map(([key, on]): ClusterObservation => ({
          ...monitored('storage', key),
          event: 'service_down',
          dependsOn: [API, ...failedTogether(monitored('storage', key), nodes, previous, now)],
          problem: checkFailed(`the storage is not available on ${on.join(', ')}`),
        })),
        ...storages.flatMap((entry): ClusterObservation[] => {
          const {daysLeft = Number.POSITIVE_INFINITY, totalBytes = 0, usedBytes = 0} = entry
          const key = storageKey(entry)
          if (unavailableOn.has(key)) return []

          const [full] = fullStorages([entry])
          const soon = daysLeft < MIN_DAYS_LEFT ? `the storage will be full in ${Math.ceil(daysLeft)} days` : undefined
          const problem = full === undefined ? soon : `${full.message}, ${String(full.evidence)}`
          const isFull = full !== undefined && usedBytes >= totalBytes * FULL
          return [
            {
              ...monitored('storage', key),
              event: 'disk_space_warning',
              dependsOn: [API],
              ...defined({problem: outcomeFor(problem)}),
              ...(isFull && {isFull}),
            },
          ]
        }),
      ]
    },
    ({kind, message}) => [
      {
        ...api,
        problem: (kind === 'unreachable' ? noAnswer : checkFailed)(clusterUnreachableText(message)),
        ...(isDeployed && NEW_LOGIN.has(kind) && {fix: DEPLOY_STEP}),
      },
    ],
  )
}

/** A storage that becomes unavailable within this time after a node went offline counts as part of the node's outage. */
const SAME_OUTAGE_MS = 5 * 60_000

/**
 * Returns the offline nodes that probably host an unavailable storage, such as a backup server that runs in a VM.
 * Proxmox VE does not know where a network storage runs, so a node is suspected if it failed at about the same time as
 * the storage.
 */
function failedTogether(
  storage: Monitored,
  nodes: readonly ClusterNode[],
  previous: ReadonlyMap<string, Health>,
  now: number,
): Monitored[] {
  const knownCause = previous.get(storage.name)?.cause?.name
  const offline = nodes.filter(({status}) => status === 'offline').map(({node}) => monitored('node', node))
  return offline.filter(({name}) => {
    const last = previous.get(name)
    const hasJustFailed = last !== undefined && (last.state === 'up' || now - last.since < SAME_OUTAGE_MS)
    return name === knownCause || hasJustFailed
  })
}

const storageKey = ({node, shared, storage}: NodeStorage): string => (shared ? storage : `${node}/${storage}`)

/**
 * A node triggers an alert above this fraction of used memory, because its kernel kills guests when memory runs out.
 */
export const MAX_MEMORY = 0.97

function shortage(node: ClusterNode): string | undefined {
  const {diskBytes = 0, diskUsedBytes = 0, memoryBytes = 0, memoryUsedBytes = 0} = node
  const parts = [
    {name: 'memory', share: memoryUsedBytes / memoryBytes, limit: MAX_MEMORY},
    {name: 'root disk', share: diskUsedBytes / diskBytes, limit: ALMOST_FULL},
  ]
  const short = parts.filter(({limit, share}) => share >= limit)
  return short.length === 0
    ? undefined
    : short.map(({name, share}) => `${name} ${Math.floor(share * 100)}% full`).join(', ')
}
