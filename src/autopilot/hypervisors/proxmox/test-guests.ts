import {err, ok, safeTry, type Result} from 'neverthrow'
import type {Async} from '../../catalog/payload.js'
import {TEST_TAG, testGuestName} from '../../settings/known-guest.js'
import {connections, isPassthrough} from './isolation.js'
import {FAILED_UNITS} from '../../checks/systemd.js'
import {guestSelector, type RestoreTestSettings, type ServiceSettings} from '../../settings/settings.js'
import {defined} from '../../../domain/defined.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {parseSavedConfig} from '../../../domain/backup/saved-config.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {guestLabel, parseTags, type Guest, type GuestType} from '../../../domain/guest.js'
import type {NodeCandidate, Placement} from '../../../domain/placement/placement.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {BackupRestoreService} from '../../../services/backup/restore.js'
import {ConfigService} from '../../../services/guest-config/config.js'
import {DeleteService} from '../../../services/guest/delete.js'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import {following} from '../../../services/lookup/follow-guest.js'
import {Service} from '../../../services/service.js'
import {AgentService} from '../../../services/shell/agent.js'
import {TaskListService} from '../../../services/task/list.js'
import {TaskService} from '../../../services/task/tasks.js'
import {GuestPrograms, type GuestAccess} from '../../programs/guest-programs.js'
import type {Baseline} from '../../catalog/restorer.js'
import {SilentVms} from './silent-vm.js'

/** Test guests also have a tag with the id of their run. */
const RUN_TAG = 'run-'
const MAX_TASKS = 1000
const AGENT_ON = /^1\b|\benabled=1\b/
const RESTORES: ReadonlySet<string> = new Set(['qmrestore', 'vzrestore'])

/** Restores guests for tests, isolates and starts them, runs programs in them, and deletes them. */
export class TestGuests extends Service {
  private readonly inside: GuestPrograms

  constructor(
    pve: Pve,
    private readonly settings: Pick<RestoreTestSettings, 'storage' | 'vmids'>,
    private readonly access: GuestAccess,
  ) {
    super(pve)
    this.inside = new GuestPrograms(pve, access)
  }

  /** Lists the test guests of these runs. Only guests that have both tags and a VMID in the configured range are test guests. */
  list(isOurs: (run: string) => boolean): Async<readonly Guest[]> {
    const isTestGuest = ({tags, vmid}: Guest): boolean => {
      const run = tags.find((tag) => tag.startsWith(RUN_TAG))?.slice(RUN_TAG.length)
      return this.isInRange(vmid) && tags.includes(TEST_TAG) && run !== undefined && isOurs(run)
    }
    return this.finishRestores()
      .andThen(() => this.cluster.current({}))
      .map(({guests}) => guests.filter(isTestGuest))
  }

  private isInRange(vmid: number): boolean {
    return vmid >= this.settings.vmids.first && vmid <= this.settings.vmids.last
  }

  /** Waits for running restores of test guests. They continue after their command was killed, and the guests get their tags only at the end. */
  private finishRestores(): Async<void> {
    const running = this.pve.service(TaskListService).list({nodes: [], states: ['running'], limit: MAX_TASKS})
    return running.map(async ({tasks}) => {
      for (const {id, upid} of tasks.filter((task) => RESTORES.has(task.type) && this.isInRange(Number(task.id))))
        await this.pve.service(TaskService).wait(upid, `restore of the test guest ${id}`, this.access.waitOptions())
    })
  }

  /** Checks before a restore whether programs can be run in a guest of this type. */
  async checkAccess(type: ServiceSettings['type']): Promise<Result<void, Failure>> {
    return type === 'lxc' ? this.inside.checkNodes() : ok(undefined)
  }

  /** Inspects the original guest, which may be stopped or deleted. */
  async original(service: ServiceSettings): Promise<Baseline> {
    const found = await this.pve.service(GuestService).find(...guestSelector(service))
    if (found.isErr()) return {failedUnits: []}
    const guest = found.value
    const config = (await this.guests.config(guest)).unwrapOr({} as Record<string, unknown>)
    if (guest.type === 'qemu' && !AGENT_ON.test(String(config['agent'] ?? '')))
      return {failedUnits: [], silent: 'its guest agent is off'}
    if (guest.status !== 'running') return {failedUnits: []}
    const answered = guest.type === 'qemu' ? await this.pve.service(AgentService).ping(guest) : ok(undefined)
    if (answered.isErr() && answered.error.details?.['reason'] === 'agent-not-answering')
      return {failedUnits: [], silent: 'its guest agent does not answer'}
    const failed = await this.execute(guest, `command -v systemctl >/dev/null || exit 0; ${FAILED_UNITS}`)
    return {failedUnits: trimmedLines(failed.unwrapOr(''))}
  }

  /** Watches a started VM in which no program can be run. */
  watch(guest: Guest, signal: AbortSignal): Promise<Result<string, Failure>> {
    return this.pve.service(SilentVms).watch({...guest, status: 'running'}, signal)
  }

  /**
   * True if a VM may run while it is restored: its backup is on a Proxmox Backup Server, and nothing but its network cards, which
   * are disconnected by the restore itself, connects it to anything.
   */
  private async mayRunEarly(backup: string): Promise<boolean> {
    const {server, type, vmid = 0} = parseBackupVolume(backup) ?? {}
    if (server !== true || type !== 'qemu') return false
    const backups = this.pve.repository(BackupRepository)
    const saved = await this.pve
      .service(BackupInventoryService)
      .find(backup, {})
      .andThen(({node, volume}) => backups.config(node, volume))
    return saved.match(
      (text) => {
        const others = Object.entries(parseSavedConfig(text).values).filter(([key]) => !/^(?:net\d+|onboot)$/.test(key))
        return connections('qemu', vmid, Object.fromEntries(others)).length === 0
      },
      () => false,
    )
  }

  /** @param silent true for a VM without a guest agent, which gets a serial console */
  async restore(run: string, name: string, backup: string, silent = false): Promise<Result<Guest, Failure>> {
    const {storage, vmids} = this.settings
    const tags = [TEST_TAG, RUN_TAG + run]
    const live = await this.mayRunEarly(backup)
    const plan = await this.pve.service(BackupRestoreService).plan({
      backup,
      places: {},
      inPlace: false,
      stop: false,
      safetyCopy: false,
      live,
      start: false,
      // A test must not fill a thinly provisioned storage, which would stop all guests on it.
      overcommit: false,
      name: testGuestName(name),
      allowDuplicate: true,
      vmidsOn: () => vmids,
      settings: {
        storage: {from: new Map(), ...defined({all: storage})},
        // A protected guest could not be deleted after the test.
        options: {tags: tags.join(';'), protection: '0', ...(silent && {serial0: 'socket'})},
      },
    })
    const done = await plan.asyncAndThen((checked) => checked.apply(this.access.waitOptions()))
    return done
      .map(({name: given, node, type, vmid}): Guest => ({
        vmid,
        name: given,
        type,
        node,
        status: live ? 'running' : 'stopped',
        template: false,
        tags,
      }))
      .mapErr((failed) => ({...failed, ...defined({hint: remedyOf(failed) ?? failed.hint})}))
  }

  /** Removes passed-through devices, and checks that nothing else connects the guest to a network or to data of others. */
  isolate(guest: Guest): Async<void> {
    const {access, guests, pve} = this
    return safeTry(async function* () {
      const config = yield* guests.config(guest)
      const devices = Object.keys(config).filter((key) => isPassthrough(guest.type, key, String(config[key])))
      if (devices.length > 0) {
        const removal = yield* pve.service(ConfigService).plan(guest, {set: {}, delete: devices})
        yield* removal.apply(access.waitOptions())
      }

      const found = connections(guest.type, guest.vmid, yield* guests.config(guest))
      if (found.length === 0) return ok()
      return fail('refused', `${guestLabel(guest)} was not started, because it is not isolated: ${found.join('; ')}`, {
        details: {connections: found},
      })
    })
  }

  async start(guest: Guest): Promise<Result<void, Failure>> {
    if (guest.status === 'running') return ok(undefined)
    const started = await this.pve.service(PowerService).power('start', guest, {}, this.access.waitOptions())
    return started.map(() => undefined)
  }

  /** Runs a shell script in the guest. */
  execute(guest: Guest, script: string): Promise<Result<string, Failure>> {
    return this.inside.run({...guest, status: 'running'}, ['/bin/sh', '-c', script])
  }

  /** Deletes the incomplete guest of a failed restore. */
  async deleteRemains(type: GuestType, vmid: number, node: string): Promise<void> {
    if (this.isInRange(vmid)) await this.delete({vmid, type, node, status: 'stopped', template: false, tags: []})
  }

  /** Deletes a test guest, unless it has lost its tags: then a user keeps it, or its VMID was reused by another guest. */
  async delete(guest: Guest): Promise<Result<void, Failure>> {
    const read = await following(this.cluster, guest, (current) => this.guests.config(current))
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

/** Returns a hint that names settings of the autopilot. The original hint names flags of other commands. */
function remedyOf({details}: Failure): string | undefined {
  if (details?.['reason'] === 'storage-full')
    return 'Set backup.restore_testing.storage to a storage with more free space'
  const rejected = (details?.['rejected'] ?? []) as Placement<NodeCandidate>['rejected']
  return details?.['field'] === 'vmids' || rejected.some(({lacks}) => lacks === 'vmids')
    ? 'Set backup.restore_testing.vmid_range to more VMIDs, or delete guests in it'
    : undefined
}
