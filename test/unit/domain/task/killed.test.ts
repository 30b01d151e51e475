import {expect} from 'chai'
import {createdVolumes} from '../../../../src/domain/task/killed.js'

const START = new Date('2026-01-01T12:00:00Z')
const LOG = ['  Logical volume "vm-7-disk-0" created.']
const OWN = {volume: 'a:vm-7-disk-0', createdAt: '2026-01-01T12:00:01Z'}
const NAMESAKE = {...OWN, volume: 'b:vm-7-disk-0'}

describe('the volumes that a killed task has created', () => {
  it('do not include a namesake that is older or has no date', () => {
    const listed = [OWN, {...NAMESAKE, createdAt: '2026-01-01T11:59:59Z'}, {volume: 'zfs:vm-7-disk-0'}]
    expect(createdVolumes(listed, LOG, START)).to.deep.equal([OWN.volume])
  })

  it('are unknown if two new volumes have the logged name', () => {
    expect(createdVolumes([OWN, NAMESAKE], LOG, START)).to.deep.equal([])
  })

  it('are only those with a logged ID, if the log has IDs', () => {
    expect(createdVolumes([NAMESAKE], [...LOG, `new volume ID is '${OWN.volume}'`], START)).to.deep.equal([])
  })
})
