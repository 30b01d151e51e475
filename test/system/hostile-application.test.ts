import fs from 'node:fs'
import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {withSession} from '../../src/autopilot/platforms/databases/connect.js'
import type {Dumper} from '../../src/autopilot/platforms/databases/engine.js'
import {postgresql} from '../../src/autopilot/platforms/databases/engines/postgresql.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {failure} from '../../src/domain/failure.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr} from '../helpers/result.js'

const NOBODY = 65_534

describeAsRoot('Files of a compromised application that configure a program', () => {
  const docker = new TestDocker()
  const host = new Shell(new Programs(docker.environment), undefined, undefined)
  const running = (): string => docker.run('docker', 'ps', '--format', '{{.Names}}').trim()
  let site: FolderSite

  before(async () => {
    await docker.start()
    docker.publish('box', {version: '1', runs: 'exec /busybox sleep 10000'})
  })
  after(() => docker.stop())
  beforeEach(() => {
    site = new FolderSite()
    fs.chmodSync(site.home, 0o755)
    Object.assign(site.env, docker.environment)
  })
  afterEach(() => {
    docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
    site.remove()
  })

  /** Returns the IDs of the accounts as which the host tries to log in to a server in the folder `photos`. */
  async function loginsOnHost(account: string): Promise<string[]> {
    const uids: string[] = []
    const connect: Dumper['connect'] = (_database, shell) =>
      shell.run('id -u').andThen((uid) => {
        uids.push(uid.trim())
        return errAsync(failure('authentication', 'access denied'))
      })
    const database = {engine: 'mysql', name: 'db', path: site.at('photos')} as const
    expectErr(await withSession(database, {...postgresql.dumper, account, connect}, {host, writers: []}, okAsync))
    return uids
  }

  it('PG_VERSION cannot choose the program that dumps a database', async () => {
    site.write('photos/PG_VERSION', `15 ${site.at('photos')} 15`)
    site.write('photos/global/pg_control', '')
    site.write('photos/postmaster.pid', '1')
    site.write('photos/pg_dump', `#!/bin/sh\ntouch '${site.at('canary')}'\n`)
    fs.chmodSync(site.at('photos/pg_dump'), 0o755)

    const {exitCode} = await site.homelab('autopilot', 'backup', 'run')

    expect(exitCode).to.equal(0)
    expect(fs.existsSync(site.at('canary'))).to.equal(false)
  })

  it("root logs in to a server only if its folder belongs to the engine's account", async () => {
    fs.chownSync(site.at('photos'), NOBODY, NOBODY)

    expect(await loginsOnHost('mysql')).to.deep.equal([`${NOBODY}`])
    expect(await loginsOnHost('nobody')).to.deep.equal([`${NOBODY}`, '0'])
  })

  it('the host never logs in to a server that a container may imitate', async () => {
    const options = ['--detach', '--network=none', '--workdir=/data', `--volume=${site.at('photos')}:/data`]
    docker.run('docker', 'run', ...options, docker.image('box'))

    expect(await loginsOnHost('root')).to.deep.equal([])
  })

  it('a container that can write to its Compose file gains nothing from an update, a start or a restore', async () => {
    const common = {image: docker.image('box'), network_mode: 'none', stop_signal: 'SIGKILL'}
    const web = {...common, container_name: 'web', volumes: ['.:/data']}
    site.write('app/compose.yaml', JSON.stringify({services: {web}}))
    docker.compose(site.at('app'), 'up', '--detach')
    // The default health check would wait for the intruder's container.
    const settings = {update: {strategy: 'compose', watch: '0s'}, health_checks: []}
    const app = {name: 'app', type: 'docker', compose: site.at('app'), ...settings}
    const backup = {root: site.at('main'), restore_testing: {enabled: false}}
    site.write('homelab-autopilot.yaml', JSON.stringify({backup, services: [app]}))
    const autopilot = (line: string) => site.homelab('autopilot', ...line.split(' '))
    expect((await autopilot('stop app')).exitCode).to.equal(0)
    expect((await autopilot('start app')).exitCode).to.equal(0)
    expect(running()).to.equal('web')

    const refusal = 'the container web can change its own Compose project'
    site.write('app/compose.yaml', JSON.stringify({services: {web: {...web, cap_add: ['SYS_ADMIN']}}}))
    docker.publish('box', {version: '2', runs: 'exec /busybox sleep 10000'})
    expect((await autopilot('update app --yes')).stderr).to.contain(refusal)

    const intruder = {...common, container_name: 'intruder', volumes: [`${site.at('photos')}:/loot`]}
    site.write('app/compose.yaml', JSON.stringify({services: {web, intruder}}))
    expect((await autopilot('backup run')).exitCode).to.equal(0)
    expect((await autopilot('start app')).exitCode).to.equal(0)
    expect(running()).to.equal('web')
    site.write('photos/cat.jpg', 'newer')
    const restored = await autopilot('restore app --in-place --yes')
    expect(fs.readFileSync(site.at('photos/cat.jpg'), 'utf8')).to.equal('newer')
    expect(restored.stderr).to.contain(refusal)
    expect(running()).to.equal('web')
  })
})
