import {expect} from 'chai'
import {renderTable} from '../../../../src/cli/output/table.js'
import {snapshotColumns, snapshotRows, snapshotTree} from '../../../../src/cli/snapshot/table.js'
import type {GuestSnapshots} from '../../../../src/services/snapshot/snapshots.js'

const base = {ram: false, automatic: false}
const found = (running: boolean) =>
  ({
    guest: {vmid: 100, name: 'db', type: 'qemu', node: 'pve1'},
    set: {
      snapshots: [
        {...base, name: 'first', description: 'before the update\nof Debian'},
        {...base, name: 'second', parent: 'first', ram: true, automatic: true, description: 'one line'},
        {...base, name: 'third', parent: 'first', snapState: 'delete'},
      ],
      parent: 'second',
      running,
    },
  }) as unknown as GuestSnapshots

describe('the snapshots of a guest', () => {
  it("the snapshot tree ends with the guest's current state", () => {
    expect(snapshotTree(found(true), false).split('\n')).to.deep.equal([
      'db (VM 100) on pve1',
      '└─ first          before the update …',
      '   ├─ second      with memory  automatic  one line',
      '   │  └─ current  running',
      '   └─ third       incomplete (delete)',
    ])
    expect(snapshotTree(found(false), true).split('\n').slice(2)).to.deep.equal([
      '   |- second      with memory  automatic  one line',
      '   |  `- current  stopped',
      '   `- third       incomplete (delete)',
    ])
  })

  it('the snapshot table shows the first line of each description', () => {
    const columns = snapshotColumns.slice(2, 9)
    expect(renderTable(snapshotRows(found(true)), columns, {header: false}).split('\n')).to.deep.equal([
      'first   -      -            -       before the update …',
      'second  first  -  yes  yes  -       one line',
      'third   first  -            delete  -',
      '',
    ])
  })

  it('lists only snapshots, and marks the one that the current state is based on', () => {
    expect(snapshotRows(found(true)).map(({name, parentOfCurrent}) => [name, parentOfCurrent])).to.deep.equal([
      ['first', false],
      ['second', true],
      ['third', false],
    ])
  })
})
