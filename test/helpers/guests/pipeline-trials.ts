import {setTimeout as realPause} from 'node:timers/promises'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {externalNetwork} from '../../../src/cli/process/external-network.js'
import type {Failure} from '../../../src/domain/failure.js'
import type {GuestType} from '../../../src/domain/guest.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {openConnection} from '../../../src/proxmox/connection.js'
import {Pve, type Timing} from '../../../src/repositories/pve.js'
import {CONTAINERS} from '../../../src/services/create/container.js'
import {planGuests} from '../../../src/services/create/create.js'
import {ExistingGuests, expectedBy} from '../../../src/services/create/existing.js'
import type {GuestKind} from '../../../src/services/create/kind.js'
import type {GuestCreateRequest} from '../../../src/services/create/request.js'
import {VMS} from '../../../src/services/create/vm.js'
import {DeleteService} from '../../../src/services/guest/delete.js'
import {AbsenceCheck} from '../../../src/services/lookup/absence.js'
import type {ApplyOptions} from '../../../src/services/operation/plan.js'
import type {GuestRecord} from '../../../src/simulator/kernel/state.js'
import {dice, type Dice} from '../placement/random-clusters.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {vmRequest} from './vm-request.js'

const TIMEOUT_MS = 240_000
const STEP_SECONDS = 0.25
/** The name that several jobs create with `--if-not-exists`, and that none deletes. */
const SHARED = 'runner'
const FAILING_NODE = 'pve2'

interface Job {
  readonly name: string
  readonly source: 'clone' | 'container' | 'empty'
  readonly node: string
  readonly start: boolean
  /** When the job begins, and how much later it is cancelled, in simulated seconds. */
  readonly beginsAt: number
  readonly cancelledAfter: number | undefined
}

const nameOf = ({config}: GuestRecord): string => String(config['name'] ?? config['hostname'] ?? '')
const typeOf = ({source}: Job): GuestType => (source === 'container' ? 'lxc' : 'qemu')

function randomJob(die: Dice, index: number, isShared: boolean): Job {
  return {
    name: isShared ? SHARED : `job${index}`,
    source: isShared ? 'clone' : die.pick(['clone', 'clone', 'clone', 'container', 'empty'] as const),
    node: die.pick(['pve1', 'pve1', FAILING_NODE]),
    start: die.chance(0.4),
    beginsAt: die.pick([0, 0, 0, 1, 8]),
    cancelledAfter: !isShared && die.chance(0.3) ? die.between(0, 8) : undefined,
  }
}

/** One cluster whose time stands still until all jobs wait, with the jobs of one seed. */
class Trial {
  readonly violations = new Set<string>()
  readonly outcomes: string[] = []
  /** The guests of successful jobs, by VMID, until their own cleanup begins. */
  private readonly promised = new Map<number, string>()
  /** The names whose cleanup has succeeded. */
  private readonly cleaned = new Set<string>()
  private readonly die: Dice
  private readonly clock: Timing
  private sleepers = 0

  constructor(
    private readonly cluster: TestCluster,
    seed: number,
  ) {
    const {clock} = cluster.simulator.world
    this.die = dice(seed)
    this.clock = {
      now: () => clock.nowMs(),
      random: () => this.die.next(),
      sleep: async (ms, signal) => {
        this.sleepers++
        await clock.sleep(ms / 1000, {...(signal && {signal})}).catch(() => {})
        this.sleepers--
      },
    }
  }

  async run(jobCount: number): Promise<void> {
    const {cluster, die} = this
    const sharing = die.pick([0, 0, 3])
    const jobs = Array.from({length: jobCount}, (_, index) => randomJob(die, index, index < sharing))
    const nodeFailsAt = die.chance(0.25) ? die.between(0, 40) : Infinity
    const losesAny = die.chance(0.5)
    // Nothing but lost creations stands in the way of a job, so it must succeed.
    const mustSucceed = !losesAny && nodeFailsAt === Infinity

    let creations = 0
    cluster.intercept = ({method, path}) => {
      this.check()
      const isCreation = method === 'POST' && /\/(?:clone|lxc|qemu)$/.test(path)
      const isLost = isCreation ? creations++ < jobCount && die.chance(0.5) : losesAny && die.chance(0.1)
      return isLost ? {drop: die.pick(['before', 'after'] as const)} : undefined
    }

    let active = jobs.length
    const done = Promise.all(jobs.map((job) => this.pipeline(job, mustSucceed).finally(() => active--)))
    for (let seconds = 0; active > 0; seconds += STEP_SECONDS) {
      // A request may itself wait for the simulator's time, so time also passes if a job stays busy.
      for (let turn = 0; turn < 20 && this.sleepers < active; turn++) await realPause(1)

      if (seconds === nodeFailsAt) await cluster.simulator.powerOff(FAILING_NODE)

      await cluster.simulator.advance(STEP_SECONDS)
    }

    await done
    cluster.intercept = undefined
    await cluster.simulator.advance(600)
    this.check()
  }

  /** Creates a guest and deletes it again, as a CI job with a cleanup trap does. */
  private async pipeline(job: Job, mustSucceed: boolean): Promise<void> {
    const {cancelledAfter, name} = job
    await this.clock.sleep(job.beginsAt * 1000)

    const cancel = new AbortController()
    if (cancelledAfter !== undefined) this.cluster.simulator.world.clock.after(cancelledAfter, () => cancel.abort())

    const created = await this.create(job, {...this.options(), signal: cancel.signal})
    const kind = name === SHARED ? 'create --if-not-exists' : 'create'
    this.outcomes.push(`${kind}: ${created.isOk() ? 'ok' : created.error.kind}`)
    if (created.isOk()) {
      const holder = this.promised.get(created.value.vmid) ?? name
      if (holder !== name) this.violations.add(`${name} got the VMID of ${holder}`)

      this.promised.set(created.value.vmid, name)
      this.check()
    } else if (mustSucceed && cancelledAfter === undefined) {
      this.violations.add(`${name} failed: ${created.error.message}`)
    }

    if (name === SHARED) return
    if (created.isOk()) {
      await this.clock.sleep(this.die.between(0, 10) * 1000)
      this.promised.delete(created.value.vmid)
    }

    const deleted = await this.cleanUp(job)
    this.outcomes.push(`cleanup: ${deleted.isOk() ? deleted.value : deleted.error.kind}`)
    if (deleted.isOk()) this.cleaned.add(name)
    else if (mustSucceed) this.violations.add(`the cleanup of ${name} failed: ${deleted.error.message}`)
  }

  private create(job: Job, options: ApplyOptions): ResultAsync<{readonly vmid: number}, Failure> {
    const {name, node, source, start} = job
    const storage = source === 'clone' ? 'nas' : 'local-lvm'
    const layers = {requested: {storage, tags: [name], memoryBytes: 2 ** 27}, nodeDefaults: {}, defaults: {}}
    const request = vmRequest({name, node, start, layers})
    if (source === 'empty') return this.createWith(VMS, request, options)
    if (source === 'clone') {
      return this.createWith(
        VMS,
        {...request, source: {kind: 'template', template: 'ubuntu-22.04', linked: false}},
        options,
      )
    }

    const {cloudInit: _cloudInit, hardware: _hardware, source: _source, ...common} = request
    const setup = {mounts: [], net: new Map(), nets: [], features: [], options: {}}
    const appliance = {kind: 'appliance', name: 'debian-12'} as const
    return this.createWith(CONTAINERS, {...common, source: appliance, fetch: {download: false}, setup}, options)
  }

  private createWith<R extends GuestCreateRequest>(
    kind: GuestKind<R>,
    request: R,
    options: ApplyOptions,
  ): ResultAsync<{readonly vmid: number}, Failure> {
    const pve = this.connect()
    const create = () => planGuests(pve, kind, [{request}]).andThen(([plan]) => plan!.apply(options))
    if (request.name !== SHARED) return create()

    const existing = pve.service(ExistingGuests)
    const expected = expectedBy(kind, request)
    return existing
      .plan('qemu', expected, options)
      .andThen((found) => found?.apply(options) ?? existing.orExisting(create, 'qemu', expected, options))
  }

  /** `delete NAME --if-exists --force` */
  private cleanUp(job: Job): ResultAsync<string, Failure> {
    const pve = this.connect()
    const options = this.options()
    return safeTry<string, Failure>(async function* () {
      const found = await pve.service(AbsenceCheck).find(typeOf(job), job.name, options)
      if (found.isErr()) return found.error.isDefinite ? ok('nothing to do') : err<string, Failure>(found.error)

      const deletion = {purge: false, unreferencedDisks: false, stopFirst: true}
      const plan = yield* pve.service(DeleteService).plan(found.value, deletion, {backups: [], replications: []})
      yield* plan.apply(options)
      return ok('deleted')
    })
  }

  private check(): void {
    const guests = this.cluster.simulator.world.store.of('guests')
    for (const [vmid, name] of this.promised) {
      const guest = guests.get(vmid)
      if (guest === undefined || nameOf(guest) !== name) this.violations.add(`${name} does not have its VMID ${vmid}`)
    }

    const shared = [...this.promised.values()].filter((name) => name === SHARED)
    if (shared.length > 1) this.violations.add(`the jobs of ${SHARED} named different guests`)

    for (const guest of guests.values()) {
      const name = nameOf(guest)
      const tags = String(guest.config['tags'] ?? '').split(';')
      const foreign = tags.find((tag) => /^(?:job\d+|runner)$/.test(tag) && !name.startsWith(tag))
      if (foreign !== undefined) this.violations.add(`${foreign} has changed the guest of ${name}`)
      if (this.cleaned.has(name)) this.violations.add(`${name} exists after its cleanup`)
    }
  }

  private options(): ApplyOptions {
    return {deadline: this.clock.now() + TIMEOUT_MS, pollIntervalMs: 1000}
  }

  /** A connection of its own, as each command has. */
  private connect(): Pve {
    const {fingerprint, tokenId, tokenSecret, url} = this.cluster.simulator
    const credentials = {kind: 'token', id: tokenId, secret: new Secret(tokenSecret)} as const
    const settings = {endpoints: [url], trust: {kind: 'pin', fingerprint} as const, credentials}
    return new Pve(openConnection(settings, {clock: this.clock}), this.clock, externalNetwork)
  }
}

interface TrialResults {
  /** Those of the first seed that has any. */
  readonly violations: readonly string[]
  /** How often each command ended in each way, such as `create: ok`. */
  readonly outcomes: ReadonlyMap<string, number>
}

/**
 * Runs CI jobs with one token at once, while requests and replies get lost, jobs are cancelled and a node goes away.
 * A job that succeeds must have a guest of its own, no job may change another's, and a cleanup that succeeds must leave
 * nothing.
 */
export async function pipelineTrials(seeds: readonly number[], jobCount: number): Promise<TrialResults> {
  const outcomes = new Map<string, number>()
  for (const seed of seeds) {
    const cluster = await startCluster({speed: 'stepped'})
    const trial = new Trial(cluster, seed)
    await trial.run(jobCount).finally(() => cluster.stop())

    for (const outcome of trial.outcomes) outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    if (trial.violations.size > 0) {
      return {violations: [...trial.violations].map((text) => `seed ${seed}: ${text}`), outcomes}
    }
  }

  return {violations: [], outcomes}
}
