import {expect} from 'chai'
import {
  isDisposable,
  parseChanges,
  pathsToRead,
} from '../../../../../../src/autopilot/platforms/docker/layer/changes.js'
import {dataAmong} from '../../../../../../src/autopilot/platforms/docker/layer/data.js'

/** A path that ends with a slash is a folder, and one that ends with `!` has an SQLite header. */
function found(...names: readonly string[]): string[] {
  const files = names.map((name) => ({
    path: name.replace(/[/!]$/, ''),
    type: name.endsWith('/') ? 'directory' : 'file',
    head: name.endsWith('!') ? 'SQLite format 3\0' : 'text',
  }))
  return dataAmong(files.filter(({path}) => !isDisposable(path))).map(
    ({mountPoint, title}) => `${title} > ${mountPoint}`,
  )
}

describe("the data in a container's own layer", () => {
  const rows: [string[], string][] = [
    [['/config/state!', '/config/notes.db'], 'SQLite in /config/state > /config'],
    [['/cache.db!'], 'SQLite in /cache.db > /cache.db'],
    [['/opt/geocache/templates/a!'], 'SQLite in /opt/geocache/templates/a > /opt/geocache/templates'],
    [['/pg/PG_VERSION', '/pg/global/pg_control', '/pg/x!'], 'PostgreSQL in /pg > /pg'],
    [['/my/mysql.ibd', '/my/mysql/'], 'MariaDB/MySQL in /my > /my'],
    [['/prom/queries.active', '/prom/wal/'], 'the Prometheus database in /prom > /prom'],
  ]
  for (const [names, expected] of rows) {
    it(`a layer holds ${expected.split(' > ')[0]}`, () => expect(found(...names)).to.deep.equal([expected]))
  }

  for (const names of [
    ['/app/plugin/.git/HEAD', '/app/plugin/.git/refs/', '/srv/bare/HEAD', '/srv/bare/refs/'],
    ['/var/lib/rpm/rpmdb.sqlite!', '/usr/lib/sysimage/rpm/rpmdb.sqlite!', '/var/lib/dnf/history.sqlite!'],
    ['/root/.pki/nssdb/cert9.db!'],
    ['/tmp/a!', '/var/tmp/a!', '/app/Temp/a!', '/run/a!'],
    [
      '/var/cache/a!',
      '/home/app/.cache/a!',
      '/app/.mypy_cache/a!',
      '/p/Code Cache/CURRENT',
      '/p/Code Cache/MANIFEST-1',
    ],
    ['/my/mysql.ibd', '/etc/CURRENT'],
  ]) {
    it(`${names[0]} and its like are no data`, () => expect(found(...names)).to.deep.equal([]))
  }

  it('the changes of a container keep a line break in a name, and drop a forged path', () => {
    const changes = parseChanges('C /etc\nA /etc/a\nb\nD /gone\nA /etc/../host\n').map(Object.fromEntries)
    expect(changes.unwrapOr(undefined)).to.deep.equal({'/etc': false, '/etc/a\nb': true})
  })

  it('unknown output of docker diff is not taken for an unchanged container', () => {
    expect(['', '{"added":["/data"]}\n'].map((printed) => parseChanges(printed).isOk())).to.deep.equal([true, false])
  })

  it('many files are read through their folder, unless that contains a mount', () => {
    const filesIn = (folder: string) => Array.from({length: 30}, (_, index) => `${folder}/${index}`)
    expect(pathsToRead(['/a/b', '/a/c'], [])).to.deep.equal(['/a/b', '/a/c'])
    expect(pathsToRead([...filesIn('/app/lib'), '/x'], ['/app/data'])).to.deep.equal(['/app/lib', '/x'])
    expect(pathsToRead(filesIn('/app'), ['/app/data'])).to.deep.equal(filesIn('/app'))
  })
})
