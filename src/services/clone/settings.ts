import {ok, type Result} from 'neverthrow'
import {checkContainerClone, containerCloneOptions, type ContainerChanges} from '../../domain/create/container-clone.js'
import {creationOn} from '../../domain/create/defaults.js'
import {rootOnlyContainerOptions, rootOnlyOptions} from '../../domain/create/root-options.js'
import {checkClone, cloneOptions, type CloneChanges} from '../../domain/create/vm-clone.js'
import {defined} from '../../domain/defined.js'
import {bootDisk} from '../../domain/device/disks.js'
import {namedNeeds} from '../../domain/placement/needs.js'
import {Secret} from '../../domain/text/secret.js'
import {formatSize} from '../../domain/text/size.js'

import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {GuestType} from '../../domain/guest.js'
import type {StorageNeed} from '../../domain/placement/new-guest.js'
import type {ContainerCreateRequest, VmCreateRequest} from '../create/request.js'

type Config = Readonly<Record<string, unknown>>

/** How to change clones of one type of guest after copying. */
export interface CloneRecipe<R> {
  readonly type: GuestType
  /** @param config configuration of the clone, or of its source if the clone does not exist yet */
  options(request: R, node: string | undefined, config: Config): Result<GuestOptions, Failure>
  /**
   * Space for additional disks.
   * @param fallback storage of disks that name none; without it, these are ignored
   */
  storages(request: R, fallback?: string): readonly StorageNeed[]
  /** Key of the disk that `--disk-size` enlarges. */
  disk(config: Config): string
  /** The options that only root may set. */
  rootOnly(options: GuestOptions, config: Config): {readonly key: string; readonly why: string}[]
}

/** How to create guests of one type from templates. */
export interface TemplateRecipe<R> extends CloneRecipe<R> {
  /** The requested template; undefined if the request has another source. */
  sourceOf(request: R): TemplateSource | undefined
  /** Refuses options that clones do not support. */
  check(request: R): Result<void, Failure>
}

interface TemplateSource {
  readonly template: string
  readonly linked: boolean
  readonly description: string | undefined
  /** Format of the copied disks; VMs only. */
  readonly format?: string | undefined
}

/** Settings for clones that are not changed after copying. */
export const plainClones = (type: GuestType): CloneRecipe<unknown> => ({
  type,
  options: () => ok({}),
  storages: () => [],
  disk: () => '',
  rootOnly: () => [],
})

/** Describes the options that are set in a clone. */
export function optionSteps(options: GuestOptions): string[] {
  return Object.entries(options).map(([key, value]) => {
    if (value instanceof Secret) return `set ${key}`
    const text = String(value)
    const bridge = key === 'net0' ? /(?:^|,)bridge=([^,]*)/.exec(text)?.[1] : undefined
    if (bridge !== undefined) return `configure net0 on ${bridge}`
    if (key === 'memory') return `set memory to ${formatSize(Number(value) * 2 ** 20)}`
    if (key === 'tags') return `set tags ${text.replaceAll(';', ', ')}`
    if (key === 'sshkeys') return 'set sshkeys'
    if (/^(?:ide|sata|scsi|virtio|tpmstate|net)\d+$/.test(key)) return `add ${key}: ${text}`
    return `set ${key} to ${text}`
  })
}

/** Creates VMs from templates. */
export const vmClones: TemplateRecipe<VmCreateRequest> = {
  type: 'qemu',
  sourceOf: ({hardware, source}) =>
    source.kind === 'template'
      ? {...source, description: descriptionIn(hardware), format: hardware.diskFormat}
      : undefined,
  check: (request) => checkClone(vmChangesOn(undefined, request)),
  options: (request, node, config): Result<GuestOptions, Failure> => cloneOptions(vmChangesOn(node, request), config),
  storages: ({hardware}, fallback) => namedNeeds(hardware.disks, 'images', fallback),
  disk: (config) => bootDisk(config) ?? 'scsi0',
  rootOnly: (options) => rootOnlyOptions(options),
}

function vmChangesOn(node: string | undefined, {cloudInit, hardware, layers, password}: VmCreateRequest): CloneChanges {
  return {hardware: withoutDescription(hardware), creation: creationOn(node, layers), cloudInit, ...defined({password})}
}

/** Creates containers from templates. */
export const containerClones: TemplateRecipe<ContainerCreateRequest> = {
  type: 'lxc',
  sourceOf: ({setup, source}) =>
    source.kind === 'appliance'
      ? {template: source.name, linked: source.linked ?? false, description: descriptionIn(setup)}
      : undefined,
  check: (request) => checkContainerClone(containerChangesOn(undefined, request)),
  options: (request, node, config) => containerCloneOptions(containerChangesOn(node, request), config),
  storages: ({setup}, fallback) => namedNeeds(setup.mounts, 'rootdir', fallback),
  disk: () => 'rootfs',
  rootOnly: (options, config) => rootOnlyContainerOptions(options, Number(config['unprivileged'] ?? 0) !== 1),
}

function containerChangesOn(
  node: string | undefined,
  {layers, password, setup}: ContainerCreateRequest,
): ContainerChanges {
  return {setup: withoutDescription(setup), creation: creationOn(node, layers), ...defined({password})}
}

/** Returns the description option, which is sent with the clone request itself. */
function descriptionIn({options}: {readonly options: GuestOptions}): string | undefined {
  return options['description'] === undefined ? undefined : String(options['description'])
}

function withoutDescription<T extends {readonly options: GuestOptions}>(wanted: T): T {
  const {description: _, ...options} = wanted.options
  return {...wanted, options}
}
