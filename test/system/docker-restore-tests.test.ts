import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../src/autopilot/core/settings/settings.js'
import {currentRecord} from '../../src/autopilot/platforms/docker/backup/describe.js'
import {uncoveredData} from '../../src/autopilot/platforms/uncovered.js'
import {testOutcome, testRestore} from '../../src/autopilot/restore/restore-tests/test-restore.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {probe} from '../helpers/autopilot/probe.js'
import {DockerHost} from '../helpers/programs/docker-host.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectOk} from '../helpers/result.js'

const RUN = '20260131-033000-aaaa'
const STAY = 'trap "exit 0" TERM; /busybox sleep 1000 & wait'

describeAsRoot('Docker services', () => dockerServiceTests(false))
describeAsRoot('Docker services on a host, for an autopilot without Docker', () => dockerServiceTests(true))

function dockerServiceTests(isOnHost: boolean): void {
  const host = new DockerHost()
  const {docker} = host
  const server = isOnHost ? host : docker
  const programs = isOnHost ? host.programs : new Programs(docker.environment)
  let lab: FileLab

  before(async () => {
    await server.start()
    docker.run('docker', 'import', '--change', 'ENTRYPOINT ["/busybox", "sh", "-c"]', docker.at('root.tar'), 'box')
  })
  after(() => server.stop())

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.programs = programs
    lab.timing = {...lab.timing, sleep: () => systemClock.sleep(100)}
  })
  afterEach(() => {
    docker.run('sh', '-c', 'docker ps --all --quiet | xargs -r docker rm --force --volumes')
    lab.remove()
  })

  const dockerService = (settings: Partial<ServiceSettings>): ServiceSettings => ({
    name: 'shop',
    type: 'docker',
    backup: true,
    paths: [],
    exclude: [],
    ...(isOnHost && {host: host.address}),
    ...settings,
  })

  function writeProject(services: Readonly<Record<string, object>>, more: object = {}): void {
    const all = Object.entries(services).map(([name, own]) => [name, {image: 'box', network_mode: 'none', ...own}])
    lab.write('compose.yaml', JSON.stringify({services: Object.fromEntries(all) as object, ...more}))
    lab.service = dockerService({compose: lab.source})
  }

  const compose = (...args: readonly string[]) => docker.compose(lab.source, ...args)
  const run = (...args: readonly string[]) => docker.run('docker', 'run', '--network=none', ...args)

  /** Tests the newest backup, and returns the outcome without its duration. */
  async function restoreTest(): Promise<string> {
    const autopilot = lab.open()
    const tested = await testRestore(autopilot, RUN, lab.service, {signal: autopilot.signal})
    expect(docker.run('docker', 'ps', '--all', '--quiet', '--filter', 'name=homelab-test')).to.equal('')
    return tested.match(
      (result) =>
        [
          testOutcome({...result, seconds: 0}),
          ...result.checks.slice(isOnHost ? 2 : 1),
          ...(result.warnings ?? []),
        ].join('; '),
      ({message}) => message,
    )
  }

  it('a project is tested as it was started, with its limits, and without reaching the originals', async () => {
    const secret = lab.at('secret')
    fs.writeFileSync(secret, 'original\n')
    lab.write('www/site/page', 'hello\n')
    lab.write('production.env', 'GREETING=hello\n')
    const reader = [
      'until /busybox wget -q -O - http://web/page | /busybox grep -qx "$$GREETING"; do /busybox sleep 0.1; done',
      '/busybox grep -q "NoNewPrivs:.1" /proc/self/status',
      '/busybox grep -q "CapBnd:.0*$$" /proc/self/status',
      '/busybox grep -qx original /run/secrets/key',
      '/busybox touch /tmp/ready',
      STAY,
    ]
    writeProject(
      {
        setup: {command: ['true']},
        web: {command: ['exec /busybox httpd -f -p 80 -h /site'], volumes: ['./www/site:/site'], restart: 'always'},
        reader: {
          command: [reader.join(' && ')],
          environment: {GREETING: '${GREETING}'},
          healthcheck: {test: ['CMD', '/busybox', 'ls', '/tmp/ready'], interval: '100ms', retries: 1000},
          cap_drop: ['ALL'],
          security_opt: ['no-new-privileges:true'],
          read_only: true,
          tmpfs: ['/tmp'],
          secrets: ['key'],
          // The site is below a writable mount.
          volumes: ['./www:/www'],
        },
      },
      {secrets: {key: {file: secret}}},
    )
    compose('--project-name', 'store', '--env-file', 'production.env', 'up', '--detach')
    const checks = [{type: 'http', url: 'http://shop.lan/page', contains: 'hello', timeoutMs: 60_000}]
    lab.service = {...lab.service, restoreTest: {priority: 'normal', checks}}
    expectOk(await lab.backUp())
    fs.writeFileSync(secret, 'changed\n')
    fs.rmSync(lab.source, {recursive: true})

    expect(await restoreTest()).to.equal('restored in 0s; 3 containers; http://shop.lan/page')
  })

  it('a project that its container can change is tested by its containers, in their order', async () => {
    const server = 'exec /busybox httpd -f -p 80 -h /app'
    const changes = ['ENTRYPOINT ["/busybox", "sh", "-c"]', `CMD ["${server}"]`, 'EXPOSE 80']
    docker.run('docker', 'import', ...changes.map((change) => `--change=${change}`), docker.at('root.tar'), 'server')
    const healthcheck = {test: ['CMD', '/busybox', 'ls', '/app/page'], interval: '100ms', retries: 100}
    const services = {
      setup: {command: ['/busybox sleep 1; echo hello >/app/page'], volumes: ['.:/app']},
      web: {
        image: 'server',
        healthcheck,
        volumes: ['.:/app'],
        depends_on: {setup: {condition: 'service_completed_successfully'}},
      },
      worker: {
        image: 'server',
        command: [`[ -f /app/page ] || exit 1; ${STAY}`],
        volumes: ['.:/app'],
        depends_on: {web: {condition: 'service_healthy'}},
      },
    }
    writeProject(services)
    compose('up', '--detach')
    fs.rmSync(path.join(lab.source, 'page'))
    fs.writeFileSync(lab.at('other.env'), 'PASSWORD=hunter2\n')
    fs.symlinkSync(lab.at('other.env'), path.join(lab.source, '.env'))
    writeProject({...services, intruder: {image: '127.0.0.1:1/${PASSWORD}'}})
    const checks = [{type: 'http', url: 'http://shop.lan/page', contains: 'hello', timeoutMs: 60_000}]
    lab.service = {...lab.service, restoreTest: {priority: 'normal', checks}}

    expectOk(await lab.backUp())

    expect(JSON.stringify(expectOk(await currentRecord(lab.service, programs)))).not.to.contain('hunter2')
    expect(await restoreTest()).to.equal('restored in 0s; 3 containers; http://shop.lan/page')
  })

  it('a container from docker run is tested, fails without its data, and is not started if it needs its host', async () => {
    lab.write('page', 'hello\n')
    lab.service = dockerService({container: 'notes'})
    const script = `[ -f /data/page ] || exit 0; ${STAY}`
    run('--detach', '--name=notes', `--volume=${lab.source}:/data`, 'box', script)
    expectOk(await lab.backUp())
    expect(await restoreTest()).to.equal('restored in 0s; 1 container')

    docker.run('docker', 'rm', '--force', 'notes')
    run('--detach', '--name=notes', `--volume=${lab.source}:/data`, '--pid=host', 'box', STAY)
    expectOk(await lab.backUp())
    expect(await restoreTest()).to.equal(
      'restored in 0s: files intact, service only partly tested; the containers were not started: notes cannot be isolated from its host because of its "pid" setting',
    )

    docker.run('docker', 'rm', '--force', 'notes')
    run('--detach', '--name=notes', `--volume=${lab.source}:/data`, 'box', `[ -f /data/other ] || exit 1; ${STAY}`)
    expectOk(await lab.backUp())
    expect(await restoreTest()).to.match(/^check: notes exited with code 1/)
  })

  if (isOnHost) return

  it('a finished one-shot container is not down, but a stopped server is', async () => {
    writeProject({setup: {command: ['true']}, web: {command: [STAY]}, db: {command: [STAY], container_name: 'db'}})
    compose('up', '--detach')
    docker.run('sh', '-c', 'docker wait $(docker ps --all --quiet --filter label=com.docker.compose.service=setup)')
    const check = {type: 'compose', path: lab.source, timeoutMs: 300_000}
    expect(await probe(check, programs)).to.equal(undefined)
    docker.run('docker', 'stop', 'db')
    expect(await probe(check, programs)).to.match(/^db exited/)
  })

  it('containers and volumes with data that no service covers are listed with their config lines', async () => {
    for (const name of ['covered', 'wiki', 'job', 'manual']) lab.write(`${name}/file`, name)

    const create = (name: string) =>
      docker.run('docker', 'create', `--name=${name}`, `--volume=${path.join(lab.source, name)}:/data`, 'box', STAY)
    for (const name of ['covered', 'wiki', 'manual', 'empty']) create(name)

    run(`--volume=${path.join(lab.source, 'job')}:/data`, 'box', 'true')
    run('--rm', '--volume=orphan:/data', '--volume=unused:/unused', 'box', 'echo 1 > /data/file')
    const services = [
      dockerService({name: 'wiki', container: 'covered', backup: false}),
      {...lab.service, paths: [path.join(lab.source, 'manual')]},
    ]
    const orphan = docker.at('data-root/volumes/orphan/_data')
    expect(await uncoveredData(services, programs)).to.deep.equal([
      {
        host: 'localhost',
        items: [
          {title: 'container wiki', line: '- {name: wiki-2, type: docker, container: wiki}'},
          {title: 'volume orphan', line: `- {name: orphan, type: generic, backup_paths: ["${orphan}"]}`},
        ],
      },
    ])
  })
}
