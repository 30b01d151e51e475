import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {loginDefaults, NO_DEFAULTS} from '../../domain/create/access-defaults.js'
import {creationOn} from '../../domain/create/defaults.js'
import {
  containerBridges,
  containerRootOptions,
  containerStorageNeeds,
  DEFAULT_CONTAINER_MEMORY_BYTES,
  needsDefaultStorage,
  newContainerOptions,
} from '../../domain/create/new-container.js'
import {defined} from '../../domain/defined.js'
import {failAsync, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {pveshCommand, type NativeLine} from '../../domain/guest/native-command.js'
import type {StorageNeed} from '../../domain/placement/new-guest.js'
import {storageOrDefault, type DiskStorage} from '../../domain/storage/choose.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import type {Pve} from '../../repositories/pve.js'
import {deletionSteps} from '../file/outdated.js'
import {checkNode} from '../lookup/node.js'
import {ContainerSourceService, type ContainerSource, type FoundSource} from './container-source.js'
import type {CreationSource, GuestSource, NumberedGuest, PlacedGuest} from './kind.js'
import {optionStep, splitTags} from './late-tags.js'
import {nativeOptions} from './native.js'
import {placeNewGuest, withChoices} from './placement.js'
import {memoryFor, type ContainerCreateRequest, type NamedGuest} from './request.js'

/** Finds the template file or the OCI image of new containers. */
export function findContainerFile(
  pve: Pve,
  request: ContainerCreateRequest,
  resources: ClusterResources,
): ResultAsync<CreationSource, Failure> {
  const {fetch, name, node, source} = request
  if (source.kind === 'appliance' && source.linked === true) {
    return failAsync('usage', `--linked needs a template, and "${source.name}" is not one`, {
      hint: prose`Omit --linked, or choose a template: ${homelab`proxmox template list -l type=lxc`}`,
      details: {field: 'linked'},
    })
  }

  return (node === undefined ? ok(undefined) : checkNode(node, name, resources))
    .asyncAndThen(() => pve.service(ContainerSourceService).find(source, resources, node, fetch))
    .map((found) => ({chooseNode: (guest, expected) => placeContainer(pve, request, found, guest, expected)}))
}

/**
 * A new container's variables and command, which are set after its creation. The creation task would replace them with
 * those of an OCI image, and any template file can be such an image.
 */
export function applicationOptions({entrypoint, env}: GuestOptions): GuestOptions {
  return defined({entrypoint, env})
}

function placeContainer(
  pve: Pve,
  request: ContainerCreateRequest,
  found: FoundSource,
  guest: NamedGuest,
  resources: ClusterResources,
): ResultAsync<PlacedGuest, Failure> {
  const {defaultKey, password, setup, source} = request
  // An OCI image runs a single application, usually without an SSH server.
  const needsKey = (setup.sshKeys ?? []).length === 0 && source.kind !== 'oci'
  const access = needsKey && defaultKey !== undefined ? loginDefaults(defaultKey, password !== undefined) : NO_DEFAULTS
  const {name} = guest
  return safeTry(async function* () {
    const {defaults, ...place} = yield* placeNewGuest(
      pve,
      request,
      {
        name,
        memoryBytes: memoryFor(request, 'lxc', DEFAULT_CONTAINER_MEMORY_BYTES),
        storagesOn: (node) => needsOn(request, found, node, resources),
        devices: (creation) => ({bridges: containerBridges({creation, setup}), devices: []}),
      },
      resources,
    )

    const {node} = place
    const volume = volumeOn(found, node).unwrapOr('')
    const {choice, storage} = yield* storageOn(request, node, resources)
    const parameters = {
      ...newContainerOptions({name, volume, setup, creation: defaults, storage, ...defined({password})}),
      ...access.options,
    }

    const {entrypoint: _entrypoint, env: _env, ...withTags} = parameters
    const {initial, late} = await splitTags(pve, withTags)
    const later = {...applicationOptions(parameters), ...late}
    const {ostemplate: _, ...flags} = initial

    const isMissing = found.volumeOn(node) === undefined
    const download = isMissing ? found.fetchTo?.(node).unwrapOr(undefined) : undefined
    const isImplicit = isMissing && source.kind === 'appliance' && request.fetch.download === 'auto'
    const notes = isImplicit
      ? [`no storage has the template, so ${volume} will be downloaded (disable with --no-download)`]
      : []

    const warnings: Prose[] = [...place.warnings, ...access.warnings]
    if (source.kind === 'oci') {
      if (!isMissing && found.reuseWarning !== undefined) warnings.push(found.reuseWarning(volume))
      if ([setup.net, ...setup.nets].some((nic) => nic.get('ip6') === 'auto')) {
        warnings.push('a container from an OCI image cannot start with ip6=auto. Use dhcp or a static address')
      }
    }

    return ok<PlacedGuest>({
      ...guest,
      ...place,
      type: 'lxc',
      request,
      placement: withChoices(place.placement, [choice, download?.choice]),
      source: reportSource(source, volume),
      fetchSource: async (options) => {
        const fetched = await pve.service(ContainerSourceService).fetch(found, node, options)
        return fetched.map(({task, volume: ostemplate}) => ({
          steps: task === undefined ? [] : [{step: 'fetch', task}],
          adapt: (planned) => withTemplate(planned, reportSource(source, ostemplate), ostemplate),
        }))
      },
      creation: {kind: 'create', parameters: initial},
      setup: optionStep(later),
      marker: {template: [], devices: []},
      before: isMissing ? [`fetch ${volume}`, ...deletionSteps(found.outdatedOn?.(node))] : [],
      making: `create from ${volume}`,
      after: Object.keys(later).map((key) => `set ${key}`),
      parameters,
      rootOptions: containerRootOptions(setup),
      notes: [...notes, ...access.notes],
      warnings,
      native: (id) => [
        ...(isMissing ? [fetchLine(source, node, volume)] : []),
        ...nativeOptions('lxc', node, 'create', [id, volume], flags),
        ...nativeOptions('lxc', node, 'set', [id], later),
      ],
    })
  })
}

function withTemplate(guest: NumberedGuest, source: GuestSource, ostemplate: string): NumberedGuest {
  const {creation} = guest
  if (creation.kind !== 'create') return guest
  return {...guest, source, creation: {...creation, parameters: {...creation.parameters, ostemplate}}}
}

/** The storages that the container would use on a node, or why it cannot run there. */
function needsOn(
  request: ContainerCreateRequest,
  found: FoundSource,
  node: string,
  resources: ClusterResources,
): string | readonly StorageNeed[] {
  const volume = volumeOn(found, node)
  if (volume.isErr()) return volume.error

  const storage = storageOn(request, node, resources)
  if (storage.isErr()) return storage.error.message

  const {layers, setup} = request
  return containerStorageNeeds({creation: creationOn(node, layers), setup, storage: storage.value.storage})
}

function storageOn(
  {layers, setup}: ContainerCreateRequest,
  node: string,
  {storages}: ClusterResources,
): Result<DiskStorage, Failure> {
  const creation = creationOn(node, layers)
  return needsDefaultStorage({creation, setup})
    ? storageOrDefault(creation.storage, node, 'lxc', storages)
    : ok({storage: creation.storage ?? ''})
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
