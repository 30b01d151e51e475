import type {Announcement} from '../../../src/autopilot/core/alert.js'
import {Autopilot, type Installation} from '../../../src/autopilot/core/autopilot.js'
import type {AutopilotSettings} from '../../../src/autopilot/core/settings/settings.js'
import {Catalog} from '../../../src/autopilot/core/state/catalog.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {WIRING} from '../../../src/autopilot/wiring.js'
import {fail} from '../../../src/domain/failure.js'
import type {Timing} from '../../../src/repositories/pve.js'
import {FakeClock} from '../time/fake-clock.js'
import {DEFAULTS} from './autopilot-settings.js'
import {directRoute} from './node-route.js'
import {followLedger, type News} from './problems.js'

/** A class of anything; only its instances matter. */
type Type<T> = abstract new (...args: never[]) => T

/** A partial state has no stored values, unless the test gives it some. */
function stateFrom(given: unknown): unknown {
  const state = (given ?? {}) as {readValue?: unknown}
  state.readValue ??= () => undefined
  return state
}

/** An installation for tests: without a cluster, and with parts that `with` replaces. */
export class StubAutopilot extends Autopilot {
  readonly #replaced = new Map<unknown, object>()

  /** With a `database`, the installation gets a working catalog and state, unless the test passes its own. */
  constructor({
    database,
    ...installation
  }: {readonly [K in keyof Installation]?: unknown} & {readonly database?: Database}) {
    const settings = (installation.settings ?? DEFAULTS) as AutopilotSettings
    const timing = (installation.timing ?? new FakeClock()) as Timing
    const now = (): number => timing.now()
    super({
      outbox: WIRING.outbox,
      updaters: WIRING.updaters,
      checkKind: WIRING.checkKind,
      isDeployed: WIRING.isDeployed,
      readActivity: async () => undefined,
      settings,
      timing,
      signal: new AbortController().signal,
      folderUse: 'read',
      catalog: database && new Catalog(database, now),
      health: database ? new HealthRecords(database) : {last: () => new Map(), of: () => undefined},
      connect: async () => fail('unreachable', 'no cluster'),
      login: async () => 'root@pam',
      ssh: async () => undefined,
      nodeRoute: directRoute,
      waitOptions: () => ({deadline: Number.POSITIVE_INFINITY}),
      ...installation,
      state: stateFrom(installation.state ?? (database && new AutopilotState(database, now, process.pid))),
    } as Installation)
  }

  /** Replaces a dependency. */
  with<T extends object>(type: Type<T>, replacement: {[K in keyof T]?: unknown}): this {
    this.#replaced.set(type, replacement)
    return this
  }

  /** Sends no messages, and tells a listener of the problems, their ends and the announcements instead. */
  withNews(listener: (news: News) => void): this {
    followLedger(this.ledger, listener)
    return this.with(Outbox, {
      announce: ({body, event, name}: Announcement) => listener({event, name, text: String(body)}),
    })
  }

  override part<T>(type: new (autopilot: Autopilot) => T): T {
    return (this.#replaced.get(type) as T | undefined) ?? super.part(type)
  }

  override fresh(): Autopilot {
    return this
  }
}
