import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {cloneDefaults, defaultsCommand, NO_DEFAULTS, type AccessDefaults} from '../../domain/create/access-defaults.js'
import {cloneObstacle} from '../../domain/create/clone-check.js'
import {withDisksOn} from '../../domain/create/clone-route.js'
import {creationOn} from '../../domain/create/defaults.js'
import {otherSource, remainingOptions, unfinishedClone} from '../../domain/create/unfinished.js'
import {defined} from '../../domain/defined.js'
import {withDiskFormats} from '../../domain/device/disk-format.js'
import {bootDisk, readDisk} from '../../domain/device/disks.js'
import {checkVolumesKept} from '../../domain/device/replacement.js'
import {fail, type Failure} from '../../domain/failure.js'
import {gatewayWarnings} from '../../domain/guest-config/gateway.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {rootOptionsIn} from '../../domain/guest-config/root-options.js'
import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {buildOf} from '../../domain/guest/made-from.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import type {CloneMigration, Unfinished} from '../../domain/guest/origin.js'
import {requiredCpuLevel} from '../../domain/placement/cpu-level.js'
import {cloneNeeds, guestNeeds} from '../../domain/placement/needs.js'
import {missing, mostlyEmpty, type VolumeSpaceNeed} from '../../domain/placement/new-guest.js'
import {placeClone, type Candidate, type CloneRoutes, type Placement} from '../../domain/placement/placement.js'
import {reservedSpaceOn} from '../../domain/placement/planned-guest.js'
import {noLinkedClones, type StorageRule} from '../../domain/snapshot/limits.js'
import {prose} from '../../domain/text/advice.js'
import {isTrueWord} from '../../domain/text/property-string.js'
import {Secret} from '../../domain/text/secret.js'
import {formatSize} from '../../domain/text/size.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {cloneParameters, GuestRepository} from '../../repositories/guest/guests.js'
import {SnapshotRepository} from '../../repositories/guest/snapshots.js'
import type {Pve} from '../../repositories/pve.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {Visibility} from '../access/visibility.js'
import {privilegedRefusal} from '../guest-config/as-root.js'
import {Inventory} from '../lookup/inventory.js'
import {chooseNode} from '../lookup/node.js'
import {ReachCheck, type ReachNeeds} from '../placement/reach.js'
import type {CloneRequest} from './creation-task.js'
import {findCurrentTemplate} from './find-template.js'
import type {SetupSteps} from './finish.js'
import type {CloneSettings, CreationSource, PlacedGuest, TemplateClone, UnfinishedGuest} from './kind.js'
import {migrationNotes, migrationRoutes, nativeMigration} from './migrate-clone.js'
import {nativeOptions, nativeResize} from './native.js'
import {placementReport, withClassReason} from './placement.js'
import {memoryFor, nodeRequirements, type GuestCreateRequest, type NamedGuest} from './request.js'
import {TakenCheck} from './taken.js'

type Config = Readonly<Record<string, unknown>>
/** Excluded nodes, with the reason. */
type Refused = ReadonlyMap<string, string>

/** One or more clones of the same guest or template. */
interface Clones extends CloneSettings {
  readonly request: GuestCreateRequest
  /** The source. For a template, this includes those with the same name on other nodes. */
  readonly copies: readonly Guest[]
  readonly routes?: CloneRoutes
  /** True for `clone`, where the addresses of the source always count as taken. */
  readonly isExact?: boolean
  /** Snapshot to clone instead of the current state. */
  readonly snapshot?: string | undefined
  /** Returns the configuration of one of the copies. */
  readonly readConfig: (source: Guest) => ResultAsync<Config, Failure>
}

/** The best node for a clone, among those that are not refused. */
interface Choice {
  readonly placement: Placement
  readonly candidate: Candidate
  readonly refused: Refused
}

/** Finds the template of `vm create` or `lxc create`. Fails like `findTemplate`, or with `usage` for an option. */
export function findTemplateSource(
  pve: Pve,
  request: GuestCreateRequest,
  clone: TemplateClone,
  resources: ClusterResources,
): ResultAsync<CreationSource, Failure> {
  const configs = new Map<number, ResultAsync<Config, Failure>>()
  const readConfig = (source: Guest) => {
    const config = configs.get(source.vmid) ?? pve.repository(GuestRepository).config(source)
    configs.set(source.vmid, config)
    return config
  }

  return safeTry(async function* () {
    const found = await findCopies(pve, request, clone, resources)
    const copies = found.isOk()
      ? found.value
      : yield* pve.service(Visibility).explain<readonly Guest[]>(found.error, resources.guests.length)

    const clones = {...clone, options: optionsIn(clone, resources, request.replace), request, copies, readConfig}
    const routes = await migrationRoutes(pve, clones, resources)
    const source = cloneSource(pve, {...clones, routes})
    const fromSuccessor = (failed: Failure, guest: NamedGuest, planned: ClusterResources, node = request.node) =>
      withSuccessor(pve, failed, {...clone, copies}, planned)
        .andThen((now) =>
          findTemplateSource(pve, {...request, ...defined({node})}, clone, now).map((next) => ({next, now})),
        )
        .andThen(({next, now}) => next.chooseNode(guest, now))

    return ok<CreationSource>({
      chooseNode: (guest, planned) =>
        source
          .chooseNode(guest, planned)
          .map((placed): PlacedGuest => ({
            ...placed,
            fromSuccessor: (failed) => fromSuccessor(failed, guest, planned, placed.node),
          }))
          .orElse((failed) => fromSuccessor(failed, guest, planned)),
    })
  })
}

/**
 * Returns the cluster with the template that has taken over the name since it was looked up, or else the failure. A
 * login that was only granted the old template gets `permission` once that is deleted.
 */
function withSuccessor(
  pve: Pve,
  failed: Failure,
  {copies, template, type}: TemplateClone & Pick<Clones, 'copies'>,
  resources: ClusterResources,
): ResultAsync<ClusterResources, Failure> {
  return safeTry(async function* () {
    if (failed.kind !== 'not-found' && failed.kind !== 'permission') return err(failed)

    const {guests} = yield* pve
      .repository(Inventory)
      .current({type})
      .mapErr(() => failed)
    const current = (await findCurrentTemplate(pve, guests, type, template)).unwrapOr([])
    if (current.every(({vmid}) => copies.some((copy) => copy.vmid === vmid))) return err(failed)

    const vmids = new Set([...copies, ...current].map(({vmid}) => vmid))
    return ok({...resources, guests: [...resources.guests.filter(({vmid}) => !vmids.has(vmid)), ...current]})
  })
}

/** Finds the template on all nodes that have it, and refuses options that its clones cannot have. */
function findCopies(
  pve: Pve,
  request: GuestCreateRequest,
  clone: TemplateClone,
  {guests}: ClusterResources,
): ResultAsync<readonly Guest[], Failure> {
  return safeTry(async function* () {
    yield* clone.check()
    yield* checkStorage(request, clone.linked)

    const copies = yield* await findCurrentTemplate(pve, guests, clone.type, clone.template)
    yield* checkDiskSize(request, copies)
    return ok(copies)
  })
}

/** The steps that finish an interrupted clone. Fails with `conflict` if it was made from another source. */
export function remainingCloneSteps(
  {defaultKey, layers, node: requested, replace}: GuestCreateRequest,
  clone: TemplateClone,
  {guest, mark, resources}: UnfinishedGuest,
): Result<SetupSteps, Failure> {
  if (!mark.template.includes(clone.template.replace(/^vmid=/, ''))) return err(otherSource(guest, mark))

  // A clone stays where it is if it was started or moved since, or if the request now names another node.
  const isWaiting = guest.node === mark.migration?.from && guest.status === 'stopped'
  const migration =
    isWaiting && (requested === undefined || requested === mark.migration?.to) ? mark.migration : undefined
  const node = migration?.to ?? guest.node

  const options = optionsIn(clone, resources, replace)
  const configure = (config: Config) =>
    remainingOptions(clone.type, mark, config, (inherited) => options(node, inherited))
  return clone.check().map(() => ({
    migration,
    configure,
    defaults: (config) => cloneDefaults(defaultKey, config, configure(config).unwrapOr({})),
    ...defined({diskBytes: creationOn(node, layers).diskBytes, bootDisk: mark.bootDisk}),
  }))
}

/** The source for clones of a guest or template that was already found. */
export function cloneSource(pve: Pve, clones: Clones): CreationSource {
  return {
    chooseNode: (guest, resources) =>
      safeTry(async function* () {
        const {warnings, ...choice} = yield* await pve.service(ReachCheck).placeWith(
          (refused) => bestCandidate(clones, guest, resources, refused),
          ({candidate}) => candidate.node,
          (_node, {candidate}) => needsOn(pve, clones, candidate, resources),
          nodesWithoutStorages(clones, resources),
        )

        const {source} = choice.candidate
        const config = yield* clones.readConfig(source)
        if (clones.linked) yield* await checkLinkable(pve, source, config)

        const safe = await withoutBootConflict(pve, clones, guest, choice.candidate.node, config, resources)
        const placed = yield* placedClone(pve, safe, guest, choice, resources)

        const {allowDuplicate, hasSiblings, start} = clones.request
        const copy = {type: clones.type, name: guest.name, config, overrides: placed.parameters}
        const isShared = hasSiblings === true || clones.isExact
        const inherited = yield* await pve
          .service(TakenCheck)
          .inherited(copy, {allowDuplicate, isShared, start}, resources)
        return ok({...placed, warnings: [...warnings, ...placed.warnings, ...inherited]})
      }),
  }
}

/** Turns an inherited `onboot` off if the clone has the static address of another guest, so that a reboot starts only one. */
async function withoutBootConflict(
  pve: Pve,
  clones: Clones,
  {name}: NamedGuest,
  node: string,
  config: Config,
  resources: ClusterResources,
): Promise<Clones> {
  const {isExact, options, request, type} = clones
  const overrides = options(node, config).unwrapOr<GuestOptions>({})
  if (!isTrueWord(config['onboot']) || 'onboot' in overrides || request.allowDuplicate === true) return clones

  const start = {start: true, isShared: request.hasSiblings === true || isExact}
  const couldStart = await pve.service(TakenCheck).inherited({type, name, config, overrides}, start, resources)
  return couldStart.isOk()
    ? clones
    : {...clones, options: (at, inherited) => options(at, inherited).map((all) => ({...all, onboot: 0}))}
}

function bestCandidate(
  {copies, format, linked, request, routes, type}: Clones,
  {name}: NamedGuest,
  resources: ClusterResources,
  refused: Refused,
): Result<Choice, Failure> {
  const placement = placeClone(
    {
      ...nodeRequirements(request, name),
      ...defined({format}),
      copies,
      memoryBytes: memoryFor(request, type, copies[0]?.memoryBytes),
      // A linked clone stays on the storage of its template, whatever the default is.
      storageOn: (node) => (linked ? undefined : creationOn(node, request.layers).storage),
      refused,
      routes,
    },
    resources,
  )
  return chooseNode(placement, request.node, name, resources).map((chosen) => ({...chosen, refused}))
}

/** What a clone needs on a node, from the configuration of its source. If that cannot be read, the server decides. */
async function needsOn(
  pve: Pve,
  clones: Clones,
  candidate: Candidate,
  resources: ClusterResources,
): Promise<ReachNeeds> {
  const {request, type} = clones
  const {node, source} = candidate
  const config = (await clones.readConfig(source)).unwrapOr<Config>({})
  const options = clones.options(node, config).unwrapOr({})

  const isHere = source.node === node
  // The source's own node already supports its configuration, so only the new options are checked there.
  const needs = guestNeeds(type, isHere ? options : {...config, ...options})
  return {
    ...needs,
    cpu: requiredCpuLevel({...config, ...options}),
    starts: request.start,
    obstacle: isHere
      ? undefined
      : ((await routeObstacle(pve, clones, candidate, config, resources))?.message ?? needs.pins[0]),
    storages: [...spaceNeeds(clones, candidate, config), ...reservedSpaceOn(node, resources)],
    overcommit: request.overcommit === true,
  }
}

/** Why the template's node cannot make a clone for another node. Before a migration, it needs space for the disks. */
async function routeObstacle(
  pve: Pve,
  {linked, request, type}: Clones,
  {migration, node, source, storage}: Candidate,
  config: Config,
  resources: ClusterResources,
): Promise<Failure | undefined> {
  const facts = {source, config, linked}
  if (migration === undefined) return cloneObstacle({...facts, target: node, ...defined({storage})}, resources)

  const disks = cloneNeeds(type, config, {linked, storage: migration.cloneStorage})
  const needs = {
    storages: [...disks, ...reservedSpaceOn(source.node, resources)],
    overcommit: request.overcommit === true,
  }
  return cloneObstacle(facts, resources) ?? pve.service(ReachCheck).shortage(source.node, needs)
}

function plannedMigration({migration, node, source, storage}: Candidate): CloneMigration | undefined {
  if (migration === undefined) return undefined
  return {from: source.node, to: node, storage: storage === migration.cloneStorage ? undefined : storage}
}

/** Describes the clone on its chosen node. Fails if an option is invalid, or with `privilegedRefusal`. */
function placedClone(
  pve: Pve,
  clones: Clones,
  guest: NamedGuest,
  {candidate, placement, refused}: Choice,
  resources: ClusterResources,
): ResultAsync<PlacedGuest, Failure> {
  const {linked, request, type} = clones
  const {node, source, storage} = candidate
  return safeTry(async function* () {
    const config = yield* clones.readConfig(source)
    if (request.refuseRootOptions && type === 'lxc' && !isTrueWord(config['unprivileged'])) {
      return err(privilegedRefusal(guestLabel(source)))
    }

    const migration = plannedMigration(candidate)
    const inherited = storage === undefined ? config : withDisksOn(storage, source, config)
    // Additional disks follow the boot disk, whose storage may have another name on the final node.
    const parameters = yield* clones.options(node, migration === undefined ? config : inherited)
    const access = plannedDefaults(request, guest, cloneDefaults(request.defaultKey, config, parameters))
    const allOptions = {...parameters, ...access.options}

    const creation = buildCloneRequest(clones, guest, candidate, config)
    const marker = {...unfinishedClone(source, config), migration}
    const setup = planSetup(clones, candidate, marker, parameters, access)
    // A login that may only clone could never remove the marker, so the defaults alone must not add one.
    const isMarkable = request.start || !hasOnlyDefaults(setup) || (await mayChangeNotes(pve))

    const nextNode = () => {
      const reason = `the disks of ${guestLabel(source)} are on storage local to ${source.node}`
      return bestCandidate(clones, guest, resources, new Map(refused).set(node, reason)).asyncAndThen((next) =>
        placedClone(pve, clones, guest, next, resources),
      )
    }

    const native = (vmid: number) => {
      const {newid: _, ...flags} = cloneParameters(type, {...creation.options, newid: vmid})
      return [
        {node: source.node, command: guestCommand(type, 'clone', [source.vmid, vmid], flags)},
        ...nativeMigration(type, vmid, migration),
        ...nativeOptions(type, node, 'set', [vmid], allOptions),
        ...nativeResize(type, node, vmid, bootDiskKey(type, config), setup.diskBytes),
      ]
    }

    const moves = migration === undefined ? [] : [`migrate from ${source.node} to ${node}`]
    return ok<PlacedGuest>({
      ...guest,
      type,
      request,
      node,
      placement: withClassReason(request, placementReport(request.node !== undefined, placement, candidate)),
      source: {kind: 'template', ...defined({name: source.name}), vmid: source.vmid, node: source.node},
      memoryBytes: memoryFor(request, type, source.memoryBytes),
      storages: spaceNeeds(clones, candidate, config),
      creation: {kind: 'clone', ...creation},
      ...(creation.options.target !== undefined && {nextNode}),
      setup,
      ...(isMarkable && {marker}),
      before: [],
      making: `${linked ? 'linked' : 'full'} clone of ${guestLabel(source)}`,
      after: [...moves, ...optionSteps(allOptions)],
      parameters: allOptions,
      inherited,
      rootOptions: rootOptionsIn(type, parameters, config),
      warnings: [
        ...access.warnings,
        ...gatewayWarnings(config, parameters),
        ...(clones.dependentNotes?.(node, config) ?? []),
      ],
      notes: [...storageNotes(request, candidate), ...migrationNotes(type, migration), ...access.notes],
      native,
    })
  })
}

/** The request that copies the source. A clone that migrates afterwards is made on the node of its source. */
function buildCloneRequest(
  {description, linked, request, snapshot, type}: Clones,
  {name}: NamedGuest,
  {format, migration, node, source, storage}: Candidate,
  config: Config,
): CloneRequest {
  const options = defined({
    name,
    full: !linked,
    snapname: snapshot,
    target: node === source.node || migration !== undefined ? undefined : node,
    storage: migration?.cloneStorage ?? storage,
    format,
    pool: creationOn(undefined, request.layers).pool,
    description,
  })

  const volumes = linked ? [] : cloneNeeds(type, config, {linked, storage: options.storage})
  const writes = {node: source.node, type, volumes}
  return {source, sourceNotes: config['description'], sourceBuild: buildOf(source, config), options, writes}
}

/** The steps between the clone task and the start. Those with nothing to do are absent. */
function planSetup(
  clones: Clones,
  candidate: Candidate,
  marker: Unfinished,
  parameters: GuestOptions,
  access: AccessDefaults,
): SetupSteps {
  const configure = (current: Config) =>
    remainingOptions(clones.type, marker, current, (inherited) => clones.options(candidate.node, inherited))
  // The warnings are already part of the plan.
  const defaults = () => ({...access, warnings: []})

  return {
    ...(Object.keys(parameters).length > 0 && {configure}),
    ...(access.flags.length > 0 && {defaults}),
    ...defined({diskBytes: grownDiskBytes(clones, candidate), migration: marker.migration}),
  }
}

function hasOnlyDefaults({configure, defaults, diskBytes, migration}: SetupSteps): boolean {
  return defaults !== undefined && configure === undefined && diskBytes === undefined && migration === undefined
}

/** Names the storage if it was chosen for the user. */
function storageNotes({layers}: GuestCreateRequest, {node, storage}: Candidate): string[] {
  if (storage === undefined || creationOn(node, layers).storage !== undefined) return []
  return [`${node} lacks the template's storage, so the disks go to ${storage} (change with --storage)`]
}

/** With `--no-wait`, no step follows the clone task, so the user must set the defaults. */
function plannedDefaults({detach}: GuestCreateRequest, {name}: NamedGuest, access: AccessDefaults): AccessDefaults {
  if (detach !== true || access.flags.length === 0) return access

  const skipped = prose`--no-wait skips the cloud-init defaults. To set them after the task: ${defaultsCommand(name, access)}`
  return {...NO_DEFAULTS, warnings: [...access.warnings, skipped]}
}

/** False if the login has the privilege on no path. The path of the new guest is not known yet. */
function mayChangeNotes(pve: Pve): Promise<boolean> {
  return pve
    .repository(AccessRepository)
    .permissions()
    .map((paths) => Object.keys(paths).some((path) => hasPrivilege(paths, path, 'VM.Config.Options')))
    .unwrapOr(true)
}

/** Space for the copied disks, the growth of the boot disk, and additional disks. */
function spaceNeeds(clones: Clones, candidate: Candidate, config: Config): VolumeSpaceNeed[] {
  const {linked, request, type} = clones
  const grown = grownDiskBytes(clones, candidate)
  if (linked && grown === undefined && clones.storages('').length === 0) return []

  const key = bootDiskKey(type, config)
  const storage = candidate.storage ?? creationOn(candidate.node, request.layers).storage
  return [
    ...cloneNeeds(type, config, {
      linked,
      storage: candidate.storage,
      ...(grown !== undefined && {grown: {key, bytes: grown}}),
    }),
    ...clones.storages(storage ?? readDisk(type, key, String(config[key] ?? '')).storage).map(mostlyEmpty),
  ]
}

/** The new size of the boot disk in bytes; undefined if it is large enough. */
function grownDiskBytes({request}: Clones, {node, source}: Candidate): number | undefined {
  const {diskBytes} = creationOn(node, request.layers)
  return diskBytes !== undefined && diskBytes > (source.diskBytes ?? 0) ? diskBytes : undefined
}

/** Excludes nodes without a storage for the additional disks, which are created after the clone. */
function nodesWithoutStorages(clones: Clones, {nodes, storages}: ClusterResources): Map<string, string> {
  const refused = new Map<string, string>()
  for (const {node} of nodes) {
    const onNode = storages.filter((storage) => storage.node === node)
    const reason = missing(clones.storages(), onNode)
    if (reason !== undefined) refused.set(node, reason)
  }

  return refused
}

/** Refuses a linked clone that the source's disks do not support. If that cannot be checked, the server decides. */
async function checkLinkable(pve: Pve, source: Guest, config: Config): Promise<Result<void, Failure>> {
  if (await pve.repository(SnapshotRepository).hasFeature(source, 'clone').unwrapOr(true)) return ok(undefined)

  const rules = await pve.repository(StorageRepository).snapshotRules().unwrapOr(new Map<string, StorageRule>())
  return err(noLinkedClones(source, config, rules))
}

/** The options of a clone, in which additional disks get the default format of their storage. They fail like `checkVolumesKept`. */
function optionsIn(
  {options, type}: CloneSettings,
  {storages}: ClusterResources,
  replace = false,
): CloneSettings['options'] {
  const hint = 'The clone gets this disk from its template. Use a free slot, or add --replace'
  return (node, config) =>
    options(node, config)
      .andThrough((all) => (replace ? ok() : checkVolumesKept(type, config, all, hint)))
      .map((all) => withDiskFormats(all, storages))
}

function bootDiskKey(type: GuestType, config: Config): string {
  return type === 'lxc' ? 'rootfs' : (bootDisk(config) ?? 'scsi0')
}

/** Describes the options that are set in a clone. */
function optionSteps(options: GuestOptions): string[] {
  return Object.entries(options).map(([key, value]) => {
    if (value instanceof Secret) return `set ${key}`

    const text = String(value)
    const bridge = key === 'net0' ? /(?:^|,)bridge=([^,]*)/.exec(text)?.[1] : undefined
    const vlan = /,tag=(\d+)/.exec(text)?.[1]
    if (bridge !== undefined) return `configure net0 on ${bridge}${vlan === undefined ? '' : `, VLAN ${vlan}`}`
    if (key === 'memory') return `set memory to ${formatSize(Number(value) * 2 ** 20)}`
    if (key === 'tags') return `set tags ${text.replaceAll(';', ', ')}`
    if (key === 'sshkeys') return 'set sshkeys'
    if (/^(?:ide|sata|scsi|virtio|tpmstate)\d+$/.test(key)) return `add ${key}: ${text}`
    return `set ${key} to ${text}`
  })
}

/** A linked clone stays on the storage of its template; a default storage is ignored. */
function checkStorage({layers}: GuestCreateRequest, linked: boolean): Result<void, Failure> {
  const {storage} = layers.requested
  if (!linked || storage === undefined) return ok(undefined)
  return fail(
    'usage',
    'a linked clone stays on the storage of its template: --storage cannot be combined with --linked',
    {
      hint: 'Omit one of them',
      details: {field: 'storage', value: storage},
    },
  )
}

/**
 * Refuses a `--disk-size` below the template's boot disk, because disks can only grow. The guest list already has that
 * size.
 */
export function checkDiskSize(
  {layers}: GuestCreateRequest,
  copies: readonly Pick<Guest, 'diskBytes'>[],
): Result<void, Failure> {
  const minimum = Math.max(...copies.map((copy) => copy.diskBytes ?? 0))
  const {diskBytes} = layers.requested
  if (diskBytes === undefined || diskBytes >= minimum) return ok(undefined)
  return fail(
    'usage',
    `--disk-size ${formatSize(diskBytes)} is smaller than the boot disk of the template (${formatSize(minimum)})`,
    {
      hint: 'Disks can only grow: use at least the size of the template',
      details: {field: 'disk-size', value: diskBytes, minimum},
    },
  )
}
