import {expect} from 'chai'
import {compareBackups} from '../../../../../src/autopilot/backup/changes/compare.js'
import {changesBetween} from '../../../../../src/autopilot/backup/changes/diff.js'
import {FileTable} from '../../../../../src/autopilot/backup/changes/file-table.js'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'

const LOSSY = '/srv/\uFFFD/\uFFFD.pdf'
const file = (sizeBytes: number, path = LOSSY): FileEntry => ({path, type: 'file', sizeBytes, modifiedAt: 1})

function compare(earlier: readonly FileEntry[], later: readonly FileEntry[], modified?: ReadonlySet<string>) {
  const after = FileTable.from(later)
  const before = FileTable.from(earlier, after.store)
  const options = {isSkipped: () => false, written: [], modified}
  const {losses} = compareBackups({run: 'a', time: 9e9, files: before}, {run: 'b', time: 1e10, files: after}, options)
  return {
    changes: [...changesBetween(before, after, modified)].map(({change, path, sizeBytes}) => [change, path, sizeBytes]),
    losses: [...losses].map(({kind}) => kind),
  }
}

describe('files with equal names in a lossy list', () => {
  it('the deletion of the first file leaves the others unchanged', () => {
    expect(compare([file(1), file(2), file(3)], [file(2), file(3)])).to.deep.equal({
      changes: [['deleted', LOSSY, 1]],
      losses: ['deleted'],
    })
  })

  it('an edit of one file does not make the others look corrupted', () => {
    const edited = {...file(2), modifiedAt: 5}
    expect(compare([file(1), file(2), file(3)], [file(1), edited, file(3)], new Set([LOSSY]))).to.deep.equal({
      changes: [['changed', LOSSY, 2]],
      losses: ['overwritten'],
    })
  })

  it('restic still reveals the corruption of a file whose lossy name is unique', () => {
    expect(compare([file(1)], [file(1)], new Set([LOSSY])).losses).to.deep.equal(['corrupted'])
  })

  it('exact names match the lossy names of an earlier list, and a deleted file stays in their folder', () => {
    const exact = ['E0', 'E1'].map((byte, index) => file(index + 1, `/srv/\uFFFDxFF/\uFFFDx${byte}.pdf`))
    expect(compare([file(3), file(2), file(1)], exact).changes).to.deep.equal([
      ['deleted', '/srv/\uFFFDxFF/\uFFFD.pdf', 3],
    ])
  })

  it('two exact names are never taken for each other', () => {
    const {changes} = compare([file(1, '/\uFFFDxE0')], [file(2, '/\uFFFDxE1')])
    expect(changes.map(([change]) => change)).to.deep.equal(['added', 'deleted'])
  })
})
