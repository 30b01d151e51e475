import {expect} from 'chai'
import {backupVerdict, type ServiceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {checkService} from '../../../../src/autopilot/config/validation.js'
import {InspectedService} from '../../../helpers/autopilot/inspected-service.js'

const DUMP = '/_homelab/databases/postgresql-db-1'

describe('findings about databases', () => {
  let service: InspectedService
  beforeEach(() => {
    service = new InspectedService()
    service.fill('/srv/photos', 20)
  })

  /** Without rows, the server is stopped and its files are read. */
  function backUp(rows?: number): void {
    service.remove([...service.below('/srv/db'), ...service.below(DUMP)])
    if (rows === undefined) service.fill('/srv/db', 100)
    else service.write(`${DUMP}/dump.sql`, 50 * rows)

    const database = {engine: 'postgresql', ...(rows === undefined ? {method: 'files'} : {method: 'dump', rows})}
    service.components = [{name: '/srv'}, {name: 'PostgreSQL in /srv/db', paths: [DUMP, '/srv/db'], database}]
    service.backUp()
  }

  it('a server that alternates between a dump and its files causes no finding', () => {
    for (const rows of [undefined, 5000, 5100, undefined, 3000]) backUp(rows)

    expect(service.opened).to.deep.equal([])
  })

  it('a database that loses most of its rows holds the last backup that had them, even if new rows are added', () => {
    for (const rows of [5000, 12, 14, 15]) backUp(rows)

    expect(service.opened.map(({message}) => message)).to.deep.equal([
      'PostgreSQL in /srv/db has 12 rows, down from 5000',
    ])
    expect(service.backups.map(({receipt}) => receipt.run)).to.include('run0')
    backUp(4900)
    expect(service.open.map(({code}) => code)).to.deep.equal(['rows-lost'])
  })

  it('reports a new installation that has almost as many rows, but in few tables', () => {
    service.write(`${DUMP}/dump.sql`)
    for (const [rows, filledTables] of [
      [250_000, 30],
      [220_000, 4],
      [220_010, 6],
    ] as const) {
      const database = {engine: 'postgresql', method: 'dump', rows, filledTables}
      service.components = [{name: '/srv'}, {name: 'PostgreSQL in /srv/db', paths: [DUMP, '/srv/db'], database}]
      service.backUp()
    }

    expect(service.open.map(({message}) => message)).to.deep.equal([
      'PostgreSQL in /srv/db has 4 non-empty tables, down from 30',
    ])
  })

  it('judges a server without dumps by its files', () => {
    const database = {engine: 'postgresql', method: 'pause'}
    service.components = [{name: '/srv'}, {name: 'PostgreSQL in /srv/db', paths: [DUMP, '/srv/db'], database}]
    service.fill('/srv/db', 100)
    service.backUp()
    service.remove(service.below('/srv/db'))
    service.fill('/srv/db', 5, 100)
    service.backUp()
    expect(service.open).to.have.length(1)
  })

  it('an SQLite database beside a larger one is reported once when it is emptied, and once when it is deleted', () => {
    const file = (name: string, rows: number) => {
      service.write(name, 100 * rows + 2000)
      return {name, mayBeEmpty: true as const, database: {engine: 'sqlite', method: 'copy', rows}}
    }

    for (const rows of [300, 0, 300, undefined]) {
      service.remove(['/srv/devices'])
      service.components = [
        {name: '/srv'},
        file('/srv/app.db', 9000),
        ...(rows === undefined ? [] : [file('/srv/devices', rows)]),
      ]
      service.backUp()
    }

    expect(service.opened.map(({message}) => message)).to.deep.equal([
      '/srv/devices has 0 rows, down from 300',
      '/srv/devices was deleted',
    ])
  })
})

describe('the databases setting', () => {
  const problemsOf = (database: object): string[] =>
    checkService({name: 'app', type: 'generic', databases: [database]}).map(
      ({message, path}) => `${path.join('.')} ${message}`,
    )

  it('accepts a server without backup_paths, and a login for a data directory', () => {
    expect(problemsOf({engine: 'postgresql', server: 'db.lan', database: 'app', password: 'secret'})).to.deep.equal([])
    expect(problemsOf({engine: 'mysql', path: '/srv/db', user: 'backup'})).to.deep.equal([])
  })

  it('names each key that is missing or has no effect', () => {
    expect(problemsOf({engine: 'mysql', port: 3306})).to.deep.equal([
      'databases.0.port this setting applies only to a database that has a "server" setting',
      'databases.0.path is missing',
    ])
    expect(problemsOf({engine: 'postgresql', server: 'db.lan', path: '/srv/db'})).to.deep.equal([
      'databases.0.path this setting cannot be combined with "server"',
    ])
  })
})

it('the status table never calls a backup ok if its database is not protected or failed the restore test', () => {
  const status: ServiceStatus = {name: 'app', type: 'docker', state: 'ok', backup: 'ok', evidence: []}
  const finding = {id: 'a1', kind: 'component-problem' as const, message: '', nextSteps: [], openedAt: ''}
  expect(backupVerdict({...status, findings: [{...finding, severity: 'problem'}]})).to.equal('problem')
  expect(backupVerdict({...status, restoreTest: 'failed'})).to.equal('problem')
  expect(backupVerdict({...status, findings: [{...finding, severity: 'notice'}]})).to.equal('ok')
  expect(backupVerdict({...status, findings: [{...finding, severity: 'problem', destination: 'usb'}]})).to.equal('ok')
})
