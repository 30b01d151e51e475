import {expect} from 'chai'
import {changesBetween, differs, totalsByFolder} from '../../../../../src/autopilot/backup/changes/diff.js'
import {FileTable} from '../../../../../src/autopilot/backup/changes/file-table.js'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'

const file = (path: string, more: Partial<FileEntry> = {}): FileEntry => ({
  path,
  type: 'file',
  sizeBytes: 10,
  modifiedAt: 1,
  ...more,
})

const changes = (earlier: FileEntry[], later: FileEntry[]) => [
  ...changesBetween(FileTable.from(earlier), FileTable.from(later)),
]

describe('the differences between file lists', () => {
  it('a checksum decides before the destination, and the destination before the time', () => {
    const [old, touched] = [file('/a'), file('/a', {modifiedAt: 2})]
    expect(differs(old, touched)).to.equal(true)
    expect(differs(old, touched, new Set())).to.equal(false)
    expect(differs(old, old, new Set(['/a']))).to.equal(true)
    expect(differs({...old, sha256: '1'}, {...touched, sha256: '1'}, new Set(['/a']))).to.equal(false)
  })

  it('a list with checksums and one without are compared by time, because restic cannot look into an archive', () => {
    expect(differs(file('/a', {sha256: '1'}), file('/a', {modifiedAt: 2}), new Set())).to.equal(true)
  })

  it('a file does not change when tar stores its contents under another of its hard links', () => {
    const link = {type: 'link', sizeBytes: undefined}
    expect(changes([file('/a'), file('/b', link)], [file('/a', link), file('/b')])).to.deep.equal([])
  })

  it('a symbolic link with a new target has changed', () => {
    const link = (target: string): FileEntry => ({path: '/a', type: 'symlink', modifiedAt: 1, link: target})
    expect(changes([link('one')], [link('two')])).to.deep.equal([{change: 'changed', path: '/a'}])
  })

  it("database dumps count, but the autopilot's own manifests do not", () => {
    const added = changes([], [file('/_homelab/docker.json'), file('/_homelab/databases/db/all.sql')])
    expect(added.map(({path}) => path)).to.deep.equal(['/_homelab/databases/db/all.sql'])
  })

  it('folders are summed one level below their root, with the most new data first', () => {
    const earlier = [file('/srv/old/1'), file('/srv/disk.img', {sizeBytes: 70})]
    const later = [file('/srv/new/a/1'), file('/srv/new/b/2'), file('/srv/disk.img', {sizeBytes: 75})]
    expect(totalsByFolder(changes(earlier, later), ['/srv'])).to.deep.equal([
      {path: '/srv', added: 0, changed: 1, deleted: 0, newBytes: 75, growthBytes: 5},
      {path: '/srv/new', added: 2, changed: 0, deleted: 0, newBytes: 20, growthBytes: 20},
      {path: '/srv/old', added: 0, changed: 0, deleted: 1, newBytes: 0, growthBytes: -10},
    ])
  })
})
