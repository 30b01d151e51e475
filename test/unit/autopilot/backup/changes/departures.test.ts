import {expect} from 'chai'
import type {Component} from '../../../../../src/autopilot/core/settings/component.js'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

const NOTICE = 'component-missing notice run0'
const PROBLEM = 'component-missing problem run0'

function server(path: string, counts: Record<string, number>, filledTables = 3): Component {
  const databases = Object.entries(counts).map(([name, rows]) => ({name, rows, filledTables}))
  const rows = databases.reduce((sum, database) => sum + database.rows, 0)
  const database = {engine: 'postgresql', method: 'dump', rows, filledTables, databases}
  return {name: `PostgreSQL in ${path}`, paths: [`/dumps${path}`, path], database}
}

describe('databases and volumes that leave a service', () => {
  const old = server('/old', {shop: 1000, wiki: 20})
  const complete = server('/new', {shop: 950, wiki: 20})
  const half = server('/new', {shop: 500, wiki: 20})
  let service: InspectedService

  beforeEach(() => {
    service = new InspectedService({paths: [], retention: {last: 5}})
    service.write('/app/compose.yaml')
  })

  /** Backs up these components, and returns the open findings. */
  function night(...components: Component[]): string[] {
    service.components = [{name: '/app'}, ...components]
    service.remove(service.below('/dumps'))
    for (const {database, paths} of components) if (database?.method === 'dump') service.write(`${paths![0]}/all.sql`)

    service.backUp()
    return service.open.map(({code, holds, severity}) => `${code} ${severity} ${holds?.[0]?.run}`)
  }

  for (const [title, incomplete] of Object.entries({
    'less than 95% of the rows': server('/new', {shop: 949, wiki: 20}),
    'an empty table': server('/new', {shop: 1000, wiki: 20}, 2),
    'only the larger database': server('/new', {shop: 2000}),
  })) {
    it(`a new server with ${title} is a problem until it is complete`, () => {
      night(old)
      expect([night(incomplete), night(incomplete), night(complete)]).to.deep.equal([[PROBLEM], [PROBLEM], [NOTICE]])
    })
  }

  it('the notice about a replaced server gives both row counts', () => {
    night(old)
    night(complete)
    expect(service.open[0]!.message).to.equal(
      'PostgreSQL in /old is no longer backed up. It had 1020 rows, and PostgreSQL in /new has 970. Check that your data is there',
    )
  })

  it('the old and the new server may run side by side before the move', () => {
    night(old)
    night(old, complete)
    expect(night(complete)).to.deep.equal(['component-missing notice run1'])
  })

  it('a server that was always there does not hide the loss of another', () => {
    night(old, complete)
    expect(night(complete)).to.deep.equal([PROBLEM])
  })

  it('one new server does not stand in for two', () => {
    night(old, server('/other', {shop: 100}))
    expect(night(complete)).to.have.members([NOTICE, PROBLEM])
  })

  it('a half-loaded server on a recreated volume is a problem', () => {
    const volume = (identity: string): Component => ({name: '/new', identity, mayBeEmpty: true})
    night(volume('first'), complete)
    expect(night(volume('second'), half)).to.deep.equal(['component-empty problem run0'])
    expect(night(volume('second'), complete)).to.deep.equal([])
  })

  it('a half-loaded server is a problem even if the old directory is kept, which may be deleted later', () => {
    const stopped = {...old, database: {engine: 'postgresql', method: 'files'}}
    night(old)
    service.fill('/old', 50)
    expect(night(stopped, half)).to.deep.equal(['component-empty problem run0'])
    expect(night(stopped, complete)).to.deep.equal([])
    service.remove(service.below('/old'))
    expect(night(complete)).to.deep.equal(['component-missing notice run2'])
  })

  it('a moved database does not excuse other files that stay on its old volume', () => {
    service.fill('/volume/photos', 5)
    night({name: '/volume', mayBeEmpty: true}, server('/volume/db', {shop: 900}))
    service.remove(service.below('/volume'))
    const findings = night({name: '/volume', leftOut: 'no longer used'}, complete)
    expect(findings).to.have.members([NOTICE, 'component-excluded problem run0'])
  })

  it('an SQLite database may move to a new volume', () => {
    const database = {engine: 'sqlite', method: 'copy', rows: 50}
    service.write('/old/app.db')
    night({name: '/old'}, {name: '/old/app.db', mayBeEmpty: true, database})
    service.remove(['/old/app.db'])
    service.write('/new/app.db')
    expect(night({name: '/new'}, {name: '/new/app.db', mayBeEmpty: true, database})).to.deep.equal([NOTICE])
  })

  it('the database of a removed service is a problem while an incomplete one replaces it', () => {
    night(old)
    service.retired = ['/old']
    expect(night(half)).to.deep.equal([PROBLEM])
    expect(night()).to.include(NOTICE)
  })

  it('the deleted bind mount of a removed service is a notice until it is mounted again', () => {
    service.fill('/app/search', 50)
    const files = [...service.files]
    night()
    service.retired = ['/app/search']
    service.remove(service.below('/app/search'))
    expect([night(), night()]).to.deep.equal([[NOTICE], [NOTICE]])

    for (const [path, file] of files) service.files.set(path, file)

    service.retired = []
    service.components = [{name: '/app', mounts: [{service: 'search', path: '/app/search', destination: '/data'}]}]
    service.backUp()
    expect(service.open).to.deep.equal([])
  })
})
