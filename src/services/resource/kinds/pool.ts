import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {POOL} from '../../../domain/entry/access.js'
import type {Failure} from '../../../domain/failure.js'
import type {Change, Resource} from '../../../domain/resource/resource.js'
import {applyPatch, splitList} from '../../../domain/resource/settings.js'
import {PoolRepository} from '../../../repositories/cluster/pools.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {Assessment, PlanContext, ResourceKind, WriteContext} from '../kind.js'
import {named, plannedFor, plannedGuest, refuseIfUsed, stillUses} from './checks.js'
import {ConfigResource, without} from './config-resource.js'

const sortedList = (text: string): string => [...new Set(splitList(text))].sort().join(',')

/** Checks that a pool will be empty, because the server only deletes empty pools. */
function assessDeletion({id}: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {reader} = context
  return safeTry(async function* () {
    const {others, vmids} = yield* reader.pve.repository(PoolRepository).members(id)
    const pools = (yield* reader.rows(POOL.path)).map(({poolid}) => String(poolid))
    const guests = vmids.filter((vmid) => stillUses(plannedGuest(context, String(vmid)), 'pool', id))
    const inner = pools.filter(
      (name) => name.startsWith(`${id}/`) && plannedFor(context, 'pool', name)?.action !== 'delete',
    )
    return ok(
      refuseIfUsed([...guests.map((vmid) => `guest ${vmid}`), ...inner.map((name) => `pool ${name}`), ...others]),
    )
  })
}

/** A pool and its storages, which are changed with separate requests. Guests set their pool in their own files. */
class PoolResource extends ConfigResource {
  constructor() {
    const storages = {api: 'storage', type: 'list', flag: 'Storages that belong to the pool.'} as const
    super(
      {...POOL, fields: {...POOL.fields, storages}},
      {
        kind: 'pool',
        audit: {path: '/pool', privileges: ['Pool.Audit'], pathOf: (name) => `/pool/${name}`},
        normalize: {storage: sortedList},
        touchedAlso: ['DELETE /storage/{storage}'],
        rank: ({id}) => id.split('/').length,
        references: (id, settings) => [
          ...(id.includes('/') ? [{kind: 'pool', id: id.slice(0, id.lastIndexOf('/'))}] : []),
          ...named('storage', settings, 'storage'),
        ],
        toSend: (change) => ({...without(change, 'storage'), keys: change.keys.filter((key) => key !== 'storage')}),
        assess: (change, context) => (change.action === 'delete' ? assessDeletion(change, context) : {}),
      },
    )
  }

  override read(reader: ClusterReader, id: string): ResultAsync<Resource | undefined, Failure> {
    return super.read(reader, id).andThen((pool) => {
      if (pool === undefined) return okAsync(undefined)
      return reader.pve
        .repository(PoolRepository)
        .members(id)
        .map(({storages}) => ({
          ...pool,
          settings: applyPatch(pool.settings, {storage: sortedList(storages.join(',')) || null}),
        }))
    })
  }

  override write(change: Change, context: WriteContext): ResultAsync<void, Failure> {
    const {action, id, keys, present, settings} = change
    if (action === 'create') return super.write(change, context)

    const pools = context.reader.pve.repository(PoolRepository)
    const before = splitList(present?.settings['storage'])
    const after = action === 'delete' ? [] : splitList(settings['storage'])
    const changeMembers = (storages: string[], remove: boolean) =>
      storages.length === 0 ? okAsync(undefined) : pools.changeMembers(id, {storages, vmids: []}, remove)
    const added = [...new Set(after)].filter((name) => !before.includes(name))
    const removed = before.filter((name) => !after.includes(name))
    const hasMore = action === 'delete' || keys.some((key) => key !== 'storage')
    return changeMembers(added, false)
      .andThen(() => changeMembers(removed, true))
      .andThen(() => (hasMore ? super.write(change, context) : ok(undefined)))
  }
}

export const POOL_KIND: ResourceKind = new PoolResource()
