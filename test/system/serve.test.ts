import {spawn, spawnSync, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import type {Message} from '../../src/autopilot/core/settings/notification.js'
import {ConfigFolder} from '../helpers/cli/config-folder.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {stopDaemon} from '../helpers/cli/run-process.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

describe('autopilot serve', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  let child: ChildProcess
  before(async () => {
    cluster = await startCluster()
    folder = new ConfigFolder()
  })
  after(async () => {
    await stopDaemon(child)
    await cluster.stop()
    folder.remove()
  })

  /** Starts the daemon, and returns how to call its API. */
  async function serve() {
    child = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
      env: {...process.env, ...cluster.env, HOMELAB_CONFIG_DIR: folder.path, TZ: NOON},
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const [printed] = (await once(child.stdout!, 'data')) as [Buffer]
    const url = /http:\/\/[^/]+\//.exec(printed.toString())![0]
    const token = fs.readFileSync(path.join(folder.path, 'state/autopilot/dashboard-token'), 'utf8').trim()
    const headers = {authorization: `Bearer ${token}`, 'content-type': 'application/json'}
    return async (what: string, body?: object) => {
      const request = body === undefined ? {headers} : {headers, method: 'POST', body: JSON.stringify(body)}
      return (await fetch(new URL(`api/v1/${what}`, url), request)).json()
    }
  }

  it('the daemon resumes an interrupted run after a crash, without repeating a step', async () => {
    folder.write(
      'homelab-autopilot.yaml',
      JSON.stringify({backup: {storage: 'nas'}, services: [{name: 'db', type: 'vm'}]}),
    )
    let isHeld = true
    const backups = (): number =>
      cluster.requests.filter(({method, path: target}) => method === 'POST' && target.endsWith('/vzdump')).length
    // The first process never learns that the backup has ended.
    cluster.intercept = ({path: target}) => (isHeld && target.includes('/tasks/') ? {drop: 'before'} : undefined)
    const first = await serve()
    const {run} = (await first('runs', {kind: 'backup', services: ['db']})) as {run: string}
    while (backups() === 0) await new Promise((resolve) => void setTimeout(resolve, 20))
    child.kill('SIGKILL')
    await once(child, 'exit')
    isHeld = false
    const second = await serve()
    let steps: {outcome: string}[] = []
    while (steps[0]?.outcome !== 'ok') {
      steps = ((await second(`runs/${run}`)) as {steps: typeof steps}).steps
      await new Promise((resolve) => void setTimeout(resolve, 50))
    }

    expect(backups()).to.equal(1)
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).to.deep.equal([0, null])
  })

  // Creating a namespace needs root.
  const test: (title: string, body: () => Promise<void>) => unknown =
    process.getuid?.() === 0 ? it : (title: string) => process.stderr.write(`Not run without root: ${title}\n`)
  test('refuses a second daemon in another container that shares the state folder', async () => {
    folder.write('homelab-autopilot.yaml', JSON.stringify({services: [{name: 'db', type: 'vm', backup: false}]}))
    await serve()
    const options = {env: {...process.env, ...cluster.env, HOMELAB_CONFIG_DIR: folder.path}, timeout: 60_000}
    const container = ['--pid', '--mount-proc', '--kill-child']
    const command = [RUNTIME, PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0']
    const second = spawn('unshare', [...container, ...command], {...options, killSignal: 'SIGKILL'})
    const [stderr, [exitCode]] = await Promise.all([text(second.stderr), once(second, 'exit')])
    const login = spawnSync(RUNTIME, [PROGRAM, 'autopilot', 'dashboard'], options)
    child.kill('SIGTERM')
    await once(child, 'exit')
    expect(stderr).to.contain('another autopilot daemon already uses')
    expect(exitCode).to.equal(6)
    expect(login.status, 'the first daemon is still registered').to.equal(0)
  })

  test('reports a lost internet connection once, and its return, with 200 services that need it', async () => {
    const network = `homelab-${process.pid}`
    const ip = (...args: readonly string[]): void => {
      expect(spawnSync('ip', args).status, `ip ${args.join(' ')}`).to.equal(0)
    }

    const address = ['addr', '203.0.113.1/32', 'dev', 'lo'] as const
    const connect = (how: 'add' | 'del'): void => ip('-n', network, address[0], how, ...address.slice(1))
    ip('netns', 'add', network)
    ip('-n', network, 'link', 'set', 'lo', 'up')
    connect('add')
    const within = ['netns', 'exec', network]
    const server = spawn('ip', [
      ...[...within, process.execPath, '-e'],
      "http.createServer((_, r) => r.end()).listen(80, () => console.log('up'))",
    ])
    await once(server.stdout, 'data')
    const log = path.join(folder.path, 'messages')
    fs.writeFileSync(log, '')
    const services = Array.from({length: 200}, (_, at) => ({
      name: `s${at}`,
      type: 'generic',
      backup: false,
      health_checks: [{type: 'http', url: `http://203.0.113.1/${at}`}],
    }))
    const channel = {type: 'command', on: ['all'], command: ['tee', '-a', log]}
    const monitoring = {interval: '1s', uplink: ['203.0.113.1:80']}
    const file = folder.write('other.yaml', JSON.stringify({services, monitoring, notifications: [channel]}))
    const serving = [RUNTIME, PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0', '--file', file]
    child = spawn('ip', [...within, ...serving], {
      env: {...process.env, HOMELAB_CONFIG_DIR: path.join(folder.path, 'other')},
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const events = (): string[] =>
      fs
        .readFileSync(log, 'utf8')
        .split('\n')
        .filter(Boolean)
        .flatMap((line) => (JSON.parse(line) as Message).notifications)
        .map(({event, service}) => `${service} ${event}`)
    const until = async (count: number): Promise<void> => {
      while (events().length < count) await new Promise((resolve) => void setTimeout(resolve, 100))
    }

    try {
      await once(child.stdout!, 'data')
      connect('del')
      await until(1)
      connect('add')
      await until(2)
      expect(events()).to.deep.equal(['internet connection service_down', 'internet connection service_recovered'])
    } finally {
      server.kill()
      child.kill()
      await once(child, 'exit')
      ip('netns', 'delete', network)
    }
  })
})
