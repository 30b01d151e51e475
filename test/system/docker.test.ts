import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {servicesOnHosts} from '../../src/autopilot/config/draft.js'
import type {RawService} from '../../src/autopilot/config/schema.js'
import {autopilotSettings} from '../../src/autopilot/config/settings.js'
import type {ConfigContext} from '../../src/autopilot/core/config-context.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {Sighting, Updater} from '../../src/autopilot/core/settings/update.js'
import {composeUpdater} from '../../src/autopilot/platforms/docker/updates/compose.js'
import {kindOf} from '../../src/autopilot/platforms/service-kinds.js'
import {previewUpdate} from '../../src/autopilot/updates/preview.js'
import {UpdateRuns} from '../../src/autopilot/updates/update.js'
import type {Failure} from '../../src/domain/failure.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {probe} from '../helpers/autopilot/probe.js'
import {StubAutopilot} from '../helpers/autopilot/stub-autopilot.js'
import {describeAsRoot, TestDocker, type TestImage} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const RUN = '20260131-033000-aaaa'

/** Writes its version into its volume at each start. */
const release = (version: string, then = 'exec /busybox sleep 1000'): TestImage => ({
  version,
  runs: `echo ${version} >> /data/starts; ${then}`,
})

describeAsRoot('Compose projects', () => {
  const docker = new TestDocker()
  const programs = new Programs(docker.environment)
  const autopilot = new StubAutopilot({programs})
  const compose = (folder: string, ...args: readonly string[]) => docker.compose(folder, ...args)

  before(() => docker.start())
  after(() => docker.stop())

  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.programs = programs
  })
  afterEach(() => lab.remove())

  /** Writes a Compose file, with a volume `data` for all. */
  function project(name: string, services: Readonly<Record<string, object>>): string {
    const folder = docker.at(name)
    fs.mkdirSync(folder)
    const common = {network_mode: 'none', stop_signal: 'SIGKILL', volumes: ['data:/data']}
    const all = Object.entries(services).map(([key, service]) => [key, {...common, ...service}])
    fs.writeFileSync(
      path.join(folder, 'docker-compose.yml'),
      JSON.stringify({version: '3.8', services: Object.fromEntries(all), volumes: {data: {}}}),
    )
    return folder
  }

  /** Returns a service as the config file describes it. */
  function configured(raw: Pick<RawService, 'name'> & Readonly<Record<string, unknown>>) {
    const reading = {file: '', timeZone: 'UTC', env: {}} as unknown as ConfigContext
    const {monitoring, services} = autopilotSettings(
      {monitoring: {timeout: '5m'}, services: [{...raw, type: 'docker'}]},
      [],
      reading,
    )
    return {service: services[0]!, checks: monitoring.services[0]!.checks}
  }

  /** Waits for this many lines from the project's containers in its volume, and returns them. */
  async function starts(folder: string, count: number): Promise<string[]> {
    const file = docker.at(`data-root/volumes/${path.basename(folder)}_data/_data/starts`)
    for (;;) {
      const lines = fs.existsSync(file) ? fs.readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
      if (lines.length >= count) return lines

      await sleep(50)
    }
  }

  it('Compose projects are backed up with their volumes, folders and dumps', async () => {
    docker.publish('notes', release('1'))
    const outside = docker.at('outside')
    fs.mkdirSync(outside)
    for (const name of ['photo', 'cache']) fs.writeFileSync(path.join(outside, name), name)

    const folder = project('notes', {
      app: {
        image: docker.image('${NAME}'),
        volumes: [
          'data:/data',
          `${outside}:/photos`,
          `${docker.at('films')}:/films`,
          '/etc/localtime:/etc/localtime:ro',
          `${docker.at('socket')}:/sock`,
        ],
      },
    })
    fs.writeFileSync(path.join(folder, '.env'), 'NAME=notes\n')
    const place = {name: 'notes', compose: path.join(folder, 'docker-compose.yml')}
    const {service} = configured({
      ...place,
      exclude: [docker.at('films'), path.join(outside, 'cache')],
      pre: `docker exec $(docker ps --quiet --filter volume=notes_data) /busybox cat /data/starts > dump`,
      post: 'rm dump; echo done >> posts',
    })
    lab.service = service
    expect(expectErr(await lab.backUp()).message).to.match(/^pre: /)
    expect(fs.readFileSync(path.join(folder, 'posts'), 'utf8')).to.equal('done\n')
    expect(expectErr(await lab.backUp(configured(place).service)).message).to.contain('notes_data does not exist')
    expect(expectOk(await lab.list())).to.deep.equal([])
    expectOk(await kindOf(service).power!('start', service, autopilot))
    await starts(folder, 1)
    expectOk(await kindOf(service).power!('stop', service, autopilot))
    expect(docker.run('docker', 'ps', '--quiet')).to.equal('')
    expect(expectOk(await servicesOnHosts(['localhost'], programs, {file: ''})).get('localhost')).to.deep.include({
      type: 'docker',
      name: 'notes',
      settings: {compose: folder},
    })
    expectOk(await kindOf(service).power!('start', service, autopilot))
    await starts(folder, 2)
    const {backup, findings} = expectOk(await lab.backUp())
    expect(findings).to.equal(undefined)
    const target = docker.at('restored')
    fs.mkdirSync(target)
    expectOk(await lab.restore(backup, target))
    expect(docker.run('find', target, '-type', 'f', '-printf', '/%P\n').trimEnd().split('\n').sort()).to.deep.equal(
      [
        '/_homelab/application.json',
        ...['.env', 'docker-compose.yml', 'dump', 'posts'].map((name) => path.join(folder, name)),
        ...[path.join(outside, 'photo'), docker.at('data-root/volumes/notes_data/_data/starts')],
      ].sort(),
    )
    expect(fs.readFileSync(path.join(target, folder, 'dump'), 'utf8')).to.equal('1\n1\n')
  })

  describe('updates', () => {
    const clock = {now: () => Date.now(), sleep: () => sleep(100)}
    const updater = (folder: string) =>
      composeUpdater(configured({name: path.basename(folder), compose: folder}).service, programs, clock)

    /** A container may run for a moment before it ends. */
    async function problemOf(updates: Updater): Promise<string> {
      for (;;) {
        const probed = await updates.probe()
        if (probed.isErr()) return probed.error.message

        await sleep(100)
      }
    }

    it('an update starts the new images, and returns to the old ones if the new containers exit', async () => {
      docker.publish('app', release('1'))
      const folder = project('one', {app: {image: docker.image('app')}})
      compose(folder, 'up', '--detach')
      docker.publish('app', release('2'))
      const updates = updater(folder)
      expect(expectOk(await updates.available())).to.deep.equal([
        {name: docker.image('app'), installed: '1', available: '2'},
      ])
      expect(docker.version('app')).to.equal('1')
      const first = expectOk(await updates.createRollbackPoint(RUN))!
      const done = [{name: docker.image('app'), installed: '1', available: '2'}]
      expect(expectOk(await updates.apply(RUN, false)).updates).to.deep.equal(done)
      // As after an interruption.
      expect(expectOk(await updater(folder).apply(RUN, false)).updates).to.deep.equal(done)
      expectOk(await updates.probe())
      expect(expectOk(await updates.available())).to.deep.equal([])
      docker.publish('app', release('3', 'exit 3'))
      expect(expectOk(await updates.available())).to.have.length(1)
      const second = expectOk(await updates.createRollbackPoint(RUN.replace('0330', '0430')))!
      expectOk(await updates.apply(RUN, false))
      expect(await problemOf(updates)).to.equal('app exited with code 3')
      expectOk(await updates.rollBack(second))
      expectOk(await updates.probe())
      expect(await starts(folder, 4)).to.deep.equal(['1', '2', '3', '2'])
      expect(expectOk(await updates.rollbackPoints())).to.deep.equal([second, first])
      const images = (): number => new Set(docker.run('docker', 'image', 'ls', '--all', '--quiet').split('\n')).size
      const before = images()
      expectOk(await updates.deleteRollbackPoint(first))
      expect(expectOk(await updates.rollbackPoints())).to.deep.equal([second])
      expect(images()).to.equal(before - 1)
    })

    it('a rollback keeps a folder that another project writes to, and a database there prevents the update', async () => {
      docker.publish('player', release('1', '[ ! -e /data/converted ] && exec /busybox sleep 1000'))
      docker.publish('loader', release('1'))
      const library = docker.at('player/library')
      const volumes = ['data:/data', `${library}:/library`]
      const folder = project('player', {app: {image: docker.image('player'), volumes}})
      compose(folder, 'up', '--detach')
      compose(project('loader', {app: {image: docker.image('loader'), volumes}}), 'up', '--detach')
      docker.publish('player', release('2', 'echo > /data/converted; echo > /library/new; exit 1'))
      lab.service = configured({name: 'player', compose: folder, update: {strategy: 'compose', watch: '0s'}}).service
      let skippedMs = 0
      lab.timing = {
        ...lab.timing,
        now: () => Date.now() + skippedMs,
        async sleep(ms) {
          skippedMs += 10 * ms
          await sleep(300)
        },
      }
      async function update(): Promise<Failure | undefined> {
        const opened = lab.open()
        const options = {parallel: 1, signal: opened.signal, ignoresAge: true}
        const [result] = (await opened.part(UpdateRuns).start([lab.service], options)).results
        return result?.ok === false ? result.error : undefined
      }

      const database = path.join(library, 'index.db')
      fs.writeFileSync(database, 'SQLite format 3'.padEnd(4096, '\0'))
      expect(expectErr(await previewUpdate(lab.open(), lab.service)).kind).to.equal('refused')
      expect((await update())?.message).to.contain(`cannot restore the database ${database}`)
      expect(await starts(folder, 1)).to.deep.equal(['1'])

      fs.rmSync(database)
      const failed = await update()
      expect(failed?.kind, failed?.message).to.equal('rolled-back')
      expect(String(failed?.hint)).to.contain(`kept ${library}, because loader`)
      expect(fs.readdirSync(library)).to.deep.equal(['new'])
      expectOk(await updater(folder).probe())
    })

    it('an update installs exactly the image that is old enough, also in a profile, and lists unchecked images', async () => {
      docker.publish('daily', release('1'))
      const folder = project('aged', {
        daily: {image: docker.image('daily'), profiles: ['on']},
        debug: {image: docker.image('debug'), profiles: ['off']},
      })
      compose(folder, '--profile', 'on', 'up', '--detach')
      let sightings: readonly Sighting[] = []
      const check = async (now: number) => {
        const updates = updater(folder)
        const rule = {now, sightings, minAgeMs: 2, securityMinAgeMs: 0}
        const aged = expectOk(await updates.applyAge(expectOk(await updates.available()), rule))
        sightings = aged.sightings
        return aged.updates
      }

      docker.publish('daily', release('2'))
      await check(0)
      docker.publish('daily', release('3'))
      await check(1)
      const found = await check(2)
      expect(found.map(({available, state}) => [available, state])).to.deep.equal([
        ['2', undefined],
        ['3', 'waiting'],
        [undefined, 'not checked'],
      ])
      expectOk(await updater(folder).apply(RUN, false, found.slice(0, 1)))
      expect(await starts(folder, 2)).to.deep.equal(['1', '2'])
    })

    it('an update and its rollback leave a stopped container alone, even if another one depends on it', async () => {
      docker.publish('site', release('1'))
      const folder = project('partly', {
        site: {image: docker.image('site'), container_name: 'site', depends_on: ['tool']},
        tool: {image: docker.image('site'), container_name: 'tool'},
      })
      compose(folder, 'up', '--detach')
      docker.run('docker', 'stop', '--time=0', 'tool')
      const format = '{{.State.Status}} {{index .Config.Labels "org.opencontainers.image.version"}}'
      const states = () => docker.run('docker', 'inspect', '--format', format, 'site', 'tool').trim().split('\n')
      docker.publish('site', release('2'))
      const updates = updater(folder)
      expectOk(await updates.probe())
      expect(updates.replacedCheck).to.equal('compose')
      const point = expectOk(await updates.createRollbackPoint(RUN))!
      // As if the update had been killed while Compose replaced the container.
      docker.run('docker', 'stop', '--time=0', 'site')
      expect(await problemOf(updater(folder))).to.contain('exited')
      expectOk(await updater(folder).apply(RUN, false))
      expect(states()).to.deep.equal(['running 2', 'exited 1'])
      expect(expectOk(await updater(folder).available())).to.deep.equal([
        {name: 'tool', state: 'not checked', reason: 'its container is stopped'},
      ])
      expectOk(await updater(folder).rollBack(point))
      expect(states()).to.deep.equal(['running 1', 'exited 1'])
    })

    it('an update recreates the containers that share the network or processes of an updated one', async () => {
      docker.publish('vpn', release('1'))
      docker.publish('client', release('client'))
      const folder = project('shared', {
        vpn: {image: docker.image('vpn')},
        client: {image: docker.image('client'), network_mode: 'service:vpn'},
        watcher: {image: docker.image('client'), pid: 'service:client'},
        other: {image: docker.image('client')},
      })
      compose(folder, 'up', '--detach')
      const inspect = (name: string, what: string): string => {
        const id = docker.run('docker', 'ps', '--quiet', '--filter', `label=com.docker.compose.service=${name}`).trim()
        return docker.run('docker', 'inspect', '--format', `{{${what}}}`, id).trim()
      }

      const [vpn, other] = [inspect('vpn', '.Id'), inspect('other', '.Id')]
      docker.publish('vpn', release('2'))
      const updates = updater(folder)
      expect(expectOk(await updates.available())).to.have.length(1)
      expectOk(await updates.apply(RUN, false))
      expectOk(await updates.probe())
      expect([inspect('vpn', '.Id') === vpn, inspect('other', '.Id') === other]).to.deep.equal([false, true])
      expect(inspect('client', '.HostConfig.NetworkMode')).to.equal(`container:${inspect('vpn', '.Id')}`)
      expect(inspect('watcher', '.HostConfig.PidMode')).to.equal(`container:${inspect('client', '.Id')}`)
    })

    it('an update never replaces a container whose network another project uses', async () => {
      for (const name of ['gateway', 'relay', 'panel']) docker.publish(name, release('1'))

      const folder = project('tunnel', {
        gateway: {image: docker.image('gateway'), container_name: 'gateway', env_file: 'settings'},
        relay: {image: docker.image('relay'), container_name: 'relay', network_mode: 'service:gateway'},
        panel: {image: docker.image('panel')},
      })
      const outside = project('downloads', {
        loader: {image: docker.image('relay'), container_name: 'loader', network_mode: 'container:relay'},
      })
      fs.writeFileSync(path.join(folder, 'settings'), 'COUNTRY=se')
      compose(folder, 'up', '--detach')
      compose(outside, 'up', '--detach')
      const startTimes = () => docker.run('docker', 'inspect', '--format', '{{.State.StartedAt}}', 'gateway', 'relay')
      const before = startTimes()

      fs.writeFileSync(path.join(folder, 'settings'), 'COUNTRY=ch')
      docker.publish('panel', release('2'))
      const harmless = updater(folder)
      expectOk(await harmless.available())
      expectOk(await harmless.createRollbackPoint(RUN))
      expect(expectOk(await harmless.apply(RUN, false)).updates).to.have.length(1)

      docker.publish('gateway', release('2'))
      const harmful = updater(folder)
      expectOk(await harmful.available())
      const message = 'refusing to recreate gateway: loader would be cut off from its network'
      expect(expectErr(await harmful.createRollbackPoint(RUN))).to.include({kind: 'conflict', message})
      expect(expectErr(await harmful.apply(RUN, true))).to.include({kind: 'conflict', message})
      expect(startTimes()).to.equal(before)
    })

    it('an update is rolled back if one of two containers never becomes healthy, also after a crash', async () => {
      docker.publish('web', release('web-1'))
      docker.publish('worker', release('worker-1'))
      const folder = project('two', {
        web: {image: docker.image('web')},
        worker: {image: docker.image('worker'), container_name: 'worker'},
      })
      const checks = [undefined, [{type: 'docker' as const, container: 'worker'}]].flatMap((given) =>
        configured({name: 'two', compose: folder, ...(given && {health_checks: given})}).checks.slice(-1),
      )
      const problems = () => Promise.all(checks.map((check) => probe(check, programs)))
      compose(folder, 'up', '--detach')
      expect(await problems()).to.deep.equal([undefined, undefined])
      docker.publish('web', release('web-2'))
      docker.publish('worker', {...release('worker-2'), health: 'false'})
      const updates = updater(folder)
      const kept = expectOk(await updates.createRollbackPoint(RUN))!
      expectOk(await updates.apply(RUN, false))
      expect(await problemOf(updates)).to.equal('worker is unhealthy')
      expect(await problems()).to.deep.equal(['worker is unhealthy', 'worker is running unhealthy'])
      const afterCrash = updater(folder)
      expect(expectOk(await afterCrash.createRollbackPoint(RUN))).to.deep.equal(kept)
      expectOk(await afterCrash.rollBack(kept))
      expectOk(await afterCrash.probe())
      expect((await starts(folder, 6)).slice(-2)).to.have.members(['web-1', 'worker-1'])
    })

    it('an update lists an image from docker build or docker load as not checked', async () => {
      docker.run('docker', 'import', docker.at('root.tar'), docker.image('own'))
      const found = expectOk(await updater(project('own', {own: {image: docker.image('own')}})).available())
      expect(found.map(({name, state}) => [name, state])).to.deep.equal([[docker.image('own'), 'not checked']])
    })

    it('an update changes nothing if an image is gone or the registry is unreachable', async () => {
      docker.publish('present', release('1'))
      docker.publish('gone', release('1'))
      const folder = project('half', {present: {image: docker.image('present')}, gone: {image: docker.image('gone')}})
      docker.run('docker', 'pull', '--quiet', docker.image('present'))
      docker.publish('present', release('2'))
      docker.withdraw('gone')
      const updates = updater(folder)
      expect(expectErr(await updates.available()).message).to.match(/gone.* not found|manifest unknown/)
      await docker.stopRegistry()
      expect(expectErr(await updates.available()).message).to.contain('connection refused')
      expect(docker.version('present')).to.equal('1')
    })
  })
})
