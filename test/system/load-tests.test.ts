import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {serviceStatus, type ServiceStatus} from '../../src/autopilot/backup/catalog/status.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {DeclaredDatabase} from '../../src/autopilot/core/settings/database.js'
import {installDatabases, prepareDatabases, testDatabases} from '../../src/autopilot/platforms/databases/restore.js'
import {loadDueDumps} from '../../src/autopilot/restore/restore-tests/dumps.js'
import {DAY_MS} from '../../src/domain/time/duration.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {buildPostgresImage, postgresPrograms} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const NOBODY = 65_534

describeAsRoot('Load tests of database dumps', () => {
  const docker = new TestDocker()
  const withDocker = new Programs(docker.environment)
  const withoutDocker = new Programs({...docker.environment, DOCKER_HOST: `unix://${docker.at('missing')}`})
  let lab: FileLab
  let image: string

  const postgres = (program: string, ...args: readonly string[]): unknown =>
    execFileSync(path.join(postgresPrograms(), program), args, {cwd: '/', uid: NOBODY, gid: NOBODY, stdio: 'pipe'})
  const sql = (text: string) => postgres('psql', '-X', '-h', lab.at('socket'), '-U', 'postgres', '-c', text)
  const dataDirectory = (): string => path.join(lab.source, 'db')

  before(async () => {
    await docker.start()
    image = buildPostgresImage(docker, `postgres:${path.basename(path.dirname(postgresPrograms()))}`)
  })
  after(() => docker.stop())

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.programs = withDocker
    lab.service = {...lab.service, restoreTest: {priority: 'normal'}}
    fs.chmodSync(lab.home, 0o755)
    for (const folder of [dataDirectory(), lab.at('socket')]) {
      fs.mkdirSync(folder)
      fs.chownSync(folder, NOBODY, NOBODY)
    }

    postgres('initdb', '--no-sync', '--no-locale', '--auth=trust', '--username=postgres', dataDirectory())
    const options = `-k ${lab.at('socket')} -c listen_addresses= -c fsync=off`
    postgres('pg_ctl', '-w', '-D', dataDirectory(), '-l', lab.at('socket/log'), '-o', options, 'start')
    sql('CREATE TABLE photos AS SELECT generate_series(1, 3) AS id')
  })
  afterEach(() => {
    postgres('pg_ctl', '-w', '-m', 'immediate', '-D', dataDirectory(), 'stop')
    lab.remove()
    expect(docker.run('docker', 'ps', '--all', '--quiet')).to.equal('')
  })

  /** Restores a new backup to a folder, and adds a line to the start of its dump. */
  async function restoredWith(line: string): Promise<string> {
    const {backup} = expectOk(await lab.backUp())
    const root = expectOk(await lab.extract(backup))
    const dumps = path.join(root, '_homelab/databases')
    const roles = path.join(dumps, fs.readdirSync(dumps)[0]!, 'roles.sql')
    fs.writeFileSync(roles, `${line}\n${fs.readFileSync(roles, 'utf8')}`)
    return root
  }

  const test = async (root: string, programs: Programs) =>
    expectOk(await testDatabases(root, fs.mkdtempSync(lab.at('scratch-')), {}, programs))

  it('the commands in a dump from a host run only in a container without mounts or a network', async () => {
    const marker = lab.at('socket/marker')
    // The load fails unless the command has run, and has seen only the loopback interface.
    const root = await restoredWith(
      [
        `\\! touch ${marker}; ip -o address | grep -qv ' lo ' || echo 'SELECT 1;' >/tmp/isolated.sql`,
        String.raw`\i /tmp/isolated.sql`,
      ].join('\n'),
    )
    expect(await test(root, withDocker)).to.deep.include({passed: ['PostgreSQL (1 table, 3 rows)'], warnings: []})
    const {passed, warnings} = await test(root, withoutDocker)
    expect(passed).to.deep.equal([])
    expect(warnings.join('\n')).to.match(/was not load-tested: Docker is not available on this machine$/)
    expect(fs.existsSync(marker)).to.equal(false)
  })

  it('the container of a load test has limits on memory and processes', async () => {
    const root = await restoredWith(String.raw`\! until [ -e /tmp/go ]; do sleep 0.1; done`)
    const tested = test(root, withDocker)
    let id = ''
    while ((id = docker.run('docker', 'ps', '--quiet').trim()) === '') await sleep(100)
    const limits = docker.run('docker', 'inspect', '--format={{.HostConfig.Memory}} {{.HostConfig.PidsLimit}}', id)
    docker.run('docker', 'exec', id, 'touch', '/tmp/go')
    expect((await tested).warnings).to.deep.equal([])
    expect(limits.trim()).to.equal(`${4 * 2 ** 30} 1024`)
  })

  it('a backup cannot choose a container for the database of a service without Docker', async () => {
    const folder = path.join(await restoredWith(''), '_homelab')
    const manifest = JSON.parse(fs.readFileSync(`${folder}/databases.json`, 'utf8'))
    manifest.dumps[0].container = {image: 'forged', path: '/data'}
    fs.writeFileSync(`${folder}/databases.json`, JSON.stringify(manifest))
    const target = path.join(fs.realpathSync(lab.home), 'target')
    fs.mkdirSync(target)
    const prepare = (declared: DeclaredDatabase[] = []) =>
      prepareDatabases({folder}, {pathOf: () => target, declared}, withDocker)
    expect(expectErr(await prepare()).message).to.contain('no container on the host uses this database')

    const configured = expectOk(await prepare([{engine: 'postgresql', path: target, image}]))
    expect(expectOk(await installDatabases(configured, new Map())).passed).to.deep.equal([
      'PostgreSQL (1 table, 3 rows)',
    ])
    const stopped = docker.run('docker', 'create', `--volume=${target}:/data`, image).trim()
    const found = await prepare()
    docker.run('docker', 'rm', '--volumes', stopped)
    expect(found.isOk(), JSON.stringify(found)).to.equal(true)
  })

  it('a dump is not load-tested if the official image lacks one of its extensions', async () => {
    const {warnings} = await test(await restoredWith('CREATE EXTENSION hstore;'), withDocker)
    expect(warnings.join('\n')).to.match(/was not load-tested: .*hstore/)
  })

  /** Backs up and runs the load tests that are due, as if `day` days had passed. */
  async function night(day: number, programs = withDocker): Promise<ServiceStatus> {
    lab.timing = {...lab.timing, now: () => Date.now() + day * DAY_MS}
    lab.programs = programs
    expectOk(await lab.backUp())
    const autopilot = lab.open()
    await loadDueDumps(autopilot, [lab.service], autopilot.signal)
    return serviceStatus(autopilot, lab.timing.now())[0]!
  }

  /** A dump has the rows of a materialized view only as a query, and this one now divides by zero. */
  const breakDump = () =>
    sql('CREATE MATERIALIZED VIEW ratios AS SELECT 1 / id FROM photos; UPDATE photos SET id = 0 WHERE id = 1')

  it('a dump is loaded once a week, and one that does not load is a problem until another one loads', async () => {
    const untested = await night(0, withoutDocker)
    expect(untested.state).to.equal('ok')
    expect(untested.notLoadTested).to.deep.equal([
      {database: `PostgreSQL in ${dataDirectory()}`, reason: 'Docker is not available on this machine'},
    ])
    const first = await night(1)
    expect([first.state, first.notLoadTested]).to.deep.equal(['ok', undefined])
    const [loaded] = expectOk(await lab.list())

    breakDump()
    expect(await night(7)).to.include({state: 'ok'})
    const failed = await night(8)
    expect(failed.problem).to.match(/^the dump of PostgreSQL in .* does not load: .*division by zero/)
    expect(failed.findings?.[0]).to.deep.include({kind: 'dump-not-loadable', heldRuns: [loaded!.run]})

    sql('DROP MATERIALIZED VIEW ratios')
    expect(await night(9, withoutDocker)).to.include({state: 'problem'})
    expect(await night(10)).to.include({state: 'ok'})
  })

  it('backup run loads the first dump from a restic repository, and succeeds even if it does not load', async () => {
    breakDump()
    const services = [{name: 'photos', type: 'generic', backup_paths: [lab.source]}]
    const file = lab.at('autopilot.yaml')
    fs.writeFileSync(file, JSON.stringify({backup: {root: lab.root, backend: 'restic'}, services}), {mode: 0o600})
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const options = {configDir: lab.at('homelab'), env: {DOCKER_CONFIG, DOCKER_HOST, PATH}}
    const backup = await runCommand(['autopilot', 'backup', 'run', '--file', file], options)
    expect(backup.exitCode, backup.stdout + backup.stderr).to.equal(0)
    const status = await runCommand(['autopilot', 'status', 'photos', '--json', '--file', file], options)
    expect(status.exitCode).to.equal(10)
    expect(JSON.parse(status.stdout).problem).to.contain('division by zero')
  })
})
