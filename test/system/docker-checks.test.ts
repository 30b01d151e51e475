import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {alertChannel, alertsOf, succeed} from '../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

/** Exits with the code that is written to /exit, and otherwise keeps running. */
const OBEY = 'until [ -s /exit ]; do /busybox sleep 0.1; done; read code </exit; /busybox rm /exit; exit $code'

describeAsRoot('health checks of containers', () => {
  const daemon = new TestDocker()
  let site: FolderSite

  const docker = (...args: string[]): string => daemon.run('docker', ...args).trim()
  const autopilot = (...argv: string[]) => succeed(site, 'autopilot', ...argv)
  const alerts = () => alertsOf(site).map(({phase, service, text}) => `${phase} ${service}: ${text.split('\n')[0]}`)

  async function states(): Promise<Record<string, string>> {
    const rows = (await site.homelab('autopilot', 'check', '--json')).json<{name: string; state: string}[]>()
    return Object.fromEntries(rows.map(({name, state}) => [name, state]))
  }

  async function exitThreeTimes(container: string, code: number): Promise<void> {
    const state = () => docker('inspect', '--format', '{{.State.Status}} {{.RestartCount}}', container)
    for (const count of [1, 2, 3]) {
      docker('exec', container, '/busybox', 'sh', '-c', `(/busybox sleep 0.2; echo ${code} >/exit) >/dev/null 2>&1 &`)
      while (state() !== `running ${count}`) await sleep(100)
    }
  }

  before(async () => {
    await daemon.start()
    daemon.publish('app', {runs: OBEY, version: '1'})
  })
  after(() => daemon.stop())
  beforeEach(async () => {
    site = new FolderSite()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = daemon.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    const image = daemon.image('app')
    const part = (name: string) => ({
      image,
      container_name: `shop-${name}`,
      network_mode: 'none',
      restart: 'always',
      stop_signal: 'SIGKILL',
    })
    site.write('shop/compose.yaml', JSON.stringify({services: {web: part('web'), worker: part('worker')}}))
    daemon.compose(site.at('shop'), 'up', '--detach')
    docker('run', '--detach', '--name=wiki', '--network=none', '--restart=always', '--stop-signal=KILL', image)
    site.write(
      'homelab-autopilot.yaml',
      `notifications: [${JSON.stringify(alertChannel(site.alertFile))}]
services:
  - {name: shop, type: docker, backup: false, compose: ${site.at('shop')}, health_checks: [{type: command, command: 'true'}]}
  - {name: wiki, type: docker, backup: false, container: wiki}
`,
    )
    await autopilot('check')
  })
  afterEach(() => {
    daemon.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
    site.remove()
  })

  it('reports containers that keep crashing, until they are ignored', async () => {
    await exitThreeTimes('shop-worker', 1)
    await exitThreeTimes('wiki', 3)
    expect(await states()).to.deep.equal({shop: 'unstable', wiki: 'unstable'})
    await states()
    expect(alerts()).to.have.members([
      'unstable shop: worker crashed 3 times within 15 minutes',
      'unstable wiki: wiki crashed 3 times within 15 minutes',
    ])

    await autopilot('ignore', 'shop/worker')
    expect(await states()).to.deep.equal({shop: 'up', wiki: 'unstable'})
  })

  it('stays quiet about a job that ends with 0, and about restarts by the owner', async () => {
    await exitThreeTimes('shop-worker', 0)
    for (let count = 0; count < 3; count++) docker('restart', 'wiki')

    expect(await states()).to.deep.equal({shop: 'up', wiki: 'up'})
    expect(alerts()).to.deep.equal([])
  })

  it('watches each container beside the checks of the owner, except an ignored one', async () => {
    docker('kill', 'shop-worker')
    expect(await states()).to.include({shop: 'down'})

    const mistyped = await site.homelab('autopilot', 'ignore', 'shop/wroker')
    expect(mistyped.stderr).to.contain('shop has no container "wroker"')
    await autopilot('ignore', 'shop/shop-worker')
    expect(await states()).to.include({shop: 'up'})

    docker('kill', 'shop-web')
    expect(await states()).to.include({shop: 'down'})
  })
})
