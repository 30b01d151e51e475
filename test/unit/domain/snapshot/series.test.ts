import {expect} from 'chai'
import {decidePruning} from '../../../../src/domain/snapshot/pruning.js'
import {expiredInSeries, seriesOf} from '../../../../src/domain/snapshot/series.js'
import type {Snapshot} from '../../../../src/domain/snapshot/snapshot.js'

/** Returns snapshots that were taken a day apart, in this order. */
function daily(...snapshots: (Partial<Snapshot> & {name: string})[]): Snapshot[] {
  return snapshots.map((snapshot, day) => ({
    ram: false,
    automatic: true,
    createdAt: new Date(Date.UTC(2026, 0, 1 + day)).toISOString(),
    ...snapshot,
  }))
}

describe('series of snapshots', () => {
  it('a snapshot belongs to a series only if its name and its mark agree', () => {
    const name = 'db-fast-20260101-000000'
    expect(seriesOf(name, 'a note\nhomelab:series=db-fast\n')).to.equal('db-fast')
    expect([seriesOf(name), seriesOf(name, 'homelab:series=db'), seriesOf('db', 'homelab:series=db')]).to.deep.equal([
      undefined,
      undefined,
      undefined,
    ])
  })

  it('incomplete and later snapshots do not count, and none expires without the new one', () => {
    const all = daily(
      ...['old', 'kept', 'broken', 'new', 'future'].map((name) => ({
        name,
        series: 'a',
        ...(name === 'broken' && {snapState: 'prepare'}),
      })),
    )
    expect(expiredInSeries(all, 'new', 2).map(({name}) => name)).to.deep.equal(['old'])
    expect(expiredInSeries(all, 'broken', 1)).to.deep.equal([])
    expect(expiredInSeries(all, 'missing', 1)).to.deep.equal([])
  })

  it('pruning counts each name pattern with a date by itself, and all other names together', () => {
    const names = ['weekly-20260101', 'ci-1', 'n-20260103-010203', 'n-20260104-020304', 'build-2']
    const decided = decidePruning(
      daily(...names.map((name) => ({name}))),
      {keep: {last: 1}, any: false},
      Date.UTC(2027, 0),
      'UTC',
    )
    expect(decided.map(({mark}) => mark)).to.deep.equal(['keep', 'remove', 'remove', 'keep', 'keep'])
  })
})
