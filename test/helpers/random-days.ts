import {setMaxListeners} from 'node:events'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {BackupCheck} from '../../src/autopilot/backup/check.js'
import {RestoreRuns} from '../../src/autopilot/backup/restore-runs.js'
import {FileRestore} from '../../src/autopilot/backup/restore.js'
import {BackupRuns} from '../../src/autopilot/backup/runs.js'
import {BackupStores} from '../../src/autopilot/backup/stores.js'
import {Daemon} from '../../src/autopilot/daemon/daemon.js'
import {UpdateRuns} from '../../src/autopilot/runs/updates.js'
import {Updaters} from '../../src/autopilot/services/updaters.js'
import type {ServiceBackup} from '../../src/autopilot/settings/run.js'
import type {AutopilotSettings, ServiceSettings} from '../../src/autopilot/settings/settings.js'
import type {BackupStore} from '../../src/autopilot/settings/store.js'
import type {Updater} from '../../src/autopilot/settings/update.js'
import type {Database} from '../../src/autopilot/state/database.js'
import {AutopilotState, type Step} from '../../src/autopilot/state/state.js'
import {failure, type Failure} from '../../src/domain/failure.js'
import {makePlan} from '../../src/services/operation/plan.js'
import {DEFAULTS} from './autopilot-settings.js'
import {memoryDatabase} from './memory-database.js'
import {dice, type Dice} from './random-clusters.js'
import {StubAutopilot} from './stub-autopilot.js'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const START = Date.UTC(2026, 0, 31, 0, 30)
const KEPT = 3
/** A missed backup is made up for if nothing is in its way for so long. */
const ENOUGH = 30 * MINUTE
const NAMES = ['db', 'shop', 'wiki']

/** Without a folder for backups: a real process would look at it, and hours would pass here meanwhile. */
const SETTINGS: AutopilotSettings = {
  ...DEFAULTS,
  backup: {...DEFAULTS.backup, schedule: '*:00', retention: {last: KEPT}},
  updates: {...DEFAULTS.updates, mode: 'apply', schedule: '0/2:20'},
  services: NAMES.map((name): ServiceSettings => ({
    ...{name, type: 'generic', backup: true, paths: ['/none'], exclude: []},
    update: {strategy: 'apt', restart: false, snapshot: false},
  })),
}

interface Service {
  isOn: boolean
  /** What it has stored; undefined in the middle of a restore. */
  content: number | undefined
  version: number
}

type Stored = ServiceBackup & {readonly content: number | undefined}

/** A process of the autopilot. Once it is killed, nothing that it waits for ever comes. */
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
  readonly made: Stored[] = []
  readonly processes = new Set<Process>()
  stored: Stored[] = []
  awayUntil = 0
  /** Since when the daemon runs and the storage answers, and the periods when they did. */
  readonly calm: {readonly from: number; readonly to: number}[] = []
  #calmSince: number | undefined
  #waiting: {readonly at: number; readonly go: () => void}[] = []

  constructor(
    readonly database: Database,
    readonly random: Dice,
  ) {}

  at(at: number, go: () => void): void {
    const place = this.#waiting.findLastIndex((one) => one.at <= at)
    this.#waiting.splice(place + 1, 0, {at, go})
  }

  async until(end: number): Promise<void> {
    const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
    await settled()
    while (this.#waiting[0] !== undefined && this.#waiting[0].at <= end) {
      const next = this.#waiting.shift()!
      this.now = Math.max(this.now, next.at)
      next.go()
      await settled()
    }

    this.now = end
  }

  setCalm(isCalm: boolean): void {
    if (!isCalm && this.#calmSince !== undefined) this.calm.push({from: this.#calmSince, to: this.now})
    this.#calmSince = isCalm ? (this.#calmSince ?? this.now) : undefined
  }

  start(): Process {
    const state = new NotedState(this.database, () => this.now, process.pid)
    const one = {isAlive: true, runs: state.held} as {-readonly [K in keyof Process]: Process[K]}
    const sleep = (ms: number): Promise<void> =>
      new Promise((resolve) => this.at(this.now + Math.max(0, ms), () => one.isAlive && resolve()))
    const timing = {now: () => this.now, random: () => this.random.next(), sleep}
    one.autopilot = new StubAutopilot({state, timing, settings: SETTINGS})
    one.autopilot
      .with(BackupStores, {of: async () => ok(this.store(sleep))})
      .with(FileRestore, {
        plan: async (...[{name}, {id}]: Parameters<FileRestore['plan']>) => this.restore(name, id, sleep),
      })
      .with(Updaters, {of: async ({name}: ServiceSettings) => ok(this.updater(name, sleep))})
    this.processes.add(one)
    return one
  }

  kill(one: Process): void {
    one.isAlive = false
    this.processes.delete(one)
    for (const run of one.runs) this.database.run("update locks set holder = '0' where run = ?", run)
  }

  private away(): Result<never, Failure> | undefined {
    return this.now < this.awayUntil ? err(failure('unreachable', 'the storage does not answer')) : undefined
  }

  private store(sleep: (ms: number) => Promise<void>): BackupStore {
    return {
      place: async () => ok('here'),
      make: async ({name}, {run}) => {
        const known = this.stored.find((one) => one.service === name && one.run === run)
        if (known !== undefined) return ok(known)
        const service = this.services.get(name)!
        if (this.away() !== undefined) return this.away()!
        // As with `pre: docker compose stop` and `post: docker compose start`.
        service.isOn = false
        await sleep(this.random.between(1, 4) * MINUTE)
        service.isOn = true
        if (this.away() !== undefined) return this.away()!
        const {content} = service
        if (content === undefined) this.broken.push(`${name} was backed up in the middle of a restore`)
        const made = {id: `${name}-${run}`, service: name, run, time: this.now, sizeBytes: 1000, content}
        this.stored.push(made)
        this.made.push(made)
        return ok(made)
      },
      list: async ({name}) => this.away() ?? ok(this.stored.filter(({service}) => service === name)),
      verify: async () => this.away() ?? ok(undefined),
      delete: async ({name}, old) => {
        this.stored = this.stored.filter(({id}) => !old.some((one) => one.id === id))
        for (const {id, time} of old) {
          const newer = this.stored.filter((one) => one.service === name && one.time > time)
          if (newer.length < KEPT) this.broken.push(`${id} was deleted, and only ${newer.length} newer ones are left`)
        }

        return ok(undefined)
      },
    }
  }

  private restore(name: string, id: string, sleep: (ms: number) => Promise<void>): ReturnType<FileRestore['plan']> {
    const work = async (): Promise<Result<object, Failure>> => {
      const backup = this.stored.find((one) => one.id === id)
      if (backup === undefined) return err(failure('check-failed', `${id} is gone`))
      if (this.away() !== undefined) return this.away()!
      const service = this.services.get(name)!
      service.content = undefined
      await sleep(this.random.between(1, 8) * MINUTE)
      const cut = this.away()?.mapErr((failed) => ({...failed, details: {isPartial: true}}))
      if (cut !== undefined) return cut
      service.content = backup.content
      return ok({service: name, backup: id})
    }
    return Promise.resolve(ok(makePlan({preview: {}, apply: () => new ResultAsync(work())}))) as never
  }

  /** Its job goes on although the process that has started it is killed. */
  private updater(name: string, sleep: (ms: number) => Promise<void>): Updater {
    const service = this.services.get(name)!
    return {
      available: async () => ok(service.version % 2 === 1 ? [{name: 'software'}] : []),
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
      keep: async () => ok(undefined),
      rollBack: async () => ok(undefined),
      waysBack: async () => ok([]),
      forget: async () => ok(undefined),
    }
  }
}

/**
 * Lets the daemon work for some hours, while users back up, restore and update, the storage goes away, and processes are killed.
 * @returns what is wrong by rules that know nothing of the autopilot
 */
export async function randomDay(seed: number): Promise<readonly string[]> {
  const random = dice(seed)
  const database = await memoryDatabase()
  const world = new World(database, random)
  const {signal} = new AbortController()
  setMaxListeners(0, signal)
  const options = {accept: false, parallel: 2, signal}
  let daemon: Process | undefined
  const review = (): void => world.setCalm(daemon !== undefined && world.now >= world.awayUntil)
  const serve = (): void => {
    daemon = world.start()
    void new Daemon(daemon.autopilot, () => {}).run(signal)
    review()
  }
  const restore = async (service: ServiceSettings, {autopilot}: Process): Promise<void> => {
    const backup = await new BackupCheck(autopilot).choose(service)
    const plan = await autopilot.part(FileRestore).plan(service, backup.unwrapOr({id: ''} as never), {isNamed: true})
    if (backup.isErr() || plan.isErr()) return
    const order = {from: backup.value, inPlace: true}
    await new RestoreRuns(autopilot).recorded(plan.value, service, order).apply({deadline: Number.POSITIVE_INFINITY})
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
      world.awayUntil = world.now + random.between(1, 40) * MINUTE
      world.at(world.awayUntil, review)
      review()
    },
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
  for (let count = random.between(4, 16); count > 0; count--)
    world.at(START + random.between(10, 170) * MINUTE, random.pick(acts))
  await world.until(START + 4.4 * HOUR)
  world.setCalm(false)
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

/** Hours in which a backup was possible and none was made. */
function missing({calm, made}: World): string[] {
  const hours = [1, 2, 3, 4].map((hour) => START + 30 * MINUTE + (hour - 1) * HOUR)
  return hours.flatMap((from) => {
    const isPossible = calm.some((one) => Math.min(one.to, from + HOUR) - Math.max(one.from, from) >= ENOUGH)
    return NAMES.flatMap((name) =>
      !isPossible || made.some(({service, time}) => service === name && time >= from && time <= from + HOUR)
        ? []
        : [`${name} was not backed up from ${new Date(from).toISOString().slice(11, 16)}`],
    )
  })
}
