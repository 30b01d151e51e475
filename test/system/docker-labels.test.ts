import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {hostedLines, servicesOnHosts} from '../../src/autopilot/config/draft.js'
import type {RawService} from '../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../src/autopilot/config/settings.js'
import type {ConfigContext} from '../../src/autopilot/core/config-context.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {readProject} from '../../src/autopilot/platforms/docker/application.js'
import {checkRecreatable} from '../../src/autopilot/platforms/docker/compose/drift.js'
import {kindOf} from '../../src/autopilot/platforms/service-kinds.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {probe} from '../helpers/autopilot/probe.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'
import {COMPOSE, describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

describeAsRoot('Docker applications as they were started', () => {
  const docker = new TestDocker()
  const programs = new Programs(docker.environment, {memory: {folder: docker.at('state'), results: new Map()}})
  const autopilot = new StubAutopilot({programs})
  const at = (name: string): string => docker.at(name)
  const volume = (name: string): string => at(`data-root/volumes/${name}/_data`)

  before(async () => {
    await docker.start()
    docker.publish('app', {version: '1', runs: 'exec /busybox sleep 1000'})
  })
  after(() => docker.stop())
  afterEach(() => docker.run('sh', '-c', 'docker ps --all --quiet | xargs -r docker rm --force'))

  function write(file: string, content: object | string): void {
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content))
  }

  const service = (more: object = {}) => ({
    image: docker.image('app'),
    network_mode: 'none',
    stop_signal: 'SIGKILL',
    ...more,
  })
  const compose = (folder: string, words: string, variables: readonly string[] = []): string =>
    docker.run('env', ...variables, 'sh', '-c', COMPOSE, folder, ...words.split(' '))
  const run = (name: string, ...options: readonly string[]): string =>
    docker.run(
      'docker',
      'run',
      '--detach',
      '--network=none',
      '--stop-signal=KILL',
      `--name=${name}`,
      ...options,
      docker.image('app'),
    )
  /** Returns the Compose services and the names of the other containers that are running. */
  const running = (): string[] =>
    docker
      .run('docker', 'ps', '--format', '{{or (.Label "com.docker.compose.service") .Names}}')
      .split('\n')
      .filter(Boolean)
      .sort()
  const mountsOf = (project: string): string[] => {
    const ids = docker.run('docker', 'ps', '--quiet', `--filter=label=com.docker.compose.project=${project}`)
    const sources = docker.run(
      'docker',
      'inspect',
      '--format={{range .Mounts}}{{println .Source}}{{end}}',
      ...ids.trim().split('\n'),
    )
    return sources.split('\n').filter(Boolean).sort()
  }

  async function discovered(): Promise<string[]> {
    const found = expectOk(await servicesOnHosts(['localhost'], programs, {file: ''}))
    return hostedLines(found.get('localhost')!, new Set())
  }

  function configured(settings: object) {
    const raw = {name: 'app', type: 'docker', ...settings} as RawService
    const reading = {file: '', timeZone: 'UTC', env: {}} as unknown as ConfigContext
    const {monitoring, services} = autopilotSettings({monitoring: {timeout: '5m'}, services: [raw]}, [], reading)
    const own = services[0]!
    return {
      service: own,
      paths: async () => kindOf(own).layout!.paths(own, programs),
      power: async (change: 'start' | 'stop') => kindOf(own).power!(change, own, autopilot),
      problem: () => probe(monitoring.services[0]!.checks[0]!, programs),
    }
  }

  it('keeps the name, files, env file and profiles of a project, also after docker compose down', async () => {
    const folder = at('site/a,b')
    write(`${folder}/base.yaml`, {
      services: {
        web: service({volumes: ['${DATA:-./empty}:/data']}),
        worker: service({profiles: ['jobs']}),
        debug: service({profiles: ['debug']}),
      },
    })
    write(at('site/prod.yaml'), {services: {web: {volumes: ['db:/db']}}, volumes: {db: {}}})
    write(at('site/prod.env'), `DATA=${at('photos')}\n`)
    const options = '-p prod -f a,b/base.yaml -f prod.yaml --env-file prod.env --profile jobs'
    compose(at('site'), `${options} up -d`)
    const app = configured({compose: folder})
    const data = [at('photos'), volume('prod_db')].sort()
    expect(expectOk(await app.paths())).to.have.members([folder, at('site/prod.yaml'), at('site/prod.env'), ...data])

    compose(at('site'), `${options} down`)
    expectOk(await app.power('start'))
    expect(running()).to.deep.equal(['web', 'worker'])
    expect(mountsOf('prod')).to.deep.equal(data)
  })

  it('tells two projects in one folder apart, and refuses to recreate one without its shell variables', async () => {
    const folder = at('twins')
    const web = service({volumes: ['${PWD}/${DATA:-data}:/data'], environment: {KEY: '${SECRET:-none}'}})
    write(`${folder}/compose.yaml`, {services: {web}})
    compose(folder, '-p a up -d', ['DATA=other'])
    compose(folder, '-p b up -d', ['SECRET=hunter2'])
    expect(await discovered()).to.deep.equal([
      `{name: a, type: docker, compose: ${folder}, project: a}`,
      `{name: b, type: docker, compose: ${folder}, project: b}`,
    ])
    expect(await configured({compose: folder}).problem()).to.contain(`started from ${folder}: a, b`)

    const refusal = async (project: string): Promise<string> => {
      const read = expectOk(await readProject({path: folder, project}, programs))
      return expectErr(await checkRecreatable(read, programs)).message
    }

    const change = `web would mount ${folder}/data instead of ${folder}/other at /data`
    expect(await refusal('a')).to.contain(change)
    expect(await refusal('b'))
      .to.contain('web was started with a value for SECRET')
      .and.not.contain('hunter2')
    docker.run('sh', '-c', 'docker rm --force $(docker ps --quiet --filter label=com.docker.compose.project=a)')
    const started = await configured({compose: folder, project: 'a'}).power('start')
    expect(expectErr(started).message).to.contain(change)
  })

  const SHELL_SETTINGS = [
    ['ports', ['${VALUE:-0.0.0.0}:18080:80', '18081-18082:81-82/udp', '83', '[::1]:18084:84'], '127.0.0.1'],
    ['user', '${VALUE:-0}:0', '1000'],
    ['command', `sh -c 'echo "$$HOME" \${VALUE:-open}'`, 'hunter2'],
    ['entrypoint', ['/busybox', '${VALUE:-true}'], 'false'],
    ['labels', ['price=5$$', 'empty', 'login=${VALUE:-none}'], 'hunter2'],
    ['network_mode', '${VALUE:-host}', 'none'],
    ['devices', ['${VALUE:-/dev/null}:/dev/stick', '/dev/full'], '/dev/zero'],
    ['cap_drop', ['${VALUE:-MKNOD}', 'cap_chown'], 'NET_RAW'],
    ['cap_add', ['${VALUE:-SYS_ADMIN}'], 'CHOWN'],
    ['privileged', '${VALUE:-true}', 'false'],
    ['read_only', '${VALUE:-false}', 'true'],
    ['networks', ['back'], 'private'],
  ] as const
  for (const [key, setting, value] of SHELL_SETTINGS) {
    it(`refuses to recreate a container whose ${key} would lose a shell variable`, async () => {
      const folder = at(`shell-${key}`)
      const networks = key === 'networks' ? {back: {name: '${VALUE:-public}', internal: true}} : undefined
      const web = service({...(networks && {network_mode: undefined}), [key]: setting})
      write(`${folder}/compose.yaml`, {version: '3.8', services: {web}, networks})
      const check = async () => checkRecreatable(expectOk(await readProject({path: folder}, programs)), programs)

      compose(folder, 'up --no-start')
      expectOk(await check())

      compose(folder, 'up --no-start --force-recreate', [`VALUE=${value}`])
      expect(expectErr(await check()).message)
        .to.contain(`"${key}" of web would change, and depends on VALUE`)
        .and.not.contain(value)

      write(`${folder}/.env`, `VALUE=${value}\n`)
      expectOk(await check())
    })
  }

  for (const [kind, definition] of [
    ['secrets', {environment: 'VALUE'}],
    ['configs', {environment: 'VALUE'}],
    ['configs', {content: 'name=${COMPOSE_PROJECT_NAME} port=${PORT:-80} price=$$FIVE password=${VALUE}'}],
  ] as const) {
    const [key] = Object.keys(definition)
    it(`refuses to recreate a container whose ${kind} get their ${key} from the shell`, async () => {
      const folder = at(`shell-${kind}-${key}`)
      write(`${folder}/compose.yaml`, {services: {web: service({[kind]: ['key']})}, [kind]: {key: definition}})
      const check = async () => checkRecreatable(expectOk(await readProject({path: folder}, programs)), programs)

      compose(folder, 'up --detach', ['VALUE=hunter2'])
      expect(expectErr(await check()).message)
        .to.contain('a secret or config depends on VALUE')
        .and.not.contain('hunter2')

      write(`${folder}/.env`, 'VALUE=hunter2\n')
      expectOk(await check())
    })
  }

  it('includes the siblings of a project, even if its files are gone', async () => {
    const folder = at('cloud')
    write(`${folder}/compose.yaml`, {services: {master: service({volumes: ['own:/data']})}, volumes: {own: {}}})
    compose(folder, 'up -d')
    for (const name of ['files', 'restore']) {
      run(name, '--label=com.docker.compose.project=cloud', '--volume=files:/data')
    }

    docker.run('docker', 'stop', 'restore')
    const app = configured({compose: folder})
    expectOk(await app.power('stop'))
    expect(running()).to.deep.equal([])
    expectOk(await app.power('start'))
    expect(running()).to.deep.equal(['files', 'master'])

    fs.rmSync(folder, {recursive: true})
    expect(expectOk(await app.paths())).to.have.members([volume('cloud_own'), volume('files')])
    expect(await app.problem()).to.equal(undefined)
  })

  it('finds a Portainer stack in the volume of Portainer, with its bind mounts on the host', async () => {
    const inside = at('portainer/compose/7')
    const web = service({volumes: ['./files:/${TARGET}'], env_file: ['stack.env']})
    write(`${inside}/docker-compose.yml`, {version: '3.8', services: {web}})
    write(`${inside}/stack.env`, 'TARGET=data\n')
    compose(inside, `-p wiki -f ${inside}/docker-compose.yml --env-file ${inside}/stack.env up -d`)
    run('portainer', `--volume=portainer:${at('portainer')}`, `--volume=${at('socket')}:/var/run/docker.sock`)
    const folder = `${volume('portainer')}/compose/7`
    fs.mkdirSync(folder, {recursive: true})
    docker.run('mv', `${inside}/docker-compose.yml`, `${inside}/stack.env`, folder)

    expect(await discovered()).to.deep.equal([
      `{name: wiki, type: docker, compose: ${folder}, project: wiki}`,
      '{name: portainer, type: docker, container: portainer}',
    ])
    const app = configured({compose: folder, project: 'wiki'})
    expect(expectOk(await app.paths())).to.have.members([folder, inside])
    docker.run('sh', '-c', 'docker rm --force $(docker ps --quiet --filter label=com.docker.compose.project=wiki)')
    expectOk(await app.power('start'))
    expect(mountsOf('wiki')).to.deep.equal([`${inside}/files`])
    expectOk(await checkRecreatable(expectOk(await readProject({path: folder}, programs)), programs))
  })

  it('backs up, checks, stops and starts containers from docker run, and ignores the labels of their images', async () => {
    const labels = {project: 'evil', service: 'web', oneoff: 'False', 'project.working_dir': '/etc'}
    const changes = Object.entries(labels).map(([name, value]) => `--change=LABEL com.docker.compose.${name}=${value}`)
    docker.run('docker', 'import', ...changes, at('root.tar'), 'labeled')
    docker.run('docker', 'create', '--name=old', '--volume=old:/data', 'labeled', 'true')
    run('vault', '--volume=vault:/data', `--volume=${at('keys')}:/keys`)
    run('tunnel')
    run('shell', '--rm', '--volume=vault:/data')
    expect(await discovered()).to.deep.equal([
      '{name: old, type: docker, container: old, health_checks: []}',
      '{name: tunnel, type: docker, container: tunnel, backup: false}',
      '{name: vault, type: docker, container: vault}',
    ])

    const app = configured({container: 'vault'})
    expect(expectOk(await app.paths())).to.have.members([at('keys'), volume('vault')])
    expectOk(await app.power('stop'))
    expect(await app.problem()).to.equal('vault is exited')
    expectOk(await app.power('start'))
    expect(await app.problem()).to.equal(undefined)

    const lab = await FileLab.create()
    try {
      lab.programs = programs
      for (const folder of [volume('vault'), at('keys')]) write(`${folder}/secret`, 'secret')

      expect(expectOk(await lab.backUp(app.service)).findings).to.equal(undefined)
    } finally {
      lab.remove()
    }
  })
})
