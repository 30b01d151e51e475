import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {shellWord} from '../../domain/text/shell-words.js'
import {excludedDisks, type ExcludedDisk} from '../../domain/backup/coverage.js'
import {failure, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {topicOf, guestOnNode, guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import type {StorageState} from '../../repositories/storage/node-storages.js'
import {BackupChangeService} from './change.js'
import {BackupStorages} from './choose-storage.js'
import {BackupSubmission, type BackupRequest} from './send.js'
import {backupFacts, type Attempt, type BackupMade, BackupVerification} from './verify.js'
import {BackupWatch} from './watch.js'
import {NodeLimit} from '../operation/node-limit.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {checkDeadline} from '../operation/wait-options.js'
import {followingMigration, locateGuest} from '../lookup/follow-guest.js'
import {ReleaseGate} from '../access/release.js'
import {isGuestLockTimeout} from '../../repositories/failure.js'
import {retryIfLocked} from '../operation/repeat.js'
import {Service} from '../service.js'
import {StorageCheck} from '../storage/check.js'

/** How many times a backup follows a migrating guest to another node. */
const MAX_MOVES = 4
/** The lock that a running backup holds. Unlike other locks, it is released when that backup ends. */
const BACKUP_LOCK = 'backup'
const UNPROTECT = 'homelab proxmox backup protect --off'

/** A backup as `--dry-run` prints it. */
export interface BackupPreview extends Pick<Guest, 'name' | 'node' | 'type' | 'vmid'> {
  readonly storage: string
  readonly shared: boolean
  /** Backups that are already running on the node and must finish first. */
  readonly busy: readonly string[]
}

/** A backup that was started without waiting for it. */
export interface StartedBackup extends GuestOnNode {
  readonly storage: string
  readonly upid: string
  readonly adopted?: true
}

export type BackupResult = BackupMade | StartedBackup

/** Called if the backup must wait for other tasks, because a node runs only one backup at a time. */
export type OnBusy = (guest: Guest, upids: readonly string[]) => void

/**
 * Backs up guests, one task per guest. A backup succeeds if its volume appears on the storage, whatever the task
 * reports.
 */
export class BackupRunService extends Service {
  readonly #turns = new NodeLimit(1)

  private readonly backups = this.pve.repository(BackupRepository)
  private readonly changes = this.pve.service(BackupChangeService)
  private readonly submission = this.pve.service(BackupSubmission)
  private readonly verification = this.pve.service(BackupVerification)
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly storages = this.pve.service(StorageCheck)
  private readonly watch = this.pve.service(BackupWatch)

  async plan(listed: Guest, request: BackupRequest): Promise<Result<Plan<BackupPreview, BackupResult>, Failure>> {
    const supported = await this.check(request)
    if (supported.isErr()) return err(supported.error)
    return (await this.prepare(listed, request)).map(({busy, guest, running, state}) => {
      return makePlan<BackupPreview, BackupResult>({
        preview: {
          ...guestOnNode(guest),
          storage: state.storage,
          shared: state.shared,
          busy: [...running, ...busy].map(({upid}) => upid),
        },
        apply: (options) => new ResultAsync(this.run(guest, request, options)),
      })
    })
  }

  /** Plans a backup that is queued behind others. The guest and the storage are checked only when the backup starts. */
  planQueued(guest: Guest, request: BackupRequest, onBusy: OnBusy): Result<Plan<object, BackupResult>, Failure> {
    const run = async (options: ApplyOptions): Promise<Result<BackupResult, Failure>> => {
      const made = await this.run(guest, request, options, onBusy)
      if (made.isOk() && 'volume' in made.value) for (const text of made.value.warnings ?? []) options.onWarning?.(text)
      if (made.isOk() && made.value.adopted === true && request.protected === true)
        options.onWarning?.(
          `the backup of ${guestLabel(guest)} was already running, so this command did not protect it. To protect it: homelab proxmox backup protect ${'volume' in made.value ? shellWord(made.value.volume) : 'VOLUME'}`,
        )
      return made
    }
    return ok(makePlan({preview: guestOnNode(guest), apply: (options) => new ResultAsync(run(options))}))
  }

  /** Backs up a guest, and follows it to another node. If a backup of it to the same storage is running, waits for that one instead. */
  async run(
    listed: Guest,
    request: BackupRequest,
    options: ApplyOptions,
    onBusy?: OnBusy,
  ): Promise<Result<BackupResult, Failure>> {
    const supported = await this.check(request)
    if (supported.isErr()) return err(supported.error)
    let guest = listed
    for (let moves = 0; ; moves++) {
      const here = guest
      const attempt = async () => retryIfLocked(() => this.attempt(here, request, options, onBusy), isGuestLockTimeout)
      const tried = await (options.detach === true ? attempt() : this.#turns.run(here.node, attempt))
      if (tried.isErr()) return err(tried.error)
      if (tried.value !== 'moved') return ok(tried.value)
      const now = await locateGuest(this.cluster, guest)
      if (now.isErr()) return err(now.error)
      if (moves >= MAX_MOVES || now.value.node === guest.node) return err(nothingDone(now.value))
      guest = now.value
      const waitFailure = checkDeadline(options, this.clock, `the backup of ${guestLabel(guest)}`)
      if (waitFailure !== undefined) return err(waitFailure)
    }
  }

  private async check({fleecing}: BackupRequest): Promise<Result<void, Failure>> {
    if (fleecing === undefined) return ok(undefined)
    return this.releases.require('fleecing', '8.2', 'Omit --fleecing')
  }

  private async attempt(
    listed: Guest,
    request: BackupRequest,
    options: ApplyOptions,
    onBusy: OnBusy | undefined,
  ): Promise<Attempt<BackupResult>> {
    const prepared = await this.prepare(listed, request)
    if (prepared.isErr()) return err(prepared.error)
    const {before, busy, excluded, guest, known, running, state} = prepared.value
    const complete = (made: BackupMade | 'moved'): BackupMade | 'moved' =>
      made === 'moved' || excluded.length === 0 ? made : {...made, excludedDisks: excluded}
    const join = async (upid: string): Promise<Attempt<BackupResult>> => {
      if (options.detach === true) return ok({...backupFacts(guest, state), upid, adopted: true})
      const adopted = await this.verification.adopt(guest, state, upid, options)
      // The running backup failed or went to another storage, so start our own.
      return adopted.isOk() && adopted.value === undefined
        ? this.attempt(guest, request, options, onBusy)
        : adopted
            .map((found) => complete(found ?? 'moved'))
            .mapErr((failed) => ({...failed, details: {...failed.details, adopted: true}}))
    }

    if (running[0] !== undefined) return join(running[0].upid)
    const others = busy.map(({upid}) => upid)
    if (others.length > 0) onBusy?.(guest, others)
    const sent = await this.submission.send(guest, state, request, known, options)
    if (sent.isErr()) return err(sent.error)
    if (sent.value === undefined) return ok('moved')
    const {isTemporarilyProtected, upid: ours} = sent.value
    const first = await this.submission.findEarlierTask(guest, ours, known)
    if (first !== undefined) {
      // Another client started its backup first. Cancel ours, which is still queued.
      await this.submission.cancel(ours, guest, options)
      return join(first)
    }

    if (options.detach === true) return ok({...backupFacts(guest, state), upid: ours})
    const what = `backup of ${guestLabel(guest)}`
    options.onStep?.({text: what})
    const ended = await this.watch.wait(ours, guest.vmid, what, options)
    const made = ended.isErr()
      ? await this.verification.verifyAfterNodeLoss(guest, state, before, ours, ended.error)
      : await this.verification.verifyResult(guest, state, before, ended.value)
    return (isTemporarilyProtected ? await this.unprotect(made, guest, state) : made).map(complete)
  }

  /** Removes the temporary protection of a new backup. If that fails, the backup succeeds with a warning. */
  private async unprotect(made: Attempt<BackupMade>, guest: Guest, state: StorageState): Promise<Attempt<BackupMade>> {
    if (made.isErr()) return err(withProtectionHint(made.error, guest, state))
    if (made.value === 'moved') return made
    const {volume, warnings = []} = made.value
    const changed = await this.changes.protect({...made.value, protected: true, shared: state.shared}, false)
    if (changed.isOk()) return made
    const warning = `the backup is still protected (${changed.error.message}). To let it expire: ${UNPROTECT} ${shellWord(volume)}`
    return ok({...made.value, warnings: [...warnings, warning]})
  }

  /** The current state of the guest, of the storage, and the backup tasks on the node. */
  private async prepare(
    listed: Guest,
    request: BackupRequest,
  ): Promise<
    Result<
      {
        guest: Guest
        state: StorageState
        before: ReadonlySet<string>
        excluded: readonly ExcludedDisk[]
        known: ReadonlySet<string>
        running: readonly TaskSummary[]
        busy: readonly TaskSummary[]
      },
      Failure
    >
  > {
    const {backups, cluster, guests, storages, taskList} = this
    // Backups do not include pending changes, so read the active configuration.
    const found = await followingMigration(cluster, listed, (guest) =>
      guests.config(guest, {current: true}).map((config) => ({guest, config})),
    )
    if (found.isErr()) return err(found.error)
    const {config, guest} = found.value
    const {node} = guest
    const storage = request.storage ?? (await this.pve.service(BackupStorages).nodeDefault(node))
    const state = await storages.require({node, storage, content: 'backup'})
    if (state.isErr()) return err(state.error)
    if (state.value.freeBytes === 0 && state.value.type !== 'pbs') return err(full(storage, node))
    const before = await backups.list(node, storage, guest.vmid)
    if (before.isErr()) return err(before.error)
    // Read the tasks last, so that any task missing from this list was started at the same time as ours.
    const tasks = await taskList.list(node, {type: 'vzdump', limit: 200})
    if (tasks.isErr()) return err(tasks.error)
    const active = tasks.value.filter(({state: now}) => now === 'running')
    const running = active.filter(({id}) => id === String(guest.vmid))
    const lock = typeof config['lock'] === 'string' ? config['lock'] : undefined
    if (lock !== undefined && !(lock === BACKUP_LOCK && active.length > 0)) return err(locked(guest, lock))
    return ok({
      guest,
      state: state.value,
      excluded: excludedDisks(guest.type, config),
      before: new Set(before.value.map(({volume}) => volume)),
      known: new Set(tasks.value.map(({upid}) => upid)),
      running,
      busy: active.filter(({id}) => id !== String(guest.vmid)),
    })
  }
}

/** Explains the temporary protection if it caused a failure, or may outlast the command. */
function withProtectionHint(failed: Failure, {vmid}: Guest, {storage}: StorageState): Failure {
  if (failed.message.includes('number of protected backups')) {
    const hint = `Without Datastore.Allocate on ${storage}, a backup beyond the retention limit must be protected while it is made. Delete or unprotect a protected backup, or raise max-protected-backups. To list the backups: homelab proxmox backup list ${vmid}`
    return {...failed, hint}
  }

  if (!isOutcomeUnknown(failed)) return failed
  const hint = `If the backup completes, it stays protected. To let it expire: ${UNPROTECT} VOLUME`
  return {...failed, hint: [failed.hint, hint].filter(Boolean).join('. ')}
}

function locked(guest: Guest, lock: string): Failure {
  const over =
    lock === BACKUP_LOCK
      ? 'If no backup is running on its node, the lock was left by an interrupted backup'
      : `Another operation (${lock}) is running, or was interrupted. To list tasks: homelab proxmox task list --guest ${guest.vmid}`
  return failure('locked', `${guestLabel(guest)} is locked (${lock}) and cannot be backed up`, {
    hint: `${over}. To remove the lock: homelab proxmox ${topicOf(guest.type)} unlock ${guest.vmid}`,
    details: {reason: 'guest-locked', lock, vmid: guest.vmid, node: guest.node},
  })
}

function full(storage: string, node: string): Failure {
  return failure('no-capacity', `storage "${storage}" is full on node ${node}`, {
    hint: `Choose another storage, or delete old backups: homelab proxmox backup prune --storage ${shellWord(storage)} --keep-last 3 --all --dry-run`,
    details: {reason: 'storage-full', storage, node},
  })
}

function nothingDone(guest: Guest): Failure {
  return failure('task-failed', `node ${guest.node} did not start a backup of ${guestLabel(guest)}`, {
    hint: 'The guest may be migrating. Try again in a moment',
    details: {reason: 'nothing-done', vmid: guest.vmid, node: guest.node},
  })
}
