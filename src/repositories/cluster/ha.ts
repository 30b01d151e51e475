import {ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {
  readHaResources,
  readNodePriorities,
  type HaRules,
  type NodeAffinity,
  type ResourceAffinity,
} from '../../domain/placement/ha-rules.js'
import {asFlag, asText, requestChange, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

/** A guest that HA manages. */
export interface HaMember {
  readonly vmid: number
  readonly sid: string
  /** The requested state: `started`, `stopped`, `disabled`, `ignored`. */
  readonly state: string
  readonly group?: string
  /** True if HA moves the guest back to a better node. The guest's group can override this. */
  readonly failback: boolean
}

/** An HA group. Proxmox VE 9.0 replaced groups with rules. */
export interface HaGroup {
  readonly name: string
  readonly nodes: ReadonlyMap<string, number>
  readonly restricted: boolean
  readonly failback: boolean
}

/** HA settings of a guest. */
export interface HaSettings {
  readonly state?: string
  /** How often HA restarts the guest on the same node. */
  readonly maxRestart?: number
  /** How many times HA then tries to start the guest on another node. */
  readonly maxRelocate?: number
  readonly comment?: string
}

/** A new rule about where guests run: on certain nodes, away from them, together or apart. */
export interface NewHaRule {
  readonly name: string
  readonly kind: 'apart' | 'avoid' | 'nodes' | 'together'
  readonly guests: readonly Pick<Guest, 'type' | 'vmid'>[]
  /** Nodes with an optional priority: `pve1:2`, or `pve1`. */
  readonly nodes: readonly string[]
  /** True: never run the guests on other nodes. */
  readonly strict: boolean
}

interface RulesPath {
  $get(): Promise<unknown>
  $post(parameters: object): Promise<unknown>
  $(rule: string): {$delete(): Promise<unknown>}
}

type StatusPath = Record<'arm-ha' | 'disarm-ha', {$post(parameters: object): Promise<unknown>}>

export const sidOf = ({type, vmid}: Pick<Guest, 'type' | 'vmid'>): string => `${type === 'lxc' ? 'ct' : 'vm'}:${vmid}`

/** Guests that HA manages, and the rules about where they run; `/cluster/ha/…` (needs Sys.Audit on `/`). */
export class HaRepository extends Repository {
  /** `GET /cluster/ha/resources` */
  members(): ResultAsync<HaMember[], Failure> {
    return requestRows('list the HA resources', () => this.api.cluster.ha.resources.$get()).map((rows) =>
      compact(rows.map((row) => memberFrom(row))),
    )
  }

  /** `POST /cluster/ha/resources` (needs Sys.Console on `/`, like all changes). */
  add(guest: Pick<Guest, 'type' | 'vmid'>, settings: HaSettings): ResultAsync<void, Failure> {
    const sid = sidOf(guest)
    return requestChange(`put ${sid} under HA`, () =>
      this.api.cluster.ha.resources.$post({sid, ...parametersOf(settings)}),
    )
  }

  /** `PUT /cluster/ha/resources/{sid}` */
  change(sid: string, settings: HaSettings): ResultAsync<void, Failure> {
    return requestChange(`change the HA settings of ${sid}`, () =>
      this.api.cluster.ha.resources.$(sid).$put(parametersOf(settings)),
    )
  }

  /** `DELETE /cluster/ha/resources/{sid}`. Releases that have `purge` take the guest out of its rules by default. */
  remove(sid: string, options: {readonly purge?: boolean} = {}): ResultAsync<void, Failure> {
    const resource: {$delete(parameters: object): Promise<unknown>} = this.api.cluster.ha.resources.$(sid)
    return requestChange(`remove ${sid} from HA`, () => resource.$delete(options))
  }

  /** Queues the request, since 9.2; `POST /cluster/ha/status/disarm-ha`. */
  disarm(mode: 'freeze' | 'ignore'): ResultAsync<void, Failure> {
    return requestChange('disarm HA', () => this.statusPath()['disarm-ha'].$post({'resource-mode': mode}))
  }

  /** Queues the request, since 9.2; `POST /cluster/ha/status/arm-ha`. */
  arm(): ResultAsync<void, Failure> {
    return requestChange('arm HA', () => this.statusPath()['arm-ha'].$post({}))
  }

  /** Lists the HA groups, which exist until all nodes run 9.0 or later; `GET /cluster/ha/groups`. */
  groups(): ResultAsync<HaGroup[], Failure> {
    return requestRows('list the HA groups', () => this.api.cluster.ha.groups.$get()).map((rows) =>
      rows.map((row) => ({
        name: asText(row['group']) ?? '',
        nodes: readNodePriorities(asText(row['nodes']) ?? ''),
        restricted: asFlag(row['restricted']),
        failback: !asFlag(row['nofailback']),
      })),
    )
  }

  /**
   * The enabled rules, since 9.0; `GET /cluster/ha/rules`. If the cluster still uses groups, `hasHaGroups` is true for
   * the failure.
   */
  rules(): ResultAsync<HaRules, Failure> {
    return requestRows('list the HA rules', () => this.rulesPath().$get()).map((rows) => {
      const inForce = rows.filter((row) => !asFlag(row['disable']))
      const known = inForce.filter(isKnownRule)
      const unknown = inForce.filter((row) => !isKnownRule(row)).map(subjectOf)
      return {
        ...(unknown.length > 0 && {unknown}),
        nodeAffinities: known.filter((row) => row['type'] === 'node-affinity').map(nodeAffinityFrom),
        resourceAffinities: known.filter((row) => row['type'] === 'resource-affinity').map(resourceAffinityFrom),
      }
    })
  }

  /** `POST /cluster/ha/rules`. Before 9.0 it creates a group and adds the guests to it: `POST /cluster/ha/groups`. */
  createRule({guests, kind, name, nodes, strict}: NewHaRule, hasRules: boolean): ResultAsync<void, Failure> {
    const what = `create the HA rule "${name}"`
    const sids = guests.map(sidOf)
    if (hasRules) {
      const own =
        kind === 'nodes' || kind === 'avoid'
          ? {type: 'node-affinity', nodes: nodes.join(','), strict, ...(kind === 'avoid' && {affinity: 'negative'})}
          : {type: 'resource-affinity', affinity: kind === 'together' ? 'positive' : 'negative'}
      return requestChange(what, () => this.rulesPath().$post({rule: name, resources: sids.join(','), ...own}))
    }

    const {groups, resources} = this.api.cluster.ha
    return requestChange(what, () => groups.$post({group: name, nodes: nodes.join(','), restricted: strict}))
      .andThen(() =>
        ResultAsync.combine(sids.map((sid) => requestChange(what, () => resources.$(sid).$put({group: name})))),
      )
      .map(() => undefined)
  }

  /**
   * `DELETE /cluster/ha/rules/{rule}`. Before 9.0 it removes the guests from the group and deletes that: `DELETE
   * /cluster/ha/groups/{group}`.
   */
  deleteRule(name: string, members: readonly HaMember[], hasRules: boolean): ResultAsync<void, Failure> {
    const what = `delete the HA rule "${name}"`
    if (hasRules) return requestChange(what, () => this.rulesPath().$(name).$delete())

    const {groups, resources} = this.api.cluster.ha
    return ResultAsync.combine(
      members
        .filter(({group}) => group === name)
        .map(({sid}) => requestChange(what, () => resources.$(sid).$put({delete: 'group'}))),
    ).andThen(() => requestChange(what, () => groups.$(name).$delete()))
  }

  /** The types of proxmox-api do not include disarming yet. */
  private statusPath(): StatusPath {
    return this.api.cluster.ha.status as unknown as StatusPath
  }

  /** The types of proxmox-api do not include HA rules yet. */
  private rulesPath(): RulesPath {
    return (this.api.cluster.ha as unknown as {rules: RulesPath}).rules
  }
}

const parametersOf = ({comment, maxRelocate, maxRestart, state}: HaSettings) =>
  defined({comment, max_relocate: maxRelocate, max_restart: maxRestart, state: state as 'started' | undefined})

function memberFrom(row: Fields): HaMember | undefined {
  const sid = asText(row['sid']) ?? ''
  const [vmid] = readHaResources(sid)
  if (vmid === undefined) return undefined

  const group = asText(row['group'])
  const failback = row['failback']
  return {
    vmid,
    sid,
    state: asText(row['state']) ?? 'started',
    ...(group !== undefined && {group}),
    failback: failback === undefined || asFlag(failback),
  }
}

function isKnownRule({affinity = 'positive', type}: Fields): boolean {
  const isKnownType = type === 'node-affinity' || type === 'resource-affinity'
  return isKnownType && (affinity === 'positive' || affinity === 'negative')
}

function subjectOf(row: Fields): Pick<NodeAffinity, 'name' | 'vmids'> {
  return {name: asText(row['rule']) ?? '', vmids: readHaResources(asText(row['resources']) ?? '')}
}

function nodeAffinityFrom(row: Fields): NodeAffinity {
  return {
    ...subjectOf(row),
    nodes: readNodePriorities(asText(row['nodes']) ?? ''),
    strict: asFlag(row['strict']),
    ...(row['affinity'] === 'negative' && {isNegative: true}),
  }
}

function resourceAffinityFrom(row: Fields): ResourceAffinity {
  return {...subjectOf(row), affinity: row['affinity'] === 'negative' ? 'negative' : 'positive'}
}
