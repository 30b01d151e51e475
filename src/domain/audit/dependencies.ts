/** Says which facts a fix would change, so that open faults can be checked again without a whole audit. */

import {compact} from '../compact.js'
import type {AuditCode} from './codes.js'
import type {ClusterFacts, GuestConfig} from './facts.js'

export interface Dependencies {
  /** False if only the notification settings matter. */
  readonly needsCluster: boolean
  /** The guests whose settings matter. */
  readonly vmids: readonly number[]
}

/** No setting of its guest ends one of these. All other codes count as depending on them. */
const OUTSIDE_GUEST: ReadonlySet<AuditCode> = new Set([
  'backup-damaged',
  'backup-failed',
  'backup-had-errors',
  'backup-missing',
  'backup-shrank',
  'backup-too-old',
  'exclusion-inherited',
  'job-disabled',
  'job-never-due',
  'job-on-other-node',
  'job-storage-unusable',
  'keeps-one-backup',
  'key-mismatch',
  'key-only-on-nodes',
  'no-checksum',
  'no-job',
  'no-notification',
  'not-mounted',
  'not-verified',
  'older-backup-damaged',
  'retention-conflict',
  'run-failed',
  'run-missed',
  'run-stuck',
  'same-node',
  'storage-nearly-full',
  'sync-behind',
])

export function dependenciesOf(faults: readonly {readonly code: AuditCode; readonly vmid?: number}[]): Dependencies {
  const vmids = faults.filter(({code}) => !OUTSIDE_GUEST.has(code)).map(({vmid}) => vmid)
  return {needsCluster: faults.some(({code}) => code !== 'no-notification'), vmids: [...new Set(compact(vmids))]}
}

export interface DependentFacts {
  readonly notifications: ClusterFacts['notifications']
  readonly cluster: ClusterFacts | undefined
  /** By VMID. Undefined if it could not be read. */
  readonly configs: ReadonlyMap<number, GuestConfig | undefined>
}

/** Returns a text that is the same for the same facts, whenever and in whichever order Proxmox VE has sent them. */
export function canonicalText({cluster, configs, notifications}: DependentFacts): string {
  return canonical([notifications, configs, cluster && withoutReadings(cluster)])
}

function withoutReadings({guests, nodes, nowMs: _now, usage, ...settings}: ClusterFacts): object {
  return {
    ...settings,
    guests: guests.map(({lock, name, node, status, template, vmid}) => ({lock, name, node, status, template, vmid})),
    nodes: [...nodes].map(([node, {history, ...facts}]) => ({...facts, node, runs: history?.runs})),
    usage: usage.map(({node, storage, totalBytes = 0, usedBytes = 0}) => ({
      node,
      storage,
      percent: Math.floor((100 * usedBytes) / totalBytes),
    })),
  }
}

function canonical(value: unknown): string {
  if (typeof value !== 'object' || value === null || value instanceof RegExp) return JSON.stringify(String(value))

  const isList = Array.isArray(value) || value instanceof Set
  const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value)
  const parts = isList
    ? [...(value as Iterable<unknown>)].map(canonical)
    : entries.map(([key, inner]) => `${String(key)}:${canonical(inner)}`)
  return `[${parts.sort().join(',')}]`
}
