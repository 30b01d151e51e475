import {expect} from 'chai'
import {err, ok} from 'neverthrow'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import type {Channel} from '../../../../src/autopilot/core/settings/settings.js'
import {chooseRecipients, combineFailures} from '../../../../src/autopilot/notifications/channels/recipients.js'
import type {FailureDetails} from '../../../../src/domain/failure-details.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {DAY_MS, JobLab, MINUTE_MS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {backupFailed, outageOf, raise, repair} from '../../../helpers/autopilot/problems.js'

const refusal = (details?: FailureDetails): Failure => failure('unreachable', 'no', details && {details})

describe('retries of notifications', () => {
  let lab: JobLab
  beforeEach(async () => (lab = await JobLab.create()))

  function useChannel(send: Channel['send']): Channel {
    const channel = {...lab.settings.channels[0]!, send}
    lab.configure({services: [serviceNamed('db'), serviceNamed('git')], channels: [channel]})
    return channel
  }

  async function minutes(count: number): Promise<void> {
    for (let round = 0; round < count * 2; round++) {
      await lab.outbox.deliver()
      lab.clock.advance(MINUTE_MS / 2)
    }
  }

  const openChannelProblems = () =>
    lab.autopilot.ledger
      .open()
      .filter(({code}) => code === 'channel_failed')
      .map(({subject}) => subject.kind)

  /** Returns the minutes between the attempts at a channel that always fails. */
  async function pausesAfter(failed: Failure, count: number): Promise<number[]> {
    const times: number[] = []
    useChannel(async () => (times.push(lab.clock.now()), err(failed)))
    raise(lab.autopilot, backupFailed('db', 'failed'))
    while (times.length <= count) {
      await lab.outbox.deliver()
      lab.clock.advance(lab.outbox.waiting()[0]!.notBefore - lab.clock.now() - 1)
      await lab.outbox.deliver()
      lab.clock.advance(1)
    }

    return times.slice(1).map((time, index) => (time - times[index]!) / MINUTE_MS)
  }

  it('the pause of a failing channel doubles up to 15 minutes', async () => {
    expect(await pausesAfter(refusal(), 7)).to.deep.equal([0.5, 1, 2, 4, 8, 15, 15])
  })

  it('the pause of a deleted webhook grows to an hour', async () => {
    expect((await pausesAfter(refusal({isPermanent: true}), 9)).slice(5)).to.deep.equal([16, 32, 60, 60])
  })

  it('a long Retry-After is obeyed, and reported at once', async () => {
    expect(await pausesAfter(refusal({isBusy: true, retryAfterSeconds: 1800}), 1)).to.deep.equal([30])
    expect(openChannelProblems()).to.deep.equal(['channel'])
  })

  it('the pause does not grow while the internet connection is down', async () => {
    raise(lab.autopilot, outageOf(monitored('internet'), 'no answer'))
    expect(await pausesAfter(refusal(), 3)).to.deep.equal([0.5, 0.5, 0.5])
  })

  it('a new alert waits for the pause, which a successful test or a corrected clock ends', async () => {
    for (const end of ['test', 'clock']) {
      let attempts = 0
      const channel = useChannel(async () => (attempts++ === 0 ? err(refusal({retryAfterSeconds: 1800})) : ok()))
      raise(lab.autopilot, backupFailed(`db-${end}`, 'failed'))
      await minutes(1)
      raise(lab.autopilot, backupFailed(`git-${end}`, 'failed too'))
      await minutes(1)
      expect(attempts, end).to.equal(1)
      expect(await lab.outbox.deliver()).to.deep.equal([{channel: channel.name, reason: 'no'}])

      if (end === 'test') lab.outbox.recordTest(channel)
      else lab.clock.advance(-DAY_MS)

      await lab.outbox.deliver()
      expect(attempts, end).to.be.above(1)
      expect(openChannelProblems(), end).to.deep.equal([])
    }
  })

  describe('with two recipients', () => {
    let recipients: string[]
    let bobsFailure: Failure | undefined
    let bobsAttempts: number
    let got: Record<string, string[]>

    beforeEach(() => {
      recipients = ['ann', 'bob']
      bobsAttempts = 0
      got = {ann: [], bob: []}
      useChannel(async ({notifications}, _programs, audience) => {
        const chosen = chooseRecipients(recipients, audience)
        const failures = new Map<string, Failure>()
        const news = notifications.filter(({event}) => event !== 'channel_failed' && event !== 'service_recovered')
        for (const name of chosen) {
          if (name === 'bob') bobsAttempts++

          if (name === 'bob' && bobsFailure !== undefined) failures.set(name, bobsFailure)
          else got[name]!.push(...news.map(({phase, service}) => `${service} ${phase}`))
        }

        return combineFailures(chosen.length, failures)
      })
    })

    it('a dead recipient neither delays nor repeats the alerts of the other, and catches up in order', async () => {
      bobsFailure = refusal()
      const report = backupFailed('db', 'failed')
      raise(lab.autopilot, report)
      await minutes(4)
      raise(lab.autopilot, backupFailed('git', 'failed too'))
      await minutes(1)
      repair(lab.autopilot, report.subject, 'works')
      await minutes(1)
      const all = [...got['ann']!]
      expect(all.slice(0, 2)).to.deep.equal(['db begins', 'git begins'])
      expect([bobsAttempts, got['bob'], openChannelProblems()]).to.deep.equal([4, [], ['recipient']])

      bobsFailure = undefined
      await minutes(3)
      expect(got).to.deep.equal({ann: all, bob: all})
      expect([openChannelProblems(), lab.outbox.waiting()]).to.deep.equal([[], []])
      expect(lab.outbox.sent(100).filter(({service}) => service === 'git')).to.have.length(1)
    })

    it('a greylisted recipient gets the alert later, and is no problem', async () => {
      bobsFailure = refusal({isBusy: true})
      raise(lab.autopilot, backupFailed('db', 'failed'))
      await minutes(5)
      expect(openChannelProblems()).to.deep.equal([])
      bobsFailure = undefined
      await minutes(5)
      expect(got).to.deep.equal({ann: ['db begins'], bob: ['db begins']})
    })

    it('an unknown recipient is reported, and not retried', async () => {
      bobsFailure = refusal({isPermanent: true})
      raise(lab.autopilot, backupFailed('db', 'failed'))
      await minutes(1)
      expect([openChannelProblems(), lab.outbox.waiting()]).to.deep.equal([['recipient'], []])
    })

    it('the queue and the problem of a recipient end when it is removed', async () => {
      bobsFailure = refusal()
      raise(lab.autopilot, backupFailed('db', 'failed'))
      await minutes(1)
      recipients = ['ann']
      await minutes(2)
      expect([openChannelProblems(), lab.outbox.waiting(), got['ann']]).to.deep.equal([[], [], ['db begins']])
    })
  })
})
