import {expect} from 'chai'
import type {HealthCheckContext} from '../../../../src/autopilot/core/drivers/check.js'
import {checkFailed, noAnswer, type CheckOutcome} from '../../../../src/autopilot/core/settings/check-outcome.js'
import type {HealthCheck} from '../../../../src/autopilot/core/settings/health-check.js'
import type {ServiceChecks} from '../../../../src/autopilot/core/settings/settings.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {push} from '../../../../src/autopilot/monitoring/checks/push.js'
import {PushReports} from '../../../../src/autopilot/monitoring/checks/reports.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {isOutage} from '../../../../src/autopilot/problems/problem.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const ping = (host: string): HealthCheck => ({type: 'ping', host, timeoutMs: 1})
const service = (name: string, more: Partial<ServiceChecks> = {}): ServiceChecks => ({
  name,
  dependsOn: [],
  checks: [ping(name)],
  ...more,
})

/** Checks like the daemon: once a minute, and one service after the other. No check leaves this process. */
async function house(...services: ServiceChecks[]) {
  const timing = new FakeClock()
  const database = await memoryDatabase()
  const outcomes = new Map<string, CheckOutcome>()
  const crashing = new Set<string>()
  const news: string[] = []
  const runs: string[] = []
  const monitoring = {intervalMs: 60_000, failureThreshold: 3, successThreshold: 1, maintenance: [], cluster: false}
  const autopilot: StubAutopilot = new StubAutopilot({
    timing,
    health: new HealthRecords(database),
    state: new AutopilotState(database, () => timing.now(), process.pid),
    settings: {
      ...DEFAULTS,
      cooldownMs: 3_600_000,
      services: [],
      monitoring: {...monitoring, services, uplink: [ping('uplink.example.org')]},
    },
  })
    .with(Checker, {
      async probe(check: HealthCheck, {crashWatch}: Pick<HealthCheckContext, 'crashWatch'> = {}) {
        const lastReport = (name: string) => autopilot.part(PushReports).last(name)
        if (check.type === 'push') return push.find(check, {lastReport} as HealthCheckContext)

        const name = String(check['host'])
        runs.push(name)
        const providers = name === 'loader' ? ['vpn'] : []
        const seen = [{id: name, name, startedAt: '', isRunning: true, restartCount: 0, providers}]
        crashWatch?.report({
          seen,
          crashes: crashing.has(name) ? [{id: name, name, agoMs: 0}] : [],
          wasRestartedByHand: false,
        })
        return outcomes.get(name)
      },
    })
    .withNews(({event, name, text}) => news.push(`${name} ${event}: ${text}`))

  async function minutes(count: number): Promise<void> {
    for (let minute = 0; minute < count; minute++) {
      for (const checked of services) {
        timing.advance(Math.ceil(60_000 / services.length))
        await autopilot.part(Monitor).check([checked], new AbortController().signal, {repeat: false, maxAgeMs: 54_000})
      }
    }
  }

  const events = () => news.map((line) => line.split(':')[0])
  /** Rounds of ten seconds, as the daemon makes for a service with such a check. */
  async function rounds(count: number): Promise<void> {
    for (let round = 0; round < count; round++) {
      timing.advance(10_000)
      await autopilot.part(Monitor).check(services, new AbortController().signal, {repeat: false, maxAgeMs: 54_000})
    }
  }

  const runsOf = (name: string) => runs.filter((other) => other === name).length
  return {autopilot, crashing, events, minutes, news, outcomes, rounds, runsOf, timing}
}

describe('monitoring over a period', () => {
  it('reports an application that fails two of three checks once, as no outage, and ends that after a quiet period', async () => {
    const {autopilot, minutes, news, outcomes} = await house(service('wiki'))
    for (let round = 0; round < 8; round++) {
      outcomes.set('wiki', checkFailed('answers 502'))
      await minutes(2)
      outcomes.clear()
      await minutes(1)
    }

    expect(autopilot.ledger.open().map((problem) => isOutage(problem))).to.deep.equal([false])
    await minutes(15)
    expect(news).to.deep.equal([
      'wiki service_down: 6 of the last 15 health checks failed: answers 502',
      'wiki service_recovered: it is stable again',
    ])
  })

  it('reports the outage of a service that is already unstable', async () => {
    const {autopilot, crashing, minutes, news, outcomes} = await house(service('wiki'))
    crashing.add('wiki')
    await minutes(5)
    outcomes.set('wiki', checkFailed('wiki is exited'))
    await minutes(3)
    expect(news).to.deep.equal([
      'wiki service_down: wiki crashed 3 times within 15 minutes',
      'wiki service_down: wiki is exited',
    ])
    expect(autopilot.ledger.open().map((problem) => isOutage(problem))).to.deep.equal([true])
  })

  it('does not count crashes while a dependency is down, even if the check passes', async () => {
    const {crashing, events, minutes, outcomes} = await house(service('db'), service('wiki', {dependsOn: ['db']}))
    outcomes.set('db', checkFailed('db is exited'))
    crashing.add('wiki')
    await minutes(10)
    expect(events()).to.deep.equal(['db service_down'])
  })

  it("blames a VPN for the failure of another service's container in its network", async () => {
    const {events, minutes, outcomes} = await house(service('vpn'), service('loader'))
    await minutes(1)
    for (const name of ['vpn', 'loader']) outcomes.set(name, checkFailed('exited'))

    await minutes(5)
    expect(events()).to.deep.equal(['vpn service_down'])
  })

  it('reports a failure of a script at the next check, even if a good report has followed it', async () => {
    const checks = [{type: 'push', service: 'sync', intervalMs: 3_600_000, timeoutMs: 1}]
    const {autopilot, events, minutes, timing} = await house(service('sync', {checks}))
    await minutes(1)
    timing.advance(1000)
    for (const isGood of [false, true]) autopilot.part(PushReports).add('sync', {isGood})

    await minutes(1)
    expect(events()).to.deep.equal(['sync service_down'])
    await minutes(5)
    expect(events()).to.deep.equal(['sync service_down', 'sync service_recovered'])
  })

  it('a push check waits for its first report, without uptime or an alert, until its interval has passed', async () => {
    const checks = [{type: 'push', service: 'sync', intervalMs: 600_000, timeoutMs: 1}]
    const {autopilot, events, minutes, timing} = await house(
      service('sync', {checks}),
      service('app', {dependsOn: ['sync']}),
    )
    await minutes(9)
    autopilot.health.flush()
    expect(autopilot.health.last().get('sync')?.state).to.equal('waiting')
    expect([autopilot.health.uptime(0, timing.now()).has('sync'), events()]).to.deep.equal([false, []])

    await minutes(6)
    expect(events()).to.deep.equal(['sync service_down'])
    expect(autopilot.health.last().get('sync')?.problem).to.contain('has not sent its first report')
  })

  describe('if several services fail at once', () => {
    const NAMES = ['nas', 'wiki', 'git', 'mail', 'music', 'photos']
    const cut = async (outcome: CheckOutcome, ...hosts: string[]) => {
      const lab = await house(...NAMES.map((name) => service(name)), service('local', {checks: [ping('127.0.0.1')]}))
      await lab.minutes(1)
      for (const host of hosts) lab.outcomes.set(host, host.startsWith('uplink') ? noAnswer('silence') : outcome)

      await lab.minutes(6)
      return lab
    }

    it('reports only the network of this machine if the internet does not answer either', async () => {
      const {events, minutes, news, outcomes} = await cut(noAnswer('silence'), ...NAMES, 'uplink.example.org')
      expect(news[0]).to.contain('Affected:').and.contain('wiki')
      outcomes.clear()
      outcomes.set('git', noAnswer('silence'))
      await minutes(5)
      expect(events()).to.deep.equal([
        'network of this machine service_down',
        'network of this machine service_recovered',
        'git service_down',
      ])
    })

    const refusal = {...checkFailed('refuses connections'), unanswered: 'refused'} as const
    for (const [title, outcome, failing, isOffline] of [
      ['the internet answers', noAnswer('silence'), NAMES, false],
      ['one host in the network answers', noAnswer('silence'), NAMES.slice(1), true],
      ['their hosts refuse the connections', refusal, NAMES, true],
      ['they answer with an error', checkFailed('answers 502'), NAMES, true],
    ] as const) {
      it(`reports each outage if ${title}`, async () => {
        const {events} = await cut(outcome, ...failing, ...(isOffline ? ['uplink.example.org'] : []))
        expect(events()).to.deep.equal(failing.map((name) => `${name} service_down`))
      })
    }
  })
})

describe('checks with their own pace', () => {
  const HOURLY = {...ping('slow'), everyMs: 3_600_000}
  const FAST = {...ping('fast'), everyMs: 10_000}

  it('runs each check at its own interval', async () => {
    const {rounds, runsOf} = await house(service('wiki', {checks: [FAST, ping('usual'), HOURLY]}))
    await rounds(720)
    expect(['fast', 'usual', 'slow'].map(runsOf)).to.deep.equal([720, 120, 2])
  })

  it('counts a failure once, however many rounds it stands', async () => {
    const {events, minutes, outcomes} = await house(service('wiki', {checks: [ping('usual'), HOURLY]}))
    outcomes.set('slow', checkFailed('answers 502'))
    await minutes(120)
    expect(events()).to.deep.equal([])
    await minutes(1)
    expect(events()).to.deep.equal(['wiki service_down'])
    outcomes.clear()
    await minutes(59)
    expect(events()).to.have.length(1)
    await minutes(1)
    expect(events()).to.deep.equal(['wiki service_down', 'wiki service_recovered'])
  })

  it('does not call a service unstable for one failure of a rare check', async () => {
    const {events, minutes, outcomes} = await house(service('wiki', {checks: [HOURLY]}))
    outcomes.set('slow', checkFailed('answers 502'))
    await minutes(1)
    outcomes.clear()
    await minutes(180)
    expect(events()).to.deep.equal([])
  })

  for (const [name, failureThreshold, needed] of [
    ['fast', 8, 8],
    ['fast', 1, 1],
    ['usual', 8, 13],
  ] as const) {
    it(`is down after ${needed} rounds if the ${name} check fails, and the fast one allows ${failureThreshold} failures`, async () => {
      const {events, outcomes, rounds} = await house(
        service('wiki', {checks: [{...FAST, failureThreshold}, ping('usual')]}),
      )
      await rounds(6)
      outcomes.set(name, checkFailed('answers 502'))
      await rounds(needed - 1)
      expect(events()).to.deep.equal([])
      await rounds(1)
      expect(events()).to.deep.equal(['wiki service_down'])
    })
  }

  it('does not end an outage that another process has found with an older pass', async () => {
    const wiki = service('wiki', {checks: [HOURLY]})
    const {autopilot, events, minutes, outcomes, timing} = await house(wiki)
    await minutes(5)
    outcomes.set('slow', checkFailed('answers 502'))
    timing.advance(1000)
    const own = {...wiki, checks: [{...HOURLY, failureThreshold: 1}]}
    await new Monitor(autopilot).check([own], new AbortController().signal, {repeat: false})
    await minutes(5)
    expect(events()).to.deep.equal(['wiki service_down'])
  })
})
