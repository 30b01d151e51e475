import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import {expect} from 'chai'
import {err, ok, type Result} from 'neverthrow'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {EVENT_GROUPS, type Message} from '../../../../src/autopilot/core/settings/notification.js'
import type {AutopilotSettings, Channel, ServiceChecks} from '../../../../src/autopilot/core/settings/settings.js'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {PushReports} from '../../../../src/autopilot/monitoring/checks/reports.js'
import {ClusterWatch, type ClusterHealthFacts} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {closeUnconfigured} from '../../../../src/autopilot/monitoring/departures.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {reportChannel} from '../../../../src/autopilot/notifications/channel-failures.js'
import {Outbox} from '../../../../src/autopilot/notifications/outbox.js'
import {EVERYTHING} from '../../../../src/autopilot/problems/mutes.js'
import {heartbeatUrl, Heartbeat} from '../../../../src/autopilot/server/daemon/heartbeat.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {backupFailed, outageOf, raise} from '../../../helpers/autopilot/problems.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {dice} from '../../../helpers/placement/random-clusters.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const MINUTE_MS = 60_000
const DAY_MS = 24 * 60 * MINUTE_MS
const GIB = 2 ** 30
const service = (name: string): ServiceChecks => ({name, dependsOn: [], checks: [], guest: {type: 'vm'}})

/** A cluster with two guests and a storage, whose messages are collected. */
class Home {
  readonly clock = Object.assign(new FakeClock(Date.parse('2026-12-21T02:30:00Z')), {random: dice(1).next})
  readonly messages: Message[] = []
  readonly services = ['db', 'web'].map((name) => service(name))
  isAway = false
  usedBytes = 10 * GIB
  stopped = ''
  readonly autopilot: StubAutopilot

  private constructor(database: Awaited<ReturnType<typeof memoryDatabase>>, more: Partial<AutopilotSettings>) {
    const channel: Channel = {
      name: 'phone',
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(undefined),
      send: async (message) => (this.messages.push(message), ok(undefined)),
    }
    const monitoring = {...DEFAULTS.monitoring, cluster: true, services: this.services, uplink: []}
    const settings = {...DEFAULTS, timeZone: 'Europe/Berlin', channels: [channel], monitoring, ...more}
    const state = new AutopilotState(database, () => this.clock.now(), process.pid)
    this.autopilot = new StubAutopilot({database, settings, state, timing: this.clock})
      .with(Checker, {probe: async () => undefined})
      .with(ClusterWatch, {read: async () => this.read()})
  }

  static async open(more: Partial<AutopilotSettings> = {}): Promise<Home> {
    return new Home(await memoryDatabase(), more)
  }

  async minutes(count: number): Promise<void> {
    for (let minute = 0; minute < count; minute++) {
      await this.autopilot.part(Monitor).check(this.services, new AbortController().signal, {repeat: false})
      await this.autopilot.part(Outbox).deliver()
      this.clock.advance(MINUTE_MS)
    }
  }

  /** Returns the titles of new messages. */
  titles(): string[] {
    return this.messages.splice(0).map(({title}) => title)
  }

  private read(): Result<ClusterHealthFacts, Failure> {
    if (this.isAway) return err(failure('unreachable', 'Cannot list the cluster resources: pve1 timed out'))

    const storage = {node: 'pve1', storage: 'nas', shared: true, available: true, content: []}
    return ok({
      quorate: true,
      unavailable: [],
      nodes: [{node: 'pve1', status: 'online'}],
      guests: this.services.map(({name}, at) => ({
        vmid: 100 + at,
        name,
        node: 'pve1',
        type: 'qemu',
        template: false,
        tags: [],
        status: this.stopped === name ? 'stopped' : 'running',
      })),
      storages: [{...storage, totalBytes: 100 * GIB, usedBytes: this.usedBytes}],
    })
  }
}

describe('messages', () => {
  it('are one for each cause in a bad hour, and one for its end, with the time, the effect and a command', async () => {
    const home = await Home.open()
    await home.minutes(5)
    home.isAway = true
    await home.minutes(15)
    raise(home.autopilot, {
      ...outageOf(monitored('api'), 'the cluster does not answer'),
      impact: 'Missed backups: db, web.',
    })
    await home.minutes(5)
    home.isAway = false
    home.usedBytes = 96 * GIB
    await home.minutes(10)
    home.stopped = 'db'
    await home.minutes(10)
    home.usedBytes = 10 * GIB
    home.stopped = ''
    await home.minutes(15)
    expect(home.messages.map(({title}) => title)).to.deep.equal([
      ...['Proxmox VE API: down', 'Proxmox VE API: recovered', 'storage nas: almost full', 'db: down'],
      ...['storage nas: recovered', 'db: recovered'],
    ])
    const [away, back, , down] = home.messages.map(({text}) => text)
    expect(away).to.equal(
      'the cluster does not answer: pve1 timed out\nAffected: db, web\nSince 21 Dec, 03:35 CET.\nTo see more: homelab doctor',
    )
    expect(back).to.contain('Missed backups: db, web.').and.to.contain('From 21 Dec, 03:35 CET to 21 Dec, 03:55 CET.')
    expect(down).to.equal(
      'db (VM 100) is stopped\nSince 21 Dec, 04:05 CET.\nIf you shut it down on purpose: homelab autopilot stop db',
    )
    for (const {problem, text, title} of home.messages.filter((message) => !message.title.endsWith('recovered'))) {
      expect(problem, title).to.equal(true)
      const [, ...words] = /homelab ([a-z]+)(?: ([a-z]+))?/.exec(text) ?? []
      const path = `src/commands/${words.filter(Boolean).join('/')}`
      expect(
        [path, `${path}.ts`].some((file) => fs.existsSync(file)),
        text,
      ).to.equal(true)
    }
  })

  it('are withheld about what is muted, until it works again', async () => {
    const home = await Home.open()
    const {mutes} = home.autopilot.ledger
    mutes.set('db', undefined)
    home.stopped = 'db'
    await home.minutes(30)
    home.stopped = ''
    await home.minutes(5)
    expect([home.titles(), [...mutes.all()]]).to.deep.equal([[], []])
    mutes.set('db', home.clock.now() + 10 * MINUTE_MS)
    home.stopped = 'db'
    await home.minutes(9)
    expect(home.titles()).to.deep.equal([])
    await home.minutes(3)
    expect(home.titles()).to.deep.equal(['db: down'])
  })

  it('are not withheld forever about what was never off', async () => {
    const home = await Home.open()
    home.autopilot.ledger.mutes.set('db', undefined)
    await home.minutes(20)
    expect([...home.autopilot.ledger.mutes.all()]).to.deep.equal([])
  })

  it('have a link to the page of their service', async () => {
    const services = [{name: 'db', type: 'vm', backup: true, paths: [], exclude: []}]
    const home = await Home.open({dashboardUrl: 'https://lab.lan', services})
    home.stopped = 'db'
    home.usedBytes = 99 * GIB
    await home.minutes(5)
    expect(home.messages.map(({title, url}) => [title, url])).to.have.deep.members([
      ['db: down', 'https://lab.lan/services/db'],
      ['storage nas: full', 'https://lab.lan/'],
    ])
  })

  it('are forgotten about services that were removed from the file', async () => {
    const home = await Home.open()
    home.stopped = 'db'
    await home.minutes(5)
    expect(home.titles()).to.deep.equal(['db: down'])
    home.services.shift()
    closeUnconfigured(home.autopilot)
    await home.minutes(60 * 5)
    expect([home.titles(), home.autopilot.ledger.open()]).to.deep.equal([[], []])
  })

  it('arrive without their text if the channel does not accept that', async () => {
    const sent: Message[] = []
    const mail: Channel = {
      name: 'mail',
      type: 'email',
      on: new Set(EVENT_GROUPS['all']),
      check: async () => ok(undefined),
      send: async (message) =>
        message.text.includes('SPAM') ? err(failure('refused', 'this is spam')) : (sent.push(message), ok(undefined)),
    }
    const {autopilot} = await Home.open({channels: [mail]})
    const outbox = autopilot.part(Outbox)
    raise(autopilot, backupFailed('db', 'a file is called SPAM'))
    raise(autopilot, backupFailed('web', 'the disk is full'))
    expect(await outbox.deliver()).to.deep.equal([])
    const texts = sent.map(({text, title}) => `${title}: ${text}`)
    expect(texts[0]).to.match(/^db: backup failed: This channel rejected the text/)
    expect(texts[1]).to.match(/^web: backup failed: the disk is full/)
  })

  it('do not complain at once of a mail server that asks to try again later', async () => {
    const said: string[] = []
    const busy = failure('unreachable', '451 greylisted', {details: {isBusy: true}})
    const channel = (name: string, send: Channel['send']): Channel => ({
      name,
      type: 'email',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(undefined),
      send,
    })
    const phone = channel('phone', async ({title}) => (said.push(title), ok(undefined)))
    const home = await Home.open({channels: [phone, channel('mail', async () => err(busy))]})
    raise(home.autopilot, backupFailed('db', 'the disk is full'))
    await home.minutes(10)
    expect(said.splice(0)).to.deep.equal(['db: backup failed'])
    await home.minutes(10)
    expect(said).to.deep.equal(['channel mail: delivery failed'])
  })

  it('are due when a script is silent, also if its last report came while the clock was ahead', async () => {
    const {autopilot, clock} = await Home.open()
    const reports = autopilot.part(PushReports)
    clock.advance(1000 * DAY_MS)
    reports.add('db', {isGood: false})
    clock.advance(-1000 * DAY_MS)
    expect(reports.last('db')).to.deep.include({agoMs: 0, failure: {isGood: false}})
    clock.advance(DAY_MS)
    expect(reports.last('db')).to.deep.include({agoMs: DAY_MS, failure: {isGood: false}})
  })

  it('say that heartbeats do not arrive, which nobody else would notice', async () => {
    let status = 404
    const server = http.createServer((_, response) => response.writeHead(status).end())
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const home = await Home.open({heartbeat: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ping/typo`})
    const beat = async (times: number) => {
      for (; times > 0; times--) {
        await new Heartbeat(home.autopilot, 1).after(0)
        await home.minutes(1)
      }
    }

    await beat(5)
    expect(home.messages.splice(0).map(({text, title}) => `${title}: ${text.split('\n')[0]}`)).to.deep.equal([
      'heartbeat URL: down: the server returned 404',
    ])
    status = 200
    await beat(5)
    expect(home.titles()).to.deep.equal(['heartbeat URL: recovered'])
    server.close()
  })

  it('make the heartbeat fail while no channel works, but not for a login portal', async () => {
    const paths: (string | undefined)[] = []
    const server = http.createServer((request, response) => {
      paths.push(request.url)
      response.end()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const home = await Home.open({heartbeat: `http://127.0.0.1:${(server.address() as AddressInfo).port}/ping`})
    raise(home.autopilot, {...outageOf(monitored('service', 'db'), 'a login portal', 'check_failed'), isRedirect: true})
    for (const outcome of [undefined, failure('unreachable', 'ECONNREFUSED'), undefined]) {
      reportChannel(home.autopilot, home.autopilot.settings.channels[0]!, outcome)
      await new Heartbeat(home.autopilot, 1).after(0)
    }

    server.close()
    expect(paths).to.deep.equal(['/ping', '/ping/fail', '/ping'])
  })

  it('wait for the end of a mute of everything', async () => {
    const home = await Home.open()
    home.autopilot.ledger.mutes.set(EVERYTHING, home.clock.now() + 10 * MINUTE_MS)
    home.stopped = 'db'
    await home.minutes(9)
    expect(home.titles()).to.deep.equal([])
    await home.minutes(3)
    expect(home.titles()).to.deep.equal(['db: down'])
  })

  it('have a heartbeat in the form of its service', () => {
    expect(heartbeatUrl('https://hc.lan/uuid', true)).to.equal('https://hc.lan/uuid')
    expect(heartbeatUrl('https://hc.lan/uuid', false)).to.equal('https://hc.lan/uuid/fail')
    const kuma = 'https://kuma.lan/api/push/key?status=up&msg=OK'
    expect(heartbeatUrl(kuma, false)).to.equal('https://kuma.lan/api/push/key?status=down&msg=OK')
    expect(heartbeatUrl('https://kuma.lan/api/push/key', false)).to.equal('https://kuma.lan/api/push/key?status=down')
  })
})
