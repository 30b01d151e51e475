import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {parseSavedConfig} from '../../domain/backup/saved-config.js'
import {isSameGuest} from '../../domain/guest/identity.js'
import {markOf, runIn} from '../../domain/backup/autopilot-mark.js'
import type {OtherBackup, ServiceBackup} from '../settings/run.js'
import {guestSelector, type BackupSettings, type ServiceSettings} from '../settings/settings.js'
import type {BackupStore, MakeOptions} from '../settings/store.js'
import {ownerLabel, parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {BackupChangeService} from '../../services/backup/change.js'
import {BackupInventoryService} from '../../services/backup/find.js'
import {BackupRunService} from '../../services/backup/run.js'
import {GuestService} from '../../services/lookup/guests.js'
import type {WaitOptions} from '../../services/operation/wait-options.js'
import {Service} from '../../services/service.js'
import {StorageCheck} from '../../services/storage/check.js'
import {TaskService} from '../../services/task/tasks.js'
import {backupStorage} from './destination.js'
import {leftOutOf} from './left-out-disks.js'

/** How often a backup is started again, because the server was busy with another backup of the guest. */
const MOST_PASSES = 3
const FAILED_VERIFICATION = 'failed its verification on the backup server'
const COMPRESSION = {zstd: 'zstd', gzip: 'gzip', lz4: 'lzo', none: '0'} as const

/** Backups of VMs and containers on a storage of the cluster. They are recognised by a mark in their notes. */
export class GuestBackups extends Service implements BackupStore {
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly found = this.pve.service(GuestService)
  private readonly inventory = this.pve.service(BackupInventoryService)
  private readonly runs = this.pve.service(BackupRunService)
  private readonly storages = this.pve.service(StorageCheck)
  private readonly tasks = this.pve.service(TaskService)
  private all: ReturnType<BackupInventoryService['list']> | undefined

  /**
   * @param isCopy ignore the storage that a service has for its backups
   * @param copiesOf returns the storages that have only copies of a service
   * @param isOwnRun true if a run is recorded in this state database
   */
  constructor(
    pve: Pve,
    private readonly settings: BackupSettings,
    private readonly waitOptions: () => WaitOptions,
    private readonly isCopy = false,
    private readonly copiesOf: (service: ServiceSettings) => readonly string[] = () => [],
    private readonly isOwnRun: (run: string) => boolean = () => true,
  ) {
    super(pve)
  }

  async make(
    service: ServiceSettings,
    {accept, onTask, others = [], run}: MakeOptions,
  ): Promise<Result<ServiceBackup, Failure>> {
    const guest = await this.reachable(service)
    if (guest.isErr()) return err(guest.error)
    const storage = await this.storageOf(service, guest.value)
    if (storage.isErr()) return err(storage.error)
    const same = accept ? ok(undefined) : await this.checkSame(service, guest.value, others)
    if (same.isErr()) return err(same.error)
    const mayKeep = await this.mayKeepAll(storage.value)
    const waitOptions = this.waitOptions()
    const options: WaitOptions = {
      ...waitOptions,
      onTask(upid) {
        waitOptions.onTask?.(upid)
        if (upid !== undefined) onTask?.(upid)
      },
    }
    for (let pass = 1; ; pass++) {
      const own = await this.ofRun(service, guest.value, storage.value, run, options)
      if (own.isErr()) return err(own.error)
      if (own.value !== undefined) {
        const parts = await leftOutOf(this.pve, guest.value)
        const made = own.value
        return parts.map((found) => ({...made, ...(found.length > 0 && {parts: found})}))
      }

      if (pass > MOST_PASSES) return err(notMade(guest.value, storage.value))
      const made = await this.runs.run(
        guest.value,
        {
          ...{storage: storage.value, mode: 'snapshot', compress: COMPRESSION[this.settings.compression]},
          'notes-template': `{{guestname}} ${markOf(run, service.name)}`,
          // The server must not delete old backups: the autopilot does so after it has checked the new one.
          ...(mayKeep && {remove: false}),
        },
        options,
      )
      if (made.isErr()) return err(made.error)
    }
  }

  async place(service: ServiceSettings): Promise<Result<string, Failure>> {
    const guest = await this.reachable(service)
    if (guest.isErr()) return err(guest.error)
    const storage = await this.storageOf(service, guest.value)
    if (storage.isErr()) return err(storage.error)
    const {node} = guest.value
    const usable = await this.storages.require({node, storage: storage.value, content: 'backup'})
    if (usable.isErr()) return err(usable.error)
    const pruning = (await this.mayKeepAll(storage.value))
      ? ''
      : ', which deletes old backups itself, because this login has no Datastore.Allocate'
    return ok(`storage ${storage.value} (${guestLabel(guest.value)} on ${node})${pruning}`)
  }

  async list(service: ServiceSettings): Promise<Result<ServiceBackup[], Failure>> {
    const volumes = await this.volumes(service)
    if (volumes.isErr()) return err(volumes.error)
    const foreign = await this.ofOtherGuests(service, volumes.value)
    const backups = volumes.value.flatMap((volume) => marked(service, volume))
    return ok(backups.map((backup) => (foreign.has(backup.id) ? {...backup, isOfOtherGuest: true} : backup)))
  }

  async others(service: ServiceSettings): Promise<Result<OtherBackup[], Failure>> {
    const guest = await this.guest(service)
    // For a deleted guest, `list` returns the backups on other storages, too.
    if (guest.isErr()) return guest.error.kind === 'not-found' ? ok([]) : err(guest.error)
    const used = await this.storageOf(service, guest.value)
    if (used.isErr()) return err(used.error)
    this.all ??= this.inventory.list()
    return (await this.all).map(({backups}) =>
      backups.flatMap((volume) => {
        const {storage, type, vmid} = volume
        const isFormer = vmid !== guest.value.vmid
        if (!isFormer && storage === used.value) return []
        const from = isFormer ? `former ${ownerLabel(defined({type, vmid}))}` : `storage ${storage}`
        return marked(service, volume).map((backup) => ({...backup, from}))
      }),
    )
  }

  /**
   * Checks that a backup exists, has its recorded size, and has not failed a verification on the backup server. The API cannot
   * read archives.
   */
  async verify(_service: ServiceSettings, {id, sizeBytes, time}: ServiceBackup): Promise<Result<void, Failure>> {
    // The backup may belong to a former guest, or be on a storage that was used before.
    const {storage, vmid} = parseBackupVolume(id) ?? {}
    const listed = await this.inventory.list(
      storage === undefined ? {} : {storages: [storage]},
      vmid === undefined ? undefined : [{vmid}],
    )
    if (listed.isErr()) return err(listed.error)
    const {backups, unseen} = listed.value
    const found = backups.find(({volume}) => volume === id)
    const [hidden] = unseen
    if (found === undefined && hidden !== undefined)
      return fail('unreachable', `cannot check ${id}: ${hidden.storage} on ${hidden.node}: ${hidden.reason}`)
    const problem =
      found === undefined
        ? 'does not exist any more'
        : found.verified === false
          ? FAILED_VERIFICATION
          : found.sizeBytes !== undefined && found.sizeBytes !== sizeBytes
            ? 'has another size than when it was made'
            : undefined
    // The retention of the storage also applies to backups by hand, and to those of Proxmox VE itself.
    const isReplaced = found === undefined && backups.some((newer) => Date.parse(newer.time) > time)
    return problem === undefined
      ? ok(undefined)
      : err(failure('check-failed', `backup ${id} ${problem}`, {details: {isReplaced}}))
  }

  async delete(service: ServiceSettings, backups: readonly ServiceBackup[]): Promise<Result<void, Failure>> {
    const volumes = await this.volumes(service)
    if (volumes.isErr()) return err(volumes.error)
    for (const volume of volumes.value.filter((one) => backups.some(({id}) => id === one.volume))) {
      const deleted = await this.changes.delete(volume, this.waitOptions())
      if (deleted.isErr() && deleted.error.kind !== 'not-found') return err(deleted.error)
    }

    return ok(undefined)
  }

  /**
   * Returns the ids of backups that another server has made of its own guest with the same VMID and name. Each takes a request,
   * so the search ends at the newest backup that is not known to be foreign.
   * @param volumes newest first
   */
  private async ofOtherGuests(service: ServiceSettings, volumes: readonly Backup[]): Promise<ReadonlySet<string>> {
    const foreign = new Set<string>()
    for (const {node, notes, volume} of volumes) {
      const run = runIn(notes, service.name)
      if (run === undefined) continue
      if (this.isOwnRun(run)) break
      const guest = await this.guest(service)
      if (guest.isErr()) break
      const configs = await ResultAsync.combine([
        this.guests.config(guest.value),
        this.pve.repository(BackupRepository).config(node, volume),
      ] as const)
      if (configs.isErr()) break
      const [current, saved] = configs.value
      if (isSameGuest(guest.value.type, current, parseSavedConfig(saved).values)) break
      foreign.add(volume)
    }

    return foreign
  }

  /** Proxmox VE gives the VMID of a deleted guest to the next new one, whose backups must not take the place of the old ones. */
  private async checkSame(
    service: ServiceSettings,
    guest: Guest,
    others: readonly ServiceSettings[],
  ): Promise<Result<void, Failure>> {
    if (service.vmid === undefined) return ok(undefined)
    const isSame = ({name, type, vmid = guest.vmid}: ServiceSettings): boolean =>
      name === guest.name && type === service.type && vmid === guest.vmid
    const namesake = others.find((other) => isSame(other))
    // A service whose name fits several guests backs up none of them.
    if (namesake !== undefined && (await this.guest(namesake)).isOk()) {
      return fail('conflict', `VMID ${service.vmid} of ${service.name} is that of ${guest.name}, another service`, {
        hint: 'Correct the VMID in the autopilot file',
      })
    }

    const volumes = await this.volumes(service)
    if (volumes.isErr()) return err(volumes.error)
    const [last] = volumes.value.filter((volume) => marked(service, volume).length > 0)
    const [, name] = /^(\S+) \(homelab /.exec(last?.notes ?? '') ?? []
    if (last === undefined || name === undefined || name === guest.name) return ok(undefined)
    const config = (await this.guests.config(guest)).unwrapOr({} as Record<string, unknown>)
    const saved = (await this.pve.repository(BackupRepository).config(last.node, last.volume)).unwrapOr('')
    // Only its identity tells a renamed guest from another one: a clone is as old as its template.
    if (isSameGuest(guest.type, config, parseSavedConfig(saved).values)) return ok(undefined)
    return fail('conflict', `VMID ${service.vmid} of ${service.name} was ${name}, and is ${guestLabel(guest)} now`, {
      hint: `Correct the VMID in the autopilot file. If it is the same guest under another name: homelab autopilot backup run ${service.name} --accept-changes`,
    })
  }

  /** Returns the backup that a run has made. Waits for running backups of the guest first, because one of them may belong to this run. */
  private async ofRun(
    service: ServiceSettings,
    guest: Guest,
    storage: string,
    run: string,
    waitOptions: WaitOptions,
  ): Promise<Result<ServiceBackup | undefined, Failure>> {
    const tasks = await this.taskList.list(guest.node, {type: 'vzdump', vmid: guest.vmid})
    if (tasks.isErr()) return err(tasks.error)
    for (const {state, upid} of tasks.value) {
      if (state !== 'running') continue
      const ended = await this.tasks.wait(upid, `running backup of ${guestLabel(guest)}`, waitOptions)
      if (ended.isErr()) return err(ended.error)
    }

    return (await this.inventory.list({storages: [storage]}, [guest])).map(({backups}) =>
      backups.flatMap((volume) => marked(service, volume)).find((backup) => backup.run === run),
    )
  }

  /**
   * Lists the backups of a guest on its storage. That of a deleted guest may have depended on its node, so all count but those of
   * its copies. Fails if a storage cannot be listed, because its backups would otherwise seem to be missing.
   */
  private async volumes(service: ServiceSettings): Promise<Result<readonly Backup[], Failure>> {
    const guest = await this.guest(service)
    const isGone = guest.isErr() && guest.error.kind === 'not-found'
    if (guest.isErr() && !isGone) return err(guest.error)
    const storage = guest.isOk()
      ? await this.storageOf(service, guest.value)
      : this.isCopy
        ? await backupStorage(this.pve, this.settings, undefined)
        : ok(undefined)
    if (storage.isErr()) return err(storage.error)
    const listed = await this.inventory.list(
      storage.value === undefined ? {} : {storages: [storage.value]},
      guest.isOk() ? [guest.value] : undefined,
    )
    const others = storage.value === undefined ? this.copiesOf(service) : []
    const isOwn = (one: {readonly storage: string}): boolean => !others.includes(one.storage)
    return listed.andThen(({backups, unseen}) => {
      const hidden = unseen.find((one) => isOwn(one))
      return hidden === undefined
        ? ok(backups.filter((one) => isOwn(one)))
        : fail('unreachable', `cannot list storage ${hidden.storage} on ${hidden.node}: ${hidden.reason}`)
    })
  }

  private async storageOf({storage}: ServiceSettings, guest: Guest): Promise<Result<string, Failure>> {
    return storage === undefined || this.isCopy ? backupStorage(this.pve, this.settings, guest) : ok(storage)
  }

  private guest(service: ServiceSettings): PromiseLike<Result<Guest, Failure>> {
    return this.found.find(...guestSelector(service))
  }

  /** Finds a guest that its node can back up. */
  private async reachable(service: ServiceSettings): Promise<Result<Guest, Failure>> {
    const found = await this.guest(service)
    if (found.isOk() ? found.value.status !== 'unknown' : found.error.kind !== 'not-found') return found
    const [type] = guestSelector(service)
    const known = await ResultAsync.combine([this.cluster.resources(), this.cluster.status()] as const)
    return known.andThen(([{guests, nodes}, {cluster}]) => {
      // Without quorum, all other nodes seem to be offline.
      if (cluster?.quorate === false) return fail('no-quorum', 'the cluster has no quorum')
      // Some minutes after a node has failed, the names of its guests are unknown.
      const lost = found.match(
        (guest) => [guest],
        () => guests.filter((guest) => guest.name === undefined && guest.type === type),
      )
      const away = nodes.find(({node, status}) => status === 'offline' && lost.some((guest) => guest.node === node))
      return away === undefined
        ? found
        : fail('node-offline', `node ${away.node} is offline`, {details: {node: away.node}})
    })
  }

  /**
   * True if the login may keep more backups than the storage is configured to keep, which needs Datastore.Allocate
   * (docs/proxmox/backups.md, "Pruning").
   */
  private async mayKeepAll(storage: string): Promise<boolean> {
    const path = `/storage/${storage}`
    const permissions = (await this.pve.repository(AccessRepository).permissions(path)).unwrapOr<
      Record<string, unknown>
    >({})
    return 'Datastore.Allocate' in Object(permissions[path])
  }
}

function marked(service: ServiceSettings, backup: Backup): ServiceBackup[] {
  const {notes, sizeBytes = 0, time, verified, volume} = backup
  const run = runIn(notes, service.name)
  // A backup server lists incomplete backups with a size of 1.
  return run === undefined || sizeBytes === 1
    ? []
    : [
        {
          ...{id: volume, service: service.name, run, time: Date.parse(time), sizeBytes},
          ...(backup.protected && {protected: true}),
          ...(verified === false && {isDamaged: true, problem: `backup ${volume} ${FAILED_VERIFICATION}`}),
        },
      ]
}

function notMade(guest: Guest, storage: string): Failure {
  return failure('task-failed', `storage ${storage} has no new backup of ${guestLabel(guest)}`, {
    hint: `For the tasks: homelab proxmox task list --guest ${guest.vmid}`,
    details: {vmid: guest.vmid, storage},
  })
}
