import {expect} from 'chai'
import {FileTable} from '../../../../../src/autopilot/backup/changes/file-table.js'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'

function file(path: string, sizeBytes: number, sha256?: string): FileEntry {
  return {path, type: 'file', sizeBytes, sha256}
}

describe('file tables', () => {
  it('returns the later entry of a path that is listed twice, and no directories', () => {
    const table = FileTable.from([file('/a', 1), {path: '/d', type: 'directory'}, file('/b', 2 ** 40), file('/a', 3)])
    expect(Array.from(table.values(), ({sizeBytes}) => sizeBytes)).to.deep.equal([3, 2 ** 40])
    expect(table.has('/d')).to.equal(false)
    expect(table.get('/a')?.modifiedAt).to.equal(undefined)
    expect([...table]).to.have.length(4)
  })

  it('finds the changed, missing and suspect files of two lists, and stores unchanged files once', () => {
    const same = Array.from({length: 1000}, (_, index) => file(`/same/${index}`, index))
    const earlier = FileTable.from([...same, file('/changed', 1, 'a'.repeat(64)), file('/gone', 1)])
    const current = FileTable.from([file('/changed', 1, 'b'.repeat(64)), ...same], earlier.store)
    const changed = earlier.changedFrom(current, new Set(['/same/7']), () => true)
    expect(Array.from(changed, ({path}) => path)).to.deep.equal(['/same/7', '/changed', '/gone'])
    expect(earlier.store.rowCount).to.equal(1003)
  })
})
