import {err, errAsync, ok, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {ownerLabel, parseBackupAddress, parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {madeAt} from '../../domain/backup/coverage.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {readDisk, type DiskLine} from '../../domain/device/disks.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {checkNewNames, nameWarnings} from '../../domain/create/names.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {isSameGuest} from '../../domain/guest/identity.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {missing} from '../../domain/placement/new-guest.js'
import {topicOf, guestLabel, guestNoun, guestsCalled, type Guest, type GuestType} from '../../domain/guest.js'
import type {NodeRequirements} from '../../domain/placement/placement.js'
import {planRestore, type RestoreKind, type RestorePlan, type RestoreTarget} from '../../domain/backup/restore-plan.js'
import {parseSavedConfig, type SavedConfig} from '../../domain/backup/saved-config.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {checkVmid} from '../../domain/guest/vmid.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {BackupInventoryService, type BackupPlaces} from './find.js'
import type {PlacementReport} from '../create/report.js'
import {NewGuestService} from '../create/submit.js'
import {ReachCheck} from '../placement/reach.js'
import {Service} from '../service.js'

export interface RestoreRequest extends Pick<NodeRequirements, 'memoryCeiling' | 'vmidsOn'> {
  /** A volume, or `GUEST@latest`. */
  readonly backup: string
  readonly places: BackupPlaces
  readonly name?: string
  readonly allowDuplicate?: boolean
  readonly vmid?: number
  readonly inPlace: boolean
  /** By default the best one. */
  readonly node?: string
  readonly settings: Omit<RestoreTarget, 'keepMounts' | 'keepNetwork' | 'kind' | 'name'>
  /** By default not for a copy. */
  readonly keepNetwork?: boolean
  readonly keepMounts?: boolean
  /** Whether a thin storage may promise more than it has; by default yes. */
  readonly overcommit?: boolean
  readonly pool?: string
  /** By default only if the guest was running before a restore in place. */
  readonly start?: boolean
  /** In place: stop a running guest. */
  readonly stop: boolean
  /** In place: back up the guest first. */
  readonly safetyCopy: boolean
  /** KiB/s */
  readonly bandwidthKib?: number
  /** Start the VM while it is being restored; backup servers only. */
  readonly live: boolean
}

/** A checked restore. */
export interface PreparedRestore {
  readonly request: RestoreRequest
  readonly backup: Backup
  readonly type: GuestType
  readonly kind: RestoreKind
  readonly plan: RestorePlan
  readonly node: string
  readonly placement?: PlacementReport
  /** The guest that a restore in place overwrites. */
  readonly target?: Guest
  readonly running: boolean
  readonly resources: ClusterResources
  readonly warnings: readonly string[]
}

type Draft = Omit<PreparedRestore, 'node' | 'running' | 'warnings'>

/** Checks restores and chooses their nodes. */
export class RestorePreparation extends Service {
  private readonly backups = this.pve.repository(BackupRepository)
  private readonly creations = this.pve.service(NewGuestService)
  private readonly inventory = this.pve.service(BackupInventoryService)
  private readonly reach = this.pve.service(ReachCheck)

  prepare(request: RestoreRequest): ResultAsync<PreparedRestore, Failure> {
    return checkRequest(request)
      .asyncAndThen(() => this.inventory.find(request.backup, request.places))
      .andThen((backup) => this.settle(request, backup))
  }

  private settle(request: RestoreRequest, backup: Backup): ResultAsync<PreparedRestore, Failure> {
    const {backups, cluster} = this
    const {type, vmid} = backup
    if (type === undefined || vmid === undefined) return errAsync(unnamed(backup))
    if (request.live && (type !== 'qemu' || parseBackupVolume(backup.volume)?.server !== true))
      return errAsync(notLive(backup))
    const {all, from} = request.settings.storage
    const storages = [backup.storage, ...(all === undefined ? [] : [all]), ...from.values()]
    return cluster.current({storages}).andThen((resources) => {
      const kind = kindOf(request, backup, vmid, type, resources)
      if (kind.isErr()) return errAsync<PreparedRestore, Failure>(kind.error)
      for (const storage of storages) {
        const unknown = unknownStorage(storage, resources.storages)
        if (unknown !== undefined) return errAsync<PreparedRestore, Failure>(unknown)
      }

      const original = kind.value !== 'copy'
      return backups.config(backup.node, backup.volume).andThen((text) => {
        const saved = parseSavedConfig(text)
        const planned = planRestore(type, request.vmid ?? vmid, saved, {
          ...request.settings,
          kind: kind.value,
          keepNetwork: request.keepNetwork ?? original,
          keepMounts: request.keepMounts ?? original,
          ...(request.name !== undefined && {name: request.name}),
        })
        if (planned.isErr()) return errAsync<PreparedRestore, Failure>(planned.error)
        const plan = withOptions(planned.value, request)
        const base = {request, backup, type, kind: kind.value, plan, resources}
        const target = resources.guests.find((guest) => guest.vmid === vmid && guest.type === type)
        return kind.value === 'in-place' && target !== undefined
          ? new ResultAsync(this.prepareInPlace(base, target, saved))
          : new ResultAsync(this.prepareNew(base))
      })
    })
  }

  private async prepareNew(base: Draft): Promise<Result<PreparedRestore, Failure>> {
    const {backup, plan, request, resources} = base
    const {allowDuplicate, memoryCeiling, overcommit = true, vmidsOn} = request
    const free = allowDuplicate === true ? ok(undefined) : checkNewNames([plan.name], resources.guests)
    if (free.isErr()) return err(free.error)
    const settings = {
      memoryBytes: plan.memoryBytes,
      name: plan.name,
      ...defined({node: request.node, memoryCeiling}),
      ...(request.vmid === undefined && vmidsOn !== undefined && {vmidsOn}),
      storagesOn: (node: string) =>
        !backup.shared && node !== backup.node
          ? `the backup is on the local storage ${backup.storage} of ${backup.node}`
          : [...plan.storages, {storage: backup.storage, content: 'backup' as const}],
    }
    const placed = await this.reach.placeWith(
      (refused) => this.creations.place(settings, resources, refused),
      (place) => place.node,
      async (node) => ({
        ...plan.reach,
        storages: plan.storages,
        overcommit,
        obstacle: (await this.overflow(node, base))?.message,
      }),
      new Map(),
    )
    return placed.map(({node, placement}) => ({
      ...base,
      node,
      placement,
      running: false,
      warnings: [...plan.warnings, ...nameWarnings(plan.name, resources.guests)],
    }))
  }

  /** Disks on thin storage need less than their size, but at least that of the archive. Backup servers only know the size of the disks. */
  private overflow(node: string, {backup, plan}: Draft): Promise<Failure | undefined> {
    const [place, another] = plan.storages
    const isArchive = parseBackupVolume(backup.volume)?.server === false
    const storages =
      place !== undefined && another === undefined && isArchive ? [{...place, bytes: backup.sizeBytes}] : []
    return this.reach.shortage(node, {storages: storages.map(defined)})
  }

  private async prepareInPlace(
    base: Draft,
    target: Guest,
    saved: SavedConfig,
  ): Promise<Result<PreparedRestore, Failure>> {
    const {backup, plan, request, resources} = base
    const {node} = target
    // Another guest may have the name of the backup by now.
    const others = plan.name === target.name ? [] : resources.guests.filter(({vmid}) => vmid !== target.vmid)
    const free = request.allowDuplicate === true ? ok(undefined) : checkNewNames([plan.name], others)
    if (free.isErr()) return err(free.error)
    const seen = resources.storages.filter((storage) => storage.node === node)
    const why =
      !backup.shared && node !== backup.node
        ? `the backup is on the local storage ${backup.storage} of ${backup.node}`
        : missing([...plan.storages, {storage: backup.storage, content: 'backup'}], seen)
    if (why !== undefined) return err(cannotInPlace(target, why))
    // The old volumes of a container are deleted last, those of a VM first.
    const room = {...plan.reach, storages: target.type === 'lxc' ? plan.storages : [], overcommit: true}
    const full = await this.reach.shortage(node, room)
    if (full !== undefined) return err(full)
    const overflow = target.type === 'lxc' ? await this.overflow(node, base) : undefined
    if (overflow !== undefined) return err(cannotInPlace(target, overflow.message))
    const read = await this.guests.config(target)
    if (read.isErr()) return err(read.error)
    const status = await this.guests.status(target)
    if (status.isErr()) return err(status.error)
    const running = status.value !== 'stopped'
    const refusal = refusalInPlace(target, read.value, saved, running, base)
    if (refusal !== undefined) return err(refusal)
    const lack = await this.reach.lack(node, plan.reach)
    return ok({
      ...base,
      node,
      target,
      running,
      warnings: [...plan.warnings, ...(lack === undefined ? [] : [`${node}: ${lack}`])],
    })
  }
}

function checkRequest({inPlace, name, vmid}: RestoreRequest): Result<void, Failure> {
  if (!inPlace && name === undefined && vmid === undefined) {
    return fail('usage', 'missing restore target', {
      hint: 'Use --as NAME or --vmid N for a copy, or --in-place to overwrite the original',
    })
  }

  if (inPlace && vmid !== undefined) {
    return fail('usage', '--vmid cannot be used with --in-place', {hint: 'Leave out --vmid: the guest keeps its VMID'})
  }

  const named = name === undefined ? undefined : checkGuestName(name)
  if (named?.isErr() === true) return err(named.error)
  const numbered = vmid === undefined ? undefined : checkVmid(vmid)
  return numbered?.isErr() === true ? err(numbered.error) : ok(undefined)
}

function kindOf(
  request: RestoreRequest,
  backup: Backup,
  vmid: number,
  type: GuestType,
  {guests}: ClusterResources,
): Result<RestoreKind, Failure> {
  if (request.inPlace) {
    const there = guests.find((guest) => guest.vmid === vmid)
    if (there?.type === type) {
      const other = otherGuest(request, backup, there)
      return other === undefined ? ok('in-place') : err(other)
    }

    return err(
      there === undefined
        ? failure('not-found', `the ${guestNoun(type)} ${vmid} does not exist any more`, {
            hint: `To restore it: homelab proxmox backup restore ${shellWord(backup.volume)} --vmid ${vmid}`,
            details: {vmid},
          })
        : failure(
            'conflict',
            `VMID ${vmid} is now a ${guestNoun(there.type)}, but the backup is of a ${guestNoun(type)}`,
            {
              hint: 'Restore a copy: --as NAME',
              details: {vmid, type: there.type},
            },
          ),
    )
  }

  const holder = request.vmid === undefined ? undefined : guests.find((guest) => guest.vmid === request.vmid)
  if (holder !== undefined) {
    return fail('vmid-conflict', `VMID ${holder.vmid} is used by ${guestLabel(holder)} on ${holder.node}`, {
      hint: 'For a copy with a free VMID: --as NAME, without --vmid',
      details: {vmid: holder.vmid, holder: {vmid: holder.vmid, node: holder.node}},
    })
  }

  return ok(request.vmid === vmid ? 'return' : 'copy')
}

/** Backups are also found by the name of a deleted guest, whose VMID may be another guest now. */
function otherGuest({backup: text}: RestoreRequest, {volume}: Backup, guest: Guest): Failure | undefined {
  const address = parseBackupAddress(text)
  if (address.isErr() || 'volume' in address.value) return undefined
  const {guest: name} = address.value
  if (guestsCalled([guest], name).length > 0) return undefined
  return failure('conflict', `cannot overwrite ${guestLabel(guest)}: it is not called "${name}"`, {
    hint: `Restore a copy: --as NAME. To overwrite it: homelab proxmox backup restore ${shellWord(volume)} --in-place`,
    details: {vmid: guest.vmid, node: guest.node, reason: 'other-guest'},
  })
}

function refusalInPlace(
  target: Guest,
  config: Readonly<Record<string, unknown>>,
  saved: SavedConfig,
  running: boolean,
  {backup, request: {backup: named, safetyCopy, stop}}: Draft,
): Failure | undefined {
  const label = guestLabel(target)
  const details = {vmid: target.vmid, node: target.node}
  // A name finds the backups of its VMID.
  const isFormer = madeAt(config) > Date.parse(backup.time)
  if (named !== backup.volume && (isFormer || !isSameGuest(target.type, config, saved.values))) {
    const why = isFormer
      ? 'it is newer than the backup, which is of a former VM'
      : `the backup is of another guest with VMID ${target.vmid}`
    return failure('conflict', `cannot overwrite ${label}: ${why}`, {
      hint: `Restore a copy: --as NAME. To overwrite it: homelab proxmox backup restore ${shellWord(backup.volume)} --in-place`,
      details: {...details, reason: 'other-guest'},
    })
  }

  if (config['protection'] === 1 || config['protection'] === '1') {
    return failure('protected', `${label} is protected`, {
      hint: `Remove the protection first: homelab proxmox ${topicOf(target.type)} config set ${target.vmid} protection=no`,
      details: {...details, reason: 'guest-protected'},
    })
  }

  if (config['lock'] !== undefined) {
    return failure('locked', `${label} is locked (${String(config['lock'])})`, {
      hint: `Wait for the operation to end, or remove the lock: homelab proxmox ${topicOf(target.type)} unlock ${target.vmid}`,
      details: {...details, reason: 'guest-locked', lock: config['lock']},
    })
  }

  if (target.haState !== undefined && target.haState !== 'ignored') {
    return failure('refused', `${label} is managed by high availability`, {
      hint: `To exclude it from HA for now: homelab proxmox ha set ${target.vmid} --state ignored`,
      details: {...details, reason: 'used-by-ha'},
    })
  }

  const lost = safetyCopy && target.type === 'lxc' ? unsavedVolumes(config) : []
  if (lost.length > 0) {
    const volumes = lost.map(({key, volume}) => `${key} (${volume})`).join(', ')
    return failure(
      'refused',
      `cannot overwrite ${label}: this deletes ${volumes}, which the safety copy does not include`,
      {
        hint: `Restore a copy: --as NAME. To delete the data: homelab proxmox backup restore ${shellWord(backup.volume)} --in-place --no-safety-copy`,
        details: {...details, reason: 'not-in-safety-copy', disks: lost.map(({key}) => key)},
      },
    )
  }

  if (running && !stop) {
    return failure('conflict', `cannot overwrite ${label}: it is running`, {
      hint: 'Add --stop, or shut it down first',
      details: {...details, reason: 'is-running'},
    })
  }

  return undefined
}

/** Volumes of a container that are not backed up. A restore in place deletes them, too. */
function unsavedVolumes(config: Readonly<Record<string, unknown>>): DiskLine[] {
  return Object.entries(config)
    .filter(([key]) => isDiskKey('lxc', key))
    .map(([key, value]) => readDisk('lxc', key, String(value)))
    .filter(({kind, options}) => kind === 'unused' || (kind === 'mount' && options['backup'] !== true))
}

function withOptions(plan: RestorePlan, {bandwidthKib, live, pool}: RestoreRequest): RestorePlan {
  return {
    ...plan,
    parameters: {
      ...plan.parameters,
      ...(bandwidthKib !== undefined && {bwlimit: bandwidthKib}),
      ...(live && {'live-restore': true}),
      ...(pool !== undefined && {pool}),
    },
  }
}

function unnamed(backup: Backup): Failure {
  return failure('refused', `${backup.volume} was renamed, so its guest is unknown`, {
    hint: 'Restore its name on the node (vzdump-qemu-VMID-DATE…), or use qmrestore or pct restore there',
    details: {volume: backup.volume},
  })
}

function notLive(backup: Backup): Failure {
  return failure(
    'not-supported',
    `--live only works for backups of VMs on a Proxmox Backup Server, not for ${backup.volume} (${ownerLabel(backup)})`,
    {
      hint: 'Leave out --live',
      details: {volume: backup.volume},
    },
  )
}

function cannotInPlace(target: Guest, why: string): Failure {
  return failure('refused', `cannot restore ${guestLabel(target)} in place on ${target.node}: ${why}`, {
    hint: 'Choose a storage for the disks with --storage, or restore a copy with --as NAME',
    details: {vmid: target.vmid, node: target.node, reason: 'storage-not-on-node'},
  })
}
