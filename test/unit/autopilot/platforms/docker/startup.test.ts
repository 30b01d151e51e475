import {expect} from 'chai'
import type {Container} from '../../../../../src/autopilot/platforms/docker/compose/types.js'
import {StartupJudge} from '../../../../../src/autopilot/platforms/docker/startup.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'

type States = Readonly<Record<string, Partial<Container>>>

const UNHEALTHY = {health: 'unhealthy'}
const crashed = (restartCount: number) => ({status: 'restarting', exitCode: 1, restartCount})

/** Judges the states of a project, 20 seconds apart, and returns the last verdict. */
function judge(...timeline: readonly States[]) {
  const clock = new FakeClock()
  const startup = new StartupJudge(clock)
  const verdicts = timeline.map((states) => {
    clock.advance(20_000)
    const services = Object.keys(states).map((name) => ({name, isJob: name === 'job', isOptional: false}))
    const containers = Object.entries(states).map(([service, state]) => {
      return {
        id: service,
        service,
        status: 'running',
        exitCode: 0,
        startedAt: '0',
        restartCount: 0,
        ...state,
      } as Container
    })
    return startup.judge(services, containers)
  })
  return verdicts.at(-1)!
}

describe('containers that are coming up', () => {
  const rows: [string, States[], 'fails' | 'waits' | 'works'][] = [
    ['is running', [{web: {}}], 'works'],
    ['is unhealthy', [{web: UNHEALTHY}, {web: UNHEALTHY}, {web: UNHEALTHY}], 'waits'],
    ['has ended with an error', [{web: {status: 'exited', exitCode: 1}}], 'fails'],
    ['is a server that has ended with 0', [{web: {status: 'exited'}}], 'waits'],
    ['is a running job', [{web: {}, job: {}}], 'waits'],
    [
      'is a finished job',
      [
        {web: {}, job: {}},
        {web: {}, job: {status: 'exited'}},
      ],
      'works',
    ],
    ['is a failed job', [{web: {}, job: {status: 'exited', exitCode: 2}}], 'fails'],
    ['has restarted since the last reading', [{web: {}}, {web: {startedAt: '1', restartCount: 1}}], 'waits'],
    ['has crashed often, but only briefly', [{web: crashed(5)}, {web: crashed(8)}], 'waits'],
    ['keeps crashing', [{web: crashed(5)}, {web: crashed(8)}, {web: crashed(9)}], 'fails'],
    ['waits for its next try', [{web: crashed(5)}, {web: crashed(9)}, {web: crashed(9)}], 'waits'],
    [
      'keeps crashing, but runs at each reading',
      [1, 2, 3, 4].map((count) => ({web: {restartCount: count, startedAt: `${count}`}})),
      'fails',
    ],
    ['crashes while its database migrates', [5, 8, 9].map((count) => ({web: crashed(count), db: UNHEALTHY})), 'waits'],
    [
      'crashes once more just as its database gets ready',
      [...[5, 8].map((count) => ({web: crashed(count), db: UNHEALTHY})), {web: crashed(9), db: {}}],
      'waits',
    ],
    ['has an old record of restarts', [{web: {restartCount: 9}}, {web: {restartCount: 9}}], 'works'],
  ]
  for (const [title, timeline, expected] of rows) {
    it(`a start ${expected} with a container that ${title}`, () => {
      const {isFinal, problem} = judge(...timeline)
      expect([problem !== undefined, isFinal]).to.deep.equal([expected !== 'works', expected === 'fails'])
    })
  }

  it('a container is started only after the others work', () => {
    expect(judge({db: UNHEALTHY, web: {status: 'created'}}).startable).to.deep.equal([])
    expect(judge({db: {}, web: {status: 'created'}}).startable).to.deep.equal(['web'])
  })

  it("a container gets its start period, and the time until Docker's first check", () => {
    const healthTimes = {startPeriodMs: 600_000, checkMs: 60_000}
    expect(judge({db: {...UNHEALTHY, healthTimes}, web: {}}).graceMs).to.equal(600_000)
    expect(judge({db: {health: 'starting', healthTimes}})).to.include({graceMs: 660_000, isStarting: true})
  })
})
