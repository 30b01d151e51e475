import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import type {LocalDisk, MigrationCheck, MoveRequest} from '../../domain/migration/preconditions.js'
import {asFlag, asNumber, asText, requestRecord, requestTask, type Fields} from '../reply.js'
import {GuestApi, type GuestRef} from './guest-api.js'

/** Moving guests between nodes: `/nodes/{node}/qemu|lxc/{vmid}/migrate`. */
export class MigrateRepository extends GuestApi {
  /** Why a guest cannot be migrated; needs quorum. `GET …/migrate`, for containers since 9.0. */
  check(guest: GuestRef): ResultAsync<MigrationCheck, Failure> {
    return requestRecord(`check whether ${guestLabel(guest)} can migrate`, () => this.at(guest).migrate.$get()).map(
      checkFrom,
    )
  }

  /**
   * `POST …/migrate`. Starts a `qmigrate` or `vzmigrate` task on the guest's current node. With HA it is a `hamigrate` task,
   * which only queues the migration.
   */
  migrate(guest: GuestRef, request: MoveRequest, running: boolean): ResultAsync<string, Failure> {
    const {bandwidthKib, localDisks, restart, shutdownSeconds, storageMap, target} = request
    const common = {target, ...(bandwidthKib !== undefined && {bwlimit: bandwidthKib})}
    const vm = {
      ...(running && {online: true}),
      ...(localDisks === true && {'with-local-disks': true}),
      ...(storageMap !== undefined && {targetstorage: storageMap}),
    }
    const container = {
      ...(running && restart === true && {restart: true}),
      ...(running && shutdownSeconds !== undefined && {timeout: shutdownSeconds}),
      ...(storageMap !== undefined && {'target-storage': storageMap}),
    }
    const body = {...common, ...(guest.type === 'qemu' ? vm : container)}
    return requestTask(`move ${guestLabel(guest)} to ${target}`, () => this.at(guest).migrate.$post(body as never))
  }
}

/**
 * Parses the migration preconditions. Keys use underscores for VMs and hyphens for containers. Allowed nodes are listed
 * with an empty entry.
 */
function checkFrom(row: Fields): MigrationCheck {
  const either = (key: string): unknown => row[key] ?? row[key.replaceAll('_', '-')]
  const forbidden = either('not_allowed_nodes')
  const nodes = typeof forbidden === 'object' && forbidden !== null ? Object.entries(forbidden as Fields) : []
  const listed = (key: string): Record<string, string[]> =>
    Object.fromEntries(
      nodes.map(([node, entry]) => {
        const fields = (entry ?? {}) as Fields
        const value = fields[key] ?? fields[key.replaceAll('_', '-')] ?? fields[key.replaceAll('-', '_')]
        return [node, textsOf(value)]
      }),
    )
  const running = asFlag(row.running)
  // The server lists shared folders as local, and older releases also mapped devices (`check_local_resources`). It still
  // migrates a stopped VM that has them.
  const movable = running ? [] : textsOf(row['mapped-resources'])
  const outdatedNodes = nodes
    .filter(([, entry]) => (entry as Fields | null)?.['guest-identity-unsupported'] !== undefined)
    .map(([node]) => node)
  return {
    running,
    ...(outdatedNodes.length > 0 && {outdatedNodes}),
    missingStorages: listed('unavailable_storages'),
    missingDevices: listed('unavailable-resources'),
    blockingHaResources: listed('blocking-ha-resources'),
    localDisks: rowsOf(either('local_disks')).map(diskFrom),
    localResources: textsOf(either('local_resources')).filter((key) => !movable.includes(key)),
  }
}

function diskFrom(row: Fields): LocalDisk {
  return defined({
    volume: asText(row.volid) ?? '',
    key: asText(row.drivename),
    sizeBytes: asNumber(row.size),
    cdrom: asFlag(row.cdrom),
  })
}

/** Parses a list whose entries are strings, or objects with the string in `sid`. */
function textsOf(value: unknown): string[] {
  if (!Array.isArray(value)) return []
  return value.map((resource: unknown) =>
    typeof resource === 'object' && resource !== null ? String((resource as Fields).sid) : String(resource),
  )
}

function rowsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? (value as Fields[]) : []
}
