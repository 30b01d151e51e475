import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {AuditFacts} from '../../domain/audit/facts.js'
import {parseBackupVolume} from '../../domain/backup/backup.js'
import {excludedDisks} from '../../domain/backup/coverage.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestNameOrId, type Guest, type GuestRef} from '../../domain/guest.js'
import type {GuestChoice} from '../../domain/guest/choose.js'
import type {VmidSpan} from '../../domain/guest/vmid.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import type {Claim, Claims} from '../../domain/restore-test/claim.js'
import {currentTest, hasBootedBefore, repairAdvice, type RecordedTest} from '../../domain/restore-test/recorded.js'
import {notDeletedText, type BackupTest} from '../../domain/restore-test/result.js'
import {estimateRestoreMs, jobConflict, reservedVmids} from '../../domain/restore-test/rules.js'
import {testGuestDeletion, TEST_VMIDS, testGuestName} from '../../domain/restore-test/test-guest.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {homelab, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {isVmidTaken} from '../../repositories/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {disabledAmong, disabledWarning, unlistedWarning} from '../backup/find.js'
import {checkNode} from '../lookup/node.js'
import {NodeLimit} from '../operation/node-limit.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {pingOriginal} from '../restore-test/original.js'
import type {TestAccess} from '../restore-test/scripts.js'
import {
  TestGuests,
  type TestGuestPlan,
  type TestGuestRequest,
  type TestGuestSettings,
} from '../restore-test/test-guests.js'
import {Service} from '../service.js'
import {TestCleanupService} from './cleanup.js'
import {SubjectService, type GuestToTest} from './subjects.js'
import {INTERRUPTED, Trial, verdictOf, type TrialOptions, type TrialVerdict} from './trial.js'
import {TestVmidService} from './vmids.js'

/** Time for the checks and the deletion of a test guest. */
const MARGIN_MS = 2 * 60_000
/** How often a test takes another VMID after a concurrent run was faster. */
const MAX_RACES = 10

interface BackupTestOptions
  extends Omit<TestGuestSettings, 'vmids'>, Pick<TrialOptions, 'bootTimeoutMs' | 'checks'>, TestAccess {
  readonly claims: Claims
  /** Default: the node of the original if the test guest fits there, or else the best node. */
  readonly node?: string
  readonly keep: boolean
  /** True to rule out live restores. */
  readonly full: boolean
  /** The ID in the tags of the test guests. Default: a random one. */
  readonly run?: string
  /** Default: `TEST_VMIDS`. */
  readonly vmids?: VmidSpan
  /** How long a test guest keeps running after its test, in ms. */
  readonly lingerMs?: number
  /** The recorded tests of this cluster, latest first. */
  readonly earlierTests?: readonly RecordedTest[]
  onTested?(test: BackupTest): void
}

/** The resources that a test needs. */
interface TestNeeds {
  readonly node: string
  readonly memoryBytes: number
  readonly storages: readonly {readonly storage: string; readonly bytes: number}[]
  readonly restore: 'full' | 'live'
}

/** A planned test, or the verdict on one that cannot run. */
export type TestPreview = GuestRef & Pick<BackupTest, 'backup'> & (TestNeeds | TrialVerdict)

interface TestRun extends TaskResult {
  /** After an interruption, the remaining tests are `skipped`. */
  readonly tests: readonly BackupTest[]
}

export type BackupTestPlan = Plan<readonly TestPreview[], TestRun>

interface PlannedTest {
  readonly subject: GuestToTest
  readonly plan: Result<TestGuestPlan, Failure>
}

/** A test guest that could not be deleted. */
interface Leftover extends Claim {
  /** Its name, if the claim does not say which guest was tested. */
  readonly name?: string
}

interface RestoreProgress {
  upid?: string
  /** Set if another client took the VMID first. */
  conflict?: Failure
}

/** One run of `backup test`. */
export class BackupTestService extends Service {
  private readonly run: string
  private readonly testGuests: TestGuests
  private readonly leftovers: Leftover[] = []

  constructor(
    pve: Pve,
    private readonly options: BackupTestOptions,
  ) {
    super(pve)
    this.run = options.run ?? Math.floor(this.clock.random() * 2 ** 48).toString(16)
    this.testGuests = new TestGuests(pve, {vmids: TEST_VMIDS, ...options}, options)
  }

  /**
   * Deletes the test guests that earlier runs of this machine have left, and returns the VMIDs. Failures are warnings,
   * and the originals of the `remaining` guests get no test.
   */
  async removeLeftovers(): Promise<{deleted: number[]; remaining: number[]}> {
    const deleted: number[] = []
    for (const claim of this.options.claims.abandoned()) {
      if ((await this.cleanUp(claim)).unwrapOr(false)) deleted.push(claim.vmid)
    }

    return {deleted, remaining: this.leftovers.map(({vmid}) => vmid)}
  }

  /** Fails for an unknown guest, backup, node or storage. Any other obstacle only skips the guest concerned. */
  async plan(choice: GuestChoice): Promise<Result<BackupTestPlan, Failure>> {
    const {node, storage} = this.options
    const found = await this.pve.service(SubjectService).find(choice)
    if (found.isErr()) return err(found.error)

    const {facts, subjects} = found.value
    const unknown = storage === undefined ? undefined : unknownStorage(storage, facts.usage)
    if (unknown !== undefined) return err(unknown)

    const known =
      node === undefined
        ? ok()
        : await this.cluster.resources('node').andThen((nodes) => checkNode(node, undefined, nodes))
    if (known.isErr()) return err(known.error)

    const limit = new NodeLimit()
    const planned = await Promise.all(
      subjects.map((subject) => limit.run(subject.homeNode ?? '', () => this.place(subject))),
    )
    return ok(
      makePlan<readonly TestPreview[], TestRun>({
        preview: planned.map((test) => previewOf(test)),
        changes: planned.some(({plan}) => plan.isOk()),
        warnings: [...warningsOf(facts), ...bandwidthWarnings(planned)],
        apply: () => ResultAsync.fromSafePromise(this.testAll(planned, facts)).map((tests) => ({tests})),
      }),
    )
  }

  private async place(subject: GuestToTest): Promise<PlannedTest> {
    const {node} = this.options
    const plan = await this.planOn(subject, node ?? subject.homeNode)
    const mayMove = node === undefined && subject.homeNode !== undefined
    const isNodeUnfit = plan.isErr() && ['no-capacity', 'node-offline', 'refused'].includes(plan.error.kind)
    const isShrunk = plan.isOk() && plan.value.lessMemory !== undefined
    if (!mayMove || !(isNodeUnfit || isShrunk)) return {subject, plan}

    const elsewhere = await this.planOn(subject, undefined)
    const memoryOf = (planned: PlannedTest['plan']) => (planned.isOk() ? planned.value.prepared.plan.memoryBytes : 0)
    return {subject, plan: isNodeUnfit || memoryOf(elsewhere) > memoryOf(plan) ? elsewhere : plan}
  }

  private async planOn(
    {backup, guest}: GuestToTest,
    node: string | undefined,
    more: Pick<TestGuestRequest, 'isSilent' | 'vmid'> = {},
  ): Promise<Result<TestGuestPlan, Failure>> {
    if (backup.isErr()) return err(backup.error)

    // Otherwise each test would leave one more guest.
    const leftover = this.leftovers.find(
      ({name, original}) => original === guest.vmid || name === testGuestName(guestNameOrId(guest)),
    )
    if (leftover !== undefined) {
      return fail('conflict', `its earlier test guest ${leftover.vmid} could not be deleted`, {
        hint: prose`Delete that guest first: ${testGuestDeletion(leftover)}`,
      })
    }

    const {bandwidthKib, bootTimeoutMs, full, keep, pool} = this.options
    const {shared, sizeBytes, verified, volume} = backup.value
    const earlier = currentTest(this.options.earlierTests?.filter((test) => test.vmid === guest.vmid) ?? [])
    const planned = await this.testGuests.plan({
      run: this.run,
      name: guestNameOrId(guest),
      volume,
      places: shared ? {} : {node: backup.value.node},
      // A live restore reads only a part, so the server must have verified the rest. It could also miss the damage that
      // an earlier test has found.
      full: full || keep || verified !== true || earlier?.result === 'failed',
      ...defined({node}),
      ...more,
    })
    if (planned.isErr()) return planned

    const {prepared} = planned.value
    const jobs = await this.pve.repository(JobRepository).list().unwrapOr([])
    const restoreMs = prepared.request.live ? 0 : estimateRestoreMs(sizeBytes, bandwidthKib)
    const endMs = this.pve.serverClock.now() + restoreMs + bootTimeoutMs + MARGIN_MS
    const conflict = jobConflict(jobs, {endMs, node: prepared.node, pool})
    return conflict === undefined ? planned : err(conflict)
  }

  private testAll(planned: readonly PlannedTest[], facts: AuditFacts): Promise<BackupTest[]> {
    const reserved = reservedVmids(facts)
    const nodeQueue = new NodeLimit(1)
    // Tests on two nodes would both count on the same free space of a shared storage.
    const sharedQueue = new NodeLimit(1)
    const isShared = (name: string): boolean => facts.usage.some(({shared, storage}) => shared && storage === name)
    const enqueue = async ({plan, subject}: PlannedTest): Promise<BackupTest> => {
      if (plan.isErr()) return this.resultOf(subject, verdictOf(plan.error))

      const {node, plan: restore} = plan.value.prepared
      const test = () => this.test(subject, node, reserved)
      const usesShared = restore.storages.some(({storage}) => isShared(storage))
      return nodeQueue.run(node, () => (usesShared ? sharedQueue.run('shared', test) : test()))
    }

    return Promise.all(
      planned.map(async (next) => {
        const test = await enqueue(next)
        this.options.onTested?.(test)
        return test
      }),
    )
  }

  private async test(subject: GuestToTest, node: string, reserved: Set<number>, races = 0): Promise<BackupTest> {
    const {claims, keep, lingerMs = 0} = this.options
    const waitOptions = this.options.waitOptions()
    const isInterrupted = (): boolean => waitOptions.signal?.aborted === true
    if (isInterrupted()) return this.resultOf(subject, INTERRUPTED)

    const originalAnswers = await pingOriginal(this.pve, subject.guest, subject.homeNode)
    const claimed = await this.claim(subject, node, reserved, originalAnswers === false)
    const afterFailure = (failed: Failure) =>
      isVmidTaken(failed) && races < MAX_RACES
        ? this.test(subject, node, reserved, races + 1)
        : this.resultOf(subject, verdictOf(failed))
    if (claimed.isErr()) return afterFailure(claimed.error)

    const {claim} = claimed.value
    const restore: RestoreProgress = {}
    const plan = this.tracked(claimed.value.plan, claim, restore)
    const {type, vmid} = claim
    const {name, saved} = plan.prepared.plan
    let isKept = false
    const onIsolated = (): void => {
      isKept = keep
      if (keep) claims.remove(claim)
    }

    const guest: Guest = {vmid, name, type, node, status: 'stopped', template: false, tags: []}
    const hasBooted = hasBootedBefore(this.options.earlierTests ?? [], describe(subject))
    const options = {...this.options, hasBootedBefore: hasBooted, onIsolated, originalAnswers, waitOptions}
    const trial = new Trial(this.pve, this.testGuests, plan, guest, options)
    const verdict = await trial.run()
    if (restore.conflict !== undefined) {
      claims.remove(claim)
      return afterFailure(restore.conflict)
    }

    const hasEnded = !isInterrupted()
    let isLeft = false
    if (!isKept || !hasEnded) {
      if (hasEnded && lingerMs > 0) await this.clock.sleep(lingerMs, waitOptions.signal)

      const cleaned = await this.cleanUp({...claim, upid: restore.upid})
      isLeft = cleaned.isErr()
      if (cleaned.isOk()) reserved.delete(vmid)
      else trial.warnings.push(sentences(notDeletedText(vmid), cleaned.error.cleanup))
    }

    if (!hasEnded) return this.resultOf(subject, INTERRUPTED)
    return {
      // Only the backup knows the name of a deleted guest.
      ...defined({name: saved.values[type === 'qemu' ? 'name' : 'hostname']}),
      ...this.resultOf(subject, verdict),
      ...trial.observed,
      node,
      leftOut: excludedDisks(type, saved.values).map(({key, volume}) => `${key} (${volume})`),
      removed: [...plan.removed, ...trial.removed],
      warnings: trial.warnings,
      ...defined({keptAs: isKept ? vmid : undefined, leftAs: isLeft ? vmid : undefined}),
    }
  }

  /** Chooses a VMID and records it. Plans again, because space, memory and jobs may have changed during earlier tests. */
  private async claim(
    subject: GuestToTest,
    node: string,
    reserved: Set<number>,
    isSilent: boolean,
  ): Promise<Result<{readonly claim: Claim; readonly plan: TestGuestPlan}, Failure>> {
    const chosen = await this.pve.service(TestVmidService).reserve(this.options.vmids ?? TEST_VMIDS, node, reserved)
    if (chosen.isErr()) return err(chosen.error)

    const vmid = chosen.value

    const planned = await this.planOn(subject, node, {isSilent, vmid})
    if (planned.isErr()) {
      if (!isVmidTaken(planned.error)) reserved.delete(vmid)
      return err(planned.error)
    }

    const {route, type} = planned.value.prepared
    const {login} = await this.pve.connection.session()
    const user = route.via === 'ssh' ? 'root@pam' : (login?.name.split('!')[0] ?? '')
    const claimedMs = this.pve.serverClock.now()
    const claim = {run: this.run, vmid, type, node, user, claimedMs, original: subject.guest.vmid}
    return this.options.claims.add(claim).map(() => ({claim, plan: planned.value}))
  }

  /** Returns a plan whose restore reports to `progress`, and saves its task in the claim. */
  private tracked(plan: TestGuestPlan, claim: Claim, progress: RestoreProgress): TestGuestPlan {
    const restore = (options = this.options.waitOptions()) => {
      const onTask = (upid: string | undefined): void => {
        options.onTask?.(upid)
        if (upid === undefined || progress.upid !== undefined) return

        progress.upid = upid
        const saved = this.options.claims.add({...claim, upid})
        ignoreFailure(saved, 'the next run waits for the task instead of stopping it')
      }

      return plan.restore({...options, onTask}).orTee((failed) => {
        if (isVmidTaken(failed)) progress.conflict = failed
      })
    }

    return {...plan, restore}
  }

  private async cleanUp(claim: Claim): Promise<Result<boolean, Failure>> {
    const {claims} = this.options
    const waitOptions = this.options.waitOptions()
    const removed = await this.pve.service(TestCleanupService).remove(claim, waitOptions)
    if (removed.isOk()) {
      claims.remove(claim)
      return removed
    }

    const {cleanup, hint, message} = removed.error
    ignoreFailure(claims.add({...claim, obstacle: message}), 'the earlier claim counts once this process has ended')
    this.leftovers.push(claim.original === undefined ? await this.withName(claim) : claim)

    const retry = cleanup === undefined ? '; the next run will try again' : ''
    const fix = hint ?? prose`To delete it now: ${testGuestDeletion(claim)}`
    waitOptions.onWarning?.(prose`cannot delete the test guest ${claim.vmid}${retry}: ${message}. ${fix}`)
    return removed
  }

  private async withName(claim: Claim): Promise<Leftover> {
    const config = await this.guests.config(claim).unwrapOr(undefined)
    return {...claim, ...defined({name: config?.[claim.type === 'qemu' ? 'name' : 'hostname']?.toString()})}
  }

  private resultOf(subject: GuestToTest, verdict: TrialVerdict): BackupTest {
    return {
      ...describe(subject),
      ...verdict,
      ...defined({hint: verdict.result === 'failed' ? failureHint(subject) : undefined}),
      testedAt: new Date(this.clock.now()).toISOString(),
      leftOut: [],
      removed: [],
      warnings: [],
    }
  }
}

function failureHint({backup, older}: GuestToTest): Prose | undefined {
  const isOnBackupServer = backup.isOk() && parseBackupVolume(backup.value.volume)?.server === true
  const hint = sentences(
    isOnBackupServer && repairAdvice(true),
    older && prose`To test the next older backup: ${homelab`proxmox backup test ${older.volume}`}`,
  )
  return hint || undefined
}

function describe({backup, guest}: GuestToTest): GuestRef & Pick<BackupTest, 'backup'> {
  if (backup.isErr()) return guest

  const {sizeBytes, time, uploaded, volume} = backup.value
  return {...guest, backup: {volume, time, ...defined({sizeBytes, uploaded})}}
}

function previewOf({plan: planned, subject}: PlannedTest): TestPreview {
  if (planned.isErr()) return {...describe(subject), ...verdictOf(planned.error)}

  const {node, plan, request} = planned.value.prepared
  return {
    ...describe(subject),
    node,
    memoryBytes: plan.memoryBytes,
    storages: plan.storages.map(({bytes = 0, storage}) => ({storage, bytes})),
    restore: request.live ? 'live' : 'full',
  }
}

function bandwidthWarnings(planned: readonly PlannedTest[]): string[] {
  const isIgnored = planned.some(({plan}) => {
    if (plan.isErr()) return false

    const {backup, request, type} = plan.value.prepared
    return Boolean(request.bandwidthKib) && type === 'qemu' && parseBackupVolume(backup.volume)?.server === true
  })
  return isIgnored
    ? ['Proxmox VE ignores --bwlimit for VMs on Proxmox Backup Server. Use a traffic control rule on that server']
    : []
}

function warningsOf({jobs, storages, unlisted}: AuditFacts): string[] {
  return [
    ...unlisted.map(unlistedWarning),
    ...disabledAmong(storages).map(disabledWarning),
    ...(jobs === undefined
      ? ['cannot read the backup jobs, so a job may back up a test guest. The login needs Sys.Audit on /']
      : []),
  ]
}
