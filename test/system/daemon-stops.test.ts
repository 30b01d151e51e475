import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {systemdUnit} from '../../src/autopilot/setup/install/systemd-unit.js'
import {alertChannel, alertsOf, succeed} from '../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {NOON, PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {commandLineOf, descendantsOf, signalAll} from '../helpers/programs/process-tree.js'

/** At SIGTERM, it creates the file `stopping`, and then waits for as long as the file `hold` exists. */
const SLOW_SERVER = [
  'end() { /busybox touch /control/stopping; while [ -e /control/hold ]; do /busybox sleep 0.1; done; exit; }',
  'trap end TERM',
  '/busybox touch /control/started',
  '/busybox sleep 9999 & wait',
].join('; ')
/** Longer than an interrupted command waits for other work. */
const SHUTDOWN_MS = 4000

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isMet())) await sleep(100)
}

describeAsRoot('a daemon that is stopped while a slow container shuts down', function () {
  this.timeout(600_000)
  let docker: TestDocker
  let site: FolderSite
  let daemon: ChildProcess
  let log: string

  const containers = (format: string): string => docker.run('docker', 'ps', '--all', `--format=${format}`).trim()
  const volumes = (): string => docker.run('docker', 'volume', 'ls', '--quiet')
  const environment = () => ({...process.env, ...site.env, HOMELAB_CONFIG_DIR: site.home, TZ: NOON})
  const isShuttingDown = (): boolean => fs.existsSync(site.at('control/stopping'))
  const release = (): void => fs.rmSync(site.at('control/hold'), {force: true})

  /** Starts the daemon, which resumes an interrupted run. Returns the address of its API. */
  async function serve(): Promise<string> {
    daemon = spawn(RUNTIME, [PROGRAM, 'autopilot', 'serve', '--listen', '127.0.0.1:0'], {
      env: environment(),
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    daemon.stderr!.on('data', (text: Buffer) => (log += text.toString()))
    const [printed] = (await once(daemon.stdout!, 'data')) as [Buffer]
    return `${/http:\/\/[^/]+\//.exec(printed.toString())![0]}api/v1`
  }

  async function post(url: string, body: object): Promise<void> {
    const token = fs.readFileSync(site.at('state/autopilot/dashboard-token'), 'utf8').trim()
    const headers = {authorization: `Bearer ${token}`, 'content-type': 'application/json'}
    const response = await fetch(url, {method: 'POST', headers, body: JSON.stringify(body)})
    expect(response.ok, await response.text()).to.equal(true)
  }

  /** Runs an autopilot command, and kills it while it waits for the container. */
  async function killCommand(...words: string[]): Promise<void> {
    const command = spawn(RUNTIME, [PROGRAM, 'autopilot', ...words], {env: environment()})
    await until(isShuttingDown)
    signalAll('KILL', [command.pid!, ...descendantsOf(command.pid!)])
    await once(command, 'exit')
  }

  /** Has the daemon begin each kind of run, and returns when it waits for the container. */
  const BEGIN = {
    async backup() {
      await post(`${await serve()}/runs`, {kind: 'backup', services: ['app']})
      await until(isShuttingDown)
    },
    // The API starts no restores, so the daemon takes over that of a killed command.
    async restore() {
      site.write('app/data/page', 'vandalized')
      await killCommand('restore', 'app', '--in-place', '--yes')
      await serve()
      await until(() => descendantsOf(daemon.pid!).some((pid) => commandLineOf(pid).startsWith('docker stop')))
    },
    async update() {
      docker.publish('app', {runs: SLOW_SERVER, version: '2'})
      await post(`${await serve()}/runs`, {kind: 'update', services: ['app']})
      await until(isShuttingDown)
    },
  }

  /** Stops the daemon as systemd does with our unit, while the container needs some more seconds. */
  async function stopAsUnit(): Promise<void> {
    const isMixed = systemdUnit({command: [], environment: {}}).includes('\nKillMode=mixed\n')
    const processes = [daemon.pid!, ...descendantsOf(daemon.pid!)]
    const exit = once(daemon, 'exit')
    signalAll('TERM', isMixed ? [daemon.pid!] : processes)
    await sleep(SHUTDOWN_MS)
    release()
    expect(await exit).to.deep.equal([0, null])
    signalAll('KILL', processes)
    expect(containers('{{.State}}')).to.equal('running')
  }

  async function kill(): Promise<void> {
    const exit = once(daemon, 'exit')
    signalAll('KILL', [daemon.pid!, ...descendantsOf(daemon.pid!)])
    await exit
  }

  async function setUp(kind: keyof typeof BEGIN, more: object = {}): Promise<void> {
    const settings = kind === 'backup' ? {consistency: 'stop'} : {update: {strategy: 'compose', watch: '0s'}}
    const app = {name: 'app', type: 'docker', compose: site.at('app'), exclude_mounts: [site.at('control')]}
    const config = {
      backup: {root: site.at('main'), restore_testing: {enabled: false}},
      monitoring: {interval: '1h'},
      notifications: [alertChannel(site.alertFile)],
      services: [{...app, ...settings, ...more}],
    }
    site.write('homelab-autopilot.yaml', JSON.stringify(config))
    if (kind === 'restore') await succeed(site, 'autopilot', 'backup', 'run')

    site.write('control/hold', '')
  }

  beforeEach(async () => {
    docker = new TestDocker()
    site = new FolderSite()
    log = ''
    await docker.start()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    docker.publish('app', {runs: SLOW_SERVER, version: '1'})
    const web = {
      image: docker.image('app'),
      network_mode: 'none',
      restart: 'unless-stopped',
      stop_grace_period: '120s',
      volumes: ['./data:/data', `${site.at('control')}:/control`, '/anonymous'],
    }
    site.write('app/compose.yaml', JSON.stringify({services: {web}}))
    site.write('app/data/page', 'text')
    fs.mkdirSync(site.at('control'))
    docker.compose(site.at('app'), 'up', '--detach')
    await until(() => fs.existsSync(site.at('control/started')))
  })

  afterEach(async function () {
    if (this.currentTest?.state === 'failed') process.stderr.write(log)

    release()
    if (daemon?.exitCode === null && daemon.signalCode === null) await kill()

    await docker.stop()
    site.remove()
  })

  /** Starts the next daemon, lets the container exit, and expects the run to succeed without an alert. */
  async function expectCompletion(kind: keyof typeof BEGIN, originalVolumes: string): Promise<void> {
    const loggedBefore = log.length
    await serve()
    await sleep(SHUTDOWN_MS)
    release()
    await until(() => new RegExp(`${kind} \\S+: \\d ok`).test(log.slice(loggedBefore)))

    expect(log)
      .to.contain('1 ok (app)')
      .and.not.match(/error|failed/)
    const version = kind === 'update' ? '2' : '1'
    const format = '{{.Names}} {{.State}} {{.Label "org.opencontainers.image.version"}}'
    expect(containers(format)).to.equal(`app-web-1 running ${version}`)
    expect(volumes()).to.equal(originalVolumes)
    expect(fs.readFileSync(site.at('app/data/page'), 'utf8')).to.equal('text')
    expect(alertsOf(site).filter(({phase}) => phase === 'begins')).to.deep.equal([])
  }

  for (const kind of ['backup', 'restore', 'update'] as const) {
    for (const [how, end] of Object.entries({'is stopped': stopAsUnit, 'is killed': kill})) {
      it(`the application runs after the daemon ${how} during its ${kind}, which the next start completes`, async () => {
        const originalVolumes = volumes()
        await setUp(kind)
        await BEGIN[kind]()
        await end()
        await expectCompletion(kind, originalVolumes)
      })
    }
  }

  for (const [how, end] of Object.entries({'is stopped': stopAsUnit, 'is killed': kill})) {
    it(`an update is installed after the daemon ${how} during the backup before it`, async () => {
      const originalVolumes = volumes()
      await setUp('update', {consistency: 'stop'})
      await BEGIN.update()
      await end()
      await expectCompletion('update', originalVolumes)
      expect((await site.homelab('autopilot', 'resume')).stdout).to.contain('no unfinished run')
    })
  }

  for (const command of ['stop app --yes', 'backup run app']) {
    it(`start waits for the shutdown that a killed "${command}" has begun, and restarts nothing else`, async () => {
      const startTime = (): string => docker.run('docker', 'inspect', '--format={{.State.StartedAt}}', 'app-web-1')
      const original = startTime()
      await setUp('backup')
      await killCommand(...command.split(' '))
      await Promise.all([succeed(site, 'autopilot', 'start', 'app'), sleep(SHUTDOWN_MS).then(release)])
      const restarted = startTime()
      expect(restarted).not.to.equal(original)

      await succeed(site, 'autopilot', 'start', 'app')
      expect([containers('{{.State}}'), startTime()]).to.deep.equal(['running', restarted])
    })
  }

  it('an update starts a container of a profile that Compose had replaced before it was killed', async () => {
    const {services} = JSON.parse(fs.readFileSync(site.at('app/compose.yaml'), 'utf8'))
    const worker = {image: docker.image('app'), network_mode: 'none', profiles: ['extra']}
    site.write('app/compose.yaml', JSON.stringify({services: {...services, worker}}))
    docker.compose(site.at('app'), '--profile=extra', 'up', '--detach')
    await setUp('update')
    await BEGIN.update()
    await until(() => containers('{{.Names}} {{.State}}').split('\n').includes('app-worker-1 created'))
    await kill()
    release()

    await serve()
    await until(() => /update \S+: \d ok/.test(log))
    expect(log).to.contain('1 ok (app)')
    expect(containers('{{.State}} {{.Label "org.opencontainers.image.version"}}')).to.equal('running 2\nrunning 2')
  })

  it('an update starts a container of a profile that Compose had stopped, but none that the user had', async () => {
    docker.publish('other', {runs: 'trap exit TERM; /busybox sleep 9999 & wait', version: '1'})
    const {services} = JSON.parse(fs.readFileSync(site.at('app/compose.yaml'), 'utf8'))
    const tool = {image: docker.image('other'), network_mode: 'none', profiles: ['extra']}
    const ui = {...tool, depends_on: {web: {condition: 'service_started', restart: true}}}
    site.write('app/compose.yaml', JSON.stringify({services: {...services, tool, ui}}))
    docker.compose(site.at('app'), '--profile=extra', 'up', '--detach')
    docker.run('docker', 'stop', 'app-tool-1')
    await setUp('update')
    await BEGIN.update()
    await kill()
    expect(containers('{{.Names}} {{.State}}')).to.contain('app-ui-1 exited')
    release()

    await serve()
    await until(() => /update \S+: \d ok/.test(log))
    expect(log).to.contain('1 ok (app)')
    const states = containers('{{.Names}} {{.State}}').split('\n')
    expect(states).to.have.members(['app-tool-1 exited', 'app-ui-1 running', 'app-web-1 running'])
  })

  it('an update keeps the anonymous volume if Compose was killed after it had deleted the old container', async () => {
    const originalVolumes = volumes()
    await setUp('update')
    await BEGIN.update()
    await kill()
    docker.run('docker', 'rm', '--force', 'app-web-1')
    await expectCompletion('update', originalVolumes)
  })
})
