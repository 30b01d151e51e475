import http from 'node:http'
import net, {type AddressInfo} from 'node:net'
import {text as readText} from 'node:stream/consumers'
import tls from 'node:tls'
import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import {SMTPServer} from 'smtp-server'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {
  DATA_LOSS_TITLES,
  messageOf,
  type Message,
  type Notification,
} from '../../src/autopilot/core/settings/notification.js'
import {newChannel} from '../../src/autopilot/notifications/channels/kind.js'
import {CHANNELS} from '../../src/autopilot/notifications/channels/list.js'
import {Secret} from '../../src/domain/text/secret.js'
import {expectOk} from '../helpers/result.js'

/** The length that each service accepts, and the field of its JSON body that has the text. */
const SERVICES: Readonly<Record<string, {readonly limit: number; readonly field?: string}>> = {
  apprise: {limit: 1024},
  command: {limit: Infinity, field: 'text'},
  discord: {limit: 2000, field: 'content'},
  email: {limit: Infinity},
  gotify: {limit: Infinity, field: 'message'},
  ntfy: {limit: 4096, field: 'message'},
  pushover: {limit: 1024, field: 'message'},
  slack: {limit: 4000, field: 'text'},
  telegram: {limit: 4096, field: 'text'},
  webhook: {limit: Infinity, field: 'text'},
}

const APPLICATIONS = Array.from({length: 30}, (_, index) => `application-${index + 1}`)

/** A proxy fails in front of 30 applications, and afterwards most photos are lost. */
function badNight(): Message {
  const outages = APPLICATIONS.map((service): Notification => {
    const text = `${service}.lan answers 502\nSince 3 Jan, 02:00 UTC.\nTo see more: homelab autopilot check ${service}`
    return {id: service, event: 'service_down', severity: 'critical', service, text, createdAt: 0}
  })
  const loss: Notification = {
    id: 'loss',
    event: 'backup_notice',
    severity: 'critical',
    service: 'photos',
    title: DATA_LOSS_TITLES['files-lost'],
    text: '111 of 200 files were deleted',
    createdAt: 1000,
  }
  return {...messageOf('night', [...outages, loss]), url: 'https://homelab.lan:8417/'}
}

describe('the channels in a bad night', () => {
  let received: string[]
  let web: http.Server
  let mail: SMTPServer
  const portOf = (server: net.Server): number => (server.address() as AddressInfo).port

  /** Sends a message through a channel, and returns the text that its server or program got. */
  async function send(type: string, message: Message): Promise<string> {
    const programs = new Programs({})
    sinon.stub(Programs.prototype, 'run').callsFake(async (_, options) => {
      received.push(String(options?.input))
      return ok('')
    })
    const kind = CHANNELS.find((candidate) => candidate.type === type)!
    const addresses = {smtp_host: '127.0.0.1', smtp_port: portOf(mail.server), from: 'a@lab.test', to: ['b@lab.test']}
    const settings = {...addresses, chat_id: 1, command: ['notify'], urls: 'json://lab.test'}
    const url = () => okAsync(new Secret(`http://127.0.0.1:${portOf(web)}/hook`))
    expectOk(await newChannel(kind, {name: type, on: new Set()}, settings, {url}).send(message, programs))

    const {field} = SERVICES[type]!
    return field === undefined ? received.at(-1)! : JSON.parse(received.at(-1)!)[field]
  }

  /** Pushover has a fixed address. */
  function connectLocally(): net.Socket {
    const socket = net.connect(portOf(web), '127.0.0.1').once('connect', () => socket.emit('secureConnect'))
    return Object.assign(socket, {authorized: true, getPeerCertificate: () => ({fingerprint256: ''})})
  }

  before(async () => {
    web = http.createServer((request, response) => {
      void readText(request).then((body) => {
        received.push(body)
        response.end()
      })
    })
    mail = new SMTPServer({
      authOptional: true,
      disableReverseLookup: true,
      disabledCommands: ['STARTTLS'],
      onData(stream, _session, done) {
        void readText(stream).then((body) => {
          received.push(body.replaceAll('=\r\n', ''))
          done()
        })
      },
    })
    await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
    await new Promise<void>((resolve) => mail.listen(0, '127.0.0.1', resolve))
  })
  after(() => {
    web.close()
    mail.close()
  })
  beforeEach(() => {
    received = []
    sinon.stub(tls, 'connect').callsFake(connectLocally as unknown as typeof tls.connect)
  })
  afterEach(() => sinon.restore())

  // A plugin gets the same JSON as a command.
  for (const {type} of CHANNELS.filter((kind) => kind.type !== 'plugin')) {
    it(`${type} names the photos first and then every application, within its limit`, async () => {
      const text = await send(type, badNight())
      expect(text.length).to.be.at.most(SERVICES[type]!.limit)
      expect(text).to.match(/files deleted or overwritten: photos\s+down: /)
      expect(text).to.contain(APPLICATIONS.join(', ')).and.contain('111 of 200 files')

      const detailed = text.match(/answers 502/g)?.length ?? 0
      const cutOff = Number(/Details of (\d+) alerts? cut off/.exec(text)?.[1] ?? 0)
      expect(detailed + cutOff).to.equal(APPLICATIONS.length)
    })
  }

  it('apprise sends the weekly summary whole', async () => {
    const text = 'a line of the summary\n'.repeat(200)
    const summary: Notification = {id: '1', event: 'summary', severity: 'info', service: 'homelab', text, createdAt: 0}
    expect(await send('apprise', messageOf('1', [summary]))).to.equal(text)
  })
})
