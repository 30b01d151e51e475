import {setMaxListeners} from 'node:events'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {BackupRuns} from '../../../../src/autopilot/backup/backup.js'
import {serviceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {chooseBackup, openBackup} from '../../../../src/autopilot/backup/lookup.js'
import {runRestore} from '../../../../src/autopilot/backup/restore.js'
import {refreshTargets} from '../../../../src/autopilot/backup/verify.js'
import type {Source} from '../../../../src/autopilot/core/drivers/source.js'
import type {AutopilotSettings, ServiceSettings} from '../../../../src/autopilot/core/settings/settings.js'
import {primaryTargets} from '../../../../src/autopilot/core/settings/target.js'
import type {Updater} from '../../../../src/autopilot/core/settings/update.js'
import {Catalog} from '../../../../src/autopilot/core/state/catalog.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {AutopilotState, type Step} from '../../../../src/autopilot/core/state/state.js'
import {Updaters} from '../../../../src/autopilot/platforms/updaters.js'
import {Daemon} from '../../../../src/autopilot/server/daemon/daemon.js'
import {applyMinAgeToAll} from '../../../../src/autopilot/updates/age.js'
import {UpdateRuns} from '../../../../src/autopilot/updates/update.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {dice, type Dice} from '../../placement/random-clusters.js'
import {DEFAULTS} from '../autopilot-settings.js'
import {memoryDatabase} from '../memory-database.js'
import {memoryDrivers, MemorySource, MemoryStorage, readPayload, type StoredReplica} from '../memory-drivers.js'
import {StubAutopilot} from '../stub-autopilot.js'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const START = Date.UTC(2026, 0, 31, 0, 30)
const KEPT = 3
/** A missed backup must be retried once nothing has blocked it for this long. */
const ENOUGH = 30 * MINUTE
const NAMES = ['db', 'shop', 'wiki']

/** Has no backup folder: a real process would scan it while simulated hours pass. */
const SETTINGS: AutopilotSettings = {
  ...DEFAULTS,
  backup: {...DEFAULTS.backup, schedule: '*:00', retention: {last: KEPT}},
  updates: {...DEFAULTS.updates, mode: 'apply', schedule: '0/2:20'},
  services: NAMES.map((name): ServiceSettings => ({
    name,
    type: 'generic',
    backup: true,
    paths: ['/none'],
    exclude: [],
    update: {strategy: 'apt', restart: false, snapshot: false, watchMs: 0},
  })),
}

interface Service {
  isOn: boolean
  /** The service's data; undefined during a restore. */
  content: number | undefined
  version: number
}

/** An autopilot process. After it is killed, its pending promises never settle. */
interface Process {
  isAlive: boolean
  readonly runs: Set<string>
  readonly autopilot: StubAutopilot
}

/** Notes which runs a process has locked, so that the locks can outlive it. */
class NotedState extends AutopilotState {
  readonly held = new Set<string>()
  override lock(run: string, what: string): Result<void, Failure> {
    this.held.add(run)
    return super.lock(run, what)
  }
  override startStep(run: string, service: string): Result<Step, Failure> {
    this.held.add(run)
    return super.startStep(run, service)
  }
}

/** Services, a storage and processes that use them, with a clock of their own. */
class World {
  now = START
  readonly services = new Map(NAMES.map((name): [string, Service] => [name, {isOn: true, content: 0, version: 1}]))
  readonly broken: string[] = []
  /** Each backup that was ever made. */
  readonly made: StoredReplica[] = []
  /** When each backup was completed. Its receipt has the time at which it began. */
  readonly completedAt = new Map<StoredReplica, number>()
  readonly processes = new Set<Process>()
  readonly storage = new MemoryStorage('nas')
  /** The backups that users have chosen for a restore. If they were damaged, the restore could never finish. */
  readonly chosen = new Set<string>()
  /** The corrupt backups that were deleted after their damage was reported, which resolves the problem. */
  readonly cleanedUp = new Set<StoredReplica>()
  offlineUntil = 0
  /** The periods in which the daemon ran and the storage was reachable. */
  readonly calm: {readonly from: number; readonly to: number}[] = []
  private calmSince: number | undefined
  private waiting: {readonly at: number; readonly go: () => void}[] = []

  constructor(
    readonly database: Database,
    readonly random: Dice,
  ) {
    this.storage.onStore = (replica) => {
      this.made.push(replica)
      this.completedAt.set(replica, this.now)
      if (replica.contents.revision === undefined) {
        this.broken.push(`${replica.service} was backed up in the middle of a restore`)
      }
    }

    this.storage.onDelete = ({isCorrupt, receipt, service}) => {
      const newer = this.storage.of(service).filter((other) => !other.isCorrupt && other.receipt.time > receipt.time)
      if (!isCorrupt && newer.length < KEPT) {
        this.broken.push(`${receipt.id} was deleted, and only ${newer.length} newer intact backups are left`)
      }
    }
  }

  at(at: number, go: () => void): void {
    const place = this.waiting.findLastIndex((waiter) => waiter.at <= at)
    this.waiting.splice(place + 1, 0, {at, go})
  }

  async until(end: number): Promise<void> {
    const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
    await settled()
    while (this.waiting[0] !== undefined && this.waiting[0].at <= end) {
      const next = this.waiting.shift()!
      this.now = Math.max(this.now, next.at)
      next.go()
      await settled()
    }

    this.now = end
  }

  setCalm(isCalm: boolean): void {
    if (!isCalm && this.calmSince !== undefined) this.calm.push({from: this.calmSince, to: this.now})

    this.calmSince = isCalm ? (this.calmSince ?? this.now) : undefined
  }

  start(): Process {
    const state = new NotedState(this.database, () => this.now, process.pid)
    const spawned = {isAlive: true, runs: state.held} as {-readonly [K in keyof Process]: Process[K]}
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => this.at(this.now + Math.max(0, ms), () => spawned.isAlive && resolve()))
    const timing = {now: () => this.now, random: () => this.random.next(), sleep}
    const drivers = memoryDrivers(
      () => this.storage,
      (name) => this.source(name, sleep),
    )
    spawned.autopilot = new StubAutopilot({database: this.database, state, timing, drivers, settings: SETTINGS})
    spawned.autopilot.with(Updaters, {of: async ({name}: ServiceSettings) => ok(this.updater(name, sleep))})
    this.processes.add(spawned)
    return spawned
  }

  kill(victim: Process): void {
    victim.isAlive = false
    this.processes.delete(victim)
    for (const run of victim.runs) this.database.run("update locks set holder = '0' where run = ?", run)
  }

  private source(name: string, sleep: (ms: number) => Promise<void>): Source {
    const service = this.services.get(name)!
    const source = new MemorySource()
    const pause = (maxMinutes: number) =>
      ResultAsync.fromSafePromise(sleep(this.random.between(1, maxMinutes) * MINUTE))
    return {
      capabilities: source.capabilities,
      check: () => source.check(),
      planRestore: () => source.planRestore(),
      capture: (context, use) => {
        // As with `pre: docker compose stop` and `post: docker compose start`.
        service.isOn = false
        return pause(4).andThen(() => {
          service.isOn = true
          source.contents = {sizeBytes: 1000, revision: service.content}
          return source.capture(context, use)
        })
      },
      restore: (request) =>
        source
          .restore(request)
          .andThen((restored) => {
            service.content = undefined
            return pause(8).map(() => restored)
          })
          .andThen((restored) => {
            if (this.storage.isOffline) return err({...failure('unreachable', 'nas is offline'), isPartial: true})

            service.content = source.contents.revision
            return ok(restored)
          }),
    }
  }

  /** Its job goes on although the process that has started it is killed. */
  private updater(name: string, sleep: (ms: number) => Promise<void>): Updater {
    const service = this.services.get(name)!
    return {
      available: async () => ok(service.version % 2 === 1 ? [{name: 'software'}] : []),
      applyAge: async (found, rule) => ok(applyMinAgeToAll(found, rule)),
      apply: async () => {
        if (service.version % 2 === 1) {
          service.isOn = false
          service.version++
          this.at(this.now + 3 * MINUTE, () => (service.isOn = true))
        }

        await sleep(3 * MINUTE + 1)
        return ok({warnings: []})
      },
      probe: async () => (service.isOn ? ok(undefined) : err(failure('check-failed', 'it is off'))),
      createRollbackPoint: async () => ok(undefined),
      rollBack: async () => ok(undefined),
      rollbackPoints: async () => ok([]),
      deleteRollbackPoint: async () => ok(undefined),
    }
  }
}

/**
 * Runs the daemon for several hours while users back up, restore and update, the storage goes offline, backups are
 * damaged or deleted, and processes are killed.
 * @returns the violations of rules that are independent of the implementation
 */
export async function randomDay(seed: number): Promise<readonly string[]> {
  const random = dice(seed)
  const database = await memoryDatabase()
  const world = new World(database, random)
  const {signal} = new AbortController()
  setMaxListeners(0, signal)
  const options = {parallel: 2, signal}
  let daemon: Process | undefined
  const review = (): void => {
    world.storage.isOffline = world.now < world.offlineUntil
    world.setCalm(daemon !== undefined && !world.storage.isOffline)
  }

  const serve = (): void => {
    daemon = world.start()
    void new Daemon(daemon.autopilot, () => {}).run(signal)
    review()
  }

  const restore = async (service: ServiceSettings, {autopilot}: Process): Promise<void> => {
    const backup = await chooseBackup(autopilot, service)
    if (backup.isErr()) return

    world.chosen.add(backup.value.id)
    await runRestore(autopilot, service, {from: backup.value, inPlace: true})
  }

  const sabotage = (harm: (replica: StoredReplica) => void): void => {
    const replica = random.pick(world.storage.replicas.filter(({receipt}) => !world.chosen.has(receipt.id)))
    if (replica !== undefined) harm(replica)

    void checkPromise(world)
  }

  const remove = (replica: StoredReplica): void => {
    const findings = new Catalog(database, () => world.now).openFindings(replica.service)
    if (replica.isCorrupt && findings.some(({code}) => code === 'replica-damaged')) world.cleanedUp.add(replica)

    world.storage.remove(replica)
  }

  const acts: readonly (() => void)[] = [
    () => void new BackupRuns(world.start().autopilot).start([random.pick(SETTINGS.services)], options),
    () => void restore(random.pick(SETTINGS.services), world.start()),
    () => void restore(random.pick(SETTINGS.services), world.start()),
    () => void new UpdateRuns(world.start().autopilot).start([random.pick(SETTINGS.services)], options),
    () => {
      const service = world.services.get(random.pick(NAMES))!
      if (service.content !== undefined) service.content++

      service.version = 1
    },
    () => {
      world.offlineUntil = world.now + random.between(1, 40) * MINUTE
      world.at(world.offlineUntil, review)
      review()
    },
    () => sabotage((replica) => Object.assign(replica, {isCorrupt: true, fingerprint: 'overwritten'})),
    () => sabotage(remove),
    () => void checkPromise(world),
    () => {
      const killed = random.pick([...world.processes])
      if (killed === undefined) return

      world.kill(killed)
      if (killed !== daemon) return

      daemon = undefined
      world.at(world.now + random.between(0, 20) * MINUTE, serve)
      review()
    },
  ]
  serve()
  for (let count = random.between(6, 22); count > 0; count--) {
    world.at(START + random.between(10, 170) * MINUTE, random.pick(acts))
  }

  await world.until(START + 4.4 * HOUR)
  world.setCalm(false)
  await checkPromise(world)
  const left = database
    .all("select service from locks where service not like 'run %'")
    .map((row) => String(row['service']))
  const open = database.all("select * from steps where state <> 'done' or outcome in ('missed', 'unknown')")
  database.close()
  return [
    ...world.broken,
    ...[...world.services].flatMap(([name, {content, isOn}]) => [
      ...(isOn ? [] : [`${name} is off`]),
      ...(content === undefined ? [`${name} is half restored`] : []),
    ]),
    ...left.map((name) => `${name} is locked`),
    ...open.map((row) => `${JSON.stringify(row)} is open`),
    ...missing(world),
  ]
}

/**
 * Checks that each service whose status is ok would get its latest backup back. A backup that someone has deleted
 * counts too, unless a notice reports the deletion.
 */
async function checkPromise(world: World): Promise<void> {
  const command = world.start()
  const {autopilot} = command
  await refreshTargets(autopilot, primaryTargets(SETTINGS))
  const statuses = serviceStatus(autopilot, world.now)
  for (const service of SETTINGS.services) {
    const {findings = [], state} = statuses.find(({name}) => name === service.name)!
    if (state !== 'ok') continue

    const isDeletionReported = findings.some(({kind}) => kind === 'history-deleted')
    const candidates = isDeletionReported
      ? world.made.filter((replica) => world.storage.replicas.includes(replica))
      : world.made.filter((replica) => !world.cleanedUp.has(replica))
    const latest = candidates.findLast((replica) => replica.service === service.name)
    const restored = await chooseBackup(autopilot, service)
      .andThen((backup) => openBackup(autopilot, service, backup))
      .andThen(readPayload)
    if (restored.isErr() || restored.value !== latest?.contents) {
      world.broken.push(
        `${service.name} is ok at ${new Date(world.now).toISOString()}, but its latest backup does not come back`,
      )
    }
  }

  world.processes.delete(command)
}

/** Hours in which a backup was possible and none was made. A backup that is still running replaces the scheduled one. */
function missing({calm, completedAt, made}: World): string[] {
  const hours = [1, 2, 3, 4].map((hour) => START + 30 * MINUTE + (hour - 1) * HOUR)
  return hours.flatMap((from) => {
    const isPossible = calm.some((period) => Math.min(period.to, from + HOUR) - Math.max(period.from, from) >= ENOUGH)
    const inHour = made.filter((replica) => completedAt.get(replica)! >= from && replica.receipt.time <= from + HOUR)
    return NAMES.flatMap((name) =>
      !isPossible || inHour.some(({service}) => service === name)
        ? []
        : [`${name} was not backed up from ${new Date(from).toISOString().slice(11, 16)}`],
    )
  })
}
