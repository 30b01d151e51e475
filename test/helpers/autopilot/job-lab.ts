import {ok, type Result} from 'neverthrow'
import {BackupRuns} from '../../../src/autopilot/backup/backup.js'
import {serviceStatus, type ServiceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import {copyNewBackups} from '../../../src/autopilot/backup/copy-new-backups.js'
import {CopyRuns} from '../../../src/autopilot/backup/copy.js'
import {acknowledge, findingToAcknowledge} from '../../../src/autopilot/backup/findings.js'
import {knownBackups} from '../../../src/autopilot/backup/lookup.js'
import {refreshTargets} from '../../../src/autopilot/backup/verify.js'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import {EVENT_NAMES, type Message} from '../../../src/autopilot/core/settings/notification.js'
import type {
  AutopilotSettings,
  BackupSettings,
  Channel,
  DestinationSettings,
  ServiceSettings,
} from '../../../src/autopilot/core/settings/settings.js'
import {PRIMARY, targetsOf, type BackupTarget} from '../../../src/autopilot/core/settings/target.js'
import type {StoredFinding} from '../../../src/autopilot/core/state/catalog-records.js'
import {Catalog} from '../../../src/autopilot/core/state/catalog.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import type {Failure} from '../../../src/domain/failure.js'
import {dice} from '../placement/random-clusters.js'
import {FakeClock} from '../time/fake-clock.js'
import {DEFAULTS} from './autopilot-settings.js'
import {memoryDatabase} from './memory-database.js'
import {memoryDrivers, MemorySource, MemoryStorage} from './memory-drivers.js'
import {StubAutopilot} from './stub-autopilot.js'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
export const MIB = 2 ** 20
export const RUN_OPTIONS = {parallel: 1, signal: new AbortController().signal}

export function serviceNamed(name: string, settings: Partial<ServiceSettings> = {}): ServiceSettings {
  return {name, type: 'vm', backup: true, paths: [], exclude: [], ...settings}
}

type Send = (channel: string, message: Message) => Promise<Result<void, Failure>>

/**
 * An installation that runs the real jobs on sources and destinations in memory. It starts with the service `db`, which is backed up
 * daily at 03:30 and keeps two backups, and with the channels `phone` and `mail`.
 */
export class JobLab {
  readonly clock = Object.assign(new FakeClock(Date.UTC(2026, 0, 31, 3, 30)), {random: dice(1).next})
  readonly primary = new MemoryStorage('nas')
  readonly usb = new MemoryStorage('usb')
  readonly received: {readonly channel: string; readonly message: Message}[] = []
  private readonly sources = new Map<string, MemorySource>()
  send: Send = async (channel, message) => {
    this.received.push({channel, message})
    return ok()
  }
  settings: AutopilotSettings = {
    ...DEFAULTS,
    backup: {...DEFAULTS.backup, retention: {last: 2}},
    services: [serviceNamed('db')],
    channels: ['phone', 'mail'].map((name): Channel => ({
      name,
      type: 'command',
      on: new Set(EVENT_NAMES),
      check: async () => ok(),
      send: (message) => this.send(name, message),
    })),
  }
  sharesStateFolder = false
  stateFolder: string | undefined
  autopilot!: Autopilot

  constructor(
    public database: Database,
    private readonly processId = process.pid,
  ) {
    this.configure({})
  }

  static async create(): Promise<JobLab> {
    return new JobLab(await memoryDatabase())
  }

  /** Starts a new process with changed settings. */
  configure(changes: Partial<AutopilotSettings>): void {
    const {clock, database} = this
    const now = (): number => clock.now()
    const settings = (this.settings = {...this.settings, ...changes})
    this.autopilot = new StubAutopilot({
      settings,
      timing: clock,
      sharesStateFolder: this.sharesStateFolder,
      stateFolder: this.stateFolder,
      state: new AutopilotState(database, now, this.processId),
      catalog: new Catalog(database, now),
      health: new HealthRecords(database),
      drivers: memoryDrivers(
        (name) => (name === PRIMARY ? this.primary : this.usb),
        (name) => this.source(name),
      ),
    })
  }

  configureBackup(changes: Partial<BackupSettings>): void {
    this.configure({backup: {...this.settings.backup, ...changes}})
  }

  /** Adds the destination `usb`. */
  addCopies(destination: Partial<DestinationSettings> = {}, backup: Partial<BackupSettings> = {}): void {
    const usb = {name: 'usb', prune: true, backup: {...this.settings.backup, root: '/mnt/usb', ...backup}}
    this.configure({copies: [{...usb, ...destination}]})
  }

  async loseState(): Promise<void> {
    this.database = await memoryDatabase()
    this.configure({})
  }

  source(name = 'db'): MemorySource {
    const source = this.sources.get(name) ?? new MemorySource()
    this.sources.set(name, source)
    return source
  }

  /** @param name `db`, or `db@usb` for its copies */
  target(name = 'db'): BackupTarget {
    return this.targets().find((target) => target.name === name)!
  }

  get state(): AutopilotState {
    return this.autopilot.state
  }

  get outbox(): Outbox {
    return this.autopilot.part(Outbox)
  }

  get backups(): InstanceType<typeof BackupRuns> {
    return this.autopilot.part(BackupRuns)
  }

  get copies(): InstanceType<typeof CopyRuns> {
    return this.autopilot.part(CopyRuns)
  }

  /** Backs up and copies all services now. `outcomes` has `ok` or the failure kind of each service. */
  async backUp() {
    const made = await this.backups.start(this.settings.services, RUN_OPTIONS)
    const {results, run} = await copyNewBackups(this.autopilot, made, RUN_OPTIONS)
    return {run, results, outcomes: results.map((result) => (result.ok ? 'ok' : result.error.kind))}
  }

  /** Backs up and copies all services a day later. */
  async night() {
    this.clock.advance(DAY_MS)
    return this.backUp()
  }

  /** Returns the runs of several nights. */
  async nights(count: number): Promise<string[]> {
    const runs: string[] = []
    while (runs.length < count) runs.push((await this.night()).run)
    return runs
  }

  /** Scans all destinations, as the daemon does, and returns the status of the first service. */
  async scan(budgetBytes?: number): Promise<ServiceStatus> {
    await refreshTargets(this.autopilot, this.targets(), budgetBytes)
    return this.status()
  }

  status(name = this.settings.services[0]!.name): ServiceStatus {
    return serviceStatus(this.autopilot, this.clock.now()).find((status) => status.name === name)!
  }

  /** Returns the recorded states of the replicas of a target, newest first. */
  states(target = 'db'): string[] {
    return knownBackups(this.autopilot, this.target(target)).map(({state}) => state)
  }

  findings(): StoredFinding[] {
    return this.autopilot.catalog.openFindings()
  }

  findingKinds(): string[] {
    return this.findings().map(({code}) => code)
  }

  acknowledge(id: string): Result<void, Failure> {
    return findingToAcknowledge(this.autopilot, id).map((finding) => acknowledge(this.autopilot, finding))
  }

  /** Delivers the waiting messages, and returns those that `phone` has received since the last call. */
  async messages(): Promise<Message[]> {
    await this.outbox.deliver()
    return this.received.splice(0).flatMap(({channel, message}) => (channel === 'phone' ? message : []))
  }

  /** Like `messages`, but returns `EVENT SERVICE: TEXT` for each notification, except for those about successful backups. */
  async alerts(): Promise<string[]> {
    return (await this.messages())
      .flatMap(({notifications}) => notifications)
      .filter(({event}) => event !== 'backup_success')
      .map(({event, service, text}) => `${event} ${service}: ${text}`)
  }

  private targets(): BackupTarget[] {
    return this.settings.services.flatMap((service) => targetsOf(this.settings, service))
  }
}
