import {expect} from 'chai'
import {alertsOf, backToOk, statusOf, succeed} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../../helpers/programs/docker.js'

describeAsRoot('the way back to ok: stopped containers', () => {
  const docker = new TestDocker()
  let site: FolderSite
  const autopilot = (...argv: string[]) => succeed(site, 'autopilot', ...argv, 'photos')
  const check = () => site.homelab('autopilot', 'check', 'photos')
  const events = () => alertsOf(site).map(({event}) => event)
  const publish = (version: string) => docker.publish('photos', {version, runs: 'exec /busybox sleep 1000'})

  before(async () => {
    await docker.start()
    publish('1')
  })
  after(() => docker.stop())

  beforeEach(async () => {
    site = new FolderSite()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    const app = {image: docker.image('photos'), container_name: 'app', network_mode: 'none', stop_signal: 'SIGKILL'}
    site.write('photos/docker-compose.yml', JSON.stringify({services: {app}}))
    site.configure(
      {},
      {type: 'docker', compose: site.at('photos'), backup_paths: undefined, update: {strategy: 'compose', watch: '0s'}},
    )
    await autopilot('start')
    await autopilot('backup', 'run')
  })
  afterEach(() => {
    docker.run('docker', 'rm', '--force', 'app')
    site.remove()
  })

  backToOk('failed health check', 'a crashed container is stopped for a repair, and started', () => site, {
    async cause() {
      docker.run('docker', 'kill', 'app')
      await check()
    },
    async follow(advice) {
      await advice.run('autopilot stop')
      await autopilot('check')
      await autopilot('start')
      await autopilot('check')
    },
  })

  it('the status of a project without containers names the command that declares it stopped', async () => {
    docker.run('docker', 'rm', '--force', 'app')
    await check()
    const {stderr, stdout} = await site.homelab('autopilot', 'status', '-o', 'table')
    expect(stdout + stderr).to.contain('homelab autopilot stop photos')
    await autopilot('stop')
    expect(await statusOf(site)).to.include({state: 'ok', health: 'stopped'})
  })

  it('a stopped project is not down or updated, but its backups are made and judged', async () => {
    await autopilot('stop')
    publish('2')
    await autopilot('backup', 'run')
    expect((await autopilot('update', '--json')).stdout).to.contain('skipped, because it is stopped')
    await autopilot('check')
    expect(await statusOf(site)).to.include({state: 'ok', health: 'stopped'})
    expect(docker.version('photos')).to.equal('1')
    expect(events()).not.to.include('service_down')

    site.days += 5
    expect(await statusOf(site)).to.include({state: 'problem', health: 'stopped', backup: 'stale'})
    expect(events()).to.include('backup_stale')
  })

  for (const isSeen of [true, false]) {
    it(`a crash after a start by hand is an outage, ${isSeen ? 'after a check' : 'between two checks'}`, async () => {
      await autopilot('stop')
      await autopilot('check')
      docker.run('docker', 'start', 'app')
      if (isSeen) await autopilot('check')

      docker.run('docker', 'kill', 'app')
      expect((await check()).exitCode).to.equal(10)
      expect(await statusOf(site)).to.include({state: 'problem', health: 'down'})
      expect(events()).to.include('service_down')
    })
  }
})
