/**
 * Plays random timelines against the real monitor, outbox and readers. `Truth` works out what they must show, and uses
 * no code of the autopilot.
 */

import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {serviceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {reviewProblems} from '../../../../src/autopilot/backup/review-problems.js'
import type {HealthCheck} from '../../../../src/autopilot/core/settings/health-check.js'
import {EVENT_NAMES, type Notification} from '../../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../../src/autopilot/core/settings/settings.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {currentHealth} from '../../../../src/autopilot/monitoring/current-health.js'
import {healthRows, uncheckedRows} from '../../../../src/autopilot/monitoring/health-rows.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {Outbox} from '../../../../src/autopilot/notifications/outbox.js'
import {Heartbeat} from '../../../../src/autopilot/server/daemon/heartbeat.js'
import {weeklySummary} from '../../../../src/autopilot/server/daemon/summary.js'
import {alertsOf} from '../../../../src/autopilot/server/dashboard/data/alerts.js'
import type {ClusterCache} from '../../../../src/autopilot/server/dashboard/data/cluster-cache.js'
import {Facts} from '../../../../src/autopilot/server/dashboard/data/facts.js'
import {Metrics} from '../../../../src/autopilot/server/metrics.js'
import {WIRING} from '../../../../src/autopilot/wiring.js'
import {fail} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {dice, type Dice} from '../../../helpers/placement/random-clusters.js'
import {scaled} from '../../../helpers/rounds/scale.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const SEEDS = scaled({small: 3, full: 100})
const STEPS = 50
/** So long that no outage repeats within the alert cooldown, which has tests of its own. */
const STEP_MS = 40 * 60_000
const SERVICES = ['git', 'web']
const CHANNELS = ['mail', 'phone']

const outside = (service: string): string => `${service} (external URL)`
const SUBJECTS = SERVICES.flatMap((service) => [service, outside(service)])

function toggle(set: Set<string>, item: string): string {
  if (set.delete(item)) return `-${item}`

  set.add(item)
  return `+${item}`
}

class Truth {
  readonly broken = new Set<string>()
  readonly removed = new Set<string>()
  readonly muted = new Set<string>()
  readonly deadChannels = new Set<string>()
  /** The channels whose last attempt has failed. Nobody can know of a dead channel before it is used. */
  readonly failedChannels = new Set<string>()
  readonly outages = new Set<string>()
  /** How often each subject has begun an outage, and how often one has ended, with or without a repair. */
  readonly begun = new Map<string, number>()
  ended = 0

  isConfigured(subject: string): boolean {
    return !this.removed.has(subject) && !this.removed.has(this.serviceOf(subject))
  }

  isMuted(subject: string): boolean {
    return this.muted.has('*') || this.muted.has(this.serviceOf(subject))
  }

  serviceOf(subject: string): string {
    return SERVICES.find((service) => subject === service || subject === outside(service))!
  }

  /** Returns the subjects whose outage has ended because they were removed. */
  check(): string[] {
    const left = [...this.outages].filter((subject) => !this.isConfigured(subject))
    for (const subject of SUBJECTS) {
      const service = this.serviceOf(subject)
      // A public address that fails together with its service is no outage of its own.
      const isExplained = subject !== service && this.broken.has(service)
      if (!this.isConfigured(subject) || !this.broken.has(subject)) {
        this.ended += Number(this.outages.delete(subject))
      } else if (!isExplained && !this.outages.has(subject)) {
        this.outages.add(subject)
        this.begun.set(subject, (this.begun.get(subject) ?? 0) + 1)
      }
    }

    return left
  }
}

class Home {
  readonly truth = new Truth()
  readonly clock = new FakeClock(Date.UTC(2027, 0, 4))
  /** For each channel and subject: how many alerts have arrived, and whether the last one awaits its all-clear. */
  readonly inboxes = new Map<string, {alerts: number; isWaiting: boolean}>()
  readonly faults: string[] = []
  autopilot!: StubAutopilot

  constructor(
    private readonly database: Database,
    private readonly heartbeat: string,
  ) {
    this.restart()
  }

  inbox(channel: string, subject: string) {
    const inbox = this.inboxes.get(`${channel} ${subject}`) ?? {alerts: 0, isWaiting: false}
    this.inboxes.set(`${channel} ${subject}`, inbox)
    return inbox
  }

  restart(): void {
    const {clock, database, heartbeat, truth} = this
    const names = SERVICES.filter((name) => truth.isConfigured(name))
    const check = (subject: string): HealthCheck => ({type: 'tcp', host: 'host.lan', subject, timeoutMs: 1})
    const services = names.map((name) => ({
      name,
      dependsOn: [],
      checks: [check(name)],
      ...(truth.isConfigured(outside(name)) && {external: check(outside(name))}),
    }))
    const settings = {
      ...DEFAULTS,
      heartbeat,
      services: names.map((name) => serviceNamed(name, {type: 'generic', backup: false})),
      channels: CHANNELS.map((name) => this.channel(name)),
      monitoring: {...DEFAULTS.monitoring, cluster: false, failureThreshold: 1, services, uplink: []},
    }
    this.autopilot = new StubAutopilot({database, drivers: WIRING.drivers, settings, timing: clock}).with(Checker, {
      probe: async ({subject}: HealthCheck) =>
        truth.broken.has(String(subject)) ? {kind: 'failed', reason: 'no answer'} : undefined,
    })
    reviewProblems(this.autopilot)
  }

  /** Makes one random change, and describes it. */
  change({pick}: Dice): string {
    const {truth} = this
    const kind = pick(['outage', 'outage', 'outage', 'mute', 'removal', 'channel', 'restart'])
    if (kind === 'outage') return `broken ${toggle(truth.broken, pick(SUBJECTS))}`
    if (kind === 'channel') return `dead ${toggle(truth.deadChannels, pick(CHANNELS))}`
    if (kind === 'mute') {
      const name = pick([...SERVICES, ...truth.muted, '*'])
      const {mutes} = this.autopilot.ledger
      if (truth.muted.has(name)) mutes.end(name)
      else mutes.set(name, this.clock.now() + STEPS * STEP_MS)
      return `muted ${toggle(truth.muted, name)}`
    }

    const text = kind === 'removal' ? `removed ${toggle(truth.removed, pick([...SUBJECTS, ...truth.removed]))}` : kind
    this.restart()
    return text
  }

  private channel(name: string): Channel {
    const {truth} = this
    return {
      name,
      type: 'command',
      on: new Set(EVENT_NAMES),
      check: async () => ok(),
      send: async ({notifications}) => {
        if (truth.deadChannels.has(name)) {
          truth.failedChannels.add(name)
          return fail('unreachable', `${name} is dead`)
        }

        truth.failedChannels.delete(name)
        for (const notification of notifications) this.receive(name, notification)
        return ok()
      },
    }
  }

  private receive(channel: string, {phase, service: subject}: Notification): void {
    const inbox = this.inbox(channel, subject)
    if (phase === 'ends' && !inbox.isWaiting) {
      this.faults.push(`${channel} got an all-clear for ${subject} without an alert`)
    }

    if (SUBJECTS.includes(subject) && this.truth.isMuted(subject)) {
      this.faults.push(`${channel} heard of muted ${subject}`)
    }

    inbox.isWaiting = phase === 'begins'
    inbox.alerts += Number(inbox.isWaiting)
  }
}

function expectMessages(home: Home): void {
  const {truth} = home
  expect(home.faults).to.deep.equal([])
  for (const channel of CHANNELS) {
    for (const subject of SUBJECTS) {
      const {alerts, isWaiting} = home.inbox(channel, subject)
      expect(alerts, `alerts of ${subject}`).to.be.at.most(truth.begun.get(subject) ?? 0)
      if (truth.deadChannels.has(channel) || truth.isMuted(subject)) continue

      expect(isWaiting, `${channel} believes that ${subject} is down`).to.equal(truth.outages.has(subject))
    }
  }
}

async function expectReaders({autopilot, clock, truth}: Home): Promise<void> {
  const {health, settings} = autopilot
  const outages = [...truth.outages]
  const channels = [...truth.failedChannels].map((name) => `channel ${name}`)
  const problems = [...outages, ...channels]

  const rows = serviceStatus(
    autopilot,
    clock.now(),
    currentHealth(health.last().values(), settings.monitoring, clock.now()),
  )
  for (const {alertWarnings = [], isMuted = false, name, state} of rows) {
    const isDown = outages.some((subject) => truth.serviceOf(subject) === name)
    const expected = [isDown ? 'problem' : 'ok', truth.isMuted(name), channels.length]
    expect([state, isMuted, alertWarnings.length], `status of ${name}`).to.deep.equal(expected)
  }

  const summary = String(weeklySummary(autopilot).body)
  for (const name of [...SUBJECTS, ...CHANNELS.map((channel) => `channel ${channel}`)]) {
    expect(summary.includes(`- ${name}: `), `the summary names ${name}`).to.equal(problems.includes(name))
  }

  const facts = new Facts(autopilot)
  expect(
    facts.problems().map(({name}) => name),
    'API',
  ).to.have.members(problems)

  const {open} = alertsOf(autopilot, facts.services(), [])
  expect(
    open.map(({title}) => title.slice(0, title.indexOf(':'))),
    'dashboard',
  ).to.have.members(problems)
  const past = autopilot.ledger.history(1000).filter(({subject}) => SUBJECTS.includes(subject.name))
  expect(past, 'history').to.have.length(truth.ended)
}

describe('random timelines of outages, mutes, removals, dead channels and restarts', () => {
  let lastHeartbeat: string | undefined
  const monitor = http.createServer((request, response) => {
    lastHeartbeat = request.url
    response.end()
  })
  before(() => new Promise<void>((resolve) => monitor.listen(0, '127.0.0.1', resolve)))
  after(() => void monitor.close())

  async function playStep(home: Home, metrics: Metrics): Promise<void> {
    const {autopilot, truth} = home
    const {services} = autopilot.settings.monitoring
    for (const subject of truth.check()) {
      // Nothing was repaired, so no all-clear may follow.
      for (const channel of CHANNELS) home.inbox(channel, subject).isWaiting = false
    }

    const checked = await autopilot.part(Monitor).check(services, autopilot.signal)
    await autopilot.part(Outbox).deliver()
    expectMessages(home)
    await expectReaders(home)

    const rows = [...healthRows(checked, new Map()), ...uncheckedRows(autopilot.ledger.open(), checked)]
    expect(
      rows.filter(({state}) => state === 'down').map(({name}) => name),
      'check',
    ).to.have.members([...truth.outages])

    await new Heartbeat(autopilot, 1).after(0)
    const isDown = [...truth.outages].some((subject) => !truth.isMuted(subject))
    const isCutOff = truth.failedChannels.size === CHANNELS.length
    expect(lastHeartbeat).to.equal(isDown || isCutOff ? '/ping/fail' : '/ping')

    const counts = [...(await metrics.text()).matchAll(/^homelab_problems_open\{.*\} (\d+)$/gm)]
    const total = counts.reduce((sum, [, count]) => sum + Number(count), 0)
    expect(total, 'metrics').to.equal(truth.outages.size + truth.failedChannels.size)
  }

  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`every reader shows its part of timeline ${seed}, and each alert has at most one all-clear`, async () => {
      const random = dice(seed)
      const home = new Home(await memoryDatabase(), `http://127.0.0.1:${(monitor.address() as AddressInfo).port}/ping`)
      // One instance serves all restarts, because each would register its own collectors with the process.
      const scraped = new StubAutopilot(home.autopilot.installation)
      const metrics = new Metrics(scraped, new Facts(scraped), {latest: async () => ({})} as ClusterCache)
      const timeline: string[] = []
      for (let step = 0; step < STEPS; step++) {
        timeline.push(home.change(random))
        scraped.reload(home.autopilot)
        await playStep(home, metrics).catch((error: Error) => {
          error.message += `\nafter: ${timeline.join(', ')}`
          throw error
        })
        home.clock.advance(STEP_MS)
      }
    })
  }
})
