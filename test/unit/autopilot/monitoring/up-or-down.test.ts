import {expect} from 'chai'
import {cannotCheck, checkFailed} from '../../../../src/autopilot/core/settings/check-outcome.js'
import {dependencyProblems, type HealthCheck} from '../../../../src/autopilot/core/settings/health-check.js'
import type {Health} from '../../../../src/autopilot/core/settings/health.js'
import {monitored, type Monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import type {Database} from '../../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {isExternal} from '../../../../src/autopilot/monitoring/checks/probe.js'
import {daysUntilFull} from '../../../../src/autopilot/monitoring/forecast.js'
import {reportHealth} from '../../../../src/autopilot/monitoring/health-problems.js'
import {
  windowEnd,
  isUndecided,
  evaluateHealth,
  type Observation,
} from '../../../../src/autopilot/monitoring/up-or-down.js'
import {checkKindOf} from '../../../../src/autopilot/platforms/check-kinds.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {followLedger} from '../../../helpers/autopilot/problems.js'

const SECOND = 1000
const service = (name: string): Monitored => monitored('service', name)

let database: Database

/** A row of checks, a second apart. `db!` fails; the check of `db?` does not work; `web!<db` fails and depends on db. */
class Checks {
  readonly health = new Map<string, Health>()
  readonly reported: string[] = []
  readonly maintained = new Set<string>()
  private readonly ledger = new AutopilotState(database, () => this.now, process.pid).ledger
  private now = 0

  constructor(
    private readonly failureThreshold = 3,
    private readonly successThreshold = 1,
  ) {
    followLedger(this.ledger, ({event, name, text}) => this.reported.push(`${name} ${event}: ${text}`))
  }

  round(...results: readonly string[]): string {
    this.now += SECOND
    const observed = results.map((text): Observation => {
      const [, name = '', problem, needed] = /^(\w+)([!?]?)(?:<(.*))?$/.exec(text)!
      return {
        ...service(name),
        event: 'service_down',
        at: this.now,
        dependsOn: needed?.split(',').map((dependency) => service(dependency)) ?? [],
        ...(problem === '!' && {problem: checkFailed('broken')}),
        ...(problem === '?' && {problem: cannotCheck('ping is not permitted')}),
      }
    })
    const rules = {
      failureThreshold: this.failureThreshold,
      successThreshold: this.successThreshold,
      inMaintenance: ({name}: Monitored) => this.maintained.has(name),
    }
    const health = evaluateHealth(observed, this.health, rules, this.now)
    const judged = health.map((result, index) => ({health: result, observation: observed[index]!}))
    reportHealth(this.ledger, judged, this.health)
    for (const record of health) this.health.set(record.name, record)
    return health.map(({cause, state}) => (cause === undefined ? state : `${state} (${cause.name})`)).join(', ')
  }
}

describe('health', () => {
  beforeEach(async () => (database = await memoryDatabase()))

  it('a service is down after three consecutive failures, and up after the configured number of successes', () => {
    const checks = new Checks(3, 2)
    const states = ['web!', 'web!', 'web', 'web!', 'web!', 'web!', 'web!', 'web', 'web!', 'web', 'web'].map((result) =>
      checks.round(result),
    )
    expect(states).to.deep.equal([
      ...['failing', 'failing', 'up', 'failing', 'failing', 'down', 'down', 'down', 'down', 'down', 'up'],
    ])
    expect(checks.reported).to.deep.equal([
      'web service_down: broken',
      'web service_recovered: was down for 7s: broken',
    ])
  })

  it('a service whose dependency is down is not reported until the dependency recovers', () => {
    const checks = new Checks(2)
    expect(checks.round('shop!<web', 'web!<db', 'db!')).to.equal('unreachable (db), unreachable (db), failing')
    expect(checks.round('shop!<web', 'web!<db', 'db!')).to.equal('unreachable (db), unreachable (db), down')
    expect(checks.round('shop!<web', 'web!<db', 'db')).to.equal('unreachable (web), failing, up')
    expect(checks.round('shop<web', 'web<db', 'db')).to.equal('up, up, up')
    expect(checks.reported).to.deep.equal([
      'db service_down: broken\nAffected: shop, web',
      'db service_recovered: was down for 2s: broken',
    ])
  })

  it('an uncertain health state is checked again at once', () => {
    const health = (name: string, state: Health['state'], count = 0, cause?: string): Health => ({
      ...service(name),
      state,
      count,
      since: 0,
      checkedAt: 0,
      ...(cause !== undefined && {cause: service(cause)}),
    })
    const all = new Map([health('up', 'up'), health('down', 'down')].map((record) => [record.name, record]))
    const undecided = [
      ...[health('a', 'failing', 1), health('b', 'down', 1), health('c', 'unreachable', 0, 'up')],
      ...[health('d', 'up'), health('e', 'down'), health('f', 'unreachable', 0, 'down'), health('g', 'maintenance')],
    ].filter((subject) => isUndecided(subject, all))
    expect(undecided.map(({name}) => name)).to.deep.equal(['a', 'b', 'c'])
  })

  it('a service that was not checked keeps its last state', () => {
    const checks = new Checks(1)
    checks.round('db!')
    expect(checks.round('web!<db')).to.equal('unreachable (db)')
  })

  it('a broken check makes the health unknown, and does not affect dependent services', () => {
    const checks = new Checks(2)
    expect(checks.round('web?', 'shop!<web')).to.equal('failing, failing')
    expect(checks.round('web?', 'shop<web')).to.equal('unknown, up')
    expect([checks.round('web?'), checks.round('web!'), checks.round('web!')]).to.deep.equal([
      ...['unknown', 'failing', 'down'],
    ])
    expect([checks.round('web?'), checks.round('web')]).to.deep.equal(['down', 'up'])
    expect(checks.reported.map((text) => text.split(':')[0])).to.deep.equal([
      ...['web check_failed', 'web service_down', 'web service_recovered'],
    ])
  })

  it('an outage in a maintenance window is reported only if it outlasts the window', () => {
    const checks = new Checks(1)
    checks.maintained.add('db')
    expect(checks.round('db!', 'web!<db')).to.equal('maintenance, maintenance (db)')
    checks.maintained.clear()
    expect(checks.reported).to.deep.equal([])
    checks.round('db!', 'web!<db')
    expect(checks.reported).to.deep.equal(['db service_down: broken\nAffected: web'])
  })
})

describe('maintenance windows', () => {
  it('a maintenance window is open from its start for its duration', () => {
    const end = Date.parse('2026-01-04T04:00:00Z')
    const open = (time: string) =>
      windowEnd({schedule: 'sun 03:00', durationMs: 2 * 3600 * SECOND}, Date.parse(time), 'Europe/Berlin')
    expect(
      ['2026-01-04T01:59:59Z', '2026-01-04T02:00:00Z', '2026-01-04T03:59:59Z', '2026-01-04T04:00:00Z'].map(open),
    ).to.deep.equal([undefined, end, end, undefined])
  })
})

describe('checks', () => {
  it('checks of public addresses and names depend on the internet connection', () => {
    const host = (name: string): HealthCheck => ({type: 'ping', host: name, timeoutMs: 1})
    const url = (address: string): HealthCheck => ({type: 'http', url: address, timeoutMs: 1})
    const outside = [host('example.org'), host('1.1.1.1'), url('https://[2606:4700::1111]/'), url('http://a.example')]
    const inside = [
      ...['nas', 'nas.lan', 'pi.home.arpa', '192.168.1.2', '100.64.0.1', 'fd00::1'].map((name) => host(name)),
      ...[url('https://[::1]:8443/'), url('http://cloud.local')],
    ]
    expect(outside.filter((check) => !isExternal(checkKindOf(check), check))).to.deep.equal([])
    expect(inside.filter((check) => isExternal(checkKindOf(check), check))).to.deep.equal([])
  })

  it('circular and unknown dependencies are detected', () => {
    const services = {web: ['db', 'cache'], db: ['disk'], disk: ['db'], mail: ['dns'], cache: []}
    const list = Object.entries(services).map(([name, dependsOn]) => ({name, dependsOn}))
    expect(dependencyProblems(list)).to.deep.equal([
      ...[
        'db depends on itself',
        'disk depends on itself',
        'mail depends on dns, which is not a service in the config file',
      ],
    ])
  })
})

describe('the forecast of a storage', () => {
  const DAY = 86_400
  const points = (used: readonly number[]) =>
    used.flatMap((usedBytes, day) => [0, 0.5].map((part) => ({time: (day + part) * DAY, usedBytes})))

  it('the forecast follows the usual growth, and ignores one-off changes', () => {
    expect(daysUntilFull(points([10, 12, 14, 16, 18, 20]), 100)).to.equal(40)
    expect(daysUntilFull(points([10, 12, 14, 16, 48, 50, 52, 54, 56, 58]), 100)).to.be.within(5, 21)
    expect(daysUntilFull(points([80, 82, 84, 86, 8, 10, 12, 14, 16, 18, 20, 22]), 100)).to.be.greaterThan(30)
  })

  it('a new or stable storage has no forecast', () => {
    expect(daysUntilFull(points([50, 50, 50, 50]), 100)).to.equal(undefined)
    expect(daysUntilFull(points([50, 40, 30, 20]), 100)).to.equal(undefined)
    expect(daysUntilFull(points([10, 20, 30]), 100)).to.equal(undefined)
    expect(daysUntilFull([], 100)).to.equal(undefined)
  })
})
