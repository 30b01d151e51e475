import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

const IDLE = 'exec /busybox sleep 10000'
/** The working versions cannot read what the broken one has migrated. */
const WORKS = `[ ! -e /data/schema-2 ] || exit 1; ${IDLE}`
const BREAKS = '/busybox cp /data/migrated /data/app.db; echo > /data/schema-2; exit 1'

describeAsRoot('Updates of a Compose project to newer tags', () => {
  const docker = new TestDocker()
  let site: FolderSite

  before(async () => {
    await docker.start()
    for (const version of ['1.32.0', '1.32.7']) docker.publish(`server:${version}`, {version, runs: WORKS})

    docker.publish('server:1.33.0', {version: '1.33.0', runs: BREAKS})
    for (const version of ['16.4', '17.0']) docker.publish(`store:${version}`, {version, runs: IDLE})
  })
  after(() => docker.stop())
  beforeEach(() => {
    site = new FolderSite()
    Object.assign(site.env, docker.environment)
    configure()
  })
  afterEach(() => {
    docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force --volumes; docker image prune --all --force')
    site.remove()
  })

  function configure(settings: object = {}, update: object = {}): void {
    const own = {type: 'docker', compose: site.at('app'), backup_paths: undefined, backup: false}
    site.configure({}, {...own, update: {strategy: 'compose', watch: '0s', ...update}, ...settings})
  }

  function start(image: string, volumes = './data:/data'): void {
    const settings = [
      `image: "${docker.image(image)}" # pinned`,
      'container_name: web',
      'network_mode: none',
      'stop_signal: SIGKILL',
      `volumes: [${volumes}]`,
    ]
    site.write('app/compose.yaml', ['services:', '  web:', ...settings.map((line) => `    ${line}`), ''].join('\r\n'))
    docker.compose(site.at('app'), 'up', '--detach')
  }

  async function run(line: string, expected = 0): Promise<string> {
    const {exitCode, stderr, stdout} = await site.homelab('autopilot', ...line.split(' '))
    expect(exitCode, stdout + stderr).to.equal(expected)
    return stdout + stderr
  }

  const read = (name: string) => fs.readFileSync(site.at(name), 'latin1')
  const sql = (name: string, query: string) => execFileSync('sqlite3', [site.at(name), query], {encoding: 'utf8'})
  const running = () => docker.run('docker', 'ps', '--format={{.Image}}').trim()
  const files = () =>
    fs.readdirSync(site.at('app')).map((name) => {
      const stats = fs.lstatSync(site.at(`app/${name}`))
      return {name, owner: [stats.uid, stats.gid], mode: stats.mode, text: stats.isFile() && read(`app/${name}`)}
    })

  it('goes to a broken 1.33.0 and back, with identical files and rows, and then to 1.32.7 @smoke', async () => {
    configure({backup: true})
    site.write('app/data/photo.jpg', 'cat')
    sql('app/data/app.db', "create table notes (text); insert into notes values ('milk'), ('eggs')")
    sql('app/data/migrated', 'create table notes (text)')
    start('server:1.32.0')
    fs.chownSync(site.at('app/compose.yaml'), 1234, 2345)
    fs.chmodSync(site.at('app/compose.yaml'), 0o640)
    const before = files()

    expect(await run('update photos --newer minor --dry-run')).to.match(/would change line 3 of .*server:1\.33\.0/)
    expect(await run('update photos --newer minor', 2)).to.match(/line 3 of .*--yes/s)
    expect(files()).to.deep.equal(before)

    expect(await run('update photos --newer minor --yes', 11)).to.contain('was restored')
    expect([files(), running()]).to.deep.equal([before, docker.image('server:1.32.0')])
    expect([sql('app/data/app.db', 'select * from notes'), read('app/data/photo.jpg')]).to.deep.equal([
      'milk\neggs\n',
      'cat',
    ])
    expect(fs.existsSync(site.at('app/data/schema-2'))).to.equal(false)

    expect(await run('update photos --newer patch --yes')).to.contain('changed line 3')
    const after = before.map((file) => ({...file, text: file.text && file.text.replace(':1.32.0', ':1.32.7')}))
    expect([files(), running()]).to.deep.equal([after, docker.image('server:1.32.7')])
  })

  it('a resumed update puts back the variable in a linked env file', async () => {
    const original = '# caf\u00E9\r\nexport TAG="1.32.0" # pinned\r\n'
    site.write('shared.env', Buffer.from(original, 'latin1'))
    fs.mkdirSync(site.at('app'))
    fs.symlinkSync(site.at('shared.env'), site.at('app/.env'))
    docker.publish('plain:1.32.0', {version: '1.32.0', runs: IDLE})
    docker.publish('plain:1.33.0', {version: '1.33.0', runs: 'exit 1'})
    start('plain:${TAG}')

    const update = site.homelab('autopilot', 'update', 'photos', '--newer', 'minor', '--yes')
    while (read('shared.env') === original) await sleep(20)
    update.signal('SIGINT')
    expect((await update).exitCode).to.equal(130)
    expect(read('shared.env')).to.equal(original.replace('1.32.0', '1.33.0'))

    for (const again of ['update photos', 'update photos --newer minor --yes']) {
      expect(await run(again, 8)).to.contain('autopilot resume')
    }

    await run('resume', 11)
    expect([read('shared.env'), running()]).to.deep.equal([original, docker.image('plain:1.32.0')])
    expect(fs.lstatSync(site.at('app/.env')).isSymbolicLink()).to.equal(true)
  })

  it('a rollback by hand puts back the default of a variable, and keeps later edits', async () => {
    start('server:${TAG:-1.32.0}')
    const original = read('app/compose.yaml')
    await run('update photos --newer patch --yes')
    site.write('app/compose.yaml', `# later\n${read('app/compose.yaml')}`)

    expect(await run('rollback photos --yes')).to.contain('the rollback changes line')
    expect([read('app/compose.yaml'), running()]).to.deep.equal([`# later\n${original}`, docker.image('server:1.32.0')])
  })

  it('refuses a file that has changed meanwhile, a distrusted project, a digest and a major version of a database', async () => {
    async function expectRefusal(level: string, reason: string): Promise<void> {
      const image = running()
      expect(await run(`update photos --newer ${level} --yes`, 8)).to.contain(reason)
      expect(running()).to.equal(image)
      expect(read('app/compose.yaml')).not.to.match(/:1\.32\.7|:17\.0/)
    }

    site.write('app/data/photo.jpg', 'cat')
    start('server:1.32.0')
    configure({backup: true, pre: `echo '# edited' >>${site.at('app/compose.yaml')}`})
    await expectRefusal('patch', 'has changed since')

    const digests = docker.run('docker', 'image', 'inspect', '--format={{.RepoDigests}}', docker.image('server:1.32.0'))
    start(`server:1.32.0${/@sha256:\w+/.exec(digests)![0]}`)
    await expectRefusal('patch', 'pinned by digest')

    start('server:1.32.0', '.:/project')
    await expectRefusal('patch', 'can change its own Compose project')

    for (const name of ['PG_VERSION', 'global/pg_control']) site.write(`app/data/${name}`, '16')

    start('store:16.4')
    await expectRefusal('major', 'new major version')
  })

  it('a newer tag waits for min_age from the first check on', async () => {
    start('server:1.32.0')
    configure({}, {min_age: '3d'})
    await run('update photos --check')
    expect(await run('update photos --newer patch --yes')).to.match(/nothing installed\s+waiting until .*1\.32\.7/s)
    expect(running()).to.equal(docker.image('server:1.32.0'))

    site.days += 4
    await run('update photos --newer patch --yes')
    expect(running()).to.equal(docker.image('server:1.32.7'))
  })

  it('a tag that would be refused does not wait for min_age first', async () => {
    site.write('app/.env', 'TAG=1.32.0\n')
    start('server:${TAG}', '"./data-${TAG}:/data"')
    configure({}, {min_age: '3d'})
    expect(await run('update photos --newer patch --yes', 8))
      .to.contain('also names a mount')
      .and.not.to.contain('--ignore-min-age')
  })

  it('an image with a lower version needs --allow-downgrade, under its tag and under a newer one', async () => {
    const version = () =>
      docker
        .run('docker', 'inspect', '--format={{index .Config.Labels "org.opencontainers.image.version"}}', 'web')
        .trim()
    docker.publish('moved:2.1', {version: '2.1.5', runs: IDLE})
    start('moved:2.1')
    docker.publish('moved:2.1', {version: '2.1.4', runs: IDLE})
    docker.publish('moved:2.2', {version: '1.0.0', runs: IDLE})
    const original = read('app/compose.yaml')

    expect(await run('update photos --check'))
      .to.contain('downgrade')
      .and.contain('update photos --newer minor')
    expect(await run('update photos --yes', 8)).to.contain('update photos --allow-downgrade')
    expect(await run('update photos --newer minor --yes', 8)).to.contain('lower than the running 2.1.5')
    expect([version(), read('app/compose.yaml')]).to.deep.equal(['2.1.5', original])

    await run('update photos --allow-downgrade')
    expect(version()).to.equal('2.1.4')
  })

  it('the schedule waits for min_age, and does not repeat a tag that was rolled back', async () => {
    /** Runs the daemon until it has logged the result of an update. */
    async function night(): Promise<string> {
      site.write('log', '')
      const daemon = site.homelab('autopilot', 'serve', '--listen', '127.0.0.1:0')
      // The next minute may begin while the update runs. Its own run then finds the service locked.
      while (!/update \S+: 1 ok|failed: (?!a run of)|error: /.test(read('log'))) await sleep(100)

      daemon.signal('SIGTERM')
      await daemon
      site.days += 2
      return read('log')
    }

    for (const version of ['1.0.0', '1.0.1']) docker.publish(`nightly:${version}`, {version, runs: IDLE})

    docker.publish('nightly:1.1.0', {version: '1.1.0', runs: 'exit 1'})
    start('nightly:1.0.0')
    configure({}, {newer: 'minor', min_age: '1d'})
    const updates = {mode: 'apply', schedule: '* * * * *'}
    site.write(
      'homelab-autopilot.yaml',
      JSON.stringify({...JSON.parse(read('homelab-autopilot.yaml')), updates, log_file: site.at('log')}),
    )
    const original = read('app/compose.yaml')

    await night()
    expect(read('app/compose.yaml')).to.equal(original)
    expect(await night()).to.contain('was undone')
    expect(read('app/compose.yaml')).to.equal(original)
    await night()
    expect([read('app/compose.yaml'), running()]).to.deep.equal([
      original.replace(':1.0.0', ':1.0.1'),
      docker.image('nightly:1.0.1'),
    ])
  })
})
