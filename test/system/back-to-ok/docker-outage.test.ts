import fs from 'node:fs'
import {expect} from 'chai'
import {alertChannel, alertsOf, statusOf, succeed} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../../helpers/programs/docker.js'

describeAsRoot('outages of Docker', () => {
  let docker: TestDocker
  let site: FolderSite

  const autopilot = (...argv: string[]) => site.homelab('autopilot', ...argv)
  const alerts = () => alertsOf(site).map(({phase, service}) => `${phase} ${service}`)
  const disconnect = () => fs.renameSync(docker.at('socket'), docker.at('hidden'))
  const reconnect = () => fs.renameSync(docker.at('hidden'), docker.at('socket'))
  const OUTAGE = ['begins Docker on this machine', 'ends Docker on this machine']

  beforeEach(async () => {
    docker = new TestDocker()
    site = new FolderSite()
    await docker.start()
    docker.publish('app', {runs: 'exec /busybox sleep 9999', version: '1'})
    const image = docker.image('app')
    site.write('photos/compose.yaml', JSON.stringify({services: {app: {image, network_mode: 'none'}}}))
    site.write('wiki/page', 'text')
    docker.compose(site.at('photos'), 'up', '--detach')
    docker.run('docker', 'run', '--detach', '--name=wiki', '--network=none', `--volume=${site.at('wiki')}:/data`, image)
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    const config = {
      backup: {root: site.at('main')},
      notifications: [alertChannel(site.alertFile)],
      services: [
        {name: 'photos', type: 'docker', compose: site.at('photos')},
        {name: 'wiki', type: 'docker', container: 'wiki'},
      ],
    }
    site.write('homelab-autopilot.yaml', JSON.stringify(config))
    await succeed(site, 'autopilot', 'backup', 'run')
    disconnect()
  })
  afterEach(async () => {
    if (fs.existsSync(docker.at('hidden'))) reconnect()

    await docker.stop()
    site.remove()
  })

  it('sends one alert for Docker, catches up on backups, and then reports a container that stays down', async () => {
    await autopilot('check')
    await autopilot('backup', 'run')
    expect((await statusOf(site)).state).to.equal('problem')
    reconnect()
    docker.run('docker', 'kill', 'wiki')
    const resumed = await succeed(site, 'autopilot', 'resume', '--json')
    expect(resumed.json<{results: unknown[]}>().results).to.have.length(2)
    await autopilot('check')
    expect(alerts()).to.deep.equal([...OUTAGE, 'begins wiki'])
    expect((await statusOf(site)).state).to.equal('ok')
  })

  it('ends the alert about Docker with the next backup if nothing is monitored', async () => {
    await autopilot('backup', 'run')
    reconnect()
    site.days += 1
    await succeed(site, 'autopilot', 'backup', 'run')
    expect(alerts()).to.deep.equal(OUTAGE)
  })
})
