import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {FAILED_UNITS_IF_SYSTEMD, nodeCommand, type NodeCommand} from '../../domain/shell/node-commands.js'
import type {Async} from '../../autopilot/catalog/payload.js'
import {notTestable} from '../../autopilot/catalog/test-outcome.js'
import {RESTORE_TASKS, testGuestName, testGuestTags, testRunOf} from '../../domain/restore-test/test-guest.js'
import {connections, passthroughKeys, virtualDeviceOverrides} from '../../domain/restore-test/isolation.js'
import {guestSelector, type RestoreTestSettings, type ServiceSettings} from '../../autopilot/settings/settings.js'
import {defined} from '../../domain/defined.js'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {parseSavedConfig} from '../../domain/backup/saved-config.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {guestLabel, parseTags, type Guest, type GuestType} from '../../domain/guest.js'
import type {NodeCandidate, Placement} from '../../domain/placement/placement.js'
import type {Pve} from '../../repositories/pve.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import {BackupInventoryService} from '../backup/find.js'
import {BackupRestoreService} from '../backup/restore.js'
import {isRootLogin, setArgv} from '../backup/restore-route.js'
import {ConfigService} from '../guest-config/config.js'
import {DeleteService} from '../guest/delete.js'
import {PowerService} from '../guest/power.js'
import {GuestService} from '../lookup/guests.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {NodeSshService} from '../node/ssh.js'
import {Service} from '../service.js'
import {AgentService} from '../shell/agent.js'
import {TaskListService} from '../task/list.js'
import {TaskService} from '../task/tasks.js'
import {asRoot, GuestPrograms, isShellRefused, type GuestAccess} from '../../autopilot/programs/guest-programs.js'
import type {OriginalGuestFacts} from '../../autopilot/catalog/restorer.js'
import {applyPendingTags, pendingTags} from './pending-tags.js'
import {AgentlessVms} from './boot.js'

const MAX_TASKS = 1000
const AGENT_ON = /^1\b|\benabled=1\b/
const RESTORES: ReadonlySet<string> = new Set(Object.values(RESTORE_TASKS))
/** Matches the guest options that an API token can restore but not remove. Removing them requires root@pam. */
export const ROOT_ONLY = /^(?:args|dev\d+|hookscript|ivshmem|parallel\d+)$/
/** Matches the errors that QEMU prints if the node has too little free memory to start a VM. */
const NO_MEMORY = /cannot allocate memory|out of memory|hugepage/i

export interface RestoredTestGuest extends Guest {
  /** The original guest's passed-through devices and folders, which the test guest does not get. */
  readonly lacks: readonly string[]
}

/** Restores guests for tests, isolates and starts them, runs programs in them, and deletes them. */
export class TestGuests extends Service {
  private readonly inside: GuestPrograms

  constructor(
    pve: Pve,
    private readonly settings: Pick<RestoreTestSettings, 'storage' | 'vmids'> & {readonly pool?: string | undefined},
    private readonly access: GuestAccess,
  ) {
    super(pve)
    this.inside = new GuestPrograms(pve, access)
  }

  /**
   * Lists the temporary guests that these restore test runs created. A guest counts only if it has the restore test
   * tags and a VMID in the configured range.
   */
  list(isOurs: (run: string) => boolean): Async<readonly Guest[]> {
    const isTestGuest = ({tags, vmid}: Guest): boolean => {
      const run = testRunOf(tags)
      return this.isInRange(vmid) && run !== undefined && isOurs(run)
    }
    return this.finishRestores()
      .andThen(() => this.cluster.current({}))
      .map(({guests}) => Promise.all(guests.map((guest) => this.withPendingTags(guest).unwrapOr(guest))))
      .map((guests) => guests.filter(isTestGuest))
  }

  private withPendingTags(guest: Guest): Async<Guest> {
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
  private finishRestores(): Async<void> {
    const running = this.pve.service(TaskListService).list({nodes: [], states: ['running'], limit: MAX_TASKS})
    return running.map(async ({tasks}) => {
      for (const {id, upid} of tasks.filter((task) => RESTORES.has(task.type) && this.isInRange(Number(task.id))))
        await this.pve.service(TaskService).wait(upid, `restore of the test guest ${id}`, this.access.waitOptions())
    })
  }

  /**
   * Checks before a restore test that SSH to the nodes works. Fails with `not-supported` rather than `unreachable`, so
   * that the test is not retried. A retry rarely fixes SSH access.
   */
  async checkSsh(purpose: string): Promise<Result<void, Failure>> {
    const checked = await this.inside.checkNodes()
    return checked.mapErr(({hint, message}) =>
      failure('not-supported', `SSH to the nodes is needed to ${purpose}: ${message}`, defined({hint})),
    )
  }

  /**
   * Collects facts about the original guest for a restore test, such as whether its guest agent responds. Also works if
   * the guest is stopped or deleted.
   */
  async original(service: ServiceSettings): Promise<OriginalGuestFacts> {
    // The result to return if the original guest cannot be inspected. For a VM, we then do not know whether it has a
    // guest agent that can run commands.
    const unseen: OriginalGuestFacts = service.type === 'lxc' ? {failedUnits: []} : {failedUnits: [], shell: 'unknown'}
    const found = await this.pve.service(GuestService).find(...guestSelector(service))
    if (found.isErr()) return unseen
    const guest = found.value
    const config = await this.guests.config(guest)
    if (guest.type === 'qemu' && config.isOk() && !AGENT_ON.test(String(config.value['agent'] ?? '')))
      return {failedUnits: [], silent: "the VM's guest agent is disabled"}
    if (guest.status !== 'running') return unseen
    const answered = guest.type === 'qemu' ? await this.pve.service(AgentService).ping(guest) : ok(undefined)
    if (answered.isErr() && answered.error.details?.['reason'] === 'agent-not-answering')
      return {failedUnits: [], silent: "the VM's guest agent does not answer"}
    const failed = await this.execute(guest, FAILED_UNITS_IF_SYSTEMD)
    if (failed.isOk()) return {failedUnits: trimmedLines(failed.value)}
    if (guest.type === 'qemu' && failed.error.kind === 'permission')
      return {failedUnits: [], shell: answered.isOk() ? 'untried' : 'unknown', isForbidden: true}
    return {failedUnits: [], shell: isShellRefused(failed.error) ? 'refused' : 'unknown'}
  }

  /** Watches the boot of a test VM that has no guest agent. */
  watch(guest: Guest, signal: AbortSignal): Promise<Result<string, Failure>> {
    return this.pve.service(AgentlessVms).watch({...guest, status: 'running'}, signal)
  }

  /**
   * Restores a backup as a temporary guest for a restore test.
   * @param silent true if the VM has no guest agent. The VM then gets a serial console, so that the test can watch it
   * boot.
   */
  async restore(
    run: string,
    name: string,
    backup: string,
    silent = false,
  ): Promise<Result<RestoredTestGuest, Failure>> {
    const {pool, storage, vmids} = this.settings
    const tags = testGuestTags(run)
    const read = await this.pve
      .service(BackupInventoryService)
      .find(backup, {})
      .andThen(({node, volume}) => this.pve.repository(BackupRepository).config(node, volume))
    if (read.isErr()) return err(read.error)
    const saved = parseSavedConfig(read.value).values
    const type = parseBackupVolume(backup)?.type ?? 'qemu'
    const removed = passthroughKeys(type, saved)
    const rootOnly = removed.filter((key) => ROOT_ONLY.test(key))
    if (rootOnly.length > 0 && !(await isRootLogin(this.pve))) {
      const reached = await this.checkSsh(`remove ${rootOnly.join(', ')} from the test guest`)
      if (reached.isErr()) return err(reached.error)
    }

    const label = pool !== undefined && type === 'lxc' ? pendingTags(tags) : {tags: tags.join(';')}
    const live = canLiveRestore(backup, saved)
    const plan = await this.pve.service(BackupRestoreService).plan({
      backup,
      places: {},
      inPlace: false,
      stop: false,
      safetyCopy: false,
      live,
      start: false,
      // A restore test must not fill up a thin-provisioned storage, because that would stop all guests on it.
      overcommit: false,
      name: testGuestName(name),
      allowDuplicate: true,
      vmidsOn: () => vmids,
      isIsolatedLater: true,
      ...defined({pool}),
      // Some VMs, such as those with PCI passthrough, must be restored as root over SSH. Never do that for containers:
      // it would bypass Proxmox VE's permission check for privileged containers.
      ...(type === 'qemu' && {ssh: (node: string, words: NodeCommand) => this.onNode(node, words)}),
      settings: {
        storage: {from: new Map(), ...defined({all: storage})},
        // Turn off the guest's Proxmox protection flag, so that the guest can be deleted after the test.
        options: {
          ...virtualDeviceOverrides(type, saved),
          ...label,
          protection: '0',
          ...(silent && {serial0: 'socket'}),
        },
      },
    })
    const done = await plan.asyncAndThen((checked) => checked.apply(this.access.waitOptions()))
    if (done.isErr()) {
      const failed = {...done.error, ...defined({hint: remedyOf(done.error) ?? done.error.hint})}
      // Blame the backup only if the Proxmox restore task itself failed, because no other step reads the backup's data.
      const hasTaskFailed = failed.details?.['exitStatus'] !== undefined
      return err(hasTaskFailed ? failed : notTestable(failed))
    }

    const {name: given, node, vmid} = done.value
    const status = live ? 'running' : 'stopped'
    const lacks = removed.filter((key) => key !== 'hookscript' && saved[key] !== 'spice')
    const guest: Guest = {vmid, name: given, type, node, status, template: false, tags}
    const tagged = await this.withPendingTags(guest)
    if (tagged.isOk()) return ok({...guest, lacks})
    // Tagging can fail if the datacenter restricts tags. Delete the test guest then, because later cleanups find test
    // guests by their tags.
    await this.deleteRemains(type, vmid, node)
    return err(notTestable(tagged.error))
  }

  /**
   * Isolates a test guest: removes all passed-through devices and folders, then checks that it has no access to a
   * network or to other guests' data.
   */
  isolate(guest: Guest): Async<void> {
    return this.guests
      .config(guest)
      .andThen((config) => this.remove(guest, passthroughKeys(guest.type, config)))
      .andThen(() => this.guests.config(guest))
      .andThen((config) => {
        const found = connections(guest.type, guest.vmid, config)
        if (found.length === 0) return ok()
        return fail(
          'refused',
          `${guestLabel(guest)} was not started, because it is not isolated: ${found.join('; ')}`,
          {
            details: {connections: found},
          },
        )
      })
  }

  /**
   * Removes settings from a test guest through the API. Uses SSH for settings that the current login cannot remove that
   * way.
   */
  private remove(guest: Guest, keys: readonly string[]): Async<unknown> {
    const {access, pve} = this
    const onNode = (words: NodeCommand): Async<string> =>
      this.onNode(guest.node, words).mapErr(({message}) =>
        failure('not-supported', `cannot remove ${keys.join(', ')} over SSH: ${message}`),
      )
    return safeTry(async function* () {
      const options = keys.filter((key) => !key.startsWith('lxc.'))
      if (options.length < keys.length) yield* onNode(nodeCommand('removeLxcLines', `/etc/pve/lxc/${guest.vmid}.conf`))
      if (options.length === 0) return ok()

      return pve
        .service(ConfigService)
        .plan(guest, {set: {}, delete: options})
        .andThen((removal) => removal.apply(access.waitOptions()))
        .orElse((failed) =>
          failed.kind === 'permission'
            ? onNode(setArgv(guest.type, guest.vmid, {delete: options.join(',')}))
            : err(failed),
        )
        .map(() => undefined)
    })
  }

  private onNode(node: string, words: NodeCommand): Async<string> {
    const {programs, ssh} = this.access
    return new NodeSshService(this.pve, ssh)
      .target(node)
      .andThen((target) => new ResultAsync(programs.run(asRoot(target, words))))
  }

  async start(guest: Guest): Promise<Result<void, Failure>> {
    if (guest.status === 'running') return ok(undefined)
    const started = await this.pve.service(PowerService).power('start', guest, {}, this.access.waitOptions())
    if (started.isOk()) return ok(undefined)
    // A failed start is not always the backup's fault. The node may be out of memory, or may reject the request because
    // it lacks an ISO image or a bridge. Report those cases as "not testable".
    const {kind, message, taskLog = []} = started.error
    const mayBeBackup = kind === 'task-failed' && !NO_MEMORY.test([message, ...taskLog].join('\n'))
    return err(mayBeBackup ? started.error : notTestable(started.error))
  }

  /** Runs a shell script in the guest. */
  execute(guest: Guest, script: string): Promise<Result<string, Failure>> {
    return this.inside.run({...guest, status: 'running'}, ['/bin/sh', '-c', script])
  }

  /** Deletes the incomplete guest of a failed restore. */
  async deleteRemains(type: GuestType, vmid: number, node: string): Promise<void> {
    if (this.isInRange(vmid)) await this.delete({vmid, type, node, status: 'stopped', template: false, tags: []})
  }

  /**
   * Deletes a guest after its restore test, but only if it still has the test tags. Without them, either a user wants
   * to keep it or another guest has reused its VMID.
   */
  async delete(guest: Guest): Promise<Result<void, Failure>> {
    const read = await followingMigration(this.cluster, guest, (current) => this.guests.config(current))
    if (read.isErr()) return read.error.kind === 'not-found' ? ok(undefined) : err(read.error)
    const tags = parseTags(String(read.value['tags'] ?? ''))
    if (guest.tags.some((tag) => !tags.includes(tag))) return ok(undefined)
    const options = {unreferencedDisks: true, stopFirst: true, purge: true}
    const deleted = await this.pve
      .service(DeleteService)
      .plan(guest, options, {backups: undefined, replications: undefined})
      .andThen((plan) => plan.apply(this.access.waitOptions()))
    return deleted.map(() => undefined)
  }
}

/**
 * True if a restore test can boot the VM while its disks are still being restored (live restore). The backup must be on
 * a Proxmox Backup Server, and the VM must not use host resources such as passed-through devices. Network cards do not
 * count, because the restore disconnects them.
 */
function canLiveRestore(backup: string, saved: Readonly<Record<string, string>>): boolean {
  const {server, type, vmid = 0} = parseBackupVolume(backup) ?? {}
  const others = Object.fromEntries(Object.entries(saved).filter(([key]) => !/^(?:net\d+|onboot)$/.test(key)))
  return server === true && type === 'qemu' && connections(type, vmid, others).length === 0
}

/**
 * Returns advice for a failed restore test, in terms of the autopilot's settings. It replaces the default hint, which
 * mentions flags of unrelated commands.
 */
function remedyOf({details}: Failure): string | undefined {
  if (details?.['reason'] === 'storage-full')
    return 'Set backup.restore_testing.storage to a storage with more free space'
  if (details?.['reason'] === 'root-only')
    return 'A VM with a PCI device needs SSH as root to its node, and a privileged container needs the Sys.Modify privilege on /'
  const rejected = (details?.['rejected'] ?? []) as Placement<NodeCandidate>['rejected']
  return details?.['field'] === 'vmids' || rejected.some(({lacks}) => lacks === 'vmids')
    ? 'Set backup.restore_testing.vmid_range to a larger range, or delete guests in that range'
    : undefined
}
