import fs from 'node:fs'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

type Part = 'database' | 'library' | 'project'

/** What has happened to the surviving library or database since the backup. The project folder does not change. */
type Survivor = 'changed' | 'newly created' | 'unchanged'

const PARTS: readonly Part[] = ['project', 'database', 'library']
const DISASTERS: readonly (readonly [lost: readonly Part[], survivor: Survivor, status: string])[] = [
  [[], 'changed', 'healthy'],
  [[], 'newly created', 'incomplete'],
  [['project'], 'changed', 'healthy'],
  [['project'], 'newly created', 'incomplete'],
  [['database'], 'unchanged', 'healthy'],
  [['database'], 'changed', 'stopped'],
  [['database'], 'newly created', 'incomplete'],
  [['library'], 'unchanged', 'healthy'],
  [['library'], 'changed', 'stopped'],
  [['library'], 'newly created', 'stopped'],
  [['project', 'database'], 'changed', 'stopped'],
  [['project', 'library'], 'unchanged', 'healthy'],
  [['project', 'library'], 'changed', 'stopped'],
  [['database', 'library'], 'unchanged', 'healthy'],
  [['project', 'database', 'library'], 'unchanged', 'healthy'],
]

describeAsRoot('a recovery of Docker projects that lost only some of their data', () => {
  const daemon = new TestDocker()
  const docker = (...args: readonly string[]): string => daemon.run('docker', ...args).trim()
  const running = (): string[] => docker('ps', '--format', '{{.Names}}').split('\n').filter(Boolean).sort()
  const volume = (): string => `${docker('info', '--format', '{{.DockerRootDir}}')}/volumes/app_db/_data`
  const sqlite = (sql: string): string => daemon.run('sqlite3', `${volume()}/app.db`, sql).trim()
  const postgres = (sql: string): string => docker('exec', 'db', 'psql', '-U', 'postgres', '-Atc', sql)
  const photos = (folder = 'library'): string[] => fs.readdirSync(site.at(folder)).sort()
  const fingerprint = (folder: string): string => daemon.run('find', folder, '-type', 'f', '-printf', '%p %i %C@\n')
  const removeContainers = (): string => daemon.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
  const lose = (name: string): void => fs.rmSync(site.at(name), {recursive: true})
  const recover = async (flags: string, exitCode = 0) =>
    (await autopilot('new', `recover --kit kit.yaml --json ${flags}`, exitCode)).json().services
  let site: FolderSite

  async function autopilot(machine: 'new' | 'old', line: string, exitCode = 0) {
    const env = {...daemon.environment, ...site.env}
    const outcome = await runCommand(['autopilot', ...line.split(' ')], {
      configDir: site.at(machine),
      cwd: site.home,
      env,
    })
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  /** Starts a project, and returns its entry for the config file. */
  function startProject(name: string, volumes: readonly string[], others: object = {}): object {
    const web = {
      image: daemon.image('box'),
      container_name: name,
      network_mode: 'none',
      stop_signal: 'SIGKILL',
      volumes,
    }
    site.write(`${name}/compose.yaml`, JSON.stringify({services: {web, ...others}, volumes: {db: {}}}))
    daemon.compose(site.at(name), 'up', '--detach')
    return {name, type: 'docker', compose: site.at(name)}
  }

  async function backUp(services: readonly object[], settings: object = {}): Promise<void> {
    const backup = {root: site.at('main'), restore_testing: {enabled: false}, ...settings}
    site.write('old/homelab-autopilot.yaml', JSON.stringify({backup, services}))
    await autopilot('old', 'backup run')
    await autopilot('old', 'recovery-kit --yes --to kit.yaml')
  }

  /** Like most applications, this one has rows from its first start. */
  function createDatabase(): void {
    sqlite('create table migrations as select value from generate_series(1, 8); create table photos (id)')
  }

  async function backUpApp(library = 'library', settings: object = {}): Promise<void> {
    site.write(`${library}/1.jpg`, 'old')
    const app = startProject('app', ['db:/db', `${site.at(library)}:/library`])
    createDatabase()
    sqlite('insert into photos values (1)')
    await backUp([{...app, ...settings}])
  }

  function addPhoto(library = 'library'): void {
    sqlite('insert into photos values (2)')
    site.write(`${library}/2.jpg`, 'new')
  }

  async function backUpAndChange(library = 'library', settings: object = {}): Promise<void> {
    await backUpApp(library, settings)
    addPhoto(library)
  }

  /** Leaves what an application creates when it is started before the recovery. */
  function createAnew(part: Part): void {
    if (part === 'library') {
      lose('library')
      site.write('library/welcome.jpg', 'sample')
    } else {
      docker('volume', 'rm', 'app_db')
      docker(
        'volume',
        'create',
        '--label=com.docker.compose.project=app',
        '--label=com.docker.compose.volume=db',
        'app_db',
      )
      createDatabase()
    }
  }

  before(async () => {
    await daemon.start()
    daemon.publish('box', {version: '1', runs: 'exec /busybox sleep 10000'})
  })
  after(() => daemon.stop())
  beforeEach(() => {
    site = new FolderSite()
    lose('homelab-autopilot.yaml')
    site.write('library/1.jpg', 'old')
  })
  afterEach(() => {
    removeContainers()
    daemon.run('sh', '-c', 'docker volume ls -q | xargs -r docker volume rm')
    site.remove()
  })

  for (const [lost, survivor, status] of DISASTERS) {
    it(`after the loss of the ${['containers', ...lost].join(', ')}, ${survivor} data is ${status}`, async () => {
      await backUpApp()
      const paths = {project: site.at('app'), database: volume(), library: site.at('library')}
      const surviving = PARTS.filter((part) => !lost.includes(part)).map((part) => paths[part])
      removeContainers()
      if (survivor === 'changed') addPhoto()
      if (survivor === 'newly created') createAnew(lost.includes('database') ? 'library' : 'database')
      if (lost.includes('project')) lose('app')
      if (lost.includes('library')) lose('library')
      if (lost.includes('database')) docker('volume', 'rm', 'app_db')

      const before = surviving.map((folder) => fingerprint(folder))
      const isBack = status === 'healthy'
      // A plan counts no rows, so it cannot tell a new database from one that was moved.
      const seesProblem = status === 'stopped' || (!isBack && lost.some((part) => part !== 'project'))
      const [plan] = await recover('--dry-run', seesProblem ? 10 : 0)
      const [report] = await recover('--yes', isBack ? 0 : 9)

      expect(surviving.map((folder) => fingerprint(folder))).to.eql(before)
      expect(fs.readdirSync(paths.project)).to.eql(['compose.yaml'])
      expect([report.status, running()]).to.eql([status, isBack ? ['app'] : []])
      expect(plan.action === 'keep' ? [] : plan.folders).to.have.members(lost.map((part) => paths[part]))
      expect([report.folders, report.keptFolders]).to.eql([plan.folders, plan.keptFolders])
      if (lost.includes('database')) expect(sqlite('select count(*) from photos')).to.equal('1')
      if (lost.includes('library')) expect(photos()).to.eql(['1.jpg'])
      if (isBack) expect(Number(sqlite('select count(*) from photos'))).to.equal(photos().length)
    })
  }

  it('moving a newly created database away, as advised, restores it and keeps the library', async () => {
    await backUpApp()
    removeContainers()
    createAnew('database')
    daemon.compose(site.at('app'), 'up', '--detach')
    const library = fingerprint(site.at('library'))

    const [{hint}] = await recover('--yes', 9)
    expect(hint.split('\n')[0]).to.contain('autopilot stop app').and.contain(`move everything in ${volume()}`)
    await autopilot('new', 'stop app')
    daemon.run('mv', `${volume()}/app.db`, site.at('new.db'))
    await recover('--yes')

    expect([running(), sqlite('select count(*) from photos')]).to.eql([['app'], '1'])
    expect(fingerprint(site.at('library'))).to.equal(library)
  })

  it('a newer database stays stopped beside a restored library, until it is restored too', async () => {
    await backUpAndChange()
    lose('library')

    for (const attempt of ['first', 'second']) {
      const [{message}] = await recover('--yes', 9)
      expect(message, attempt).to.match(/app\.db\) is newer than the backup of .*library.* other devices/)
      expect(running()).to.eql([])
    }

    const [{hint}] = await recover('--yes', 9)
    expect(hint).to.match(/homelab autopilot start app$/)
    await autopilot('new', `${/restore app .*/.exec(hint)![0]} --yes`)
    expect([running(), sqlite('select count(*) from photos')]).to.eql([['app'], '1'])
  })

  it('a library that the application only reads comes back beside a newer database', async () => {
    const app = startProject('app', ['db:/db', `${site.at('library')}:/library:ro`])
    createDatabase()
    await backUp([app])
    sqlite('insert into photos values (2)')
    lose('library')

    await recover('--yes')
    expect([running(), photos()]).to.eql([['app'], ['1.jpg']])
  })

  it('restore asks before it refills an empty library beside a newer database, but not for some files', async () => {
    site.write('library/0.jpg', 'older')
    await backUpAndChange()
    lose('library/1.jpg')
    await autopilot('old', 'restore app')
    for (const name of photos()) lose(`library/${name}`)

    const refused = await autopilot('old', 'restore app', 2)
    expect(refused.stderr)
      .to.contain('deletes such files on your other devices')
      .and.match(/--in-place.*pass --yes/)
    expect(photos()).to.eql([])
    await autopilot('old', 'restore app --yes')
    expect(photos()).to.eql(['0.jpg', '1.jpg'])
  })

  it('keeps a surviving PostgreSQL, and loads a lost one from restic without starting it', async () => {
    const db = {
      image: buildPostgresImage(daemon),
      container_name: 'db',
      network_mode: 'none',
      environment: ['POSTGRES_PASSWORD=secret'],
      volumes: [`db:${POSTGRES_DATA}`],
    }
    const app = startProject('app', [`${site.at('library')}:/library`], {db})
    await waitInContainer(daemon, 'db', 'pg_isready')
    postgres('create table photos as select 1 as id')
    await backUp([app], {backend: 'restic'})
    postgres('insert into photos values (2)')
    site.write('library/2.jpg', 'new')

    removeContainers()
    lose('app')
    await recover('--yes')
    expect(postgres('select count(*) from photos')).to.equal('2')

    removeContainers()
    docker('volume', 'rm', 'app_db')
    for (const name of ['app', 'new']) lose(name)

    await recover('--dry-run', 10)
    for (const attempt of ['first', 'second']) {
      const [{hint, message}] = await recover('--yes', 9)
      expect(message, attempt).to.match(
        /PostgreSQL.* is older than the surviving files in .*library.* 1 newer file, such as .*2\.jpg/,
      )
      expect(hint).to.match(/homelab autopilot start app$/)
      expect(running()).to.eql([])
    }

    await autopilot('new', 'start app')
    await waitInContainer(daemon, 'db', 'pg_isready')
    expect([postgres('select count(*) from photos'), photos()]).to.eql(['1', ['1.jpg', '2.jpg']])
    await recover('--yes')
  })

  it('restores a project folder that holds only the way to the surviving library', async () => {
    await backUpAndChange('app/disks/library')
    removeContainers()
    lose('app/compose.yaml')
    await recover('--yes')
    expect([running(), photos('app/disks/library')]).to.eql([['app'], ['1.jpg', '2.jpg']])
  })

  it('fills a lost library inside the project folder, and keeps the containers that run a newer image', async () => {
    await backUpApp('app/library')
    daemon.publish('box', {version: '2', runs: 'exec /busybox sleep 10000'})
    daemon.compose(site.at('app'), 'pull')
    daemon.compose(site.at('app'), 'up', '--detach')
    const container = docker('ps', '--quiet')
    lose('app/library')
    await recover('--yes')
    expect([docker('ps', '--quiet'), photos('app/library')]).to.eql([container, ['1.jpg']])
  })

  it('does not start an older database beside a library that is in no backup', async () => {
    await backUpAndChange('library', {exclude_mounts: [site.at('library')]})
    removeContainers()
    docker('volume', 'rm', 'app_db')
    lose('app')
    expect((await recover('--yes', 9))[0]).to.deep.include({status: 'stopped', keptFolders: [site.at('library')]})
  })

  it('reports a surviving database that has lost its rows, and leaves the project stopped', async () => {
    const app = startProject('app', ['db:/db'])
    sqlite('create table photos as select value from generate_series(1, 5000)')
    await backUp([app])
    sqlite('delete from photos')
    removeContainers()
    lose('app')
    const [{hint, status}] = await recover('--yes', 9)
    expect(status).to.equal('incomplete')
    expect(hint).to.contain('homelab autopilot start app')
    expect([running(), sqlite('select count(*) from photos')]).to.eql([[], '0'])
  })

  it('creates a lost container without Compose again, on its surviving folder', async () => {
    docker(
      'run',
      '--detach',
      '--name=app',
      '--network=none',
      `--volume=${site.at('library')}:/library`,
      daemon.image('box'),
    )
    await backUp([{name: 'app', type: 'docker', container: 'app'}])
    site.write('library/2.jpg', 'new')
    removeContainers()
    await recover('--yes')
    expect([running(), photos()]).to.eql([['app'], ['1.jpg', '2.jpg']])
  })

  it('keeps a disk that was mounted after an unfinished restore', async () => {
    site.write('gate/open', '')
    const gated = {
      image: daemon.image('box'),
      network_mode: 'none',
      stop_signal: 'SIGKILL',
      volumes: [`${site.at('gate')}:/gate`],
      entrypoint: ['/busybox', 'sh', '-c', 'test -e /gate/open && exec /busybox sleep 10000'],
    }
    const app = startProject('app', [`${site.at('library')}:/library`], {gated})
    await backUp([{...app, exclude_mounts: [site.at('gate')]}])
    site.write('library/2.jpg', 'new')
    removeContainers()
    fs.renameSync(site.at('library'), site.at('disk'))
    for (const name of ['app', 'gate/open']) lose(name)

    await recover('--yes', 9)
    site.write('gate/open', '')
    daemon.run('mount', '--bind', site.at('disk'), site.at('library'))
    try {
      await recover('--yes')
      expect(photos('disk')).to.eql(['1.jpg', '2.jpg'])
    } finally {
      daemon.run('umount', '--lazy', site.at('library'))
    }
  })

  it('restores a shared folder from the newest backup, even if that project starts last', async () => {
    const mounts = [`${site.at('library')}:/library`]
    site.write('library/1.srt', 'subtitles')
    await backUp([
      {...startProject('viewer', mounts), exclude_mounts: [site.at('library')]},
      startProject('older', mounts),
      {...startProject('newer', mounts), depends_on: ['older'], exclude: ['*.srt']},
    ])
    site.write('library/2.jpg', 'new')
    await autopilot('old', 'backup run newer')
    removeContainers()
    for (const name of ['viewer', 'older', 'newer', 'library']) lose(name)

    const {stdout} = await autopilot('new', 'recover --kit kit.yaml --dry-run')
    expect(stdout).to.contain('library is shared, and comes from the backup of newer')
    await recover('--yes')
    expect(running()).to.eql(['newer', 'older', 'viewer'])
    expect(photos()).to.eql(['1.jpg', '1.srt', '2.jpg'])
    expect(docker('exec', 'viewer', '/busybox', 'cat', '/library/2.jpg')).to.equal('new')
  })
})
