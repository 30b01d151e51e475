import {okAsync, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {checkMemory} from '../../domain/create/memory.js'
import {creationOn} from '../../domain/create/defaults.js'
import {containerSettings, type RequestedSettings} from '../../domain/create/differences.js'
import type {Failure} from '../../domain/failure.js'
import {findGuestsByName, type Guest} from '../../domain/guest.js'
import {needsDefaultStorage} from '../../domain/create/new-container.js'
import type {Pve} from '../../repositories/pve.js'
import {Service} from '../service.js'
import {ContainerNewMaker} from './new-container.js'
import type {ContainerCreateRequest} from './request.js'
import type {GuestCreation} from './prepare.js'
import type {GuestMaker} from './sources.js'

/** The steps of creating a guest that are specific to containers. */
export class ContainerCreation extends Service implements GuestCreation<ContainerCreateRequest> {
  readonly type = 'lxc'

  /** @param fromTemplates creates containers by cloning templates */
  constructor(
    pve: Pve,
    private readonly fromTemplates: GuestMaker<ContainerCreateRequest>,
  ) {
    super(pve)
  }

  /**
   * Chooses how to create the container. The exact name or VMID of a template guest selects cloning; any other source
   * is the prefix of a template file name.
   */
  makerOf({source}: ContainerCreateRequest, {guests}: ClusterResources): GuestMaker<ContainerCreateRequest> {
    return source.kind === 'appliance' && isTemplate(source.name, guests)
      ? this.fromTemplates
      : this.pve.service(ContainerNewMaker)
  }

  settings({setup}: ContainerCreateRequest): Omit<RequestedSettings, 'creation'> {
    return containerSettings(setup)
  }

  storages({fetch: {templateStorage}, setup: {mounts, rootDisk}}: ContainerCreateRequest): string[] {
    const disks = [...(rootDisk === undefined ? [] : [rootDisk]), ...mounts]
    return [
      ...disks.flatMap((disk) => (disk.source.kind === 'volume' ? [] : (disk.storage ?? []))),
      ...(templateStorage === undefined ? [] : [templateStorage]),
    ]
  }

  needsDefaultStorage(request: ContainerCreateRequest, {guests}: ClusterResources): boolean {
    const {layers, setup, source} = request
    if (source.kind === 'appliance' && isTemplate(source.name, guests)) return source.linked !== true
    return needsDefaultStorage({creation: creationOn(undefined, layers), setup})
  }

  /** Checks nothing: only OCI images need a newer release, and their lookup checks that. */
  checkRelease(): ResultAsync<void, Failure> {
    return okAsync(undefined)
  }

  addresses({setup}: ContainerCreateRequest): string[] {
    return [setup.net, ...setup.nets].flatMap((net) =>
      ['ip', 'ip6', 'hwaddr'].flatMap((key) => net.get(key) ?? []).filter((address) => /[/:]/.test(address)),
    )
  }

  check({layers}: ContainerCreateRequest): Result<void, Failure> {
    return checkMemory(creationOn(undefined, layers).memoryBytes)
  }
}

function isTemplate(nameOrId: string, guests: readonly Guest[]): boolean {
  return findGuestsByName(guests, nameOrId).some(({template, type}) => template && type === 'lxc')
}
