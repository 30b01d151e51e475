import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {savedDisk} from '../../../../domain/backup/restore-plan.js'
import {parseSavedConfig} from '../../../../domain/backup/saved-config.js'
import {
  leftOutVolumes,
  neededVolumes,
  volumeFates,
  type StoredVolume,
  type VolumeFate,
} from '../../../../domain/backup/volume-fates.js'
import {volumeLabel, volumeWarnings} from '../../../../domain/backup/volume-text.js'
import {compact} from '../../../../domain/compact.js'
import {defined} from '../../../../domain/defined.js'
import {parseStorageId, type DiskLine} from '../../../../domain/device/disks.js'
import type {Failure} from '../../../../domain/failure.js'
import {isDiskKey} from '../../../../domain/guest-config/keys.js'
import {commandTopic, guestLabel, type GuestType} from '../../../../domain/guest.js'
import {isSameGuest, vmCreationTime} from '../../../../domain/guest/identity.js'
import {prose, runOn} from '../../../../domain/text/advice.js'
import {parsePropertyString} from '../../../../domain/text/property-string.js'
import {shellWord} from '../../../../domain/text/shell-words.js'
import type {ClusterReader} from '../../../../repositories/resource/reader.js'
import {isIsoMissing} from '../../../../services/backup/missing-isos.js'
import {restoreRoute} from '../../../../services/backup/restore-route.js'
import {SurvivorSearch} from '../../../../services/backup/survivors.js'
import {Inventory} from '../../../../services/lookup/inventory.js'
import type {NodeShell} from '../../../../services/node/node-shell.js'
import {guestIndex} from '../../../../services/resource/guest/lookup.js'
import {guestPath} from '../../../../services/resource/guest/read.js'
import {missingResourceOf, type NodeDevices} from './devices.js'
import type {NodeMap} from './mapping.js'
import type {NetworkPlan} from './network.js'
import {savedSettingsOf, type SavedResource} from './saved.js'
import type {StoragePlan} from './storages.js'
import type {PathProbe, TargetNode} from './target.js'
import type {GuestPlan, LostPart, NameMapping, Note, SavedGuest, UnsavedPart} from './types.js'

interface GuestContext {
  readonly reader: ClusterReader
  readonly nodes: NodeMap
  readonly targetNodes: readonly TargetNode[]
  readonly storages: StoragePlan
  readonly network: NetworkPlan
  readonly mappings: readonly SavedResource[]
  readonly pathExists: PathProbe
  readonly ssh: NodeShell | undefined
}

export interface PlannedGuest {
  readonly guest: SavedGuest
  /** The name of the guest in notes. */
  readonly subject: string
  readonly plan: GuestPlan
  readonly mapping: readonly NameMapping[]
  readonly manual: readonly Note[]
  readonly warnings: readonly Note[]
  /** The volumes that the restore still has to allocate, with their new storages. */
  readonly volumes: readonly {readonly storage: string; readonly sizeBytes: number}[]
  readonly memoryBytes: number
}

const valuesOf = ({savedConfig}: SavedGuest) => parseSavedConfig(savedConfig).values

/** The volumes that a restore creates. vzdump leaves out the disks of a VM that have `backup=0`. */
export function volumesOf(guest: SavedGuest): (DiskLine & {storage: string})[] {
  return Object.entries(valuesOf(guest))
    .filter(([key]) => isDiskKey(guest.type, key))
    .map(([key, value]) => savedDisk(guest.type, key, value))
    .filter(({kind}) => kind !== 'unused' && kind !== 'cdrom')
    .filter(({kind, options}) => kind !== 'disk' || options['backup'] !== false)
    .filter((disk): disk is DiskLine & {storage: string} => disk.storage !== undefined)
}

export function bridgesOf(guest: SavedGuest): string[] {
  return Object.entries(valuesOf(guest))
    .filter(([key]) => /^net\d+$/.test(key))
    .map(([, value]) => parsePropertyString(value).get('bridge'))
    .filter((bridge) => bridge !== undefined)
}

/**
 * Decides where and how one guest is restored. If it cannot be restored, the plan has the state `blocked`, and no error
 * is returned.
 */
export function planGuest(guest: SavedGuest, context: GuestContext): ResultAsync<PlannedGuest, Failure> {
  const {type, vmid} = guest
  const values = valuesOf(guest)
  const name = values[type === 'qemu' ? 'name' : 'hostname']
  const subject = `${commandTopic(type)} ${name === undefined ? vmid : `${name} (${vmid})`}`
  return safeTry(async function* () {
    const node = yield* nodeFor(guest, context)
    const occupant = yield* guestWithSameVmid(guest, context.reader)
    const fates = occupant === undefined ? yield* planSurvivors(guest, node, context) : []
    const created = volumesOf(guest).filter(({key}) => !neededVolumes(fates).some((needed) => needed.key === key))
    const placed = created.map(({sizeBytes = 0, storage}) => ({
      storage,
      sizeBytes,
      mapped: context.storages.place(storage, node, type === 'qemu' ? 'images' : 'rootdir'),
    }))
    const mapping = compact(placed.map(({mapped}) => mapped))
    const bridges = bridgesOf(guest).map((from) => [from, context.network.bridge(guest.node, from)] as const)
    const existing = occupant?.isRestoring === false ? occupant.config : {}
    const host = hostOf(node, context)
    const {manual, unchecked, without} = await checkLines(guest, subject, host, existing)
    const missing = compact(fates.map(({fate, key}) => fate === 'missing' && key))
    const absent = occupant === undefined ? [...missing, ...without] : doubtfulKeys(guest, existing)
    const lost = await lostParts(
      guest,
      absent.filter((key) => !unchecked.includes(key)),
      host,
    )

    let reason: Note | undefined
    const warnings = survivorTexts(type, fates).map((message): Note => ({subject, message}))
    const unmappedStorage = placed.find(({mapped}) => mapped === undefined)?.storage
    if (occupant?.isSame === false) {
      const hint =
        'Move the existing guest to another VMID and run the command again, or restore the backup with a new VMID'
      reason = {
        subject,
        message: `VMID ${vmid} belongs to ${guestLabel(occupant.guest)}, which is left unchanged`,
        hint,
      }
    } else if (occupant === undefined && unmappedStorage !== undefined) {
      const hint = `Add a storage for guest disks, or choose one: --map storage:${shellWord(unmappedStorage)}=NAME`
      reason = {
        subject,
        message: `${node.name} has no active storage for the disks that were on storage ${unmappedStorage}`,
        hint,
      }
    } else if (occupant === undefined) {
      const {reader, ssh} = context
      // A recovery starts its guests, and never comes back to one that exists.
      const options = {vmid, without, needsInitOptions: true}
      const route = yield* restoreRoute(reader.pve, type, guest.savedConfig, node.name, ssh, options)
      if (route.via === 'refused') {
        reason = defined({subject, message: route.failure.message, hint: route.failure.hint})
      } else if (route.via === 'ssh' && route.nodeAccess.length > 0) {
        warnings.push({subject, message: `the restored guest gets access to its node: ${route.nodeAccess.join('; ')}`})
      }
    }

    const plan: GuestPlan = {
      vmid,
      state: occupant === undefined || occupant.isRestoring ? 'restore' : 'exists',
      node: occupant?.isSame === true ? occupant.guest.node : node.name,
      storages: Object.fromEntries(mapping.map(({from, to}) => [from, to])),
      bridges: Object.fromEntries(bridges.filter(([from, to]) => from !== to)),
      without,
      ...(lost.length > 0 && {lost}),
    }
    if (reason !== undefined) return ok(blockGuest({guest, subject, plan}, reason))

    const volumes = placed.map(({mapped, sizeBytes}) => ({storage: mapped?.to ?? '', sizeBytes}))
    const memoryBytes = Number(/\d+/.exec(values['memory'] ?? '')?.[0] ?? 512) * 2 ** 20
    return ok({
      guest,
      subject,
      plan,
      mapping,
      manual,
      warnings,
      volumes: occupant === undefined ? volumes : [],
      memoryBytes,
    })
  })
}

/** @param absent the keys of the settings whose data the guest does not get back */
async function lostParts(
  {unsaved = []}: SavedGuest,
  absent: readonly string[],
  host: NodeDevices,
): Promise<LostPart[]> {
  async function isLost({key, path}: UnsavedPart): Promise<boolean> {
    if (key !== undefined) return absent.includes(key)
    return path === undefined || (await host.pathExists(host.node.name, path)) === false
  }

  const lost: LostPart[] = []
  for (const part of unsaved) {
    const {isIntended, name, reason} = part
    if (await isLost(part)) lost.push(defined({name, reason, isIntended}))
  }

  return lost
}

/** The saved settings that an existing guest lacks. A container's volumes always count, because a restore creates empty ones. */
function doubtfulKeys(guest: SavedGuest, existing: Readonly<Record<string, unknown>>): string[] {
  const recreated = guest.type === 'lxc' ? leftOutVolumes(guest.type, valuesOf(guest)).map(({key}) => key) : []
  return Object.keys(valuesOf(guest)).filter((key) => !(key in existing) || recreated.includes(key))
}

/** A backup on a shared storage does not say where its guest ran, but a surviving volume does. */
function nodeFor(guest: SavedGuest, {nodes, reader, targetNodes}: GuestContext): ResultAsync<TargetNode, Failure> {
  const mapped = nodes.of(guest.node)
  return safeTry(async function* () {
    if (guest.node !== '' || targetNodes.length === 1) return ok(mapped)

    const resources = yield* reader.pve.repository(Inventory).resources()
    const survivors = await reader.pve.service(SurvivorSearch).leftOut({...guest, values: valuesOf(guest)}, resources)
    const hosts = survivors.flatMap((survivor) => survivor.nodes ?? [])
    return ok([mapped, ...targetNodes].find(({name}) => hosts.includes(name)) ?? mapped)
  })
}

/** Predicts what the restore of a lost guest does to the volumes that have survived. The restore reads them again. */
function planSurvivors(guest: SavedGuest, node: TargetNode, context: GuestContext): ResultAsync<VolumeFate[], Failure> {
  const {pve} = context.reader
  const {type, vmid} = guest
  const wanted = {type, vmid, values: valuesOf(guest)}
  const search = pve.service(SurvivorSearch)
  // A storage that this recovery adds cannot be listed yet. Its pool exists, so its volumes probably do too.
  const isAddedLater = ({lacksStorage, volume}: StoredVolume): boolean =>
    lacksStorage === true &&
    savedSettingsOf(context.storages.resources, 'storage', parseStorageId(volume) ?? '') !== undefined
  return safeTry(async function* () {
    const resources = yield* pve.repository(Inventory).resources()
    const found = await search.on(node.name, wanted, await search.leftOut(wanted, resources, node.name))
    const stored = found.map((survivor) => (isAddedLater(survivor) ? {volume: survivor.volume} : survivor))
    return ok(volumeFates({operation: 'restore', type, vmid, target: wanted.values, stored}))
  })
}

function survivorTexts(type: GuestType, fates: readonly VolumeFate[]): string[] {
  const texts = volumeWarnings(type, fates)
  for (const volume of fates) {
    const label = volumeLabel(volume)
    if (volume.fate === 'attached') texts.push(`${label} is not in the backup; the surviving volume is attached`)
    if (volume.fate === 'erased') texts.push(`the old cloud-init drive ${label} is replaced`)
  }

  return texts
}

/** Returns the plan for a guest that cannot be restored, and so needs nothing. */
export function blockGuest(planned: Pick<PlannedGuest, 'guest' | 'plan' | 'subject'>, reason: Note): PlannedGuest {
  const plan: GuestPlan = {...planned.plan, state: 'blocked', reason}
  return {...planned, plan, mapping: [], manual: [], warnings: [], volumes: [], memoryBytes: 0}
}

/** Returns the guest in the new cluster that uses the same VMID as a guest to be recovered, if there is one. */
function guestWithSameVmid(saved: SavedGuest, reader: ClusterReader) {
  return safeTry(async function* () {
    const guest = (yield* reader.once(guestIndex)).guests.find(({vmid}) => vmid === saved.vmid)
    if (guest === undefined) return ok(undefined)

    const config = yield* reader.object(`${guestPath(guest)}/config`)
    // The guest that occupies the VMID might be an unfinished restore from an earlier recovery. Proxmox VE keeps a
    // restore task running even if the recovery that started it was killed.
    const isRestoring = guest.type === saved.type && isPlaceholder(config)
    const isSame = isRestoring || (guest.type === saved.type && isRecovered(saved, config))
    return ok({guest, config, isRestoring, isSame})
  })
}

/** A guest that was recovered from a backup without a uid has a new one, but still has its creation time. */
function isRecovered(saved: SavedGuest, config: Readonly<Record<string, unknown>>): boolean {
  const {meta, ...withoutUid} = valuesOf(saved)
  if (isSameGuest(saved.type, valuesOf(saved), config)) return true
  return (
    vmCreationTime({meta}) === vmCreationTime({meta: config['meta']}) && isSameGuest(saved.type, withoutUid, config)
  )
}

/**
 * True if a guest's configuration is the placeholder that Proxmox VE writes while restoring it. At first it has only a
 * `create` lock. While a VM's disks are copied, it has only `memory: 128` (see `restore_vma_archive` in qemu-server).
 */
function isPlaceholder({digest: _digest, meta: _meta, ...config}: Readonly<Record<string, unknown>>): boolean {
  return config['lock'] === 'create' || (Object.keys(config).length === 1 && Number(config['memory']) === 128)
}

function hostOf(node: TargetNode, {mappings, pathExists, reader, storages}: GuestContext): NodeDevices {
  async function hasVolume(volume: string): Promise<boolean> {
    const storage = parseStorageId(volume) ?? ''
    if (!node.storages.some((state) => state.storage === storage)) {
      // If the recovery has not created the storage yet, its volumes cannot be listed. Assume that the volume exists,
      // and check again after the storage is created.
      const planned = savedSettingsOf(storages.resources, 'storage', storage)
      return planned !== undefined && planned['disable'] !== '1'
    }

    if (volume.startsWith(`${storage}:iso/`)) return !(await isIsoMissing(reader.pve, node.name, volume))

    const rows = await reader.rows(`/nodes/${node.name}/storage/${storage}/content`).unwrapOr([])
    return rows.some(({volid}) => volid === volume)
  }

  return {node, mappings, pathExists, hasVolume}
}

/**
 * Returns the keys that a restore must leave out, and the notes about them. `unchecked` has those of the mounts whose
 * folders may exist.
 * @param existing the configuration of the guest, if it has survived or was restored earlier
 */
async function checkLines(
  guest: SavedGuest,
  subject: string,
  host: NodeDevices,
  existing: Readonly<Record<string, unknown>>,
) {
  const values = valuesOf(guest)
  const isInPlace = (key: string): boolean => String(existing[key]) === values[key]
  const onNode = runOn('node', host.node.name)
  const program = guest.type === 'qemu' ? 'qm' : 'pct'
  const manual: Note[] = []
  const without: string[] = []
  const unchecked: string[] = []
  for (const [key, value] of Object.entries(values)) {
    const lack = await missingResourceOf(guest.type, key, value, host)
    if (lack === undefined) continue
    if (lack.isKept === true) {
      manual.push({subject, message: `needs ${key}, but ${lack.reason}`})
      continue
    }

    if (isInPlace(key)) continue

    without.push(key)
    const hint = prose`When the device or path is available, run on ${host.node.name}: ${onNode`${program} set ${guest.vmid} --${key} ${value}`}`
    if (lack.isUnchecked === true && /^(?:mp|virtiofs)\d+$/.test(key)) unchecked.push(key)

    const isWaived = guest.unsaved?.some((part) => part.key === key && part.isIntended) === true
    // An installation image in a CD drive is rarely needed again.
    const kind = isWaived || unchecked.includes(key) || value.includes('media=cdrom') ? 'warning' : 'failure'
    manual.push({subject, message: `the guest is restored without ${key}: ${lack.reason}`, hint, kind})
  }

  if (guest.staysStopped === true && 'onboot' in values && values['onboot'] !== '0' && !isInPlace('onboot')) {
    without.push('onboot')
    const hint = prose`After you have checked the guest, run on ${host.node.name}: ${onNode`${program} set ${guest.vmid} --onboot 1`}`
    manual.push({subject, message: 'the guest is restored without onboot, so that it stays stopped', hint})
  }

  // Drop an unused EFI disk from the configuration. vzdump does not back it up, and the restored VM would not start
  // with a reference to a missing volume.
  if ('efidisk0' in values && values['bios'] !== 'ovmf' && !isInPlace('efidisk0')) {
    without.push('efidisk0')
    manual.push({
      subject,
      message:
        'the VM is restored without efidisk0: Proxmox VE backs up this disk only if the VM uses UEFI (bios: ovmf)',
      kind: 'warning',
    })
  }

  const cpus = Number(values['cores'] ?? 1) * Number(values['sockets'] ?? 1)
  if (guest.type === 'qemu' && cpus > host.node.cpus) {
    const message = `the VM cannot start: it has ${cpus} CPUs, but ${host.node.name} has only ${host.node.cpus}`
    manual.push({
      subject,
      message,
      hint: prose`Run on ${host.node.name}: ${onNode`${program} set ${guest.vmid} --sockets 1 --cores ${host.node.cpus}`}`,
    })
  }

  return {manual, unchecked, without}
}
