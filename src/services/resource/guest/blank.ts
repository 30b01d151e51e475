import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {parseStorageId} from '../../../domain/device/disks.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {vmidIn, type GuestType} from '../../../domain/guest.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {isSlot, parseDisk} from '../../../domain/resource/guest/disks.js'
import {textOf} from '../../../domain/resource/guest/values.js'
import {keyOf, type Change, type Desired} from '../../../domain/resource/resource.js'
import type {Patch, Settings} from '../../../domain/resource/settings.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import {createTask} from '../../create/creation-task.js'
import {bestNode} from '../../create/placement.js'
import {NewGuestService} from '../../create/submit.js'
import {VolumeFinder} from '../../file/find.js'
import {nameKey} from '../../guest-config/config.js'
import {Inventory} from '../../lookup/inventory.js'
import {checkNode} from '../../lookup/node.js'
import type {PlanContext, Refusal, WriteContext} from '../kind.js'
import {creationServices, passwordOf, typeOf, waitsForOthers} from './create.js'
import {archiveStorage, removeEmptyArchive, uploadEmptyArchive} from './empty-archive.js'

/**
 * True for settings that must be set after the creation. `template=1` would set the flag without converting the disks.
 */
const isSetLater = ([key, value]: readonly [string, unknown]) =>
  key === 'lxc' || key === 'state' || (key === 'template' && value === '1')

/** Keys that only the create commands understand. They would be ignored for a guest without a source. */
const NEED_SOURCE = 'checksum download linked secureBoot sshKeys storage tpm userData userDataCommand'.split(' ')

const resourcesOf = ({pve}: ClusterReader) => pve.repository(Inventory).resources(undefined, 'all')

/**
 * Chooses the node for a guest without a source: that of the plan, `node`, or else the node with the most free memory that has the
 * guest's storages.
 * Fails with `usage` if the document has keys that need a source, `not-found` for an unknown node, and `node-offline`,
 * `no-capacity` or `refused` if the guest cannot be placed.
 */
export function nodeForBlank(change: Change, {plannedNodes, reader}: PlanContext): ResultAsync<string, Failure> {
  const {desired, id, settings} = change
  const {document} = desired
  return safeTry(async function* () {
    const lists = ['disks', 'mounts', 'nets', 'rootfs'].filter((key) => [document[key]].flat().some(isText))
    const [ignored] = [...NEED_SOURCE.filter((key) => key in document), ...lists]
    if (ignored !== undefined) {
      return fail('usage', `${ignored} needs a source in this form`, {
        hint: 'Add template, or write it as "export" does',
      })
    }

    const resources = yield* reader.once(resourcesOf)
    const node = plannedNodes?.get(keyOf(desired)) ?? String(document['node'] ?? 'auto')
    if (node !== 'auto') return checkNode(node, id, resources).map(() => node)

    const content = typeOf(change) === 'qemu' ? ('images' as const) : ('rootdir' as const)
    const storages = disksOf(typeOf(change), settings).flatMap(({source, storage}) =>
      source === 'external' || storage === undefined ? [] : [{storage, content}],
    )
    const request = {name: id, tags: [], spread: false, memoryBytes: 0, storagesOn: () => storages}
    return bestNode(request, resources).map((place) => place.node)
  })
}

/** Finds the files that a guest without a source needs, and that its node lacks. */
export async function missingFiles(change: Change, node: string, context: PlanContext): Promise<Refusal[]> {
  const {reader} = context
  const {settings} = change
  const type = typeOf(change)
  const resources = await reader.once(resourcesOf)
  if (resources.isErr()) return [{failure: resources.error}]

  const files = disksOf(type, settings).filter(({source}) => source === 'external')
  const refusals: Refusal[] = []
  for (const {key, volume} of [...files, {key: 'hookscript', volume: textOf(settings['hookscript'])}]) {
    if (parseStorageId(volume) === undefined) continue

    const found = await reader.pve.service(VolumeFinder).nodesWith(volume, resources.value, node)
    if (found.isErr()) refusals.push({key, failure: found.error})
  }

  const archive = type === 'lxc' ? await archiveStorage(reader.pve, node) : undefined
  if (archive?.isErr() === true) refusals.push({failure: archive.error})
  return refusals.filter(({failure}) => !waitsForOthers(failure, [], context))
}

/**
 * Creates a guest with empty disks and exactly the settings of its document, and leaves it marked as unfinished.
 * Returns its VMID.
 * Fails like `nodeForBlank` or `uploadEmptyArchive`, or with the failure of the creation, such as `task-failed`.
 */
export function createBlank(change: Change, context: WriteContext): ResultAsync<number, Failure> {
  const {id, settings} = change
  const {set, wait} = context
  const type = typeOf(change)
  const pve = creationServices(context)
  return safeTry(async function* () {
    const node = yield* nodeForBlank(change, context)
    const own = Object.entries(settings).filter((entry) => !isSetLater(entry))
    const values = Object.fromEntries(own.map(([key, value]) => [key, textOf(value)]))
    const parameters =
      type === 'qemu'
        ? {...values, ...defined({cipassword: passwordOf(change, context)})}
        : {unprivileged: '1', ...values, ostype: 'unmanaged', ostemplate: yield* uploadEmptyArchive(pve, node, wait)}
    const mark = {unfinished: {template: [], devices: [], isBlank: true}, handover: {set}}
    const request = {type, name: textOf(settings[nameKey(type)]), ...defined({vmid: vmidIn(id)}), parameters, ...mark}
    const task = createTask(pve, {...request, writes: {node, type, volumes: []}}, node)
    const created = await pve.service(NewGuestService).submit(task, wait)
    if (created.isOk()) return ok(created.value.vmid)
    // After other failures, the task may still need the archive.
    if (type === 'lxc' && (created.error.upid === undefined || created.error.kind === 'task-failed')) {
      warnOnFailure(await removeEmptyArchive(pve, node, wait), `delete the empty archive on ${node}`, wait)
    }

    return err(created.error)
  })
}

/** Reverts the settings that Proxmox VE added to a new guest, or that the empty archive required. */
export function withoutAdditions(type: GuestType, desired: Pick<Desired, 'patch'>): Patch {
  const named = desired.patch({})
  // Proxmox VE refuses to delete the OS type of a container.
  if (type === 'lxc') return {ostype: named['ostype'] ?? 'unmanaged'}
  return Object.fromEntries(['boot', 'machine', 'smbios1'].map((key) => [key, named[key] ?? null]))
}

function disksOf(type: GuestType, settings: Settings) {
  return Object.entries(settings)
    .filter(([key]) => isSlot(type, key))
    .map(([key, value]) => ({...parseDisk(value), key}))
}

function isText(value: unknown): boolean {
  return typeof value === 'string'
}
