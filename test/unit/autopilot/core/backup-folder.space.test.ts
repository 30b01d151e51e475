import type fs from 'node:fs'
import {expect} from 'chai'
import {lowSpaceProblem} from '../../../../src/autopilot/core/backup-folder.js'
import {spaceOf} from '../../../../src/config/process/disk-space.js'

describe('free space in a backup folder', () => {
  const withFree = (bytes: number, blocks = 10_000) => spaceOf({bavail: bytes, blocks, bsize: 1} as fs.StatsFs)

  it('an archive folder needs as much free space as the last backups used', () => {
    expect(lowSpaceProblem(withFree(2200), 2000)).to.equal(undefined)
    expect(lowSpaceProblem(withFree(2199), 2000)).to.contain('almost full')
  })

  it('a share that reports no size is not almost full', () => {
    expect(lowSpaceProblem(withFree(0, 0), 1)).to.equal(undefined)
  })

  it('a backup folder needs 5% of its disk to be free', () => {
    expect(lowSpaceProblem(withFree(500), 0)).to.equal(undefined)
    expect(lowSpaceProblem(withFree(499), 0)).to.contain('almost full')
  })
})
