import {safeTry, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {migrationRoute} from '../../domain/create/clone-route.js'
import {creationOn} from '../../domain/create/defaults.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestOnNode, type GuestType} from '../../domain/guest.js'
import {guestCommand, type NativeLine} from '../../domain/guest/native-command.js'
import type {CloneMigration} from '../../domain/guest/origin.js'
import {cloneNeeds} from '../../domain/placement/needs.js'
import type {CloneRoute, CloneRoutes} from '../../domain/placement/placement.js'
import type {TaskReport} from '../../domain/task/task.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {MigrateRepository} from '../../repositories/guest/migrate.js'
import type {Pve} from '../../repositories/pve.js'
import {startTask} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {PoolGuard} from '../storage/pool-guard.js'
import type {GuestCreateRequest} from './request.js'

interface TemplateClones {
  readonly request: GuestCreateRequest
  readonly copies: readonly Guest[]
  readonly linked: boolean
  readonly format?: string | undefined
  readonly readConfig: (source: Guest) => ResultAsync<Readonly<Record<string, unknown>>, Failure>
}

/**
 * Finds the nodes that clones can only reach by a migration. That copies their disks twice, so it is only considered
 * for a requested node, or to spread several guests.
 */
export async function migrationRoutes(
  pve: Pve,
  {readConfig, copies, format, linked, request}: TemplateClones,
  resources: ClusterResources,
): Promise<CloneRoutes> {
  const routes = new Map<string, CloneRoute | string>()
  const online = resources.nodes.filter(({status}) => status === 'online').map(({node}) => node)
  const source = copies.find(({node}) => online.includes(node))
  if (linked || source === undefined) return routes

  const spreads = request.node === undefined && request.hasSiblings === true && request.detach !== true
  for (const target of online.filter((node) => spreads || node === request.node)) {
    if (copies.some(({node}) => node === target)) continue

    const config = await readConfig(source).unwrapOr({})
    const {storage} = creationOn(target, request.layers)
    const route = migrationRoute({source, config, target, storage, format}, resources)
    if (route !== undefined) routes.set(target, route)
  }

  if (routes.size === 0 || (await mayMigrate(pve, request))) return routes

  const reason = `the clone must be migrated from ${source.node}, which needs the privilege VM.Migrate`
  return new Map([...routes.keys()].map((node) => [node, reason]))
}

function mayMigrate(pve: Pve, {layers, vmid}: GuestCreateRequest): Promise<boolean> {
  const {pool} = creationOn(undefined, layers)
  const paths = [`/vms/${vmid ?? '*'}`, ...(pool === undefined ? [] : [`/pool/${pool}`])]
  return pve
    .repository(AccessRepository)
    .permissions()
    .map((granted) => paths.some((path) => hasPrivilege(granted, path, 'VM.Migrate')))
    .unwrapOr(true)
}

/** Migrates a clone that has never run. Fails like the request, or like `PoolGuard.waitOk`. */
export function migrateClone(
  pve: Pve,
  guest: GuestOnNode,
  migration: CloneMigration,
  options: WaitOptions,
): ResultAsync<TaskReport, Failure> {
  const what = `move of ${guestLabel(guest)} to ${migration.to}`
  const task = {node: guest.node, vmid: guest.vmid, type: guest.type === 'qemu' ? 'qmigrate' : 'vzmigrate'}
  const request = defined({target: migration.to, storageMap: migration.storage})
  const send = () => pve.repository(MigrateRepository).migrate(guest, request, false)
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(guest)
    const volumes = cloneNeeds(guest.type, config, {linked: false, storage: migration.storage})
    const upid = yield* await startTask(pve, task, send, options)
    options.onStep?.({text: what})
    return new PoolGuard(pve, {node: migration.to, type: guest.type, volumes}, options).waitOk(upid, what)
  })
}

/** Says how to avoid a clone's migration, which on LVM-thin also sends unused blocks. Only VM templates can be built. */
export function migrationNotes(type: GuestType, migration?: CloneMigration): string[] {
  if (migration === undefined || type !== 'qemu') return []
  return [
    `Migrating a clone from ${migration.from} can take minutes. To avoid it, put the template on every node with "template build --nodes all"`,
  ]
}

/** The `qm` or `pct` command that migrates a clone; none without a migration. */
export function nativeMigration(type: GuestType, vmid: number, migration?: CloneMigration): NativeLine[] {
  if (migration === undefined) return []

  const flags = {[type === 'qemu' ? 'targetstorage' : 'target-storage']: migration.storage}
  return [{node: migration.from, command: guestCommand(type, 'migrate', [vmid, migration.to], flags)}]
}
