import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import net, {type AddressInfo, type Server, type Socket} from 'node:net'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {soakRounds} from '../helpers/rounds/soak.js'

const SERVICES = 480
const SECONDS = soakRounds(30)
/** Node.js 26 needs about 200 MiB for this many checks, even if no program floods it. */
const MAX_MIB = 250
const bin = fileURLToPath(new URL('../../bin/run.js', import.meta.url))

/** Ways in which a server can hang after it has accepted a connection. */
const HANGS: Readonly<Record<string, (socket: Socket) => void>> = {
  'says nothing': () => {},
  'never ends its headers': (socket) => void socket.write('HTTP/1.1 200 OK\r\nX-Long: '),
  'never ends its text': (socket) => void socket.write('HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nfine so far'),
  'sends a byte now and then'(socket) {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    const timer = setInterval(() => socket.write('.'), 100)
    socket.on('close', () => clearInterval(timer))
  },
  'never stops'(socket) {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    const more = (): void => void (socket.write('.'.repeat(1000)) && setTimeout(more, 5))
    socket.on('drain', more)
    more()
  },
}

async function listen(server: Server): Promise<number> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

describe(`${SERVICES} checks a second beside 20 that hang`, () => {
  it('health checks keep their interval and use little memory while others hang', async () => {
    const arrivals = new Map<string, number[]>()
    const fine = http.createServer(({url = ''}, response) => {
      arrivals.set(url, [...(arrivals.get(url) ?? []), Date.now()])
      response.end('ok')
    })
    const hanging = Object.values(HANGS).map((hang) =>
      net.createServer((socket) => void socket.on('error', () => {}).once('data', () => hang(socket))),
    )
    const port = await listen(fine)
    const others = await Promise.all(hanging.map((server) => listen(server)))
    const service = (name: string, check: object) => ({
      name,
      type: 'generic',
      backup: false,
      health_checks: [check],
    })
    const services = [
      ...Array.from({length: SERVICES}, (_, at) =>
        service(`s${at}`, {type: 'http', url: `http://127.0.0.1:${port}/${at}`}),
      ),
      ...others.flatMap((at, index) => [
        service(`h${index}`, {type: 'http', url: `http://127.0.0.1:${at}`, contains: 'never'}),
        service(`j${index}`, {type: 'http', url: `http://127.0.0.1:${at}`, json: {ok: true}}),
        service(`t${index}`, {type: 'http', url: `https://127.0.0.1:${at}`}),
      ]),
      ...['sleep 1000', 'trap "" TERM; sleep 1000', 'sleep 1000 & sleep 1000', 'yes', 'cat /dev/zero'].map((line, at) =>
        service(`c${at}`, {type: 'command', command: ['sh', '-c', line]}),
      ),
    ]
    const folder = new ConfigFolder()
    const file = folder.write(
      'homelab-autopilot.yaml',
      JSON.stringify({services, monitoring: {interval: '1s', uplink: []}}),
    )
    const child = spawn(process.execPath, [bin, 'autopilot', 'serve', '--listen', '127.0.0.1:0', '--file', file], {
      env: {...process.env, HOMELAB_CONFIG_DIR: folder.path},
      stdio: 'ignore',
    })
    const started = Date.now()
    await new Promise((resolve) => void setTimeout(resolve, SECONDS * 1000))
    const status = fs.readFileSync(`/proc/${child.pid}/status`, 'utf8')
    const memoryMib = Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024)
    child.kill('SIGTERM')
    await once(child, 'exit')
    for (const server of [fine, ...hanging]) server.close()

    fine.closeAllConnections()
    folder.remove()
    const counts = [...arrivals.values()].map((times) => times.length)
    const pauses = [...arrivals.values()].flatMap((times) => times.slice(1).map((time, at) => time - times[at]!))
    const found = {
      services: counts.length,
      least: Math.min(...counts),
      longestMs: pauses.reduce((longest, pause) => Math.max(longest, pause), 0),
      memoryMib,
    }
    process.stdout.write(`    ${JSON.stringify({...found, seconds: (Date.now() - started) / 1000})}\n`)
    expect(found.services).to.equal(SERVICES)
    expect(found.longestMs).to.be.below(5000)
    expect(found.memoryMib).to.be.below(MAX_MIB)
  }).timeout((SECONDS + 60) * 1000)
})
