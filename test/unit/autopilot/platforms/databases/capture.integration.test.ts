import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {findDatabases} from '../../../../../src/autopilot/platforms/databases/detect.js'
import {checkNotInUse} from '../../../../../src/autopilot/platforms/databases/in-use.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const sqliteFile = (bytes = 1024): Buffer => Buffer.concat([Buffer.from('SQLite format 3\0')], bytes)

describe('databases among the files of a service', () => {
  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {backend: 'files', compression: 'none'}
  })
  afterEach(() => lab.remove())

  /** Writes the data directory of a server that cannot be dumped. */
  function writeServer(): void {
    for (const name of ['PG_VERSION', 'global/pg_control', 'table']) lab.write(`db/${name}`, 'first')

    lab.write('notes.txt', 'notes')
  }

  async function detected(exclude: readonly string[] = []): Promise<string[]> {
    const search = {paths: [lab.source], exclude, excludedPaths: []}
    const databases = expectOk(await findDatabases(search, lab.programs))
    return databases.map(({engine, name}) => `${engine} ${name.slice(lab.source.length + 1)}`)
  }

  /** Adds programs to the PATH. `$real` is the original, if there is one. */
  function stub(scripts: Readonly<Record<string, string>>): void {
    fs.mkdirSync(lab.at('bin'), {recursive: true})
    const environment = {...process.env, PATH: `${lab.at('bin')}:${process.env['PATH']}`}
    for (const [name, script] of Object.entries(scripts)) {
      const real = `real=$(PATH='${process.env['PATH']}' command -v ${name})`
      fs.writeFileSync(lab.at('bin', name), `#!/bin/sh\n${real}\n${script}\n`, {mode: 0o755})
    }

    lab.programs = new Programs(environment)
  }

  /** A tar that runs a shell command just before the files are read. */
  const tarAfter = (command: string): string =>
    `case "$*" in *--file=-*) ${command}; echo read >>${lab.at('log')};; esac; exec "$real" "$@"`
  const writingTar = (): string => tarAfter(`echo second >${lab.source}/db/table`)

  function docker(failing = 'nothing'): string {
    const mounts = [{Source: `${lab.source}/db`, Destination: '/data/db', RW: true}]
    const container = {
      id: 'abc',
      name: '/db',
      image: 'sha256:1',
      user: '',
      isPaused: false,
      isDisposable: false,
      mounts,
    }
    const inspected = {
      Id: 'abc',
      Name: '/db',
      Image: 'sha256:1',
      State: {Status: 'running', ExitCode: 0, StartedAt: '2026-01-01T00:00:00Z'},
      HostConfig: {RestartPolicy: {Name: 'no'}},
      Config: {Image: 'db'},
    }
    return `case $1 in
ps) echo abc ;;
container) echo '${JSON.stringify([inspected])}' ;;
image) ;;
inspect) echo '${JSON.stringify(container)}' ;;
exec) echo 'the login failed' >&2; exit 1 ;;
${failing}) echo 'the daemon is gone' >&2; exit 1 ;;
*) echo "$1" >>${lab.at('log')} ;;
esac`
  }

  const log = (): string[] => fs.readFileSync(lab.at('log'), 'utf8').trim().split('\n')
  const problems = (): string[] =>
    lab
      .open()
      .catalog.openFindings(lab.service.name)
      .map(({message, advice}) => `${message}. ${advice}`.replaceAll(lab.source, ''))

  it('recognizes databases by their contents, whatever they are named', async () => {
    writeServer()
    lab.write("odd name's ==> <==", sqliteFile())
    lab.write('cut-off.db', sqliteFile(700))
    lab.write('not-a-database.sqlite', Buffer.alloc(1024))
    lab.write('db/inside', sqliteFile())
    lab.write('docs/PG_VERSION', '15')
    expect(await detected()).to.deep.equal(['sqlite cut-off.db', 'postgresql db', "sqlite odd name's ==> <=="])
  })

  it('recognizes an SQLite database with a line break in its name', async () => {
    lab.write('two\nlines', sqliteFile())
    expect(await detected()).to.deep.equal(['sqlite two\nlines'])
  })

  it('recognizes an SQLite database if head quotes the names in its headers', async () => {
    lab.write('Application Support/library', sqliteFile())
    stub({head: String.raw`"$real" "$@" | sed "s/^==> \(.* .*\) <==$/==> '\1' <==/"`})
    expect(await detected()).to.deep.equal(['sqlite Application Support/library'])
  })

  it('ignores databases that are excluded, or that a restore has moved aside', async () => {
    writeServer()
    lab.write('cache/deep/index', sqliteFile())
    lab.write('.homelab-displaced/1/app.db', sqliteFile())
    lab.write('app.db', sqliteFile())
    expect(await detected(['cache', `${lab.source}/db`])).to.deep.equal(['sqlite app.db'])
  })

  it('keeps a known SQLite database that has lost its header, but not one behind a link', async () => {
    lab.write('damaged[1]', 'no header')
    fs.mkdirSync(lab.at('foreign'))
    fs.writeFileSync(lab.at('foreign/app.db'), sqliteFile())
    fs.symlinkSync(lab.at('foreign'), `${lab.source}/data`)
    const knownFiles = [`${lab.source}/damaged[1]`, `${lab.source}/data/app.db`]
    const search = {paths: [lab.source], exclude: [], excludedPaths: [], knownFiles}
    const databases = expectOk(await findDatabases(search, lab.programs))
    expect(databases.map(({path}) => path)).to.deep.equal([knownFiles[0]])
  })

  it('refuses a configured database behind a link, unless the target is backed up too', async () => {
    fs.mkdirSync(lab.at('foreign'))
    fs.symlinkSync(lab.at('foreign'), `${lab.source}/data`)
    const declared = [{engine: 'sqlite' as const, path: `${lab.source}/data/app.db`}]
    const find = (...paths: string[]) => findDatabases({paths, exclude: [], excludedPaths: [], declared}, lab.programs)
    expect(expectErr(await find(lab.source)).kind).to.equal('refused')

    // An archive that has a link, and a file below the name of that link, cannot be extracted.
    const found = expectOk(await find(lab.source, lab.at('foreign')))
    expect(found.map(({name, path}) => [name, path])).to.deep.equal([
      [lab.at('foreign/app.db'), lab.at('foreign/app.db')],
    ])
  })

  it('accepts the files of a database that does not change during the backup', async () => {
    writeServer()
    expectOk(await lab.backUp())
    expect(problems()).to.deep.equal([])
  })

  it('reports a database that changed while its files were copied, and names the setting that helps', async () => {
    writeServer()
    stub({tar: writingTar(), docker: docker()})
    await lab.backUp()
    expect(problems()[0])
      .to.contain('PostgreSQL in /db is not protected: the database changed while its files were copied')
      .and.contain('Set "consistency: pause" for photos in the config file')
  })

  for (const [consistency, steps] of [
    ['pause', ['pause', 'unpause']],
    ['stop', ['stop', 'start']],
  ] as const) {
    it(`with consistency: ${consistency}, resumes the container before the other files are read`, async () => {
      writeServer()
      stub({tar: writingTar(), docker: docker()})
      lab.service = {...lab.service, consistency}
      const {backup} = expectOk(await lab.backUp())
      expect(log()).to.deep.equal([...steps, 'read'])
      expect(problems()).to.deep.equal([])
      const restored = expectOk(await lab.extract(backup))
      expect(fs.readFileSync(`${restored}${lab.source}/db/table`, 'utf8')).to.equal('first')
    })
  }

  it('reads nothing through a link that a paused copy has put above an earlier copy', async () => {
    writeServer()
    lab.write('db/sub/own.db', sqliteFile())
    fs.mkdirSync(lab.at('host'))
    fs.writeFileSync(lab.at('host/own.db'), 'only for the host')
    const inner = `${lab.source}/db/sub`
    const swap = `[ "$1" != pause ] || { rm -r ${inner}; ln -s ${lab.at('host')} ${inner}; }`
    stub({docker: `${swap}\n${docker()}`})
    lab.service = {...lab.service, consistency: 'pause', databases: [{engine: 'sqlite', path: `${inner}/own.db`}]}

    const {backup} = expectOk(await lab.backUp())

    const stored = execFileSync('sh', ['-c', 'find "$0" -type f -exec cat {} +', lab.root], {encoding: 'latin1'})
    expect(stored.includes('only for the host')).to.equal(false)
    expect(fs.readlinkSync(expectOk(await lab.extract(backup)) + inner)).to.equal(lab.at('host'))
  })

  it('interrupts a service without a known database while all of its files are read', async () => {
    lab.write('db/table', 'first')
    stub({tar: tarAfter('true'), docker: docker()})
    lab.service = {...lab.service, consistency: 'pause'}
    expectOk(await lab.backUp())
    expect(log()).to.deep.equal(['pause', 'read', 'unpause'])
  })

  it('stores the backup and reports a problem if the container cannot be paused', async () => {
    writeServer()
    stub({docker: docker('pause')})
    lab.service = {...lab.service, consistency: 'pause'}
    await lab.backUp()
    expect(expectOk(await lab.list())).to.have.length(1)
    expect(problems().join())
      .to.contain('cannot pause the database server and copy its files')
      .and.contain('the daemon is gone')
  })

  it('fails if the container stays paused', async () => {
    writeServer()
    stub({docker: docker('unpause')})
    lab.service = {...lab.service, consistency: 'pause'}
    expect(expectErr(await lab.backUp()).message).to.contain('was backed up, but may still be stopped')
  })

  it('reports a data directory that holds no database any more', async () => {
    writeServer()
    stub({docker: docker()})
    lab.service = {...lab.service, consistency: 'pause'}
    expectOk(await lab.backUp())
    for (const name of fs.readdirSync(`${lab.source}/db`)) fs.rmSync(`${lab.source}/db/${name}`, {recursive: true})

    await lab.backUp()
    expect(problems().join()).to.contain('PostgreSQL in /db is missing from the backup')
  })

  it('lets a data directory whose server has never run be deleted without a problem', async () => {
    for (const name of ['base-1/PG_VERSION', 'base-1/global/pg_control', 'notes.txt']) lab.write(name, '15')

    expectOk(await lab.backUp())
    fs.renameSync(`${lab.source}/base-1`, `${lab.source}/base-2`)
    expectOk(await lab.backUp())
    expect(problems()).to.deep.equal([])
  })

  it('reports an SQLite database whose WAL file exists only inside a container', async () => {
    lab.write('app.db', sqliteFile())
    const mounts = [{Source: `${lab.source}/app.db`, Destination: '/app.db', RW: true}]
    const container = {
      id: 'abc',
      name: '/app',
      image: 'sha256:1',
      user: '',
      isPaused: false,
      isDisposable: false,
      mounts,
    }
    stub({
      python3: 'cat >/dev/null',
      docker: `case $1 in ps) echo abc ;; inspect) echo '${JSON.stringify(container)}' ;; cp) tar -cf - -C ${lab.source} app.db ;; esac`,
    })
    await lab.backUp()
    expect(problems().join()).to.contain('the newest changes of the database are in /app.db-wal')
  })

  it('reports a declared server that cannot be dumped, and still backs up the files', async () => {
    lab.write('notes.txt', 'notes')
    stub({psql: 'echo connection refused >&2; exit 2', pg_dump: 'exit 1', pg_dumpall: 'exit 1'})
    lab.service = {...lab.service, databases: [{engine: 'postgresql', server: '127.0.0.1', port: 1}]}
    await lab.backUp()
    expect(expectOk(await lab.list())).to.have.length(1)
    expect(problems().join()).to.contain('postgresql://127.0.0.1:1 is not protected: the dump failed')
  })

  it('replaces a database in the working directory of another process', async () => {
    lab.write('app.db', sqliteFile())
    const user = spawn('cat', {cwd: lab.source})
    await once(user, 'spawn')
    const checked = await checkNotInUse({paths: [lab.source], exclude: [], excludedPaths: []}, lab.programs)
    user.stdin.end()
    await once(user, 'close')
    expect(checked.isOk()).to.equal(true)
  })

  it('backs up the files of a host that cannot search for databases, and reports that', async () => {
    writeServer()
    stub({awk: 'exit 127'})
    await lab.backUp()
    expect(expectOk(await lab.list())).to.have.length(1)
    expect(problems().join()).to.contain('cannot search for databases: GNU find, timeout, awk, sed or tr is missing')
  })

  it('refuses to replace the folder of a server that has only a file in a subfolder open', async () => {
    writeServer()
    const user = spawn('sh', ['-c', 'exec 3<"$0"; echo open; read -r line', `${lab.source}/db/global/pg_control`])
    await once(user.stdout, 'data')
    const refused = await checkNotInUse({paths: [lab.source], exclude: [], excludedPaths: []}, lab.programs)
    user.stdin.end()
    await once(user, 'close')
    expect(expectErr(refused).message).to.contain(`is in use by process ${user.pid}`)
  })

  it('refuses to replace a database that another process has open', async () => {
    lab.write('app.db', sqliteFile())
    const search = {paths: [lab.source], exclude: [], excludedPaths: []}
    const user = spawn('sh', ['-c', 'exec 3<"$0"; echo open; read -r line', `${lab.source}/app.db`])
    await once(user.stdout, 'data')
    const refused = await checkNotInUse(search, lab.programs)
    user.stdin.end()
    await once(user, 'close')
    expect(expectErr(refused).message).to.equal(`SQLite in ${lab.source}/app.db is in use by process ${user.pid}`)
    expectOk(await checkNotInUse(search, lab.programs))
  })
})
