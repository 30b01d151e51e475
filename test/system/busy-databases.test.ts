import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {parseDocument} from 'yaml'
import {runCommand} from '../helpers/cli/run-command.js'
import {
  buildImage,
  buildMariadbImage,
  buildPostgresImage,
  MARIADB_DATA,
  POSTGRES_DATA,
  waitInContainer,
} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

/** `BACKUPS=10` runs the long version. */
const BACKUPS = Number(process.env['BACKUPS'] ?? 2)
const ACCOUNTS = 10_000
const BALANCE = 100

interface Bank {
  /** Shell command that reads SQL from stdin and prints the bare results. */
  readonly client: string
  readonly setup: string
  readonly checkpoint: string
  /** The integrity check of the engine, and its output for an intact database. */
  readonly check: readonly [string, RegExp]
}

/** By the name of their container. */
const BANKS: Readonly<Record<string, Bank>> = {
  postgres: {
    client: 'psql -h /tmp -qAt -v ON_ERROR_STOP=1 -U teller bank',
    setup: '',
    checkpoint: 'CHECKPOINT;',
    check: [
      `CREATE EXTENSION IF NOT EXISTS amcheck; SELECT 'ok', bt_index_parent_check('accounts_pkey', true);`,
      /^ok\|$/,
    ],
  },
  mariadb: {
    client: 'mariadb -N -uteller -psecret bank',
    setup: '',
    checkpoint: 'FLUSH TABLES accounts FOR EXPORT; UNLOCK TABLES;',
    check: ['CHECK TABLE accounts EXTENDED;', /^bank.accounts\tcheck\tstatus\tOK$/],
  },
  sqlite: {
    client: `sqlite3 -bail -cmd '.timeout 60000' /data/bank.db`,
    setup: 'PRAGMA journal_mode = WAL;',
    checkpoint: 'PRAGMA wal_checkpoint(PASSIVE);',
    check: ['PRAGMA integrity_check;', /^ok$/],
  },
}

/** Prints transactions without end. Each moves money between two accounts. $1: the checkpoint after every fifth one */
const TRANSFERS = `while sleep 0.05; do
  for amount in 1 2 3 4 5; do
    echo "BEGIN; UPDATE accounts SET balance = balance - $amount WHERE id = $((RANDOM % ${ACCOUNTS}));"
    echo "UPDATE accounts SET balance = balance + $amount WHERE id = $((RANDOM % ${ACCOUNTS}));"
    echo "INSERT INTO transfers VALUES ($amount); COMMIT;"
  done
  echo "$1"
done`

describeAsRoot('Backups of busy databases', function () {
  this.timeout(900_000 * BACKUPS)
  const docker = new TestDocker()
  const banks = Object.entries(BANKS)

  function sql(container: string, text: string): string {
    fs.writeFileSync(docker.at('input.sql'), text)
    const command = ['docker', 'exec', '--interactive', container, 'sh', '-c', BANKS[container]!.client]
    return docker.run('sh', '-c', '"$@" <"$0"', docker.at('input.sql'), ...command).trim()
  }

  const countTransfers = (container: string): number => Number(sql(container, 'SELECT count(*) FROM transfers;'))

  async function waitForServers(): Promise<void> {
    for (const [container, {client}] of banks) {
      await waitInContainer(docker, container, 'sh', '-c', `echo 'SELECT 1;' | ${client}`)
    }
  }

  /** Returns once each database has a new transfer. The writers end when a restore stops their containers. */
  async function startWriters(): Promise<void> {
    for (const [container, {checkpoint, client}] of banks) {
      const known = countTransfers(container)
      const writer = container === 'mariadb' ? 'mariadb -uroot -proot-secret bank' : client
      docker.run('docker', 'exec', '--detach', container, 'sh', '-c', `${TRANSFERS} | ${writer}`, 'sh', checkpoint)
      await waitForTransfer(container, known)
    }
  }

  async function waitForTransfer(container: string, known: number): Promise<void> {
    while (countTransfers(container) === known) await sleep(50)
  }

  async function autopilot(...argv: readonly string[]): Promise<string> {
    const {DOCKER_CONFIG, DOCKER_HOST, PATH} = docker.environment
    const {exitCode, stderr, stdout} = await runCommand(['autopilot', ...argv], {
      configDir: docker.at('homelab'),
      env: {DOCKER_CONFIG, DOCKER_HOST, PATH},
    })
    expect(exitCode, `${argv.join(' ')}: ${stdout}${stderr}`).to.equal(0)
    return stdout
  }

  function startProject(): void {
    const sqliteImage = buildImage(docker, 'test-sqlite', {
      programs: ['/usr/bin/sqlite3'],
      files: ['/etc/os-release'],
      user: 'app',
      folders: ['/data'],
      entrypoint: 'trap exit TERM; sleep 86400 & wait',
      changes: ['ENV PATH=/usr/bin:/bin', 'USER app'],
    })
    const services = {
      postgres: {
        // Like Bitnami's images, this one does not start as root.
        image: buildPostgresImage(docker, 'test-postgres', ['USER postgres']),
        environment: {POSTGRES_USER: 'teller', POSTGRES_PASSWORD: 'secret', POSTGRES_DB: 'bank'},
        // The image does not know this user, so the scratch container of a restore does not either.
        user: '1234:1234',
        command: ['postgres', '-k', '/tmp'],
        stop_signal: 'SIGINT',
        volumes: [`./postgres:${POSTGRES_DATA}`, './passwd:/etc/passwd:ro'],
      },
      mariadb: {
        image: buildMariadbImage(docker),
        command: ['mariadbd', '--innodb-log-file-size=4M'],
        environment: {
          MARIADB_ROOT_PASSWORD: 'root-secret',
          MARIADB_USER: 'teller',
          MARIADB_PASSWORD: 'secret',
          MARIADB_DATABASE: 'bank',
        },
        volumes: [`mariadb:${MARIADB_DATA}`],
      },
      sqlite: {image: sqliteImage, volumes: ['sqlite:/data']},
    }
    const named = Object.entries(services).map(([name, service]) => [
      name,
      {...service, container_name: name, network_mode: 'none'},
    ])
    const project = {services: Object.fromEntries(named), volumes: {mariadb: {}, sqlite: {}}}
    fs.mkdirSync(docker.at('bank/postgres'), {recursive: true})
    fs.chownSync(docker.at('bank/postgres'), 1234, 1234)
    fs.writeFileSync(docker.at('bank/passwd'), 'owner:x:1234:1234::/:/bin/sh\n')
    fs.writeFileSync(docker.at('bank/compose.yaml'), JSON.stringify(project))
    docker.compose(docker.at('bank'), 'up', '--detach')
  }

  before(async () => {
    await docker.start()
    fs.mkdirSync(docker.at('homelab'), {mode: 0o700})
    startProject()
    await waitForServers()
    const rows = Array.from({length: ACCOUNTS}, (_, id) => `(${id}, ${BALANCE}, '${'x'.repeat(100)}')`)
    const tables = `CREATE TABLE accounts (id int PRIMARY KEY, balance int, filler text);
      CREATE TABLE transfers (amount int); INSERT INTO accounts VALUES ${rows.join(',')};`
    for (const [container, {setup}] of banks) sql(container, setup + tables)

    await autopilot('init', '--yes', '--host', 'localhost', '--root', docker.at('backups'))
    // The images were made here, and are in no registry.
    const file = docker.at('homelab/homelab-autopilot.yaml')
    const config = parseDocument(fs.readFileSync(file, 'utf8'))
    const bank = config.toJS().services.findIndex(({name}: {name: string}) => name === 'bank')
    const images = banks.map(([name]) => `image test-${name}`)
    config.setIn(['services', bank, 'not_backed_up'], images)
    fs.writeFileSync(file, String(config))
  })

  after(() => docker.stop())

  it('restores PostgreSQL, MariaDB and SQLite intact from every backup, with the configuration of init', async () => {
    for (let round = 0; round < BACKUPS; round++) {
      await startWriters()
      const before = banks.map(([container]) => countTransfers(container))
      await autopilot('backup', 'run', 'bank')
      // init also finds the libvirt VMs of this machine, which have no backup.
      expect(JSON.parse(await autopilot('status', 'bank', '--json'))).to.include({state: 'ok'})
      const after = banks.map(([container]) => countTransfers(container))
      // Proves that the writers have survived the backup, and adds rows that the restore must remove.
      for (const [index, [container]] of banks.entries()) await waitForTransfer(container, after[index]!)

      await autopilot('backup', 'restore', 'bank', '--in-place', '--yes')
      await waitForServers()
      for (const [index, [container, {check}]] of banks.entries()) {
        expect(sql(container, check[0]), container).to.match(check[1])
        expect(sql(container, 'SELECT sum(balance) FROM accounts;'), container).to.equal(String(ACCOUNTS * BALANCE))
        expect(countTransfers(container), container).to.be.within(before[index]!, after[index]!)
      }
    }
  })

  it('reports a small PostgreSQL or MariaDB database that was dropped beside a larger one', async () => {
    const asMariadbRoot = (text: string) =>
      docker.run('docker', 'exec', 'mariadb', 'mariadb', '-uroot', '-proot-secret', `--execute=${text}`)
    const pages = 'CREATE TABLE pages (id int); INSERT INTO pages VALUES (1), (2), (3);'
    sql('postgres', `CREATE DATABASE wiki;\n\\connect wiki\n${pages}`)
    asMariadbRoot(`CREATE DATABASE blog; USE blog; ${pages}`)
    const [complete] = JSON.parse(await autopilot('backup', 'run', 'bank', '--json')).results

    sql('postgres', 'DROP DATABASE wiki;')
    asMariadbRoot('DROP DATABASE blog;')
    await autopilot('backup', 'run', 'bank')
    const {findings, notLoadTested, state} = JSON.parse(await autopilot('status', 'bank', '--json'))
    expect(notLoadTested, JSON.stringify(notLoadTested)).to.equal(undefined)
    expect(state).to.equal('ok')
    expect(findings, JSON.stringify(findings)).to.have.length(2)
    for (const database of ['wiki', 'blog']) {
      const loss = `database ${database} is gone, with its 3 rows`
      const notice = findings.find(({message}: {message: string}) => message.includes(loss))
      expect(notice, JSON.stringify(findings)).to.deep.include({
        kind: 'rows-lost',
        severity: 'notice',
        heldRuns: [complete.run],
      })
    }
  })
})
