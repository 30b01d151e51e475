import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {creationOn, type CreationDefaults} from '../../domain/create/defaults.js'
import {
  containerBridges,
  containerStorageNeeds,
  DEFAULT_CONTAINER_MEMORY_BYTES,
  needsDefaultStorage,
  newContainerOptions,
} from '../../domain/create/new-container.js'
import {rootOnlyContainerOptions} from '../../domain/create/root-options.js'
import {otherSource} from '../../domain/create/unfinished.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import {guestCommand, pveshCommand, type NativeLine} from '../../domain/guest/native-command.js'
import {reservedSpaceOn} from '../../domain/placement/planned-guest.js'
import {storageOrDefault, type DiskStorage} from '../../domain/storage/choose.js'
import {checkNode} from '../lookup/node.js'
import {checkRootOnly, nativeOptions} from './native.js'
import {
  withClassReason,
  requirementsOf,
  memoryFor,
  describeStartSteps,
  vmidsFor,
  type ContainerCreateRequest,
  type NamedGuest,
} from './request.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {mostlyEmpty, type StorageNeed} from '../../domain/placement/new-guest.js'
import type {ApplyOptions} from '../operation/plan.js'
import {ReachCheck, type WithWarnings} from '../placement/reach.js'
import {ContainerSourceService, type ContainerSource, type FoundSource} from './container-source.js'
import type {SetupSteps} from './finish.js'
import {withChoices, type GuestSource} from './report.js'
import type {GuestMaker, MadeGuest, PlacedGuest, PreparedGuests, UnfinishedGuest} from './sources.js'
import {NewGuestService, type GuestPlace} from './submit.js'
import type {Pve} from '../../repositories/pve.js'
import {Service} from '../service.js'

/** Creates containers from a template file or an OCI image. */
export class ContainerNewMaker extends Service implements GuestMaker<ContainerCreateRequest> {
  private readonly sources = this.pve.service(ContainerSourceService)

  prepare(request: ContainerCreateRequest, resources: ClusterResources): ResultAsync<PreparedGuests, Failure> {
    const {fetch, name, node, source} = request
    if (source.kind === 'appliance' && source.linked === true) {
      return failAsync('usage', `--linked needs a template, and "${source.name}" is not one`, {
        hint: 'Omit --linked, or choose a template: homelab proxmox template list -l type=lxc',
        details: {field: 'linked'},
      })
    }

    return (node === undefined ? ok(undefined) : checkNode(node, name, resources))
      .asyncAndThen(() => this.sources.find(source, resources, node, fetch))
      .map((found) => new PreparedContainers(request, found, this.pve))
  }

  /**
   * Returns the steps that finish an interrupted creation. The first request contains all settings, so only the start
   * can remain.
   */
  resume(_request: ContainerCreateRequest, {guest, mark}: UnfinishedGuest): Result<SetupSteps, Failure> {
    return mark.template.length === 0 ? ok({}) : err(otherSource(guest, mark))
  }
}

class PreparedContainers implements PreparedGuests {
  constructor(
    private readonly request: ContainerCreateRequest,
    private readonly found: FoundSource,
    private readonly pve: Pve,
  ) {}

  place(guest: NamedGuest, resources: ClusterResources): ResultAsync<PlacedGuest, Failure> {
    const {node: named, setup} = this.request
    const requirements = {
      ...requirementsOf(this.request, guest.name),
      ...(named !== undefined && {node: named}),
      memoryBytes: memoryFor(this.request, 'lxc', DEFAULT_CONTAINER_MEMORY_BYTES),
      storagesOn: (node: string) => this.needsOn(node, resources),
    }
    const placed = this.pve.service(ReachCheck).placeWith(
      (refused) => this.pve.service(NewGuestService).place(requirements, resources, refused),
      (place) => place.node,
      async (node) => ({
        bridges: containerBridges({creation: await this.creationFor(node), setup}),
        devices: [],
        starts: this.request.start,
        storages: [...this.volumesOn(node, resources), ...reservedSpaceOn(node, resources)],
        overcommit: this.request.overcommit === true,
      }),
      new Map(),
    )
    return new ResultAsync(placed).andThen((place) =>
      ResultAsync.fromSafePromise(this.creationFor(place.node)).andThen((creation) =>
        this.settle(guest, place, creation, requirements.memoryBytes, resources),
      ),
    )
  }

  private settle(
    guest: NamedGuest,
    {warnings, ...place}: WithWarnings<GuestPlace>,
    creation: CreationDefaults,
    memoryBytes: number,
    resources: ClusterResources,
  ): Result<PlacedGuest, Failure> {
    const {password, rootLogin, setup} = this.request
    const {name, vmid} = guest
    const {node} = place
    const volume = volumeOn(this.found, node).unwrapOr('')
    const disks = this.storageOn(node, resources)
    if (disks.isErr()) return err(disks.error)
    const {choice, storage} = disks.value
    const secret = password === undefined ? {} : {password}
    const parameters = newContainerOptions({name, volume, setup, creation, storage, ...secret})
    const {ostemplate: _, ...options} = parameters
    const line = () => guestCommand('lxc', 'create', [vmid ?? 'VMID', volume], options)
    const rootOnly = rootOnlyContainerOptions(parameters, setup.privileged ?? false)
    return checkRootOnly(rootOnly, {node, rootLogin, line}).map(() => {
      const isMissing = this.found.volumeOn(node) === undefined
      const download = isMissing ? this.found.fetchTo?.(node).unwrapOr(undefined) : undefined
      const placement = withChoices(withClassReason(this.request, place.placement), [choice, download?.choice])
      const placed = {node, placement}
      return {
        ...guest,
        ...placed,
        source: reportSource(this.request.source, volume),
        memoryBytes,
        storages: this.volumesOn(node, resources),
        before: isMissing ? [`fetch ${volume}`] : [],
        making: `create from ${volume}`,
        after: describeStartSteps(this.request),
        parameters,
        warnings,
        native: (id) => [
          ...(isMissing ? [fetchLine(this.request.source, node, volume)] : []),
          ...nativeOptions('lxc', node, 'create', [id, volume], options),
          ...(this.request.start ? [{node, command: guestCommand('lxc', 'start', [id])}] : []),
        ],
        removeOnFailure: this.request.removeOnFailure,
        make: (options, firstVmid) => this.make({...guest, firstVmid}, placed, volume, parameters, options),
      }
    })
  }

  private async make(
    guest: NamedGuest & {readonly firstVmid: number | undefined},
    place: GuestPlace,
    volume: string,
    parameters: GuestOptions,
    options: ApplyOptions,
  ): Promise<Result<MadeGuest, Failure>> {
    const fetched = await this.pve.service(ContainerSourceService).fetch(this.found, place.node, options)
    if (fetched.isErr()) return err(fetched.error)
    const {handover, removeOnFailure, source, start, waitFor} = this.request
    const unfinished = start || handover !== undefined ? {template: [], devices: []} : undefined
    const request = {type: 'lxc' as const, ...guest, ...vmidsFor(this.request), parameters, unfinished, handover}
    const made = await this.pve.service(NewGuestService).create(request, place.node, options)
    const {task: download} = fetched.value
    return made.map((submitted) => ({
      ...place,
      ...submitted,
      source: reportSource(source, volume),
      steps: download === undefined ? [] : [{step: 'fetch', task: download}],
      finish: {start, waitFor, removeOnFailure, isMarked: start},
    }))
  }

  /** The storages that the container would use on a node, or why it cannot run there. */
  private needsOn(node: string, resources: ClusterResources): string | readonly StorageNeed[] {
    const volume = volumeOn(this.found, node)
    if (volume.isErr()) return volume.error
    const storage = this.storageOn(node, resources)
    if (storage.isErr()) return storage.error.message
    const {layers, setup} = this.request
    return containerStorageNeeds({creation: creationOn(node, layers), setup, storage: storage.value.storage})
  }

  /** The values of the new guest on a node, with a bridge that the node has. */
  private async creationFor(node: string): Promise<CreationDefaults> {
    const creation = creationOn(node, this.request.layers)
    return {...creation, bridge: creation.bridge ?? (await this.pve.service(ReachCheck).defaultBridge(node))}
  }

  private volumesOn(node: string, resources: ClusterResources): readonly StorageNeed[] {
    const needs = this.needsOn(node, resources)
    return typeof needs === 'string' ? [] : needs.map(mostlyEmpty)
  }

  private storageOn(node: string, {storages}: ClusterResources): Result<DiskStorage, Failure> {
    const creation = creationOn(node, this.request.layers)
    return needsDefaultStorage({creation, setup: this.request.setup})
      ? storageOrDefault(creation.storage, node, 'lxc', storages)
      : ok({storage: creation.storage ?? ''})
  }
}

/** The volume of the template on a node, existing or after the download, or why there is none. */
function volumeOn(found: FoundSource, node: string): Result<string, string> {
  const existingVolume = found.volumeOn(node)
  if (existingVolume !== undefined) return ok(existingVolume)
  return (
    found.fetchTo?.(node).map(({volume}) => volume) ?? err('the container template is not on a storage of this node')
  )
}

function reportSource(source: ContainerSource, volume: string): GuestSource {
  return source.kind === 'oci' ? {kind: 'oci', volume, reference: source.reference} : {kind: source.kind, volume}
}

function fetchLine(source: ContainerSource, node: string, volume: string): NativeLine {
  const [storage = '', path = ''] = volume.split(':')
  const file = path.slice(path.lastIndexOf('/') + 1)
  if (source.kind !== 'oci') return {node, command: `pveam download ${storage} ${file}`}
  const pull = {reference: source.reference, filename: file.replace(/\.tar$/, '')}
  return {node, command: pveshCommand('post', `/nodes/${node}/storage/${storage}/oci-registry-pull`, pull)}
}
