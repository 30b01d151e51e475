import {isDeepStrictEqual} from 'node:util'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {creationOn} from '../../domain/create/defaults.js'
import {plainOptions} from '../../domain/create/memory.js'
import {defined} from '../../domain/defined.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {readDisk} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {importWarnings, silentDrops} from '../../domain/import/advice.js'
import {importOptions} from '../../domain/import/devices.js'
import {importStorages, type ImportStorages, type PlannedImport} from '../../domain/import/storages.js'
import {formatSize} from '../../domain/text/size.js'
import {MIB} from '../../domain/units.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import type {FreshGuest} from '../create/finish.js'
import type {PlacedGuest} from '../create/kind.js'
import {bestNode, withChoices, type GuestPlace} from '../create/placement.js'
import {nodeRequirements, type GuestCreateRequest, type NamedGuest} from '../create/request.js'
import {ReachCheck, type WithWarnings} from '../placement/reach.js'
import {Service} from '../service.js'
import {ImportSourceService} from './sources.js'

export interface CheckedImport extends GuestCreateRequest, PlannedImport {}

/** Memory of a VM that has no `memory` option, in MiB. */
const DEFAULT_MEMORY = 512

/** Creates VMs with the importer of Proxmox VE. */
export class VmImportMaker extends Service {
  /** Chooses a node that can read the source, and has the VM's bridges and storages. */
  chooseNode(
    request: CheckedImport,
    guest: NamedGuest,
    resources: ClusterResources,
  ): ResultAsync<PlacedGuest, Failure> {
    const {devices, layers, overcommit = false, source} = request
    const storagesOn = (node: string) =>
      importStorages(request, creationOn(node, layers).storage, node, resources.storages)
    const requirements = {
      ...nodeRequirements(request, guest.name),
      ...defined({node: request.node}),
      memoryBytes: memoryOf(request),
      storagesOn: (node: string) =>
        storagesOn(node).match(
          ({needs}) => needs,
          (failed) => failed,
        ),
    }
    const withoutSource = resources.nodes.filter(({node}) => !source.nodes.includes(node))
    const placed = this.pve.service(ReachCheck).placeWith(
      (refused) => bestNode(requirements, resources, refused),
      (place) => place.node,
      (node) => ({
        bridges: compact(devices.nics.map(({spec}) => spec.get('bridge'))),
        devices: [],
        starts: request.start,
        storages: storagesOn(node).unwrapOr(undefined)?.needs ?? [],
        overcommit,
      }),
      new Map(withoutSource.map(({node}) => [node, 'cannot read the source'])),
    )
    return new ResultAsync(placed).andThen((place) =>
      storagesOn(place.node).map((storages) => this.placed(request, {...guest, ...place}, storages, resources)),
    )
  }

  private placed(
    request: CheckedImport,
    {warnings, ...placed}: WithWarnings<GuestPlace & NamedGuest>,
    storages: ImportStorages,
    resources: ClusterResources,
  ): PlacedGuest {
    const guest = {...placed, placement: withChoices(placed.placement, [storages.choice])}
    const {devices, source, vm} = request
    const {node} = guest
    const parameters = withDiskFormats(parametersOf(request, guest, storages), resources.storages)
    const last = {step: 'verify' as const, run: (made: FreshGuest) => this.verify(request, made, storages)}
    return {
      ...guest,
      type: 'qemu',
      request,
      source: {kind: source.kind, name: source.name, volume: source.volume},
      memoryBytes: memoryOf(request),
      storages: storages.needs,
      // Check the source again, because the confirmation prompt may have been open for a long time.
      fetchSource: async () => (await this.checkSource(request, node)).map(() => ({steps: []})),
      creation: {kind: 'create', parameters},
      setup: {last},
      before: [],
      making: `import ${source.volume}`,
      after: ['verify the disks'],
      parameters,
      warnings: [...warnings, ...importWarnings(vm, devices), ...uncheckedAddresses(request, resources)],
      notes: silentDrops(source),
      native: (vmid) => [{node, command: guestCommand('qemu', 'create', [vmid], parameters)}],
    }
  }

  /** Fails with `refused` if the original is running now, and with `conflict` if its devices differ from the plan. */
  private checkSource({source, vm}: CheckedImport, node: string): ResultAsync<void, Failure> {
    return this.pve
      .service(ImportSourceService)
      .read(source, node)
      .andThen(({disks, nics}) =>
        isDeepStrictEqual([disks, nics], [vm.disks, vm.nics])
          ? ok(undefined)
          : fail('conflict', `the disks or NICs of "${source.name}" have changed since the import was planned`, {
              hint: 'Import it again',
              details: {reason: 'source-changed', volume: source.volume},
            }),
      )
  }

  /** Checks that every planned disk exists, and that the original was not started during the copy. */
  private async verify(
    request: CheckedImport,
    guest: FreshGuest,
    storages: ImportStorages,
  ): Promise<Result<undefined, Failure>> {
    const config = await this.guests.config(guest)
    if (config.isErr()) return err(config.error)

    const isEsxi = request.source.kind === 'esxi'
    const planned = [
      // The size in an OVF descriptor is not reliable, and can differ from the real disk size.
      ...request.devices.disks.map((disk) => ({...disk, minBytes: isEsxi ? (disk.sizeBytes ?? 0) : 0})),
      ...(request.vm.options['bios'] === 'ovmf' ? [{slot: 'efidisk0', storage: undefined, minBytes: 0}] : []),
    ]
    for (const {minBytes, slot, storage = storages.usual} of planned) {
      const {volume} = readDisk('qemu', slot, String(config.value[slot] ?? 'none'))
      const listed = await this.pve
        .repository(NodeStorageRepository)
        .volumes(guest.node, storage, {vmid: guest.vmid}, NAMED)
      if (listed.isErr()) return err(listed.error)

      const found = listed.value.find((candidate) => candidate.volume === volume)
      const sizeBytes = found?.sizeBytes ?? minBytes
      if (found !== undefined && sizeBytes >= minBytes) continue

      const problem =
        found === undefined
          ? `is missing on ${storage}`
          : `has ${formatSize(sizeBytes)} instead of ${formatSize(minBytes)}`
      return fail('check-failed', `the import task succeeded, but ${slot} ${problem}`, {
        hint: 'Keep the original, because the copy is incomplete',
        details: {reason: 'disk-incomplete', slot},
      })
    }

    if (!isEsxi) return ok(undefined)

    const hint = 'The copy may be outdated. Do not start it while the original runs'
    return this.checkSource(request, guest.node)
      .map(() => undefined)
      .mapErr((failed) => ({...failed, hint}))
  }
}

function memoryOf({vm}: CheckedImport): number {
  return Number(vm.options['memory'] ?? DEFAULT_MEMORY) * MIB
}

/** The hardware comes from the source. Of the defaults for new guests, only the pool and the tags apply. */
function parametersOf(
  request: CheckedImport,
  {name, node}: GuestPlace & NamedGuest,
  storages: ImportStorages,
): GuestOptions {
  const {pool, tags = []} = creationOn(node, request.layers)
  return {
    name,
    ...plainOptions(importOptions(request.vm, request.devices, storages.usual), {tags}),
    ...defined({pool, 'import-working-storage': storages.working}),
  }
}

/** Warns that MAC address conflicts cannot be checked for guests on offline nodes. */
function uncheckedAddresses({devices}: CheckedImport, {guests, nodes}: ClusterResources): string[] {
  const offline = nodes.filter(({node, status}) => status !== 'online' && guests.some((guest) => guest.node === node))
  if (offline.length === 0 || !devices.nics.some(({spec}) => spec.has('macaddr'))) return []

  const names = offline.map(({node}) => node).join(', ')
  return [`cannot check whether a guest on ${names} (offline) has the same MAC address`]
}
