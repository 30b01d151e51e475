import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {testDatabases} from '../../src/autopilot/platforms/databases/restore.js'
import {succeeded} from '../helpers/autopilot/destination-contract.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {buildPostgresImage, postgresPrograms} from '../helpers/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/docker.js'

const NOBODY = 65_534

describeAsRoot('Load tests of database dumps', function () {
  this.timeout(300_000)
  const docker = new TestDocker()
  const withDocker = new Programs(docker.environment)
  const withoutDocker = new Programs({...docker.environment, DOCKER_HOST: `unix://${docker.at('missing')}`})
  let lab: FileLab

  const postgres = (program: string, ...args: readonly string[]): unknown =>
    execFileSync(path.join(postgresPrograms(), program), args, {cwd: '/', uid: NOBODY, gid: NOBODY, stdio: 'pipe'})
  const sql = (text: string) => postgres('psql', '-X', '-h', lab.at('socket'), '-U', 'postgres', '-c', text)
  const dataDirectory = (): string => path.join(lab.source, 'db')

  before(async () => {
    await docker.start()
    buildPostgresImage(docker, `postgres:${path.basename(path.dirname(postgresPrograms()))}`)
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
    const {backup} = await succeeded(lab.backUp())
    const root = await succeeded(lab.extract(backup))
    const dumps = path.join(root, '_homelab/databases')
    const roles = path.join(dumps, fs.readdirSync(dumps)[0]!, 'roles.sql')
    fs.writeFileSync(roles, `${line}\n${fs.readFileSync(roles, 'utf8')}`)
    return root
  }

  const test = (root: string, programs: Programs) =>
    succeeded(testDatabases(root, fs.mkdtempSync(lab.at('scratch-')), {}, programs))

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

  it('a dump is not load-tested if the official image lacks one of its extensions', async () => {
    const {warnings} = await test(await restoredWith('CREATE EXTENSION hstore;'), withDocker)
    expect(warnings.join('\n')).to.match(/was not load-tested: .*hstore/)
  })
})
