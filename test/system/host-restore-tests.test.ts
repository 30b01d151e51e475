import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import {serviceStatus} from '../../src/autopilot/backup/catalog/status.js'
import {testDatabases} from '../../src/autopilot/platforms/databases/restore.js'
import {discoverApplications} from '../../src/autopilot/platforms/docker/discovery.js'
import {loadDueDumps} from '../../src/autopilot/restore/restore-tests/dumps.js'
import {withHostFolders} from '../../src/autopilot/restore/restore-tests/test-host.js'
import {testRestore} from '../../src/autopilot/restore/restore-tests/test-restore.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {
  buildPostgresImage,
  POSTGRES_DATA,
  postgresPrograms,
  waitInContainer,
} from '../helpers/programs/database-images.js'
import {DockerHost, HOST_SPACE_BYTES} from '../helpers/programs/docker-host.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const STAY = 'trap "exit 0" TERM; sleep 1000 & wait'
const LOADED = 'PostgreSQL (1 table, 3 rows)'

describeAsRoot("Restore tests on a service's host", () => {
  const host = new DockerHost()
  const {docker} = host
  let lab: FileLab
  let image: string

  before(async () => {
    await host.start()
    image = buildPostgresImage(docker)
  })
  after(() => host.stop())

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.programs = host.programs
    lab.timing = {...lab.timing, sleep: () => systemClock.sleep(100)}
    lab.service = {
      ...lab.service,
      type: 'docker',
      paths: [],
      compose: lab.source,
      host: host.address,
      restoreTest: {priority: 'normal'},
      // This image was made here, and is in no registry.
      notBackedUp: [`image ${image}`],
    }
    lab.write('library/settings', 'settings')
  })
  afterEach(() => {
    sinon.restore()
    host.unwrap()
    removeContainers()
    lab.remove()
  })

  const removeContainers = () => host.run('docker ps --all --quiet | xargs -r docker rm --force --volumes')
  const leftovers = () => host.run('ls -A /var/tmp; docker ps --all --quiet --filter name=homelab-')
  const sql = (text: string) => docker.run('docker', 'exec', 'db', 'psql', '-XAt', '-U', 'postgres', '-c', text).trim()
  const inSource = (name: string) => path.join(lab.source, name)
  const web = (script: string, volumes = ['./library:/library']) => ({
    entrypoint: ['sh', '-ec', `${script}; ${STAY}`],
    volumes,
  })

  function start(services: Readonly<Record<string, object>>): void {
    const all = Object.entries(services).map(([name, own]) => [
      name,
      {image, container_name: name, network_mode: 'none', ...own},
    ])
    lab.write('compose.yaml', JSON.stringify({services: Object.fromEntries(all) as object}))
    docker.compose(lab.source, 'up', '--detach')
  }

  async function startWithDatabase(others: Readonly<Record<string, object>> = {}): Promise<void> {
    start({db: {environment: {POSTGRES_PASSWORD: 'secret'}, volumes: [`./db:${POSTGRES_DATA}`]}, ...others})
    await waitInContainer(docker, 'db', 'pg_isready')
    sql('CREATE TABLE photos AS SELECT generate_series(1, 3) AS id')
  }

  function test() {
    const autopilot = lab.open()
    return testRestore(autopilot, '20260131-033000-aaaa', lab.service, {signal: autopilot.signal})
  }

  async function afterBackup() {
    const autopilot = lab.open()
    await loadDueDumps(autopilot, [lab.service], autopilot.signal)
    return serviceStatus(autopilot, lab.timing.now())[0]!
  }

  it('an application whose library fits nowhere twice is tested beside the live one, and comes back to a wiped host', async () => {
    lab.backup = {backend: 'restic'}
    lab.cacheFolder = lab.at('cache')
    const video = Buffer.alloc(HOST_SPACE_BYTES + 1, 'video')
    lab.write('library/2025/video', video)
    const query = 'psql -XAt -h 127.0.0.1 -U postgres -c "SELECT count(*) FROM photos" | grep -x 3'
    const application = {
      ...web('test -f /library/settings; echo started >>/library/log'),
      network_mode: 'service:db',
      depends_on: ['db'],
      healthcheck: {test: query, interval: '1s', retries: 1000},
    }
    await startWithDatabase({web: application})
    const {backup} = expectOk(await lab.backUp())
    sql('CREATE TABLE newer AS SELECT 1')
    const live = () =>
      host.run(`docker inspect --format '{{.Id}} {{.State.StartedAt}}' db web; cat ${inSource('library/log')}`)
    const before = live()

    sinon.stub(fs, 'statfsSync').returns({bavail: HOST_SPACE_BYTES, bsize: 1} as fs.StatsFs)
    expect(await afterBackup())
      .to.include({state: 'ok'})
      .and.not.have.property('notLoadTested')
    const {checks, warnings, writtenBytes} = expectOk(await test())
    sinon.restore()
    expect(warnings).to.equal(undefined)
    expect(checks).to.include.members([LOADED, '2 containers'])
    expect(writtenBytes).to.be.below(2 ** 20)
    expect([live(), sql('TABLE newer'), leftovers()]).to.deep.equal([before, '1', ''])

    removeContainers()
    fs.rmSync(lab.source, {recursive: true})
    expectOk(await lab.restore(backup))
    await waitInContainer(docker, 'web', 'sh', '-c', query)
    expect(fs.readFileSync(inSource('library/2025/video')).equals(video)).to.equal(true)
  })

  it('the commands in a signed dump run only in a container, which the kernel kills first', async () => {
    await startWithDatabase()
    const marker = lab.at('marker')
    const isConfined = `! ip -o address | grep -qv " lo " && grep -qx 1000 /proc/self/oom_score_adj`
    const lines = `\\! touch ${marker}; ${isConfined} && echo "SELECT confined;" >/tmp/proof.sql\n\\i /tmp/proof.sql`
    const program = `${postgresPrograms()}/pg_dumpall`
    const hostile = `#!/bin/sh\nprintf '%s\\n' '${lines}'\nexec ${program}.real "$@"`
    docker.run('docker', 'exec', 'db', 'sh', '-c', 'cp "$0" "$0.real"; printf %s "$1" >"$0"', program, hostile)
    expectOk(await lab.backUp())

    expect((await afterBackup()).problem).to.match(/does not load: .*confined/)
    expect(expectErr(await test()).message).to.match(/^check: .*confined/)
    expect([fs.existsSync(marker), leftovers()]).to.deep.equal([false, ''])
  })

  it('a link in a signed backup does not give a test container live data', async () => {
    lab.write('library/uploads/photo', 'photo')
    start({
      web: web('[ ! -d /uploads ] || touch /uploads/started', ['./library:/library', './library/uploads:/uploads']),
    })
    await waitInContainer(docker, 'web', 'ls', '/uploads/started')
    fs.mkdirSync(lab.at('live'))
    // The host hides the link while the mounts are recorded, and shows it when the files are read.
    const uploads = inSource('library/uploads')
    host.wrap('tar', `[ -L ${uploads} ] || { mv ${uploads} ${uploads}.old; ln -s ${lab.at('live')} ${uploads}; }`)
    await lab.backUp()

    expect(String(expectOk(await test()).warnings)).to.contain(`web is tested without ${uploads}`)
    expect(fs.readdirSync(lab.at('live'))).to.deep.equal([])
  })

  it('a restored SQLite database is checked on the host, unless it is a link to the live one', async () => {
    const live = inSource('library/index')
    docker.run('sqlite3', live, 'CREATE TABLE notes (text)')
    start({web: web('true')})
    const {backup} = expectOk(await lab.backUp())
    const root = '/var/tmp/restored'
    host.run(`cp -a ${expectOk(await lab.extract(backup))} ${root}`)
    const check = () => testDatabases(root, root, {host: host.address}, host.programs)

    try {
      expect(expectOk(await check()).passed).to.deep.equal(['1 SQLite database'])
      host.run(`ln -sf ${live} ${root}${live}`)
      expect(expectErr(await check()).message).to.equal(`SQLite in ${live} is missing`)
    } finally {
      host.run(`rm -r ${root}`)
    }
  })

  it('a container that restarts between the polls does not pass, although each poll finds it running', async () => {
    start({web: web('true')})
    expectOk(await lab.backUp())
    const polls = lab.at('polls')
    // The fourth poll finds it stopped, so that the test does not wait for its time limit.
    const crash = `echo >>${polls}
      if [ "$(wc -l <${polls})" -le 3 ]; then action=restart; else action=stop; fi
      docker $action $(docker ps --quiet --filter name=homelab-test-) >/dev/null`
    host.wrap('docker', `case "$*" in *oneoff=False*) ${crash} ;; esac`)

    expect(expectErr(await test()).message).to.contain('web exited')
  })

  it('a host without root, space or a lasting connection does not make a dump look faulty', async () => {
    await startWithDatabase()
    expectOk(await lab.backUp())
    host.wrap('id', 'echo 1000; exit')
    const withoutRoot = expectOk(await test())
    expect(withoutRoot.checks).to.include(LOADED)
    expect(String(withoutRoot.warnings)).to.contain('without root on root@127.0.0.1, a test only loads the dumps')

    host.unwrap()
    host.wrap('df', 'echo tmpfs 100 99 1 99% /var/tmp; exit')
    expect(String(expectOk(await test()).warnings)).to.match(/too little free space.*their database was not loaded/)

    host.unwrap()
    host.wrap(
      'docker',
      'case $(readlink /proc/$$/fd/0) in */roles.sql) docker kill "$4" </dev/null >/dev/null 2>&1 ;; esac',
    )
    expect(expectErr(await test()).message).to.match(/^skipped: .*lost its connection/)
  })

  it('a database that is far larger than its dump is not loaded beside the live one, and the test says why', async () => {
    await startWithDatabase()
    sql('CREATE TABLE sparse WITH (fillfactor = 10) AS SELECT generate_series(1, 100000) AS id')
    expectOk(await lab.backUp())
    const reason = /too little free space to load it: .* about [\d.]+ MiB, .* half of the 12[\d.]+ MiB that are free/
    expect(String(expectOk(await test()).warnings)).to.match(reason)
  })

  it('no application starts on a host without spare memory, permission, a safe folder or a valid signature', async () => {
    start({web: web('true')})
    expectOk(await lab.backUp())
    host.wrap('docker', '[ "$1" != stats ] || { echo "web 900TiB / 901TiB"; exit; }')
    expect(String(expectOk(await test()).warnings)).to.match(/not started: .* of memory available/)

    host.run(`ln -s ${lab.source} /var/tmp/.homelab-work`)
    const redirected = expectErr(await test())
    host.run('rm /var/tmp/.homelab-work')
    expect(redirected.message).to.match(/^skipped: .*symbolic link/)

    host.wrap('docker', `echo "$*" >>${lab.at('used')}`)
    lab.service = {...lab.service, restoreTest: {priority: 'normal', onHost: false}}
    expect(expectOk(await test())).to.include({partial: true})

    lab.service = {...lab.service, restoreTest: {priority: 'normal'}}
    fs.rmSync(lab.at('key'))
    await lab.loseState()
    expect(expectErr(await test()).message).to.contain('sign')
    // The test only looks at the live application, to find out whether its files could be written back.
    expect(fs.readFileSync(lab.at('used'), 'utf8')).not.to.match(/\b(?:create|exec|pull|run|start|up)\b/)
  })

  it('the leftovers of a test are not discovered, and the next backup run deletes them but spares a running test', async () => {
    start({web: web('true')})
    expectOk(await lab.backUp())
    const lost = lab.at('lost')
    host.wrap('docker', `[ ! -e ${lost} ] || exit 255; case "$*" in *oneoff=False*) touch ${lost}; exit 255 ;; esac`)
    expect(expectErr(await test()).message).to.match(/^skipped: .*cannot connect/)
    host.unwrap()
    expect(leftovers().split('\n')).to.have.length(2)
    expect(expectOk(await discoverApplications(host.address, host.programs))).to.have.length(1)

    await afterBackup()
    expect(leftovers()).to.equal('')

    const during = withHostFolders(lab.open(), host.address, () =>
      ResultAsync.fromSafePromise(afterBackup()).map(leftovers),
    )
    expect(expectOk(await during)).to.equal('.homelab-work')
  })
})
