import {err, ok, type ResultAsync, type Result} from 'neverthrow'
import {excludedDisks, type ExcludedDisk} from '../../domain/backup/coverage.js'
import {NAMED} from '../../domain/cluster/stalled.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {failure, isOutcomeUnknown, withDetails, type Failure} from '../../domain/failure.js'
import {commandTopic, guestOnNode, guestLabel, type Guest, type GuestOnNode} from '../../domain/guest.js'
import {canHoldLock} from '../../domain/task/locks.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {isGuestLockTimeout, isProtectionLimit} from '../../repositories/failure.js'
import {BackupRepository} from '../../repositories/storage/backups.js'
import type {StorageState} from '../../repositories/storage/node-storages.js'
import {ReleaseGate} from '../access/release.js'
import {followingMigration, locateGuest} from '../lookup/follow-guest.js'
import {NodeLimit} from '../operation/node-limit.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {retryIfLocked} from '../operation/repeat.js'
import {checkDeadline} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {StorageCheck} from '../storage/check.js'
import {BackupChangeService} from './change.js'
import {BackupStorages} from './choose-storage.js'
import {BackupSubmission, type BackupRequest} from './send.js'
import {backupFacts, type VzdumpAttempt, type BackupMade, BackupVerification} from './verify.js'
import {BackupWatch} from './watch.js'

/** How many times a backup follows a migrating guest to another node. */
const MAX_MOVES = 4
/** The lock that a running backup holds. Unlike other locks, it is released when that backup ends. */
const BACKUP_LOCK = 'backup'
const unprotectCommand = (volume: string) => homelab`proxmox backup protect --off ${volume}`

/** A backup as `--dry-run` prints it. */
export interface BackupPreview extends Pick<Guest, 'name' | 'node' | 'type' | 'vmid'> {
  readonly storage: string
  readonly shared: boolean
  /** Backups that are already running on the node and must finish first. */
  readonly busy: readonly string[]
}

/** A backup that was started without waiting for it. */
interface StartedBackup extends GuestOnNode {
  readonly storage: string
  readonly upid: string
  readonly adopted?: true
}

export type BackupResult = BackupMade | StartedBackup

interface PreparedBackup {
  readonly guest: Guest
  readonly state: StorageState
  /** Volume IDs of the guest's existing backups on the storage. */
  readonly before: ReadonlySet<string>
  readonly excluded: readonly ExcludedDisk[]
  /** UPIDs of the node's recent backup tasks. */
  readonly known: ReadonlySet<string>
  /** Running backups of this guest. */
  readonly running: readonly TaskSummary[]
  /** Other running backups on the node. */
  readonly busy: readonly TaskSummary[]
}

/** Called if the backup must wait for other tasks, because a node runs only one backup at a time. */
type OnBusy = (guest: Guest, upids: readonly string[]) => void

/**
 * Backs up guests, one task per guest. A backup succeeds if its volume appears on the storage, whatever the task
 * reports.
 */
export class BackupRunService extends Service {
  readonly #turns = new NodeLimit(1)

  readonly #backups = this.pve.repository(BackupRepository)
  readonly #changes = this.pve.service(BackupChangeService)
  readonly #submission = this.pve.service(BackupSubmission)
  readonly #verification = this.pve.service(BackupVerification)
  readonly #releases = this.pve.service(ReleaseGate)
  readonly #storages = this.pve.service(StorageCheck)
  readonly #watch = this.pve.service(BackupWatch)

  plan(listed: Guest, request: BackupRequest): ResultAsync<Plan<BackupPreview, BackupResult>, Failure> {
    return this.steps(async function* () {
      yield* await this.#checkRelease(request)
      const {busy, guest, running, state} = yield* this.#prepare(listed, request)

      const preview = {
        ...guestOnNode(guest),
        storage: state.storage,
        shared: state.shared,
        busy: [...running, ...busy].map(({upid}) => upid),
      }
      return ok(makePlan<BackupPreview, BackupResult>({preview, apply: (options) => this.run(guest, request, options)}))
    })
  }

  /** Plans a backup that is queued behind others. The guest and the storage are checked only when the backup starts. */
  planQueued(guest: Guest, request: BackupRequest, onBusy: OnBusy): Result<Plan<object, BackupResult>, Failure> {
    const apply = (options: ApplyOptions) =>
      this.run(guest, request, options, onBusy).map((result) => {
        for (const warning of backupWarnings(guest, request, result)) options.onWarning?.(warning)
        return result
      })
    return ok(makePlan({preview: guestOnNode(guest), apply}))
  }

  /** Backs up a guest, and follows it to another node. If a backup of it to the same storage is running, waits for that one instead. */
  run(
    listed: Guest,
    request: BackupRequest,
    options: ApplyOptions,
    onBusy?: OnBusy,
  ): ResultAsync<BackupResult, Failure> {
    return this.steps(async function* () {
      yield* await this.#checkRelease(request)

      let guest = listed
      for (let moves = 0; ; moves++) {
        const here = guest
        const attempt = async () =>
          retryIfLocked(() => this.#attempt(here, request, options, onBusy), isGuestLockTimeout)
        const outcome = yield* await (options.detach === true ? attempt() : this.#turns.run(here.node, attempt))
        if (outcome !== 'moved') return ok(outcome)

        const located = yield* locateGuest(this.cluster, guest)
        if (moves >= MAX_MOVES || located.node === guest.node) return err(nothingDone(located))

        guest = located

        const waitFailure = checkDeadline(options, this.clock, `the backup of ${guestLabel(guest)}`)
        if (waitFailure !== undefined) return err(waitFailure)
      }
    })
  }

  async #checkRelease({fleecing}: BackupRequest): Promise<Result<void, Failure>> {
    if (fleecing === undefined) return ok(undefined)
    return this.#releases.require('fleecing', '8.2', 'Omit --fleecing')
  }

  #attempt(
    listed: Guest,
    request: BackupRequest,
    options: ApplyOptions,
    onBusy: OnBusy | undefined,
  ): ResultAsync<BackupResult | 'moved', Failure> {
    return this.steps(async function* () {
      const prepared = yield* this.#prepare(listed, request)
      const {busy, guest, known, running, state} = prepared
      const startOver = () => this.#attempt(guest, request, options, onBusy)
      if (running[0] !== undefined) return this.#adopt(prepared, running[0].upid, options, startOver)

      const others = busy.map(({upid}) => upid)
      if (others.length > 0) onBusy?.(guest, others)

      const sent = yield* await this.#submission.send(guest, state, request, known, options)
      if (sent === undefined) return ok('moved')

      const earlier = await this.#submission.findEarlierTask(guest, sent.upid, known)
      if (earlier !== undefined) {
        // Another client started its backup first. Cancel ours, which is still queued.
        await this.#submission.cancel(sent.upid, guest, options)
        return this.#adopt(prepared, earlier, options, startOver)
      }

      if (options.detach === true) return ok({...backupFacts(guest, state), upid: sent.upid})

      const verified = await this.#waitAndVerify(prepared, sent.upid, options)
      const made = sent.isTemporarilyProtected ? await this.#unprotect(verified, guest, state) : verified
      return made.map((backup) => withExcludedDisks(backup, prepared.excluded))
    })
  }

  /** Waits for another client's backup of the guest. Calls `startOver` if that fails or goes to another storage. */
  async #adopt(
    {excluded, guest, state}: PreparedBackup,
    upid: string,
    options: ApplyOptions,
    startOver: () => PromiseLike<VzdumpAttempt<BackupResult>>,
  ): Promise<VzdumpAttempt<BackupResult>> {
    if (options.detach === true) return ok({...backupFacts(guest, state), upid, adopted: true})

    const adopted = await this.#verification.adopt(guest, state, upid, options)
    if (adopted.isErr()) return err(withDetails(adopted.error, {adopted: true}))
    if (adopted.value === undefined) return startOver()
    return ok(withExcludedDisks(adopted.value, excluded))
  }

  async #waitAndVerify(
    {before, guest, state}: PreparedBackup,
    upid: string,
    options: ApplyOptions,
  ): Promise<VzdumpAttempt<BackupMade>> {
    const what = `backup of ${guestLabel(guest)}`
    options.onStep?.({text: what})

    const ended = await this.#watch.wait(upid, guest.vmid, what, options)
    if (ended.isErr()) return this.#verification.verifyAfterNodeLoss(guest, state, before, upid, ended.error)
    return this.#verification.verifyResult(guest, state, before, ended.value)
  }

  /** Removes the temporary protection of a new backup. If that fails, the backup succeeds with a warning. */
  async #unprotect(
    made: VzdumpAttempt<BackupMade>,
    guest: Guest,
    state: StorageState,
  ): Promise<VzdumpAttempt<BackupMade>> {
    if (made.isErr()) return err(withProtectionHint(made.error, guest, state))
    if (made.value === 'moved') return made

    const {volume, warnings = []} = made.value
    const changed = await this.#changes.protect({...made.value, protected: true, shared: state.shared}, false)
    if (changed.isOk()) return made

    const warning = prose`the backup is still protected (${changed.error.message}). To let it expire: ${unprotectCommand(volume)}`
    return ok({...made.value, warnings: [...warnings, warning]})
  }

  /** The current state of the guest, of the storage, and the backup tasks on the node. */
  #prepare(listed: Guest, request: BackupRequest): ResultAsync<PreparedBackup, Failure> {
    return this.steps(async function* () {
      // Backups do not include pending changes, so read the active configuration.
      const {config, guest} = yield* followingMigration(this.cluster, listed, (guest) =>
        this.guests.config(guest, {current: true}).map((config) => ({guest, config})),
      )

      const {node} = guest
      const storage = request.storage ?? (await this.pve.service(BackupStorages).nodeDefault(node))
      const state = yield* this.#storages.require({node, storage, content: 'backup'})
      if (state.freeBytes === 0 && state.type !== 'pbs') return err(storageFull(storage, node))

      const backups = yield* this.#backups.list(node, storage, guest.vmid, NAMED)

      // Read the tasks last, so that any task missing from this list was started at the same time as ours.
      const tasks = yield* this.taskList.list(node, {type: 'vzdump', limit: 200})
      const active = tasks.filter(({state: now}) => now === 'running')
      const running = active.filter(({id}) => id === String(guest.vmid))

      const lock = typeof config['lock'] === 'string' ? config['lock'] : undefined
      if (lock !== undefined && !(lock === BACKUP_LOCK && active.length > 0)) {
        const others = await this.taskList.list(node, {source: 'active'}).unwrapOr([])
        const holder = others.find((task) => task.state === 'running' && canHoldLock(task, guest.vmid, lock))
        return err(guestLocked(guest, lock, holder?.upid))
      }

      return ok({
        guest,
        state,
        excluded: excludedDisks(guest.type, config),
        before: new Set(backups.map(({volume}) => volume)),
        known: new Set(tasks.map(({upid}) => upid)),
        running,
        busy: active.filter(({id}) => id !== String(guest.vmid)),
      })
    })
  }
}

function withExcludedDisks(made: BackupMade | 'moved', excluded: readonly ExcludedDisk[]): BackupMade | 'moved' {
  return made === 'moved' || excluded.length === 0 ? made : {...made, excludedDisks: excluded}
}

function backupWarnings(guest: Guest, request: BackupRequest, result: BackupResult): readonly Prose[] {
  const {volume, warnings = []} = 'volume' in result ? result : {volume: 'VOLUME'}
  if (!result.adopted || !request.protected) return warnings

  const unprotected = prose`the backup of ${guestLabel(guest)} was already running, so this command did not protect it. To protect it: ${homelab`proxmox backup protect ${volume}`}`
  return [...warnings, unprotected]
}

/** Explains the temporary protection if it caused a failure, or may outlast the command. */
function withProtectionHint(failed: Failure, {vmid}: Guest, {storage}: StorageState): Failure {
  if (isProtectionLimit(failed)) {
    const hint = prose`Without Datastore.Allocate on ${storage}, a backup beyond the retention limit must be protected while it is made. Delete or unprotect a protected backup, or raise max-protected-backups. To list the backups: ${homelab`proxmox backup list ${vmid}`}`
    return {...failed, hint}
  }

  if (!isOutcomeUnknown(failed)) return failed

  const hint = prose`If the backup completes, it stays protected. To let it expire: ${unprotectCommand('VOLUME')}`
  return {...failed, hint: sentences(failed.hint, hint)}
}

/** @param heldBy the UPID of the running task that holds the lock */
function guestLocked(guest: Guest, lock: string, heldBy: string | undefined): Failure {
  const over =
    lock === BACKUP_LOCK
      ? 'If no backup is running on its node, the lock was left by an interrupted backup'
      : prose`Another operation (${lock}) is running, or was interrupted. To list tasks: ${homelab`proxmox task list --guest ${guest.vmid}`}`
  return failure('locked', `${guestLabel(guest)} is locked (${lock}) and cannot be backed up`, {
    hint: prose`${over}. To remove the lock: ${homelab`proxmox ${commandTopic(guest.type)} unlock ${guest.vmid}`}`,
    details: {
      reason: 'guest-locked',
      lock,
      vmid: guest.vmid,
      node: guest.node,
      ...(heldBy !== undefined && ({heldBy} satisfies FailureDetails)),
    },
  })
}

function storageFull(storage: string, node: string): Failure {
  return failure('no-capacity', `storage "${storage}" is full on node ${node}`, {
    hint: prose`Choose another storage, or delete old backups: ${homelab`proxmox backup prune --storage ${storage} --keep-last 3 --all --dry-run`}`,
    details: {reason: 'storage-full', storage, node},
  })
}

function nothingDone(guest: Guest): Failure {
  return failure('task-failed', `node ${guest.node} did not start a backup of ${guestLabel(guest)}`, {
    hint: 'The guest may be migrating. Try again in a moment',
    details: {reason: 'nothing-done', vmid: guest.vmid, node: guest.node},
  })
}
