import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {StorageSurvey, SurveyedGuest, UnreadGuest} from '../../domain/migration/storage-drain.js'
import {nodeNotFound} from '../../domain/node/node.js'
import {nodesOf, type StorageDefinition} from '../../domain/storage/definition.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {NodeStorageRepository, type Volume} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {VolumeUseService} from '../guest/volume-use.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'
import {definitionOf} from '../storage/storages.js'

const PARALLEL = 4

/** A shared storage, or a local one on one node. */
export interface DrainedPlace {
  readonly storage: string
  /** The nodes that see these volumes. On a local storage, the same ID names another volume on each node. */
  readonly nodes: readonly string[]
  /** The online ones among them. The first lists the volumes. */
  readonly online: readonly string[]
}

/** Reads what a storage holds, and which guests name it. */
export class StorageSurveyService extends Service {
  /** Fails with `usage` if a local storage exists on several nodes and none is named, and with `node-offline`. */
  locate(storage: string, node: string | undefined): ResultAsync<DrainedPlace, Failure> {
    return this.steps(async function* () {
      const definition = yield* definitionOf(storage, yield* this.pve.repository(StorageRepository).list())
      return placeOf(definition, yield* this.cluster.resources('node'), node)
    })
  }

  /** Fails with `permission` unless the login sees all guests, because a hidden one may use a volume. */
  survey(place: DrainedPlace): ResultAsync<StorageSurvey, Failure> {
    const {nodes, online, storage} = place
    return this.steps(async function* () {
      const permissions = yield* this.pve.repository(AccessRepository).permissions()
      if (!hasPrivilege(permissions, '/vms/*', 'VM.Audit')) {
        return fail('permission', `cannot tell which guests use storage "${storage}": the login lacks VM.Audit on /vms`)
      }

      const {guests: all} = yield* this.cluster.current({nodes})
      const local = all.filter(({node}) => nodes.includes(node)).sort((a, b) => a.vmid - b.vmid)
      const replications = yield* this.pve.repository(JobRepository).replications()
      const replicated = new Set(replications.flatMap(({vmids}) => vmids))
      const read = async (guest: Guest): Promise<Result<SurveyedGuest, Failure>> =>
        online.includes(guest.node) ? this.#read(guest) : fail('node-offline', `${guest.node} is offline`)

      const guests: SurveyedGuest[] = []
      const unread: UnreadGuest[] = []
      for (const [index, result] of (await fanOut(local, guestLabel, read, {parallel: PARALLEL})).entries()) {
        if (result.ok) guests.push(result.value)
        else if (result.error.kind === 'interrupted') return err(result.error)
        else unread.push({guest: local[index]!, reason: result.error.message})
      }

      const hasAllVolumes = hasPrivilege(permissions, `/storage/${storage}`, 'Datastore.Allocate')
      return ok({guests, unread, volumes: yield* this.volumes(place), hasAllVolumes, replicated})
    })
  }

  volumes({online: [node = ''], storage}: DrainedPlace): ResultAsync<Volume[], Failure> {
    return this.pve.repository(NodeStorageRepository).volumes(node, storage, {}, NAMED)
  }

  #read(guest: Guest): ResultAsync<SurveyedGuest, Failure> {
    return ResultAsync.combine([
      this.pve.repository(ConfigRepository).settings(guest),
      this.pve.service(VolumeUseService).references(guest),
      this.guests.status(guest),
    ] as const).map(([settings, references, status]) => ({
      guest,
      settings,
      references,
      isRunning: status !== 'stopped',
    }))
  }
}

function placeOf(
  definition: StorageDefinition,
  {nodes: members}: ClusterResources,
  named: string | undefined,
): Result<DrainedPlace, Failure> {
  const {shared, storage} = definition
  const names = members.map(({node}) => node)
  const all = nodesOf(definition, names).filter((node) => names.includes(node))
  if (named !== undefined && !names.includes(named)) return err(nodeNotFound(named, members))
  if (named !== undefined && !all.includes(named)) {
    return fail('refused', `storage "${storage}" is not on node ${named}, only on ${all.join(', ')}`)
  }

  if (named === undefined && !shared && all.length > 1) {
    return fail('usage', `missing flag --node: each node has its own storage "${storage}"`, {
      hint: `Use one of ${all.join(', ')}`,
    })
  }

  const nodes = shared || named === undefined ? all : [named]
  const online = nodes.filter((name) => members.some(({node, status}) => node === name && status !== 'offline'))
  if (online.length > 0) return ok({storage, nodes, online})
  return fail('node-offline', `cannot list storage "${storage}": ${nodes.join(', ')} is offline`, {
    hint: prose`To see which nodes are online: ${homelab`proxmox cluster status`}`,
  })
}
