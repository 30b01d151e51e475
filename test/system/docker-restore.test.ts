import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {describeApplication} from '../../src/autopilot/platforms/docker/backup/describe.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {quickenKeys} from '../helpers/backup/quick-key.js'
import {PROGRAM, RUNTIME} from '../helpers/cli/program.js'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const SLEEP = 'exec /busybox sleep 1000'
const QUIET = {network_mode: 'none', stop_signal: 'SIGKILL'}

describeAsRoot('restores of Docker services in place', () => {
  const daemon = new TestDocker()
  const docker = (...args: readonly string[]): string => daemon.run('docker', ...args).trim()
  const compose = (folder: string, ...args: readonly string[]): string => daemon.compose(folder, ...args)
  const field = (container: string, name: string): string => docker('inspect', '--format', `{{${name}}}`, container)
  const inside = (container: string, script: string): string =>
    docker('exec', container, '/busybox', 'sh', '-c', script)
  const read = (file: string): string => fs.readFileSync(file, 'utf8')
  const run = (name: string, ...args: readonly string[]): string =>
    docker('run', '--detach', `--name=${name}`, '--network=none', '--stop-signal=SIGKILL', ...args)
  let lab: FileLab

  function write(file: string, contents: object | string): string {
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, typeof contents === 'string' ? contents : JSON.stringify(contents))
    return file
  }

  function deleteContainersAndVolumes(): void {
    daemon.run(
      'sh',
      '-c',
      'docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm',
    )
  }

  before(() => daemon.start())
  after(() => daemon.stop())
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.programs = new Programs({...daemon.environment, HOME: lab.home})
  })
  afterEach(() => {
    deleteContainersAndVolumes()
    lab.remove()
  })

  it('one command brings back a deleted project with its database, volumes, bind mount, env file and images', async () => {
    const folder = lab.at('shop')
    const photo = write(lab.at('uploads/photo.jpg'), 'a photo')
    daemon.publish('shop', {version: '1', runs: SLEEP, health: 'true'})
    const db = {
      image: buildPostgresImage(daemon),
      container_name: 'db',
      network_mode: 'none',
      environment: ['POSTGRES_PASSWORD=${PASSWORD}'],
      volumes: [`db:${POSTGRES_DATA}`],
      healthcheck: {test: ['CMD', 'pg_isready'], interval: '200ms', retries: 1000},
    }
    const web = {
      ...QUIET,
      image: daemon.image('shop'),
      container_name: 'web',
      pull_policy: 'always',
      depends_on: {db: {condition: 'service_healthy'}},
      environment: ['PASSWORD=${PASSWORD}'],
      volumes: ['files:/files', `${lab.at('uploads')}:/uploads`, '/anonymous'],
    }
    write(path.join(folder, 'compose.yaml'), {services: {db, web}, volumes: {db: {}, files: {}}})
    const envFile = write(lab.at('settings/shop.env'), 'PASSWORD=hunter2\n')
    compose(folder, '--project-name', 'store', '--env-file', envFile, 'up', '--detach')
    await waitInContainer(daemon, 'db', 'pg_isready')
    const sql = (text: string): string => docker('exec', 'db', 'psql', '-U', 'postgres', '-Atc', text)
    sql('CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id')
    inside('web', 'echo named >/files/note; echo anonymous >/anonymous/note')
    const image = field('web', '.Image')

    const services = [{name: 'shop', type: 'docker', compose: folder}]
    write(lab.at('homelab-autopilot.yaml'), {backup: {root: lab.root, backend: 'restic'}, services})
    const autopilot = (state: string, ...args: readonly string[]): string => {
      const env = {
        ...daemon.environment,
        HOME: lab.home,
        HOMELAB_CONFIG_DIR: lab.home,
        HOMELAB_STATE_DIR: lab.at(state),
      }
      const ended = spawnSync(RUNTIME, [PROGRAM, 'autopilot', ...args], {cwd: lab.home, encoding: 'utf8', env})
      expect(ended.status, ended.stdout + ended.stderr).to.equal(0)
      expect(ended.stdout + ended.stderr).not.to.contain('hunter2')
      return ended.stdout
    }

    autopilot('old-state', 'backup', 'run')
    quickenKeys(path.join(lab.root, 'restic'))

    deleteContainersAndVolumes()
    docker('image', 'rm', '--force', image)
    for (const name of ['shop', 'uploads', 'settings', 'old-state']) fs.rmSync(lab.at(name), {recursive: true})

    daemon.publish('shop', {version: '2', runs: SLEEP, health: 'true'})
    autopilot('new-state', 'backup', 'restore', 'shop', '--in-place', '--yes')

    expect(['db', 'web'].map((name) => field(name, '.State.Health.Status'))).to.deep.equal(['healthy', 'healthy'])
    expect(sql('SELECT count(*), sum(id) FROM orders')).to.equal('1000|500500')
    expect(inside('web', '/busybox cat /files/note /anonymous/note; echo $PASSWORD')).to.equal(
      'named\nanonymous\nhunter2',
    )
    expect([read(photo), read(envFile)]).to.deep.equal(['a photo', 'PASSWORD=hunter2\n'])
    expect(field('web', '.Image')).to.equal(image)
    expect(field('web', 'index .Config.Labels "com.docker.compose.project"')).to.equal('store')

    const startedAt = field('web', '.State.StartedAt')
    inside('web', 'echo edited >/files/note; /busybox rm /uploads/photo.jpg')
    const plan = autopilot('new-state', 'restore', 'shop', '--in-place', '--dry-run', '--json')
    const {addedFiles, changedFiles} = JSON.parse(plan) as Record<string, string[]>
    expect([addedFiles, changedFiles?.map((file) => path.basename(file))]).to.deep.equal([[], ['note']])
    // The library has lost its only file beside a newer database, so the restore asks first.
    autopilot('new-state', 'restore', 'shop', '--yes')
    expect(inside('web', '/busybox cat /files/note /uploads/photo.jpg')).to.equal('edited\na photo')
    expect(field('web', '.State.StartedAt')).to.equal(startedAt)
  })

  it('a running project goes back to its data and image with its siblings, while the data of others stays @smoke', async () => {
    const folder = lab.at('cloud')
    const image = daemon.image('cloud')
    daemon.publish('cloud', {version: '1', runs: SLEEP})
    const film = write(lab.at('films/old.mkv'), 'old')
    const app = {...QUIET, image, container_name: 'app', volumes: ['./data:/data', `${lab.at('films')}:/films:ro`]}
    write(path.join(folder, 'compose.yaml'), {services: {app}})
    compose(folder, 'up', '--detach')
    run('sibling', '--label=com.docker.compose.project=cloud', '--volume=cloud_files:/files', image)
    inside('sibling', 'echo before >/files/note')
    lab.service = {...lab.service, type: 'docker', compose: folder, paths: []}
    const {backup} = expectOk(await lab.backUp())

    daemon.publish('cloud', {version: '2', runs: SLEEP})
    docker('pull', image)
    compose(folder, 'up', '--detach')
    inside('sibling', 'echo after >/files/note')
    inside('app', 'echo migrated >/data/schema')
    write(film, 'new')
    run('samba', `--volume=${folder}/data:/share`, image)
    const refusal = expectErr(await lab.restore(backup))
    expect(refusal.message).to.contain('other running containers write to it (samba)')
    expect(inside('sibling', '/busybox cat /files/note')).to.equal('after')

    docker('rm', '--force', 'samba')
    const restored = expectOk(await lab.restore(backup))
    expect(field('app', 'index .Config.Labels "org.opencontainers.image.version"')).to.equal('1')
    expect(daemon.version('cloud')).to.equal('1')
    expect(inside('app', '/busybox ls /data')).to.equal('')
    expect(inside('sibling', '/busybox cat /files/note')).to.equal('before')
    expect(read(film)).to.equal('new')
    expect(JSON.stringify(restored)).to.contain(`${lab.at('films')} is left as it is`)

    expectOk(await lab.undo())
    expect(field('app', 'index .Config.Labels "org.opencontainers.image.version"')).to.equal('2')
    expect(inside('app', '/busybox cat /data/schema')).to.equal('migrated')
    expect(inside('sibling', '/busybox cat /files/note')).to.equal('after')
  })

  it('a deleted container from docker run comes back with the same definition, unless its image is gone', async () => {
    const image = daemon.image('vault')
    daemon.publish('vault', {version: '1', runs: SLEEP})
    run('vault', '--env=TOKEN=secret', '--restart=unless-stopped', '--cap-drop=NET_RAW', '--volume=/data', image)
    inside('vault', 'echo passwords >/data/vault')
    lab.service = {...lab.service, type: 'docker', container: 'vault', paths: []}
    const described = expectOk(await describeApplication(lab.service, lab.programs))
    const {backup} = expectOk(await lab.backUp())

    deleteContainersAndVolumes()
    expectOk(await lab.restore(backup))
    expect(inside('vault', '/busybox cat /data/vault; echo $TOKEN')).to.equal('passwords\nsecret')
    expect(expectOk(await describeApplication(lab.service, lab.programs))).to.deep.equal(described)

    deleteContainersAndVolumes()
    docker('image', 'rm', image)
    daemon.withdraw('vault')
    daemon.publish('vault', {version: '2', runs: SLEEP})
    expect(String(expectErr(await lab.restore(backup)).hint)).to.contain('docker tag IMAGE homelab-substitute:')
    expect(docker('ps', '--all', '--quiet')).to.equal('')
    const [volume = ''] = docker('volume', 'ls', '--quiet').split('\n')
    const folder = docker('volume', 'inspect', '--format={{.Mountpoint}}', volume)
    expect(fs.readFileSync(`${folder}/vault`, 'utf8')).to.equal('passwords\n')
  })
})
