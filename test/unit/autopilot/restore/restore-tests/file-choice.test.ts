import {expect} from 'chai'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {
  chooseFiles,
  DISK_BLOCK_BYTES,
  indexFiles,
} from '../../../../../src/autopilot/restore/restore-tests/file-choice.js'

const BLOCKS_PER_GIB = 2 ** 30 / DISK_BLOCK_BYTES
const LAYOUT = {sqliteFiles: ['/app/data/deep/db'], folders: ['/app', '/app/config', '/volume']}

const file = (path: string, blocks = 1): FileEntry => ({path, type: 'file', sizeBytes: blocks * DISK_BLOCK_BYTES})
const folder = (path: string): FileEntry => ({path, type: 'directory'})
const link = (path: string, target: string): FileEntry => ({path, type: 'link', link: `.${target}`})

function choose(entries: readonly FileEntry[], blocks: number, inodes = Infinity): string[] | undefined {
  const chosen = chooseFiles(indexFiles(entries), LAYOUT, {bytes: blocks * DISK_BLOCK_BYTES, inodes})
  return chosen && entries.filter((entry) => chosen.has(entry)).map(({path}) => path)
}

describe('the files that a streamed restore test writes', () => {
  it('databases come first, and only all together', () => {
    const databases = ['/_homelab/dump', '/app/data/deep/db', '/app/data/deep/db-wal']
    const entries = ['/app/settings', ...databases].map((path) => file(path))
    expect(choose(entries, 3)).to.deep.equal(databases)
    expect(choose(entries, 2)).to.equal(undefined)
  })

  it('the smallest folders come whole, and of the others the top files', () => {
    const entries = [
      file('/app/a/photo'),
      file('/app/video', 99),
      file('/app/settings', 2),
      file('/volume/a/b', 4),
      file('/app/config/a/b/c', 3),
    ]
    expect(choose(entries, 5)).to.deep.equal(['/app/settings', '/app/config/a/b/c'])
    expect(choose(entries, 7)).to.deep.equal(['/volume/a/b', '/app/config/a/b/c'])
  })

  it('other files leave the space for loading the dumps, which are written in any case', () => {
    const index = indexFiles([file('/_homelab/dump'), file('/app/a'), file('/app/b')])
    const countWith = (blocks: number) =>
      chooseFiles(index, {...LAYOUT, loadBytes: blocks * DISK_BLOCK_BYTES}, {bytes: 3 * DISK_BLOCK_BYTES, inodes: 9})
        ?.size
    expect([0, 1, 9].map((blocks) => countWith(blocks))).to.deep.equal([3, 2, 1])
  })

  it('the limit of 10 GiB does not count the databases', () => {
    const entries = ['/_homelab/dump', '/app/a', '/app/b'].map((path) => file(path, 6 * BLOCKS_PER_GIB))
    expect(choose(entries, Infinity)).to.deep.equal(['/_homelab/dump', '/app/a'])
  })

  it('folders count as inodes, and every mount gets its folder', () => {
    const entries = [folder('/app'), file('/app/a'), file('/app/b'), folder('/volume'), file('/volume/video', 99)]
    expect(choose(entries, 10, 3)).to.deep.equal(['/app', '/app/a', '/volume'])
  })

  it('a hard link comes only with its target', () => {
    const entries = [
      file('/app/video', 99),
      file('/app/a/b'),
      link('/volume/large', '/app/video'),
      link('/volume/small', '/app/a/b'),
    ]
    expect(choose(entries, 2)).to.deep.equal(['/app/a/b', '/volume/small'])
  })
})
