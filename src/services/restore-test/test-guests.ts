import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {excludedDisks} from '../../domain/backup/coverage.js'
import {parseSavedConfig, type SavedConfig} from '../../domain/backup/saved-config.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestRef, type Guest} from '../../domain/guest.js'
import type {VmidSpan} from '../../domain/guest/vmid.js'
import {ignoreFailure, warnOnFailure} from '../../domain/minor-failure.js'
import {bootImages, isoDrives, vmOverrides} from '../../domain/restore-test/adapt.js'
import {ENVIRONMENT_FAILURES} from '../../domain/restore-test/blame.js'
import {hasAgent, BOOT_MS} from '../../domain/restore-test/boot-watch.js'
import {
  canLiveRestore,
  containerOverrides,
  passthroughKeys,
  ROOT_ONLY,
  virtualDeviceOverrides,
} from '../../domain/restore-test/isolation.js'
import {RESTORE_TASKS, testGuestName, testGuestTags, testRunOf} from '../../domain/restore-test/test-guest.js'
import {sentences} from '../../domain/text/advice.js'
import {isVmidForbidden, isVmidTaken} from '../../repositories/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {BackupInventoryService, type BackupPlaces} from '../backup/find.js'
import {addInitOptions, type MissingInitOptions} from '../backup/init-options.js'
import type {PreparedRestore, GuestRestoreRequest} from '../backup/restore-request.js'
import {PowerService} from '../guest/power.js'
import {hasStoppedAgain} from '../guest/program-watch.js'
import {isRootLogin} from '../node/node-shell.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {ScreenshotService} from '../shell/screenshot.js'
import {TaskListService} from '../task/list.js'
import {TaskService} from '../task/tasks.js'
import {BootService, type Boot, type BootOptions} from './boot.js'
import {FitService, type Fit} from './fit.js'
import {isolateGuest, type Isolation} from './isolate.js'
import {applyPendingTags, pendingTags} from './pending-tags.js'
import {TestGuestRemoval, type GuestAddress} from './removal.js'
import {PROBE_MS, requireSsh, runGuestScript, type TestAccess} from './scripts.js'

const MAX_TASKS = 1000
const RESTORES: ReadonlySet<string> = new Set(Object.values(RESTORE_TASKS))

/** Where test guests are created. */
export interface TestGuestSettings extends Pick<GuestRestoreRequest, 'bandwidthKib' | 'memoryCeiling'> {
  readonly vmids: VmidSpan
  /** Default: the original storages. */
  readonly storage?: string | undefined
  readonly pool?: string | undefined
  /** Unknown keys that a test guest may keep if they cannot be removed. */
  readonly acceptedKeys?: readonly string[] | undefined
}

export interface TestGuestRequest extends Partial<Pick<GuestRestoreRequest, 'node' | 'places' | 'vmid'>> {
  /** The ID of the test run, which becomes a tag. */
  readonly run: string
  /** The name of the original. */
  readonly name: string
  readonly volume: string
  /** True if the VM's guest agent is known not to answer. That rules out a live restore. */
  readonly isSilent?: boolean
  /** True to rule out a live restore. */
  readonly full?: boolean
}

export interface TestGuestPlan extends Pick<Fit, 'lessMemory'> {
  readonly prepared: PreparedRestore
  /** The settings that are removed to isolate the guest. */
  readonly removed: readonly string[]
  /** What the original has and may need to boot: devices, folders, disks that are not in the backup, and memory. */
  readonly lacks: readonly string[]
  /** Restores the guest, and waits for the end of the task. Deletes the incomplete guest of a failed task. */
  restore(options?: WaitOptions): ResultAsync<Guest, Failure>
}

/**
 * Restores guests for tests, isolates and starts them, runs programs in them, and deletes them. `isBackupFault` tells
 * whether a failure says anything about the backup.
 */
export class TestGuests extends Service {
  constructor(
    pve: Pve,
    private readonly settings: TestGuestSettings,
    private readonly access: TestAccess,
  ) {
    super(pve)
  }

  /**
   * Lists the temporary guests that these restore test runs created. A guest counts only if it has the restore test
   * tags and a VMID in the configured range.
   */
  list(isOurs: (run: string) => boolean): ResultAsync<readonly Guest[], Failure> {
    const isTestGuest = ({tags, vmid}: Guest): boolean => {
      const run = testRunOf(tags)
      return this.isInRange(vmid) && run !== undefined && isOurs(run)
    }

    return this.finishRestores()
      .andThen(() => this.cluster.current({}))
      .map(({guests}) => Promise.all(guests.map((guest) => this.withPendingTags(guest).unwrapOr(guest))))
      .map((guests) => guests.filter(isTestGuest))
  }

  private withPendingTags(guest: Guest): ResultAsync<Guest, Failure> {
    const mayBePending = this.settings.pool !== undefined && guest.type === 'lxc' && this.isInRange(guest.vmid)
    return mayBePending ? applyPendingTags(this.pve, guest) : okAsync(guest)
  }

  private isInRange(vmid: number): boolean {
    return vmid >= this.settings.vmids.first && vmid <= this.settings.vmids.last
  }

  /**
   * Waits until Proxmox has finished restoring all test guests. A guest has no tags until its restore ends, so a search
   * by tag would miss it.
   */
  private finishRestores(): ResultAsync<void, Failure> {
    const running = this.pve.service(TaskListService).list({nodes: [], states: ['running'], limit: MAX_TASKS})
    return running.map(async ({tasks}) => {
      for (const {id, upid} of tasks.filter((task) => RESTORES.has(task.type) && this.isInRange(Number(task.id)))) {
        const ended = await this.pve
          .service(TaskService)
          .wait(upid, `restore of the test guest ${id}`, this.access.waitOptions())
        ignoreFailure(ended, 'only the end of the task matters here')
      }
    })
  }

  /** Checks that a backup can be restored as a test guest, and chooses the node. Changes nothing. */
  async plan(request: TestGuestRequest): Promise<Result<TestGuestPlan, Failure>> {
    const {full, isSilent, name, node, places = {}, run, vmid, volume} = request
    const {bandwidthKib, memoryCeiling, pool, storage, vmids} = this.settings
    const read = await this.savedConfig(volume, places)
    if (read.isErr()) return err(read.error)

    const saved = read.value
    if (saved['template'] === '1') return fail('not-supported', 'a template cannot be started')

    const type = parseBackupVolume(volume)?.type ?? 'qemu'
    const tags = testGuestTags(run)
    const label = pool !== undefined && type === 'lxc' ? pendingTags(tags) : {tags: tags.join(';')}
    // A VM without an agent may need its power button, which is locked during a live restore.
    const live = full !== true && isSilent !== true && hasAgent(saved) && canLiveRestore(volume, saved)
    const fit = await this.pve.service(FitService).plan(saved, {
      backup: volume,
      places,
      inPlace: false,
      stop: false,
      safetyCopy: false,
      live,
      start: false,
      name: testGuestName(name),
      allowDuplicate: true,
      vmidsOn: () => vmids,
      isIsolatedLater: true,
      ...defined({bandwidthKib, memoryCeiling, node, pool, vmid}),
      // Some VMs, such as those with PCI passthrough, must be restored as root over SSH. Never do that for containers:
      // it would bypass Proxmox VE's permission check for privileged containers.
      ...(type === 'qemu' && {ssh: this.access.ssh}),
      settings: {
        storage: {from: new Map(), ...defined({all: storage})},
        options: {
          ...(type === 'lxc' ? containerOverrides(saved) : virtualDeviceOverrides(type, saved)),
          ...(type === 'qemu' && vmOverrides(saved)),
          ...label,
          // A protected guest could not be deleted after the test.
          protection: '0',
        },
      },
    })
    if (fit.isErr()) return err(fit.error)

    const {lessMemory, plan} = fit.value
    const {prepared} = plan
    const removed = passthroughKeys(type, saved)
    const rootOnly = removed.filter((key) => ROOT_ONLY.test(key))
    if (rootOnly.length > 0 && !(await isRootLogin(this.pve))) {
      const reached = await requireSsh(this.access, prepared.node, `remove ${rootOnly.join(', ')} from the test guest`)
      if (reached.isErr()) return err(reached.error)
    }

    const restore = async (options: WaitOptions): Promise<Result<Guest, Failure>> => {
      const done = await plan.apply(options)
      if (done.isErr()) {
        // The incomplete guest has no tags yet, so a later search by tag would not find it.
        const {details = {}, upid} = done.error
        if (details.leftBehind === true && upid !== undefined && !isVmidTaken(done.error)) {
          await this.deleteRemains({type, vmid: Number(details.vmid), node: String(details.node)}, upid)
        }

        return err(isVmidForbidden(done.error) ? withRangeHint(done.error, vmids) : done.error)
      }

      const guest: Guest = {
        ...guestRef(done.value),
        node: done.value.node,
        status: live ? 'running' : 'stopped',
        template: false,
        tags,
      }
      const tagged = await this.withPendingTags(guest)
      // Tagging can fail if the datacenter restricts tags.
      if (tagged.isErr()) {
        const deleted = await this.delete({...guest, tags: []})
        warnOnFailure(deleted, `delete the untagged test guest ${guest.vmid}`, this.access.waitOptions())
      }

      return tagged
    }

    const lacks = new Set([
      ...removed.filter((key) => key !== 'hookscript' && saved[key] !== 'spice'),
      ...excludedDisks(type, saved).map(({key}) => key),
      ...bootImages(type, saved),
      ...(lessMemory === undefined ? [] : [lessMemory]),
    ])
    return ok({
      prepared,
      removed: [...removed, ...isoDrives(type, saved)],
      lacks: [...lacks],
      lessMemory,
      restore: (options = this.access.waitOptions()) => new ResultAsync(restore(options)),
    })
  }

  /** Fails with `check-failed` if the backup exists, but is too damaged to yield its configuration. */
  private savedConfig(volume: string, places: BackupPlaces): ResultAsync<Readonly<Record<string, string>>, Failure> {
    const asDamage = (failed: Failure): Failure =>
      ENVIRONMENT_FAILURES.has(failed.kind) ? failed : {...failed, kind: 'check-failed'}
    return this.pve
      .service(BackupInventoryService)
      .find(volume, places)
      .andThen((backup) => this.pve.repository(BackupRepository).config(backup.node, backup.volume).mapErr(asDamage))
      .map((text) => parseSavedConfig(text).values)
  }

  /** Gives a test container the user and working directory of its image, like `addInitOptions`. */
  addInitOptions(guest: Guest, saved: SavedConfig): ResultAsync<MissingInitOptions | undefined, Failure> {
    return addInitOptions(this.pve, this.access.ssh, guest, saved)
  }

  /** Isolates a test guest. Fails like `isolateGuest`. */
  isolate(guest: Guest): ResultAsync<Isolation, Failure> {
    return isolateGuest(this.pve, this.access, guest, this.settings.acceptedKeys ?? [])
  }

  /** Also succeeds if the guest stops at once, because `watch` reports that as a failed boot. */
  start(guest: Guest): ResultAsync<void, Failure> {
    if (guest.status === 'running') return okAsync()
    return this.pve
      .service(PowerService)
      .power('start', guest, {}, this.access.waitOptions())
      .map(() => undefined)
      .orElse((failed) => (failed.details?.reason === 'wrong-status' || hasStoppedAgain(failed) ? ok() : err(failed)))
  }

  /** Waits for evidence that a started guest has booted. */
  watch(
    guest: Guest,
    signal: AbortSignal | undefined,
    limitMs = BOOT_MS,
    options: Pick<BootOptions, 'isApplication' | 'powerButton'> = {},
  ): Promise<Boot> {
    const execute = (script: string) => this.execute(guest, script, PROBE_MS)
    return this.pve.service(BootService).watch({...guest, status: 'running'}, {...options, execute, limitMs, signal})
  }

  /** Returns the failed systemd units of a booted guest, or none if it cannot be asked. */
  failedUnits(guest: Guest, signal: AbortSignal | undefined, limitMs: number): Promise<string[] | undefined> {
    const execute = (script: string) => this.execute(guest, script, PROBE_MS)
    return this.pve.service(BootService).failedUnits(guest, {execute, limitMs, signal})
  }

  /** Runs a shell script in the guest. Fails like `runGuestScript`. */
  execute(guest: Guest, script: string, timeoutMs?: number): Promise<Result<string, Failure>> {
    return runGuestScript(this.pve, this.access, {...guest, status: 'running'}, script, timeoutMs)
  }

  /** Returns the screen of a running VM as a PNG file. */
  screenshot(vm: Guest): ResultAsync<Uint8Array, Failure> {
    const {signal} = this.access.waitOptions()
    return this.pve
      .service(ScreenshotService)
      .take({...vm, status: 'running'}, {signal})
      .map(({png}) => png)
  }

  private async deleteRemains(guest: GuestAddress, upid: string): Promise<void> {
    const deleted = await this.pve.service(TestGuestRemoval).deleteRemains(guest, upid, this.access.waitOptions())
    // The cleanup after the test meets the same refusal, and reports it.
    if (deleted.isOk() || deleted.error.kind === 'permission') return

    const {cleanup, message} = deleted.error
    const warning = `could not delete the incomplete test guest ${guest.vmid}: ${message}`
    this.access.waitOptions().onWarning?.(sentences(warning, cleanup))
  }

  /** Deletes a guest after its restore test, like `TestGuestRemoval.delete`. */
  async delete(guest: Guest): Promise<Result<void, Failure>> {
    return await this.pve.service(TestGuestRemoval).delete(guest, this.access.waitOptions())
  }
}

function withRangeHint(failed: Failure, {first, last}: VmidSpan): Failure {
  const hint = `Test guests use the VMIDs ${first} to ${last}. Allow them in the next-id option under Datacenter > Options. The autopilot can use other VMIDs (vmid_range)`
  return {...failed, hint}
}
