import {expect} from 'chai'
import {findStores, storeOf} from '../../../../src/autopilot/core/stores.js'

/** A path with a trailing slash is a directory. */
function storesOf(...names: readonly string[]) {
  return findStores(
    names.map((name) => ({path: `/srv/${name.replace(/\/$/, '')}`, type: name.endsWith('/') ? 'directory' : 'file'})),
  )
}

describe('findStores', () => {
  for (const [title, ...names] of [
    ['Git directory', 'HEAD', 'refs/'],
    ['Prometheus database', 'queries.active', 'wal/00000001'],
    ['InfluxDB database', 'meta/meta.db', 'data/'],
    ['InfluxDB database', 'influxd.bolt', 'engine/data/'],
    ['LevelDB or RocksDB database', 'CURRENT', 'MANIFEST-000004'],
    ['MongoDB database', 'WiredTiger', 'WiredTiger.turtle'],
    ['Redis database', 'appendonly.aof.manifest', 'appendonly.aof.1.incr.aof'],
    ['etcd database', 'member/snap/db', 'member/wal/0.wal'],
    ['Bleve index', 'index_meta.json', 'store/root.bolt'],
    ['Lucene index', 'write.lock', 'segments_2a'],
  ] as const) {
    it(`a folder with ${names.join(' and ')} is a ${title}, and one with only either is not`, () => {
      const paths = names.map((name) => `app/${name}`)

      expect([...storesOf(...paths)].map(([folder, kind]) => [folder, kind.title])).to.eql([['/srv/app', title]])
      for (const path of paths) expect(storesOf(path, 'app/letter.txt').size).to.equal(0)
    })
  }

  it('signs in different folders, or of the wrong type, make no store', () => {
    expect(storesOf('a/HEAD', 'b/refs/', 'c/HEAD/', 'c/refs/', 'd/HEAD', 'd/refs').size).to.equal(0)
  })

  it('a store inside another one is a part of it', () => {
    const stores = storesOf('.git/HEAD', '.git/refs/', '.git/modules/a/HEAD', '.git/modules/a/refs/')

    expect([...stores.keys()]).to.eql(['/srv/.git'])
  })

  it('a config file beside the files of a store is no part of it', () => {
    const stores = storesOf('influx/meta/meta.db', 'influx/data/')
    const paths = ['/srv/influx', '/srv/influx/influxdb.conf', '/srv/influx/data/a.conf', '/srv/influx2/data/1']

    expect(paths.map((path) => storeOf(path, stores))).to.eql([undefined, undefined, '/srv/influx', undefined])
  })
})
