import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {
  alertChannel,
  alertsOf,
  backToOk,
  restoreOldestOffer,
  statusOf,
  succeed,
} from '../../helpers/autopilot/back-to-ok.js'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {buildPostgresImage, POSTGRES_DATA, waitInContainer} from '../../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../../helpers/programs/docker.js'

const REMOVE_ALL = 'docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm'
const QUIET = {network_mode: 'none', stop_signal: 'SIGKILL'}

describeAsRoot('the way back to ok: Docker volumes and databases', () => {
  const daemon = new TestDocker()
  let site: FolderSite
  let postgres: string

  const docker = (...args: readonly string[]): string => daemon.run('docker', ...args).trim()
  const sql = (text: string): string => docker('exec', 'db', 'psql', '-U', 'postgres', '-Atc', text)
  const load = (rows: number) =>
    sql(`CREATE TABLE IF NOT EXISTS orders (id int); INSERT INTO orders SELECT generate_series(1, ${rows})`)
  const backUp = () => site.homelab('autopilot', 'backup', 'run')
  const app = (...volumes: string[]) => ({...QUIET, image: daemon.image('app'), volumes})

  /** The list of services comes last, so that a line can be appended. */
  function configure({hasLoadTests = false} = {}): void {
    const service = {
      name: site.service,
      type: 'docker',
      compose: site.at('photos'),
      restore_testing: {enabled: hasLoadTests},
      // This image was made here, and is in no registry.
      not_backed_up: [`image ${postgres}`],
    }
    const lines = [
      `backup: {root: ${site.at('main')}}`,
      `notifications: [${JSON.stringify(alertChannel(site.alertFile))}]`,
      `services:\n- ${JSON.stringify(service)}\n`,
    ]
    site.write('homelab-autopilot.yaml', lines.join('\n'))
  }

  function declare(services: object): void {
    site.write('photos/compose.yaml', JSON.stringify({services, volumes: {old: {}, new: {}, cache: {}}}))
  }

  function up(services: object): void {
    declare(services)
    daemon.compose(site.at('photos'), 'up', '--detach', '--remove-orphans')
  }

  async function startDatabase(volume?: string): Promise<void> {
    const db = {...QUIET, image: postgres, container_name: 'db', environment: ['POSTGRES_PASSWORD=secret']}
    docker('rm', '--force', 'db')
    up({db: {...db, volumes: [volume === undefined ? POSTGRES_DATA : `${volume}:${POSTGRES_DATA}`]}})
    await waitInContainer(daemon, 'db', 'pg_isready')
  }

  async function backUpDatabase(): Promise<void> {
    await startDatabase('old')
    load(1000)
    await succeed(site, 'autopilot', 'backup', 'run')
  }

  async function backUpCache(): Promise<void> {
    up({web: app(), cache: {...app('cache:/data'), container_name: 'cache'}})
    docker('exec', 'cache', '/busybox', 'sh', '-c', 'for n in $(/busybox seq 20); do echo $n >/data/$n; done')
    await succeed(site, 'autopilot', 'backup', 'run')
  }

  function replaceAnonymousVolume(): void {
    docker('rm', '--force', 'web')
    up({web: {...app('/data'), container_name: 'web'}})
  }

  function addPhotos(): void {
    const script = 'for n in $(/busybox seq 20); do echo $n >/data/$n.jpg; done; /busybox touch -d 2020-01-01 /data/*'
    docker('exec', 'web', '/busybox', 'sh', '-c', script)
  }

  function writeInLayer(...files: string[]): void {
    const script = 'for file; do /busybox mkdir -p "${file%/*}"; echo text >"$file"; done'
    docker('exec', 'web', '/busybox', 'sh', '-c', script, 'sh', ...files)
  }

  function photoCount(): number {
    return docker('exec', 'web', '/busybox', 'ls', '/data').split('.jpg').length - 1
  }

  /** Loses 20 photos, which are less than half of the service. */
  async function loseAnonymousVolume(): Promise<void> {
    for (let index = 0; index < 30; index++) site.write(`photos/notes/${index}`, 'note')

    replaceAnonymousVolume()
    addPhotos()
    await succeed(site, 'autopilot', 'backup', 'run')
    replaceAnonymousVolume()
    expect(await heldAfterBackup()).to.deep.equal(['ok', 'files-lost notice'])
  }

  /** Returns the state, and the findings that hold a backup. */
  async function heldAfterBackup(): Promise<string[]> {
    await backUp()
    const {findings = [], state} = await statusOf(site)
    const holding = findings.filter(({heldRuns = []}) => heldRuns.length > 0)
    return [state, ...holding.map(({kind, severity}) => `${kind} ${severity}`)]
  }

  async function stateAfterBackup(): Promise<string> {
    await backUp()
    return (await statusOf(site)).state
  }

  async function expectNotice(text: string): Promise<void> {
    await succeed(site, 'autopilot', 'backup', 'run')
    const {findings = [], state} = await statusOf(site)
    const holding = findings.filter(({heldRuns = []}) => heldRuns.length > 0)
    expect([state, ...holding.map(({severity}) => severity)], JSON.stringify(findings)).to.deep.equal(['ok', 'notice'])
    expect(holding[0]!.message).to.contain(text)
    const [newest] = (await succeed(site, 'autopilot', 'backup', 'list', site.service, '--json')).json<{id: string}[]>()
    const preview = await succeed(site, 'autopilot', 'restore', site.service, '--in-place', '--dry-run', '--json')
    expect(preview.stdout).to.contain(newest!.id)
  }

  before(async () => {
    await daemon.start()
    daemon.publish('app', {version: '1', runs: 'exec /busybox sleep 1000'})
    postgres = buildPostgresImage(daemon)
  })
  after(() => daemon.stop())
  beforeEach(() => {
    site = new FolderSite()
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = daemon.environment
    Object.assign(site.env, {DOCKER_CONFIG, DOCKER_HOST, PATH})
    configure()
  })
  afterEach(() => {
    daemon.run('sh', '-c', REMOVE_ALL)
    site.remove()
  })

  /** Tells for each command whether it calls the service ok. */
  async function verdicts(): Promise<boolean[]> {
    const lines = ['status', 'status --lost this-computer', 'drill recover', 'backup verify']
    const results: boolean[] = []
    for (const line of lines) results.push((await site.homelab('autopilot', ...line.split(' '))).exitCode === 0)

    return results
  }

  backToOk('part-unsaved', "a database in a container's own layer is waived", () => site, {
    async cause() {
      up({web: {...app('cache:/cache'), container_name: 'web'}})
      execFileSync('sqlite3', [site.at('notes.db'), 'CREATE TABLE notes (text)'])
      docker('exec', 'web', '/busybox', 'mkdir', '/state')
      docker('cp', site.at('notes.db'), 'web:/state/notes.db')
      await succeed(site, 'autopilot', 'backup', 'run')
      expect(await verdicts()).to.deep.equal([false, false, false, true])
    },
    async follow(advice) {
      expect(advice.text).to.contain('docker cp web:/state')
      await advice.run('autopilot ignore')
      expect((await statusOf(site)).state).to.equal('ok')
    },
    allClears: 0,
  })

  backToOk('part-unsaved', "photos in a container's own layer are waived", () => site, {
    async cause() {
      up({web: {...app('cache:/cache'), container_name: 'web'}})
      writeInLayer('/www/index.html', '/www/images/hero.jpg', '/app/static/logo.png', '/tmp/a.pdf')
      expect(await stateAfterBackup(), 'start-up files').to.equal('ok')

      writeInLayer(...Array.from({length: 40}, (_, index) => `/app/store/${index}/a.jpg`))
      await succeed(site, 'autopilot', 'backup', 'run')
      expect(await verdicts()).to.deep.equal([false, false, false, true])
      expect((await statusOf(site)).findings).to.have.length(1)
    },
    async follow(advice) {
      expect(advice.text)
        .to.contain('personal files such as /app/store/0/a.jpg')
        .and.contain('docker cp web:/app/store ')
      await advice.run('autopilot ignore')
      writeInLayer('/app/store/new/a.jpg')
      expect(await stateAfterBackup()).to.equal('ok')
    },
    allClears: 0,
  })

  it('later backups read only new paths and databases in a layer, and its image only once', async () => {
    up({web: {...app('cache:/cache'), container_name: 'web'}})
    const path = site.env['PATH']!
    site.write('bin/docker', `#!/bin/sh\necho "$1 \${2#*:}" >>'${site.at('calls')}'\nPATH='${path}' exec docker "$@"\n`)
    fs.chmodSync(site.at('bin/docker'), 0o700)
    site.env['PATH'] = `${site.at('bin')}:${path}`
    const night = async () => {
      site.write('calls', '')
      const state = await stateAfterBackup()
      const calls = fs.readFileSync(site.at('calls'), 'utf8').match(/^cp .*|^export/gm)
      return [state, ...new Set(calls?.sort())]
    }

    writeInLayer('/cache/a', '/etc/app.conf')
    expect(await night()).to.deep.equal(['ok', 'cp /cache', 'cp /etc/app.conf'])
    expect(await night()).to.deep.equal(['ok'])

    writeInLayer(...Array.from({length: 30}, (_, index) => `/space/${index}.md`))
    docker('exec', 'web', '/busybox', 'sh', '-c', '/busybox touch -d @$(($(/busybox date +%s) + 3600)) /space/*')
    expect(await night()).to.deep.equal(['problem', 'cp /cache', 'cp /etc', 'cp /space', 'export'])
    expect(await night()).to.deep.equal(['problem'])
  })

  it('a container whose own layer cannot be read is not ok, until a backup has read it', async () => {
    up({web: {...app('cache:/cache'), container_name: 'web'}})
    const path = site.env['PATH']!
    const refuseDiff = `[ "$1" != diff ] || { echo 'access denied' >&2; exit 1; }`
    site.write('bin/docker', `#!/bin/sh\n${refuseDiff}\nPATH='${path}' exec docker "$@"\n`)
    fs.chmodSync(site.at('bin/docker'), 0o700)
    site.env['PATH'] = `${site.at('bin')}:${path}`
    expect(await stateAfterBackup()).to.equal('problem')
    expect(String((await statusOf(site)).problem)).to.contain('access denied')

    site.env['PATH'] = path
    expect(await stateAfterBackup()).to.equal('ok')
  })

  it('an image from no registry is a problem, and its project comes back in two steps @smoke', async () => {
    docker('import', daemon.at('root.tar'), 'handmade')
    up({web: {...QUIET, image: 'handmade', container_name: 'web', command: '/busybox sleep 1000'}})
    await succeed(site, 'autopilot', 'backup', 'run')
    expect(await verdicts()).to.deep.equal([false, false, false, true])

    docker('save', '--output', site.at('image.tar'), 'handmade')
    daemon.run('sh', '-c', `${REMOVE_ALL}; docker image rm handmade`)
    fs.rmSync(site.at('photos'), {recursive: true})
    const restore = () => site.homelab('autopilot', 'restore', site.service, '--in-place', '--yes')
    const first = await restore()
    expect(first.stderr).to.contain('the files of photos are restored, but it cannot start')
    expect(fs.existsSync(site.at('photos/cat.jpg'))).to.equal(true)

    docker('load', '--input', site.at('image.tar'))
    const second = await restore()
    expect(second.exitCode, second.stderr).to.equal(0)
    expect(docker('ps', '--format={{.Names}}')).to.equal('web')
  })

  it('a database that is reloaded onto a new volume is a notice', async () => {
    await backUpDatabase()
    await startDatabase('new')
    load(1100)
    await expectNotice('It had 1000 rows, and PostgreSQL in')
  })

  backToOk('component-missing', 'a database is empty, then half loaded, on its new volume', () => site, {
    async cause() {
      await backUpDatabase()
      await startDatabase('new')
      docker('volume', 'rm', 'photos_old')
      expect(await stateAfterBackup()).to.equal('problem')
      load(500)
      expect(await stateAfterBackup()).to.equal('problem')
    },
    follow: () => load(500),
    leavesNotice: 'component-missing',
  })

  it('a database in a replaced anonymous volume is a problem', async () => {
    await startDatabase()
    load(1000)
    await succeed(site, 'autopilot', 'backup', 'run')
    await startDatabase()
    expect(await stateAfterBackup(), 'the old volume still exists').to.equal('problem')
    docker('volume', 'prune', '--force')
    expect(await stateAfterBackup()).to.equal('problem')
  })

  it('photos in a replaced anonymous volume are a notice, and a restore puts them into the new volume', async () => {
    await loseAnonymousVolume()
    await restoreOldestOffer(site, 'photos')
    expect(photoCount()).to.equal(20)
    expect(await heldAfterBackup()).to.deep.equal(['ok'])
  })

  it('a restore in place brings back a file of a replaced anonymous volume, or all of it', async () => {
    await loseAnonymousVolume()
    await succeed(site, 'autopilot', 'restore', 'photos', '--in-place', '--path', '7.jpg', '--yes')
    expect(photoCount()).to.equal(1)
    const oldest = (await succeed(site, 'autopilot', 'backup', 'list', 'photos', '--json'))
      .json<{id: string}[]>()
      .at(-1)
    await succeed(site, 'autopilot', 'restore', 'photos', '--in-place', '--backup', oldest!.id, '--yes')
    expect(photoCount()).to.equal(20)
    expect(await heldAfterBackup()).to.deep.equal(['ok'])
  })

  it('one ignore covers the later replacements of an anonymous volume', async () => {
    await loseAnonymousVolume()
    const {findings = []} = await statusOf(site)
    await succeed(site, 'autopilot', 'ignore', findings.find(({kind}) => kind === 'files-lost')!.id, '--yes')
    addPhotos()
    await backUp()
    replaceAnonymousVolume()
    expect(await heldAfterBackup()).to.deep.equal(['ok'])
  })

  it('a service that is removed with its volume is a notice', async () => {
    await backUpCache()
    up({web: app()})
    await expectNotice('was removed with its Compose service')
    docker('volume', 'rm', 'photos_cache')
    await expectNotice('was removed with its Compose service')
    expect(alertsOf(site).map(({severity}) => severity)).not.to.include('critical')
  })

  it('a service that left the Compose file is a problem while it runs without a backup', async () => {
    await backUpCache()
    declare({web: app()})
    expect(await stateAfterBackup(), 'an orphan of the project is still backed up').to.equal('ok')
    docker('rm', '--force', 'cache')
    docker('run', '--detach', '--name=cache', '--network=none', '--volume=photos_cache:/data', daemon.image('app'))
    expect([await stateAfterBackup(), await stateAfterBackup()]).to.deep.equal(['problem', 'problem'])
    docker('rm', '--force', 'cache')
    await expectNotice('was removed with its Compose service')
  })

  it('a remaining service that has lost its volume is a problem', async () => {
    await backUpCache()
    docker('rm', '--force', 'cache')
    up({web: app(), cache: app()})
    expect(await stateAfterBackup()).to.equal('problem')
  })

  backToOk('rows-lost', 'new rows are added, and then the database is restored in place', () => site, {
    async cause() {
      await backUpDatabase()
      sql('DROP TABLE orders')
      await backUp()
      load(2000)
      await backUp()
    },
    async follow(advice) {
      const [, backup] = /homelab autopilot restore photos --backup (\S+) --to /.exec(advice.text)!
      await succeed(site, 'autopilot', 'restore', 'photos', '--backup', backup!, '--in-place', '--yes')
    },
  })

  backToOk('dump-not-loadable', 'the view that breaks the dump is dropped', () => site, {
    async cause() {
      configure({hasLoadTests: true})
      await backUpDatabase()
      sql('CREATE MATERIALIZED VIEW ratios AS SELECT 1 / id FROM orders; UPDATE orders SET id = 0 WHERE id = 1')
      site.days += 7
      await backUp()
    },
    async follow(advice) {
      sql('DROP MATERIALIZED VIEW ratios')
      await advice.run('autopilot backup run')
    },
  })

  backToOk('test-unconfirmed', 'the test gets space for all files', () => site, {
    async cause() {
      configure({hasLoadTests: true})
      site.write('photos/library/video', Buffer.alloc(2_000_000, 'x'))
      const entrypoint = ['/busybox', 'sh', '-c', '/busybox ls /data/video && exec /busybox sleep 1000']
      up({web: {...app('./library:/data'), entrypoint}})
      await succeed(site, 'autopilot', 'backup', 'run')

      const disk = sinon.stub(fs, 'statfsSync').returns({bavail: 1_000_000, bsize: 1} as fs.StatsFs)
      try {
        const {stdout} = await site.homelab('autopilot', 'backup', 'test', 'photos')
        expect(stdout).to.contain('photos: unconfirmed: ')
      } finally {
        disk.restore()
      }

      expect(await stateAfterBackup()).to.equal('ok')
    },
    follow: (advice) => advice.run('autopilot backup test'),
  })

  backToOk('data-uncovered', 'the suggested line is added to the config file', () => site, {
    async cause() {
      up({web: app()})
      docker('run', '--rm', '--network=none', '--volume=notes:/data', daemon.image('app'), 'echo text >/data/note')
      await backUp()
    },
    async follow(advice) {
      const {stderr, stdout} = await advice.run('autopilot validate')
      const [line] = /- \{name: notes.*\}/.exec(stdout + stderr)!
      fs.appendFileSync(site.at('homelab-autopilot.yaml'), `${line}\n`)
    },
    nextRun: () => succeed(site, 'autopilot', 'backup', 'run'),
  })
})
