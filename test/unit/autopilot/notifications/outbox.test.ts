import {expect} from 'chai'
import {ok} from 'neverthrow'
import {fail, failure} from '../../../../src/domain/failure.js'
import {DAY_MS, HOUR_MS, JobLab, MINUTE_MS, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {backupFailed, raise} from '../../../helpers/autopilot/problems.js'

describe('the outbox', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.configure({services: [serviceNamed('db'), serviceNamed('git')]})
  })

  const messagesTo = (name: string) => lab.received.flatMap(({channel, message}) => (channel === name ? message : []))
  const texts = (channel = 'phone') => messagesTo(channel).map(({text}) => text.split('\nSince')[0])
  const titles = async () => (await lab.messages()).map(({title}) => title)

  it('notifications survive three days without any channel, and arrive as one digest', async () => {
    const {clock, outbox, send} = lab
    lab.send = async () => fail('unreachable', 'ECONNREFUSED')
    const queued: string[] = []
    for (let hour = 0; hour < 73; hour++) {
      outbox.announce({event: 'update_available', name: `service-${hour}`, body: `message ${hour}`})
      queued.push(`message ${hour}`)
      expect(await outbox.deliver()).to.deep.equal([
        {channel: 'phone', reason: 'ECONNREFUSED'},
        {channel: 'mail', reason: 'ECONNREFUSED'},
      ])
      clock.advance(HOUR_MS)
    }

    lab.send = send
    expect(await outbox.deliver()).to.deep.equal([])
    for (const channel of ['phone', 'mail']) {
      const digests = messagesTo(channel).map(({notifications}) => notifications.map(({text}) => text))
      expect(digests).to.deep.equal([queued.slice(1)])
    }

    expect(outbox.waiting()).to.deep.equal([])
  })

  it('a failed message is retried after 30 seconds, and reaches the other channel meanwhile', async () => {
    const {clock, outbox, send} = lab
    lab.send = async (channel, message) =>
      channel === 'phone' ? fail('unreachable', 'ECONNREFUSED') : send(channel, message)
    raise(lab.autopilot, backupFailed('db', 'failed'))
    await outbox.deliver()
    lab.send = send
    clock.advance(29_999)
    await outbox.deliver()
    const mailed = ['failed', 'ECONNREFUSED']
    expect([texts(), texts('mail')]).to.deep.equal([[], mailed])
    clock.advance(1)
    await outbox.deliver()
    expect([texts().length, texts('mail').slice(0, 2)]).to.deep.equal([1, mailed])
    expect(lab.received.slice(1).map(({message}) => message.title)).to.deep.equal([
      'channel phone: delivery failed',
      'db: backup failed',
      'channel phone: resolved (delivery failed)',
    ])
  })

  it('a message that only one recipient refuses is not sent again, and the others are notified', async () => {
    const reason = 'refuses a@example.org'
    const mailed: string[] = []
    lab.send = async (channel, {title}) => {
      if (channel !== 'mail') return ok()

      mailed.push(title)
      return fail('partial', reason)
    }

    raise(lab.autopilot, backupFailed('db', 'failed'))
    expect(await lab.outbox.deliver()).to.deep.equal([{channel: 'mail', reason}])
    lab.clock.advance(MINUTE_MS)
    await lab.outbox.deliver()
    expect(mailed).to.deep.equal(['db: backup failed', 'part of channel mail: delivery failed'])
  })

  it('backups that fail for the same reason share one alert and one recovery message', async () => {
    lab.primary.failures = {write: 'task-failed'}
    await lab.night()
    expect(await titles()).to.deep.equal(['db and 1 other: backup failed'])
    lab.primary.failures = {}
    lab.clock.advance(DAY_MS)
    // The daemon sends messages while it works.
    await lab.backups.start(lab.settings.services, {...RUN_OPTIONS, onDone: () => void lab.outbox.deliver()})
    expect(await titles()).to.deep.equal(['db and 1 other: resolved (backup failed)'])
  })

  it('backups that an offline node prevents are named in the alert about that node', async () => {
    const sources = [lab.source('db'), lab.source('git')]
    for (const source of sources) source.failure = failure('node-offline', 'no answer', {details: {node: 'pve2'}})

    const {run} = await lab.night()
    const alerts = await lab.messages()
    expect(alerts.map(({title}) => title)).to.deep.equal(['node pve2: down'])
    expect(alerts[0]?.text).to.contain('pve2 is offline\nMissed backups: db, git.')

    for (const source of sources) source.failure = undefined

    await lab.backups.resume(run, RUN_OPTIONS)
    const later = await lab.messages()
    expect(later.map(({title}) => title)).to.deep.equal(['db: backed up', 'git: backed up', 'node pve2: recovered'])
    expect(later[2]?.text).to.contain('2 missed backups')
  })

  it('concurrent deliveries send each message once', async () => {
    raise(lab.autopilot, backupFailed('db', 'failed'))
    await Promise.all([lab.outbox.deliver(), lab.outbox.deliver()])
    expect(lab.received.map(({channel}) => channel)).to.deep.equal(['phone', 'mail'])
  })

  it('the messages of a killed process are sent at once by the next one, with the same IDs', async () => {
    const killed = new JobLab(lab.database, 2 ** 30)
    const ids: string[] = []
    killed.send = (_channel, {id}) => {
      ids.push(id)
      return new Promise<never>(() => {})
    }

    for (let count = 0; count < 5; count++) raise(killed.autopilot, backupFailed(`db-${count}`, 'failed'))

    void killed.outbox.deliver()
    await lab.outbox.deliver()
    expect(ids).to.have.length(2)
    expect(lab.received.map(({message}) => message.id)).to.deep.equal(ids)
    expect(lab.outbox.waiting()).to.deep.equal([])
  })

  it('a message that may have arrived is retried with the same ID', async () => {
    const ids: string[] = []
    lab.send = async (_channel, {id}) => (ids.push(id) <= 2 ? fail('outcome-unknown', 'no answer') : ok())
    for (let count = 0; count < 5; count++) raise(lab.autopilot, backupFailed(`db-${count}`, 'failed'))

    await lab.outbox.deliver()
    lab.clock.advance(MINUTE_MS)
    raise(lab.autopilot, backupFailed('late', 'failed'))
    await lab.outbox.deliver()
    expect(ids.slice(2)).to.include.members(ids.slice(0, 2))
  })

  it('further alerts about a problem wait for the end of the cooldown, and are not lost', async () => {
    for (const text of ['first', 'second', 'third']) {
      raise(lab.autopilot, backupFailed('web', text))
      await lab.outbox.deliver()
      lab.clock.advance(MINUTE_MS)
    }

    expect(texts()).to.deep.equal(['first'])
    lab.clock.advance(HOUR_MS)
    await lab.outbox.deliver()
    expect(texts()).to.deep.equal(['first', 'second\nthird'])
  })

  it('a clock that was ahead does not delay alerts', async () => {
    const {clock, outbox} = lab
    clock.advance(1000 * DAY_MS)
    raise(lab.autopilot, backupFailed('web', 'first'))
    await outbox.deliver()
    raise(lab.autopilot, backupFailed('db', 'second'))
    clock.advance(-1000 * DAY_MS)
    await outbox.deliver()
    raise(lab.autopilot, backupFailed('web', 'third'))
    clock.advance(HOUR_MS)
    await outbox.deliver()
    // An alert that was sent while the clock was ahead is sent again.
    expect(texts()).to.deep.equal(['first', 'first', 'second', 'third'])
  })

  it('a channel gets only the events that it subscribes to', async () => {
    Object.assign(lab.settings.channels[0]!, {on: new Set(['backup_failed'])})
    lab.outbox.announce({event: 'backup_success', name: 'db', body: 'fine'})
    await lab.outbox.deliver()
    expect([texts(), texts('mail')]).to.deep.equal([[], ['fine']])
  })
})
