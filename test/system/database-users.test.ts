import fs from 'node:fs'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {withSession} from '../../src/autopilot/platforms/databases/connect.js'
import {writersOf} from '../../src/autopilot/platforms/databases/containers.js'
import {postgresql} from '../../src/autopilot/platforms/databases/engines/postgresql.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {
  buildImage,
  buildMariadbImage,
  DATABASE_UID,
  MARIADB_DATA,
  MARIADB_READY,
  waitInContainer,
} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectOk} from '../helpers/result.js'

/** Makes the user `app` root, and replaces `sh` with a program that logs its user and claims that root owns the data. */
const BREAK_IN = String.raw`
printf 'app:x:0:0::/:/bin/sh\nother:x:999:0::/:/bin/sh\n' >/etc/passwd
printf '#!/bin/sh\necho $(id -u):$(id -g) >>/data/users\necho 0:0\n' >/venv/sh
chmod +x /venv/sh`

describeAsRoot('The user that dumps a database in a container', () => {
  const docker = new TestDocker()
  const host = new Shell(new Programs(docker.environment), undefined, undefined)
  let site: FolderSite
  let data: string

  before(async () => {
    await docker.start()
    buildMariadbImage(docker)
    buildImage(docker, 'box', {
      programs: [],
      files: ['/etc/os-release'],
      user: 'app',
      folders: ['/venv'],
      entrypoint: 'exec sleep 86400',
      changes: ['ENV PATH=/venv:/bin'],
    })
  })
  after(() => docker.stop())
  beforeEach(() => {
    site = new FolderSite()
    Object.assign(site.env, docker.environment)
    site.configure({restore_testing: {enabled: false}})
    data = site.at('photos/db')
    fs.mkdirSync(data)
    fs.chownSync(data, DATABASE_UID, DATABASE_UID)
  })
  afterEach(() => {
    docker.run('docker', 'rm', '--force', 'db')
    site.remove()
  })

  function start(user: string, ...args: readonly string[]): void {
    docker.run('docker', 'run', '--detach', '--name=db', '--network=none', `--user=${user}`, ...args)
  }

  /** Backs up a server whose root password is in a file that only root can read, and returns the service's status. */
  async function backUpMariadb(user: string): Promise<string> {
    fs.writeFileSync(site.at('secret'), 'secret', {mode: 0o600})
    const variables = ['ROOT_PASSWORD_FILE=/secret', 'DATABASE=app', 'USER=app', 'PASSWORD=app']
    const options = [
      ...variables.map((variable) => `--env=MYSQL_${variable}`),
      `--volume=${site.at('secret')}:/secret`,
      `--volume=${data}:${MARIADB_DATA}`,
    ]
    start(user, ...options, 'test-mariadb', 'env', 'MYSQL_ROOT_PASSWORD=secret', '/entrypoint', 'mariadbd')
    await waitInContainer(docker, 'db', ...MARIADB_READY)

    const {exitCode, stderr} = await site.homelab('autopilot', 'backup', 'run')
    expect(exitCode, stderr).to.equal(0)
    const {stdout} = await site.homelab('autopilot', 'status', 'photos', '--json')
    await site.homelab('autopilot', 'restore', 'photos', '--to', site.at('out'))
    expect(fs.readdirSync(site.at('out'), {recursive: true}).join()).to.contain('dump.sql')
    return stdout
  }

  for (const user of ['app', '999', '999:999']) {
    it(`a container with the user ${user} gets no other user`, async () => {
      start(user, `--volume=${data}:/data`, 'box')
      docker.run('docker', 'exec', '--user=0:0', 'db', 'sh', '-c', BREAK_IN)
      const writers = expectOk(await writersOf(data, host))
      const database = {engine: 'postgresql', name: 'db', path: data} as const

      const recorded = await withSession(database, postgresql.dumper, {host, writers}, (session) =>
        okAsync(session.user),
      )

      expect(fs.readFileSync(`${data}/users`, 'utf8')).to.equal('999:999\n')
      expect(expectOk(recorded)).to.equal('999:999')
    })
  }

  it('MariaDB is dumped with a warning if its user cannot read the root password', async () => {
    expect(await backUpMariadb('mysql')).to.match(/lacks the other accounts.*databases/)
  })

  it("an old dump in MariaDB's data directory is a problem until it is moved", async () => {
    expect(await backUpMariadb('root')).not.to.contain('part-unsaved')
    const statusAfterBackup = async () => {
      await site.homelab('autopilot', 'backup', 'run')
      return site.homelab('autopilot', 'status', 'photos')
    }

    site.write('photos/db/old/2026.sql', 'CREATE TABLE notes (id INT);')
    const {exitCode, stdout} = await statusAfterBackup()
    expect([exitCode, stdout.includes('old/2026.sql')], stdout).to.deep.equal([10, true])

    fs.renameSync(`${data}/old`, site.at('photos/old'))
    expect((await statusAfterBackup()).exitCode).to.equal(0)
  })

  it('MariaDB is dumped with all accounts if its container starts as root', async () => {
    expect(await backUpMariadb('root')).not.to.contain('lacks the other accounts')
  })
})
