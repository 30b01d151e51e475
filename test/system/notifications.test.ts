import fs from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import net, {type AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import tls from 'node:tls'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {SMTPServer} from 'smtp-server'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {EVENT_NAMES, messageOf, type Message} from '../../src/autopilot/core/settings/notification.js'
import type {Channel, ReadSecret} from '../../src/autopilot/core/settings/settings.js'
import {newChannel} from '../../src/autopilot/notifications/channels/kind.js'
import {CHANNELS} from '../../src/autopilot/notifications/channels/list.js'
import {Secret} from '../../src/domain/text/secret.js'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {selfSigned, type TestCertificate} from '../helpers/network/certificate.js'
import {freePort} from '../helpers/network/free-port.js'
import {expectErr} from '../helpers/result.js'

const secret = (text: string) => () => okAsync(new Secret(text))
const programs = new Programs(process.env)

/** Creates a channel from settings as in the config file, except that secrets are functions. */
function channelOf(type: string, settings: Readonly<Record<string, unknown>>): Channel {
  const isSecret = (entry: [string, unknown]): entry is [string, ReadSecret] => typeof entry[1] === 'function'
  const secrets = Object.entries(settings).filter(isSecret)
  const kind = CHANNELS.find((candidate) => candidate.type === type)!
  return newChannel(kind, {name: type, on: new Set(EVENT_NAMES)}, settings, Object.fromEntries(secrets))
}

const STRANGE = {id: '1', event: 'backup_failed', severity: 'warning', service: 'db', createdAt: 0} as const

/** Where nothing listens. */
async function unusedAddress(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`
}

describe('channels', () => {
  const message: Message = {
    id: 'a1',
    title: 'db: backup failed',
    text: 'storage nas is full\nünïcode',
    severity: 'critical',
    problem: true,
    notifications: [],
  }

  /** What a web server receives. */
  async function posted(
    channel: (url: string) => Channel,
    status = 200,
    text = message.text,
    answer = '',
  ): Promise<{
    readonly body: Record<string, unknown>
    readonly headers: http.IncomingHttpHeaders
    readonly url?: string
    readonly outcome: string
  }> {
    let received: {body: Record<string, unknown>; headers: http.IncomingHttpHeaders; url?: string} | undefined
    const server = http.createServer((request, response) => {
      let sentText = ''
      request
        .on('data', (part) => (sentText += String(part)))
        .on('end', () => {
          received = {body: JSON.parse(sentText), headers: request.headers, ...(request.url && {url: request.url})}
          response.writeHead(status, {Location: '/elsewhere'}).end(answer)
        })
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const sent = await channel(`http://127.0.0.1:${(server.address() as AddressInfo).port}`).send(
      {...message, text},
      programs,
    )
    server.close()
    return {...received!, outcome: sent.isOk() ? 'ok' : sent.error.message}
  }

  it('ntfy gets topic, title and priority, and the token in a header', async () => {
    const {body, headers, outcome, url} = await posted((server) =>
      channelOf('ntfy', {url: secret(`${server}/my-lab`), token: secret('tk_1')}),
    )
    expect(outcome).to.equal('ok')
    expect(url).to.equal('/')
    expect(headers.authorization).to.equal('Bearer tk_1')
    expect(body).to.deep.equal({topic: 'my-lab', title: message.title, message: message.text, priority: 4})
  })

  it('ntfy keeps the query of a topic, which may be its login', async () => {
    const {body, url} = await posted((server) => channelOf('ntfy', {url: secret(`${server}/ntfy/my-lab?auth=a/b`)}))
    expect([url, body['topic']]).to.deep.equal(['/ntfy?auth=a/b', 'my-lab'])
  })

  it('discord gets a user agent, and is asked to confirm the message', async () => {
    const {headers, url} = await posted((server) => channelOf('discord', {url: secret(`${server}/key?thread_id=1`)}))
    expect([headers['user-agent'], url]).to.deep.equal(['homelab', '/key?thread_id=1&wait=true'])
  })

  it('slack gets one code block of at most 4,000 characters, also after escaping', async () => {
    const {body} = await posted((url) => channelOf('slack', {url: secret(url)}), 200, 'a <b> & c\n'.repeat(390))
    expect(body['text']).to.match(/^```\n[^`]{3000,3992}\n```$/)
  })

  it('a failure says when a service may be asked again', async () => {
    const server = http.createServer(({url}, response) => {
      if (url === '/gone') {
        response.writeHead(404).end()
      } else if (url === '/seconds') {
        response.writeHead(429, {'Retry-After': '1800'}).end()
      } else {
        response.writeHead(503, {Date: new Date(0).toUTCString(), 'Retry-After': new Date(90_000).toUTCString()}).end()
      }
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const details = ['gone', 'seconds', 'date'].map(async (name) => {
      const url = secret(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${name}`)
      return expectErr(await channelOf('webhook', {url}).send(message, programs)).details
    })
    expect(await Promise.all(details).finally(() => server.close())).to.deep.equal([
      {status: 404, isPermanent: true},
      {status: 429, isBusy: true, retryAfterSeconds: 1800},
      {status: 503, isBusy: true, retryAfterSeconds: 90},
    ])
  })

  it('an email session ends with QUIT', async () => {
    const server = net.createServer()
    const session = new Promise<string>((resolve) => {
      server.on('connection', (socket) => {
        let text = ''
        socket.on('error', () => {}).on('close', () => resolve(text))
        socket.write('220 nas\r\n')
        socket.on('data', (part) => {
          const isBody = text.includes('DATA\r\n')
          text += String(part)
          if (text.endsWith('DATA\r\n')) socket.write('354 go on\r\n')
          else if (!isBody || text.endsWith('\r\n.\r\n')) socket.write('250 ok\r\n')
        })
      })
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const {port} = server.address() as AddressInfo
    const mail = {smtp_host: '127.0.0.1', smtp_port: port, from: 'lab@example.org', to: 'me@example.org'}
    const sent = await channelOf('email', mail).send(message, programs)
    server.close()
    expect([sent.isOk(), (await session).slice(-9)]).to.deep.equal([true, '.\r\nQUIT\r\n'])
  })

  it('a user and password in an address are sent as such', async () => {
    const {headers, outcome} = await posted((server) =>
      channelOf('ntfy', {url: secret(`${server.replace('//', '//me%40home:p%C3%A4ss%25@')}/my-lab`)}),
    )
    expect(outcome).to.equal('ok')
    expect(headers.authorization).to.equal(`Basic ${Buffer.from('me@home:päss%').toString('base64')}`)
  })

  it('ntfy gets no more than it accepts', async () => {
    const {body} = await posted(
      (server) => channelOf('ntfy', {url: secret(`${server}/my-lab`)}),
      200,
      'db: "failed"\nü'.repeat(1000),
    )
    expect(Buffer.byteLength(String(body['message']))).to.be.within(3900, 4096)
    expect(Buffer.byteLength(JSON.stringify(body))).to.be.below(8192)
  })

  it('webhooks get the format of their service', async () => {
    const bodies = {
      json: (body: Record<string, unknown>) => expect(body).to.deep.equal(message),
      slack: (body: Record<string, unknown>) => expect(body['text']).to.contain('nas is full'),
      discord: (body: Record<string, unknown>) => expect(body['content']).to.contain('nas is full'),
      telegram: (body: Record<string, unknown>) => expect(body).to.include({chat_id: '42'}),
      gotify: (body: Record<string, unknown>) => expect(body).to.include({title: message.title, priority: 8}),
    }
    for (const [format, check] of Object.entries(bodies) as [
      keyof typeof bodies,
      (body: Record<string, unknown>) => void,
    ][]) {
      const {body, headers} = await posted((server) =>
        channelOf('webhook', {url: secret(`${server}/hook/key`), format, chat_id: '42'}),
      )
      check(body)
      expect(headers['idempotency-key']).to.equal('a1')
    }
  })

  it('services that had to be webhooks once have a type of their own', async () => {
    for (const type of ['slack', 'discord', 'telegram', 'gotify']) {
      const settings = (server: string) => ({url: secret(`${server}/hook/key`), chat_id: 42})
      const own = await posted((server) => channelOf(type, settings(server)))
      const old = await posted((server) => channelOf('webhook', {...settings(server), format: type}))
      expect([own.outcome, own.body]).to.deep.equal(['ok', old.body])
    }
  })

  it('pushover gets its keys in the body, never in a failure', async () => {
    const keys = {user: secret('u'.repeat(30)), token: secret('a'.repeat(30))}
    const asked: object[] = []
    const connect = sinon.stub(tls, 'connect').callsFake(((options: {readonly host: string}) => {
      asked.push(options)
      const socket = net.connect(target)
      const getPeerCertificate = () => ({fingerprint256: ''})
      return Object.assign(socket, {authorized: true, getPeerCertificate}).once('connect', () =>
        socket.emit('secureConnect'),
      )
    }) as unknown as typeof tls.connect)
    let target: net.NetConnectOpts = {port: 1}
    try {
      const {body, outcome} = await posted(
        (url) => {
          target = {host: '127.0.0.1', port: Number(new URL(url).port)}
          return channelOf('pushover', keys)
        },
        200,
        'ü'.repeat(2000),
      )
      expect(asked[0]).to.include({host: 'api.pushover.net', port: 443})
      expect([outcome, String(body['message']).length]).to.deep.equal(['ok', 1024])
      expect(body).to.include({user: 'u'.repeat(30), token: 'a'.repeat(30), title: message.title, priority: 1})
      const failed = await channelOf('pushover', keys).send(message, programs)
      expect(expectErr(failed).message).to.equal('ECONNREFUSED')
    } finally {
      connect.restore()
    }
  })

  it('text of others is neither a mention nor a link', async () => {
    const text = '<!channel> @everyone `code` ```\n<https://evil.example|Log in again> & [here](https://evil.example)'
    const hook = (type: string) => posted((url) => channelOf(type, {url: secret(url), chat_id: 1}), 200, text)
    const {body: slack} = await hook('slack')
    expect(slack['text'])
      .to.match(/^```\n[^<>`]*\n```$/)
      .and.to.contain('&lt;!channel&gt;')
    const {body: discord} = await hook('discord')
    expect(discord['content']).to.match(/^```\n[^`]*\n```$/)
    expect(discord['allowed_mentions']).to.deep.equal({parse: []})
    const {body: telegram} = await hook('telegram')
    expect(telegram['entities']).to.deep.equal([{type: 'pre', offset: 0, length: String(telegram['text']).length}])
    expect(messageOf('1', [{...STRANGE, text: 'a\u202Eb\u0007\r\nBcc: x'}]).text).to.equal('a b  \nBcc: x')
  })

  it('failures name the status, never the address, and redirects are not followed', async () => {
    const hook = (server: string): Channel => channelOf('webhook', {url: secret(`${server}/key`)})
    expect((await posted(hook, 500)).outcome).to.equal('the server returned 500')
    expect((await posted(hook, 307)).outcome).not.to.contain('key')
    const closed = await hook(await unusedAddress()).send(message, programs)
    expect(expectErr(closed).message).to.equal('ECONNREFUSED')
  })

  it("a failure has the server's reason on one line, without secrets", async () => {
    const hook = (server: string): Channel =>
      channelOf('ntfy', {url: secret(`${server.replace('//', '//me:hunter2@')}/my-lab`), token: secret('tk_secret')})
    const outcomeOf = async (answer: string) => (await posted(hook, 403, '', answer)).outcome
    expect(await outcomeOf('{"error": "tk_secret may not write to my-lab"}')).to.equal(
      'the server returned 403: [redacted] may not write to [redacted]',
    )
    expect(await outcomeOf('wrong\n\u001Bpassword hunter2')).to.equal(
      'the server returned 403: wrong password [redacted]',
    )
    const echoing = (server: string): Channel =>
      channelOf('webhook', {url: secret(`${server}/key1/send/?token=a+b/key2`)})
    expect((await posted(echoing, 404, '', 'Cannot POST /key1/send/?token=a+b/key2')).outcome).not.to.contain('key')
    expect(await outcomeOf('<html>Forbidden</html>')).to.equal('the server returned 403')
  })

  it('an answer that says no is a failure, whatever its status', async () => {
    const key = 'T0-secret-key-of-the-hook'
    const hook = (server: string): Channel => channelOf('slack', {url: secret(`${server}/hooks/${key}?token=${key}2`)})
    const outcomes = [
      'ok',
      '{"ok": true}',
      'null',
      '{"ok": false, "error": "channel_not_found"}',
      '{"success": false}',
      `{"ok": false, "message": "no /${key}"}`,
    ]
    const results = await Promise.all(outcomes.map(async (answer) => (await posted(hook, 200, '', answer)).outcome))
    expect(results).to.deep.equal([
      ...[
        'ok',
        'ok',
        'ok',
        'the server reported an error: channel_not_found',
        'the server reported an error: no reason given',
      ],
      'the server reported an error: no /[redacted]',
    ])
  })

  it('settings that cannot work are a failure of the channel alone', async () => {
    const failed = async (type: string, settings: Readonly<Record<string, unknown>>) =>
      expectErr(await channelOf(type, settings).send(message, programs))
    expect((await failed('ntfy', {url: secret('ntfy.sh/lab')})).message).to.equal('Invalid URL')
    const mail = {smtp_host: '127.0.0.1', from: 'lab@example.org', to: 'me@example.org', ca_file: '/none.pem'}
    expect((await failed('email', mail)).message).to.contain('/none.pem')
    const {headers} = await posted((url) => channelOf('gotify', {url: secret(url.replace('//', '//me:100%@'))}))
    expect(headers.authorization).to.equal(`Basic ${Buffer.from('me:100%').toString('base64')}`)
  })

  it('no text ends within a character', async () => {
    for (const [type, key] of Object.entries({discord: 'content', telegram: 'text', slack: 'text'})) {
      const hook = (url: string) => channelOf(type, {url: secret(url), chat_id: 1})
      for (const start of ['', 'a']) {
        const {body} = await posted(hook, 200, start + '😀'.repeat(5000))
        expect(body[key]).not.to.match(/\p{Surrogate}/u)
      }
    }
  })

  it('does not wait for a server that wants another protocol', async () => {
    const server = net.createServer((socket) => {
      socket.on('error', () => {})
      socket.once('data', () => socket.write('HTTP/1.1 101 No\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n'))
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const url = secret(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    expect(expectErr(await channelOf('slack', {url}).send(message, programs)).message).to.equal(
      'cannot connect to the server',
    )
    server.close()
  })

  it('gives up a program and a mail server that do not end', async () => {
    const server = net.createServer((socket) => {
      socket.on('error', () => {}).write('220 nas\r\n')
      socket.on('data', (line) => {
        if (!String(line).startsWith('DATA')) return socket.write('250 ok\r\n')

        socket.write('250-wait\r\n')
        return clock.tick(60_000)
      })
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const {port} = server.address() as AddressInfo
    const clock = sinon.useFakeTimers({toFake: ['setTimeout', 'clearTimeout']})
    try {
      const mail = {smtp_host: '127.0.0.1', smtp_port: port, from: 'lab@example.org', to: 'me@example.org'}
      expect(expectErr(await channelOf('email', mail).send(message, programs)).message).to.equal(
        'the mail server did not respond',
      )
      const hung = channelOf('command', {command: ['sleep', '1000']}).send(message, programs)
      await new Promise(setImmediate)
      clock.tick(60_000)
      expect(expectErr(await hung).message).to.equal('sleep timed out')
    } finally {
      clock.restore()
      server.close()
    }
  })

  it('email arrives with title, text and id; a password is never sent in clear text', async () => {
    const mails: string[] = []
    const logins: string[] = []
    const server = new SMTPServer({
      disableReverseLookup: true,
      authOptional: true,
      disabledCommands: ['STARTTLS'],
      allowInsecureAuth: true,
      onAuth(auth, _session, done) {
        logins.push(String(auth.username))
        done(null, {user: auth.username})
      },
      onData(stream, _session, done) {
        let text = ''
        stream
          .on('data', (part) => (text += String(part)))
          .on('end', () => {
            mails.push(text)
            done()
          })
      },
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
    const {port} = server.server.address() as AddressInfo
    const email = {smtp_host: '127.0.0.1', smtp_port: port, from: 'lab@example.org', to: ['me@example.org']}
    expect((await channelOf('email', email).send(message, programs)).isOk()).to.equal(true)
    expect(mails[0])
      .to.match(/^Subject: \[homelab\] db: backup failed\r$/m)
      .and.to.match(/^Message-ID: <a1@homelab>\r$/m)
    const secretly = await channelOf('email', {...email, smtp_user: 'me', smtp_password: secret('secret-pw')}).send(
      message,
      programs,
    )
    expect(expectErr(secretly).message).not.to.contain('secret-pw')
    expect(logins).to.deep.equal([])
    await new Promise<void>((resolve) => server.close(() => resolve()))
  })

  describe('to servers with a certificate of their own', () => {
    let own: TestCertificate
    let logins: string[]
    let mails: number
    let server: SMTPServer
    const mail = (more: object) => {
      const {port: at} = server.server.address() as AddressInfo
      return channelOf('email', {smtp_host: '127.0.0.1', smtp_port: at, from: 'a@example.org', to: TO, ...more})
    }

    const TO = ['me@example.org', 'gone@example.org']
    const login = {smtp_user: 'me', smtp_password: secret('secret-pw')}

    beforeEach(async () => {
      own = await selfSigned('127.0.0.1')
      logins = []
      mails = 0
      server = new SMTPServer({
        disableReverseLookup: true,
        key: own.key,
        cert: own.cert,
        authOptional: true,
        onAuth: ({username}, _session, done) => (logins.push(String(username)), done(null, {user: username})),
        onRcptTo: ({address}, _session, done) =>
          done(
            address.startsWith('gone')
              ? new Error('unknown user')
              : address.startsWith('grey')
                ? Object.assign(new Error('greylisted'), {responseCode: 451})
                : null,
          ),
        onData: (stream, {secure}, done) => (stream.resume().on('end', () => done()), (mails += secure ? 1 : 0)),
      })
      server.on('error', () => {})
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
    })
    afterEach(() => new Promise<void>((resolve) => server.close(() => resolve())))

    it('mail is encrypted, and a password sent only if the certificate is known', async () => {
      const to = 'me@example.org'
      expect((await mail({to}).send(message, programs)).isOk()).to.equal(true)
      const refused = expectErr(await mail({to, ...login}).send(message, programs)).message
      expect(refused).to.contain(`set fingerprint: ${own.fingerprint}`)
      const other = (await selfSigned('127.0.0.1')).fingerprint
      expect((await mail({to, ...login, fingerprint: other}).send(message, programs)).isErr()).to.equal(true)
      expect([mails, logins]).to.deep.equal([1, []])
      expect((await mail({to, ...login, fingerprint: own.fingerprint}).send(message, programs)).isOk()).to.equal(true)
      const file = path.join(os.tmpdir(), `homelab-ca-${process.pid}.pem`)
      fs.writeFileSync(file, own.cert)
      expect((await mail({to, ...login, ca_file: file}).send(message, programs)).isOk()).to.equal(true)
      expect((await mail({...login, ca_file: file}).check()).isOk()).to.equal(true)
      fs.rmSync(file)
      expect([mails, logins]).to.deep.equal([3, ['me', 'me', 'me']])
    })

    it('a refused recipient is a problem, though the others have got the mail', async () => {
      const failed = expectErr(await mail({}).send(message, programs))
      expect([mails, failed.kind]).to.deep.equal([1, 'partial'])
      expect(failed.message).to.contain('gone@example.org').and.not.to.contain('me@example.org')
      const later = expectErr(await mail({to: 'grey@example.org'}).send(message, programs))
      expect([later.kind, later.details]).to.deep.equal(['unreachable', {isBusy: true}])
    })

    it('a recipient that is no address is a problem, though the others have got the mail', async () => {
      const failed = expectErr(await mail({to: ['root', 'me@example.org']}).send(message, programs))
      expect([mails, failed.kind, failed.details]).to.deep.equal([1, 'partial', {retryFor: []}])
      expect(failed.message).to.equal('"root" in to is not an email address: write it as name@example.org')
      const alone = expectErr(await mail({to: 'a@example.org b@example.org'}).send(message, programs))
      expect([mails, alone.details]).to.deep.equal([1, {isPermanent: true}])
    })

    it('a greylisted recipient can get the mail later, without the others', async () => {
      const channel = mail({to: [...TO, 'Grey <grey@example.org>']})
      expect(expectErr(await channel.send(message, programs)).details).to.deep.equal({retryFor: ['grey@example.org']})
      expect(expectErr(await channel.send(message, programs, {only: 'grey@example.org'})).kind).to.equal('unreachable')
      const others = await channel.send(message, programs, {except: ['grey@example.org', 'gone@example.org']})
      expect([others.isOk(), mails]).to.deep.equal([true, 2])
    })

    it('every webhook format, and ntfy without a login, uses fingerprint and ca_file', async () => {
      const web = https.createServer(own, (request, response) => request.resume().on('end', () => response.end()))
      await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
      const url = secret(`https://127.0.0.1:${(web.address() as AddressInfo).port}/lab`)
      const folder = new ConfigFolder()
      const works = async (type: string, more: object) =>
        (await channelOf(type, {url, chat_id: 1, ...more}).send(message, programs)).isOk()
      try {
        for (const format of ['json', 'slack', 'discord', 'telegram', 'gotify']) {
          const trusts = [{}, {fingerprint: own.fingerprint}, {ca_file: folder.write('own.pem', own.cert)}]
          const results = await Promise.all(trusts.map((trust) => works('webhook', {format, ...trust})))
          expect(results, format).to.deep.equal([false, true, true])
        }

        expect(await works('ntfy', {ca_file: folder.write('other.pem', (await selfSigned('other')).cert)})).to.equal(
          false,
        )
      } finally {
        web.close()
        folder.remove()
      }
    })

    it('ntfy gets a message only if the certificate is known', async () => {
      let count = 0
      const web = https.createServer({key: own.key, cert: own.cert}, (request, response) => {
        count++
        request.resume().on('end', () => response.end('ok'))
      })
      await new Promise<void>((resolve) => web.listen(0, '127.0.0.1', resolve))
      const url = secret(`https://127.0.0.1:${(web.address() as AddressInfo).port}/lab`)
      const [token, {fingerprint}] = [secret('tk_1'), own]
      const results = [{url, fingerprint}, {url}, {url, token}, {url, token, fingerprint}].map(async (settings) => {
        const channel = channelOf('ntfy', settings)
        return [(await channel.check()).isOk(), (await channel.send(message, programs)).isOk()]
      })
      expect(await Promise.all(results)).to.deep.equal([
        [true, true],
        [false, false],
        [false, false],
        [true, true],
      ])
      expect(count).to.equal(2)
      web.close()
    })
  })

  it('a command reads the message from stdin, and apprise its addresses from a private file', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-channel-'))
    try {
      const file = path.join(folder, 'message')
      expect((await channelOf('command', {command: ['tee', file]}).send(message, programs)).isOk()).to.equal(true)
      expect(JSON.parse(fs.readFileSync(file, 'utf8'))).to.deep.equal(message)
      const script = `#!/bin/sh\necho "$@" > ${folder}/args\ncat "\${1#--config=}" > ${folder}/urls\ncat > ${folder}/body\n`
      fs.writeFileSync(path.join(folder, 'apprise'), script, {mode: 0o755})
      const apprise = new Programs({...process.env, PATH: `${folder}:${process.env.PATH}`})
      const sent = await channelOf('apprise', {urls: secret('tgram://key/42')}).send(message, apprise)
      expect(sent.isOk()).to.equal(true)
      const read = (name: string): string => fs.readFileSync(path.join(folder, name), 'utf8')
      expect(read('args')).not.to.contain('key')
      expect([read('urls').trim(), read('body')]).to.deep.equal(['tgram://key/42', message.text])
      await channelOf('apprise', {urls: secret('discord://key')}).send({...message, text: '<!here> @everyone'}, apprise)
      expect(read('body')).not.to.match(/<!|@everyone/)

      const picky = `#!/bin/sh\nfile=\${1#--config=}\ncat >/dev/null\nif grep dead "$file" >&2; then exit 1; fi\ncat "$file" >> ${folder}/got\n`
      fs.writeFileSync(path.join(folder, 'apprise'), picky)
      const two = channelOf('apprise', {urls: secret('# chats\njson://dead/key\n\njson://alive\n')})
      const {details, kind, message: reason} = expectErr(await two.send(message, apprise))
      expect([kind, read('got')]).to.deep.equal(['partial', 'json://alive\n'])
      expect(JSON.stringify([reason, details]))
        .to.contain('URL 1: ')
        .and.not.to.contain('dead/key')
      expect(expectErr(await two.send(message, apprise, {only: details!.retryFor![0]!})).kind).to.equal('task-failed')
      expect(read('got')).to.equal('json://alive\n')
    } finally {
      fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
    }
  })
})
