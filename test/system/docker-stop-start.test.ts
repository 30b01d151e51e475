import fs from 'node:fs'
import {expect} from 'chai'
import {succeed} from '../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

describeAsRoot('stopping and starting containers', () => {
  const daemon = new TestDocker()
  let site: FolderSite

  const docker = (...args: string[]): string => daemon.run('docker', ...args).trim()
  const compose = (...args: string[]): string => daemon.compose(site.at('app'), ...args)
  const autopilot = (...argv: string[]) => succeed(site, 'autopilot', ...argv)
  const restore = () => autopilot('restore', 'app', '--in-place', '--yes')
  const running = () => docker('ps', '--format', '{{.Names}}').split('\n').filter(Boolean).sort()
  const networkOf = (name: string) => docker('exec', name, '/busybox', 'readlink', '/proc/self/ns/net')
  const startOutsider = (...options: string[]) =>
    docker(
      'run',
      '-d',
      '--name=outsider',
      '--network=container:vpn',
      '--stop-signal=KILL',
      ...options,
      daemon.image('app'),
    )

  function expectConnected(...users: string[]): void {
    for (const user of users) expect(networkOf(user), user).to.equal(networkOf('vpn'))
  }

  function writeProject(changes: Readonly<Record<string, object>> = {}): void {
    const service = (name: string, network: string) => ({
      image: daemon.image('app'),
      container_name: name,
      network_mode: network,
      stop_signal: 'SIGKILL',
      ...changes[name],
    })
    const services = {
      vpn: {...service('vpn', 'none'), volumes: ['./state:/state']},
      loader: service('loader', 'service:vpn'),
      worker: service('worker', 'none'),
      spare: {image: daemon.image('app'), network_mode: 'none', scale: 0},
    }
    site.write('app/compose.yaml', JSON.stringify({services}))
    compose('up', '--detach')
  }

  before(async () => {
    await daemon.start()
    daemon.publish('app', {runs: 'exec /busybox sleep 9999', version: '1'})
  })
  after(() => daemon.stop())
  beforeEach(() => {
    site = new FolderSite()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = daemon.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    const services = [{name: 'app', type: 'docker', compose: site.at('app'), consistency: 'stop'}]
    site.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: site.at('main')}, services}))
    site.write('app/state/servers', 'before')
    writeProject()
  })
  afterEach(() => {
    daemon.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
    site.remove()
  })

  it('keeps the users of a VPN connected through a backup, a restore, and a stop and start', async () => {
    startOutsider()
    await autopilot('backup', 'run')
    expectConnected('loader', 'outsider')
    await autopilot('check')

    site.write('app/state/servers', 'after')
    await restore()
    expectConnected('loader', 'outsider')

    await autopilot('stop', 'app')
    expect(running()).to.deep.equal([])
    await autopilot('start', 'app')
    expectConnected('loader', 'outsider')
  })

  it('pauses a VPN for its backup if a stop would delete one of its users', async () => {
    startOutsider('--rm')
    await autopilot('backup', 'run')
    expectConnected('loader', 'outsider')
  })

  it('refuses a restore that would replace the VPN of another project, before it changes anything', async () => {
    await autopilot('backup', 'run')
    writeProject({vpn: {environment: {REGION: 'north'}}})
    startOutsider()
    site.write('app/state/servers', 'after')

    const refused = await site.homelab('autopilot', 'restore', 'app', '--in-place', '--yes')

    expect(refused.stderr).to.contain('refusing to recreate vpn')
    expect(fs.readFileSync(site.at('app/state/servers'), 'utf8')).to.equal('after')
    expectConnected('loader', 'outsider')
  })

  it('leaves a container stopped that its owner has stopped, also after replacing it', async () => {
    await autopilot('backup', 'run')
    writeProject({worker: {environment: {QUEUE: 'mail'}}})
    compose('stop', 'worker')

    const restored = await restore()
    expect(restored.stdout + restored.stderr).to.contain('worker was stopped before the restore')
    expect(running()).to.deep.equal(['loader', 'vpn'])

    await autopilot('stop', 'app')
    await restore()
    expect(running()).to.deep.equal([])
    await autopilot('start', 'app')
    expect(running()).to.deep.equal(['loader', 'vpn'])

    compose('down')
    await restore()
    expect(running()).to.deep.equal(['loader', 'vpn', 'worker'])
  })
})
