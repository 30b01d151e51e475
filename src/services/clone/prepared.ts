import {err, errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {cloneObstacle} from '../../domain/create/clone-check.js'
import {creationOn} from '../../domain/create/defaults.js'
import {remainingOptions, unfinishedClone} from '../../domain/create/unfinished.js'
import {defined} from '../../domain/defined.js'
import {proxmoxSize, readDisk} from '../../domain/device/disks.js'
import type {Failure} from '../../domain/failure.js'
import {withOrigin} from '../../domain/guest-config/origin.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {guestCommand, type NativeLine} from '../../domain/guest/native-command.js'
import {cloneNeeds, guestNeeds} from '../../domain/placement/needs.js'
import {missing, mostlyEmpty, type VolumeSpaceNeed} from '../../domain/placement/new-guest.js'
import {placeClone, type Candidate, type Placement} from '../../domain/placement/placement.js'
import {reservedSpaceOn} from '../../domain/placement/planned-guest.js'
import {formatSize} from '../../domain/text/size.js'
import {usesLocalStorage} from '../../repositories/failure.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {noLinkedClones, type StorageRule} from '../../domain/snapshot/limits.js'
import {cloneParameters, GuestRepository, type CloneOptions} from '../../repositories/guest/guests.js'
import {hasSteps, type Finish} from '../create/finish.js'
import {checkRootOnly, nativeOptions, setLine} from '../create/native.js'
import {placementReport, templateSource, type PlacementReport} from '../create/report.js'
import {
  withClassReason,
  memoryFor,
  requirementsOf,
  describeStartSteps,
  vmidsFor,
  type GuestCreateRequest,
  type NamedGuest,
} from '../create/request.js'
import {NewGuestService, type Submission} from '../create/submit.js'
import {chooseNode} from '../lookup/node.js'
import {ReachCheck, type WithWarnings} from '../placement/reach.js'
import {optionSteps, type CloneRecipe} from './settings.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {Pve} from '../../repositories/pve.js'
import type {MadeGuest, PlacedGuest, PreparedGuests} from '../create/sources.js'
import type {ApplyOptions} from '../operation/plan.js'

type Config = Readonly<Record<string, unknown>>
type Placed = {readonly placement: Placement; readonly candidate: Candidate}
/** Excluded nodes, with the reason. */
type Refused = ReadonlyMap<string, string>

/** One or more clones of the same source. */
export interface CloneOrder<R> {
  readonly request: R
  readonly recipe: CloneRecipe<R>
  /** The source. For a template, this includes those with the same name on other nodes. */
  readonly copies: readonly Guest[]
  readonly linked: boolean
  readonly description?: string
  /** Snapshot to clone instead of the current state. */
  readonly snapshot?: string
  /** Format of the copied disks; VMs only. */
  readonly format?: string
  /** Configuration of the source, if it was already read. */
  readonly config?: Config
}

/** Chooses nodes for clones, and creates them. */
export class PreparedClones<R extends GuestCreateRequest> implements PreparedGuests {
  readonly #configs = new Map<number, ResultAsync<Config, Failure>>()

  constructor(
    private readonly order: CloneOrder<R>,
    private readonly pve: Pve,
  ) {}

  place(guest: NamedGuest, resources: ClusterResources): ResultAsync<PlacedGuest, Failure> {
    const refused = this.withoutStorages(resources)
    return new ResultAsync(this.find(guest.name, resources, refused)).andThen((placed) =>
      this.linkable(placed.candidate.source).andThen((config) =>
        this.optionsFor(guest, placed.candidate, config).asyncMap(async (options): Promise<PlacedGuest> => {
          const {candidate} = placed
          const {linked, recipe, request} = this.order
          const finish = this.finishOn(candidate, config)
          return {
            ...guest,
            node: candidate.node,
            placement: this.report(placed),
            source: templateSource(candidate),
            memoryBytes: memoryFor(request, recipe.type, candidate.source.memoryBytes),
            storages: await this.volumesOf(candidate),
            before: [],
            making: `${linked ? 'linked' : 'full'} clone of ${guestLabel(candidate.source)}`,
            after: [
              ...optionSteps(options),
              ...(finish.diskBytes === undefined ? [] : [`grow the boot disk to ${formatSize(finish.diskBytes)}`]),
              ...describeStartSteps(request),
            ],
            parameters: options,
            warnings: placed.warnings,
            native: (vmid) => this.native(guest.name, vmid, candidate, options, finish, recipe.disk(config)),
            removeOnFailure: request.removeOnFailure,
            make: (apply, firstVmid) => this.make({...guest, firstVmid}, placed, refused, resources, apply),
          }
        }),
      ),
    )
  }

  /** The configuration of the source. Fails if a linked clone is requested that its disks do not support. */
  private linkable(source: Guest): ResultAsync<Config, Failure> {
    return this.config(source).andThen((config) => {
      if (!this.order.linked) return okAsync(config)
      const possible = this.pve.repository(SnapshotRepository).hasFeature(source, 'clone')
      // If this cannot be checked, the server decides when it creates the clone.
      return possible
        .orElse(() => okAsync(true))
        .andThen((can) =>
          can
            ? okAsync(config)
            : this.pve
                .repository(StorageRepository)
                .snapshotRules()
                .orElse(() => okAsync(new Map<string, StorageRule>()))
                .andThen((rules) => errAsync(noLinkedClones(source, config, rules))),
        )
    })
  }

  /** The options to set in the clone, calculated with the configuration of its source. */
  private optionsFor({vmid}: NamedGuest, {node, source}: Candidate, config: Config): Result<GuestOptions, Failure> {
    const {recipe, request} = this.order
    return recipe.options(request, node, config).andThen((options) =>
      checkRootOnly(recipe.rootOnly(options, config), {
        node: source.node,
        rootLogin: request.rootLogin,
        line: setLine(recipe.type, vmid, options),
      }).map(() => options),
    )
  }

  /** Chooses the best node with everything the clone needs. Its requirements are in the source's configuration. */
  private find(
    name: string,
    resources: ClusterResources,
    refused: Map<string, string>,
  ): Promise<Result<WithWarnings<Placed>, Failure>> {
    const {linked, recipe, request} = this.order
    return this.pve.service(ReachCheck).placeWith(
      (out) => this.choose(name, resources, out),
      ({candidate}) => candidate.node,
      async (node, {candidate}) => {
        const {source, storage} = candidate
        const config = (await this.config(source)).unwrapOr<Config>({})
        const options = recipe.options(request, node, config).unwrapOr({})
        const isHere = source.node === node
        const question = {source, config, linked, target: node, ...defined({storage})}
        // The source's own node already supports its configuration, so only the new options are checked there.
        const needs = guestNeeds(recipe.type, isHere ? options : {...config, ...options})
        return {
          ...needs,
          starts: request.start,
          obstacle: isHere ? undefined : (cloneObstacle(question, resources)?.message ?? needs.pins[0]),
          storages: [...(await this.volumesOf(candidate)), ...reservedSpaceOn(node, resources)],
          overcommit: request.overcommit === true,
        }
      },
      refused,
    )
  }

  private choose(name: string, resources: ClusterResources, refused: Refused): Result<Placed, Failure> {
    const {copies, format, linked, recipe, request} = this.order
    const placement = placeClone(
      {
        ...requirementsOf(request, name),
        ...defined({format}),
        copies,
        memoryBytes: memoryFor(request, recipe.type, copies[0]?.memoryBytes),
        // A linked clone stays on the storage of its template, whatever the default is.
        storageOn: (node) => (linked ? undefined : creationOn(node, request.layers).storage),
        refused,
      },
      resources,
    )
    return chooseNode(placement, request.node, name, resources)
  }

  /** Space for the copied disks, the growth of the boot disk, and additional disks. */
  private async volumesOf(candidate: Candidate): Promise<VolumeSpaceNeed[]> {
    const {linked, recipe, request} = this.order
    const grown = this.growthOf(candidate)
    if (linked && grown === undefined && recipe.storages(request, '').length === 0) return []
    // If the configuration cannot be read, leave the space check to the server.
    const config = (await this.config(candidate.source)).unwrapOr<Config>({})
    const key = recipe.disk(config)
    const storage = candidate.storage ?? creationOn(candidate.node, request.layers).storage
    return [
      ...cloneNeeds(recipe.type, config, {
        linked,
        storage: candidate.storage,
        ...(grown !== undefined && {grown: {key, bytes: grown}}),
      }),
      ...recipe
        .storages(request, storage ?? readDisk(recipe.type, key, String(config[key] ?? '')).storage)
        .map(mostlyEmpty),
    ]
  }

  /** Excludes nodes without a storage for the additional disks, which are created after the clone. */
  private withoutStorages({nodes, storages}: ClusterResources): Map<string, string> {
    const needs = this.order.recipe.storages(this.order.request)
    return new Map(
      nodes.flatMap(({node}) => {
        const why = missing(
          needs,
          storages.filter((nodeStorage) => nodeStorage.node === node),
        )
        return why === undefined ? [] : [[node, why] as const]
      }),
    )
  }

  /** Creates the clone. If the server refuses a node because of local storage, the next best one is used. */
  private async make(
    guest: NamedGuest & {readonly firstVmid: number | undefined},
    first: Placed,
    before: Refused,
    resources: ClusterResources,
    options: ApplyOptions,
  ): Promise<Result<MadeGuest, Failure>> {
    const refused = new Map(before)
    for (let placed = first; ;) {
      const {candidate} = placed
      const {node, source} = candidate
      const made = await this.pve.service(NewGuestService).submit(this.submission(guest, candidate), options)
      if (made.isOk()) {
        const config = (await this.config(source)).unwrapOr<Config>({})
        return ok({
          ...made.value,
          node,
          placement: this.report(placed),
          source: templateSource(candidate),
          steps: [],
          finish: this.finishOn(candidate, config),
        })
      }

      if (!usesLocalStorage(made.error) || source.node === node) return err(made.error)
      refused.set(node, `the disks of ${guestLabel(source)} are on storage local to ${source.node}`)
      const next = this.choose(guest.name, resources, refused)
      if (next.isErr()) return err(next.error)
      placed = next.value
    }
  }

  private submission(guest: NamedGuest & {readonly firstVmid: number | undefined}, candidate: Candidate): Submission {
    const guests = this.pve.repository(GuestRepository)
    const {source} = candidate
    const {node, type, vmid: from} = source
    return {
      ...guest,
      ...vmidsFor(this.order.request),
      node: candidate.node,
      describe: (vmid) => `clone of ${guestLabel(source)} to VMID ${vmid}`,
      send: (vmid) => {
        const options = this.cloneOptions(guest.name, vmid, candidate)
        return this.config(source).andThen((config) => {
          const {handover} = this.order.request
          const isMarked = handover !== undefined || this.finishOn(candidate, config).isMarked
          const unfinished = isMarked ? unfinishedClone(source, config) : undefined
          const origin = {createdMs: this.pve.serverClock.now(), unfinished, ...handover}
          const description = withOrigin(options.description ?? config['description'], vmid, origin)
          return guests.clone(source, {...options, description})
        })
      },
      task: (vmid) => ({
        node,
        vmid: from,
        type: type === 'qemu' ? 'qmclone' : 'vzclone',
        // The log of a container clone may not name the new VMID. But a container has only one clone task at a time,
        // and the new container exists as soon as the task starts.
        isOurs: (log) =>
          log.some((line) => new RegExp(`\\b${vmid}\\b`).test(line)) ||
          (type === 'lxc' &&
            guests.config({type, node, vmid}).match(
              ({hostname}) => hostname === guest.name,
              () => false,
            )),
      }),
      ...(type === 'lxc' && {clonedContainer: source}),
    }
  }

  private cloneOptions(name: string, newid: number, {format, node, source, storage}: Candidate): CloneOptions {
    const {description, linked, request, snapshot} = this.order
    const {pool} = creationOn(undefined, request.layers)
    const target = node === source.node ? undefined : node
    return defined({newid, name, full: !linked, snapname: snapshot, target, storage, format, pool, description})
  }

  /** The new size of the boot disk; undefined if it is large enough. */
  private growthOf({node, source}: Candidate): number | undefined {
    const {diskBytes} = creationOn(node, this.order.request.layers)
    return diskBytes !== undefined && diskBytes > (source.diskBytes ?? 0) ? diskBytes : undefined
  }

  private finishOn(candidate: Candidate, template: Config): Finish {
    const {recipe, request} = this.order
    const {removeOnFailure, start, waitFor} = request
    const optionsFor = (config: Config) => recipe.options(request, candidate.node, config)
    const mark = unfinishedClone(candidate.source, template)
    const configure = (config: Config) => remainingOptions(recipe.type, mark, config, optionsFor)
    const isPlain = Object.keys(optionsFor(template).unwrapOr({})).length === 0
    const diskBytes = this.growthOf(candidate)
    const finish = {start, waitFor, removeOnFailure, ...(!isPlain && {configure}), ...defined({diskBytes})}
    return {...finish, isMarked: hasSteps(finish)}
  }

  private native(
    name: string,
    vmid: number,
    candidate: Candidate,
    options: GuestOptions,
    {diskBytes, start}: Finish,
    disk: string,
  ): NativeLine[] {
    const {node, source} = candidate
    const {type} = source
    const {newid: _, ...parameters} = cloneParameters(type, this.cloneOptions(name, vmid, candidate))
    const at = (command: string) => ({node, command})
    return [
      {node: source.node, command: guestCommand(type, 'clone', [source.vmid, vmid], parameters)},
      ...(Object.keys(options).length > 0 ? nativeOptions(type, node, 'set', [vmid], options) : []),
      ...(diskBytes === undefined ? [] : [at(guestCommand(type, 'resize', [vmid, disk, proxmoxSize(diskBytes)]))]),
      ...(start ? [at(guestCommand(type, 'start', [vmid]))] : []),
    ]
  }

  private report({candidate, placement}: Placed): PlacementReport {
    const {request} = this.order
    return withClassReason(request, placementReport(request.node !== undefined, placement, candidate))
  }

  private config(source: Guest): ResultAsync<Config, Failure> {
    const {config} = this.order
    if (config !== undefined) return okAsync(config)
    const known = this.#configs.get(source.vmid) ?? this.pve.repository(GuestRepository).config(source)
    this.#configs.set(source.vmid, known)
    return known
  }
}
