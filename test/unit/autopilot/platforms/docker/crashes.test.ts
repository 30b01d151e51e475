import {expect} from 'chai'
import type {SeenContainer} from '../../../../../src/autopilot/core/settings/crashes.js'
import {containerNews} from '../../../../../src/autopilot/platforms/docker/crashes.js'

const START = 1_799_157_000

/** @param started seconds after `START` */
function web(started: number, restartCount: number, more: Partial<SeenContainer> = {}): SeenContainer {
  const startedAt = new Date((START + started) * 1000).toISOString()
  return {id: 'abc', name: 'web', startedAt, isRunning: true, restartCount, ...more}
}

/** Compares two readings at second 100. An event is its second, its action, and any exit code. */
function newsOf(before: SeenContainer | undefined, after: SeenContainer, ...events: string[]) {
  const lines = events.map((event) => {
    const [second, action, exitCode = ''] = event.split(' ')
    return `${START + Number(second)}000000000 ${action} abc ${exitCode}`
  })
  const news = containerNews([after], before === undefined ? [] : [before], [START + 100, ...lines].join('\n'))
  return {...news, ages: news.crashes.map(({agoMs}) => agoMs && Math.round(agoMs / 1000))}
}

describe('the crashes of a container between two checks', () => {
  it('are its exits with an error, each counted once', () => {
    const events = ['10 die 1', '11 start', '40 die 137', '41 start', '70 die 1']
    expect(newsOf(web(11, 1), web(41, 2), ...events).ages).to.deep.equal([60])
    const waiting = web(41, 3, {isRunning: false})
    expect(newsOf(web(41, 2), waiting, ...events).ages).to.deep.equal([30])
    expect(newsOf(waiting, web(71, 3), ...events, '71 start').ages).to.deep.equal([])
  })

  it('do not include the runs of a job that ends with 0', () => {
    const news = newsOf(web(0, 0), web(96, 2), '40 die 0', '41 start', '95 die 0', '96 start')
    expect(news.ages).to.deep.equal([])
    expect(news.seen[0]).not.to.have.property('isBetweenCrashes')
  })

  it('do not include a restart or a replacement by a command', () => {
    const restarted = newsOf(web(0, 4), web(52, 0), '40 kill', '50 kill', '51 die 137', '52 start')
    expect(restarted).to.deep.include({ages: [], wasRestartedByHand: true})
    expect(newsOf(web(0, 4, {id: 'old'}), web(52, 0))).to.deep.include({ages: [], wasRestartedByHand: true})
  })

  it('include one after which another program has started the container', () => {
    expect(newsOf(web(0, 0), web(41, 0), '40 die 1', '41 start').ages).to.deep.equal([60])
  })

  it('include the restarts whose events Docker has forgotten', () => {
    expect(newsOf(web(0, 1), web(71, 4), '70 die 1', '71 start').ages).to.deep.equal([30, undefined, undefined])
  })

  it('are only those with an event if the container is seen for the first time', () => {
    expect(newsOf(undefined, web(71, 50), '70 die 1', '71 start').ages).to.deep.equal([30])
  })

  it('mark a container that has only just started again', () => {
    expect(newsOf(web(0, 0), web(96, 1), '95 die 1', '96 start').seen[0]).to.include({isBetweenCrashes: true})
  })
})
