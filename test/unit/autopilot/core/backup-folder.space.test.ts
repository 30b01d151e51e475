import fs from 'node:fs'
import {expect} from 'chai'
import sinon from 'sinon'
import {lowSpaceProblem} from '../../../../src/autopilot/core/backup-folder.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'

describe('free space in a backup folder', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => {
    sinon.restore()
    folder.remove()
  })

  const withFree = (bytes: number) =>
    sinon.stub(fs, 'statfsSync').returns({bavail: bytes, blocks: 10_000, bsize: 1} as unknown as fs.StatsFs)

  it('an archive folder needs as much free space as the last backups used', () => {
    for (const [name, size] of Object.entries({
      'a/1.tar.zst': 900,
      'a/1.json': 100,
      'a/0.tar.zst': 5000,
      'b/2.tar': 1000,
    })) {
      folder.write(name, 'x'.repeat(size))
    }

    const newest = [`${folder.path}/a/1`, `${folder.path}/b/2`, `${folder.path}/gone/3`]
    withFree(2200)
    expect(lowSpaceProblem(folder.path, newest)).to.equal(undefined)
    sinon.restore()
    withFree(2199)
    expect(lowSpaceProblem(folder.path, newest)).to.contain('almost full')
  })

  it('a share that reports no size is not almost full', () => {
    folder.write('a/1.tar.zst', 'x')
    sinon.stub(fs, 'statfsSync').returns({bavail: 0, blocks: 0, bsize: 4096} as fs.StatsFs)
    expect(lowSpaceProblem(folder.path, [`${folder.path}/a/1`])).to.equal(undefined)
  })

  it('a backup folder needs 5% of its disk to be free', () => {
    withFree(500)
    expect(lowSpaceProblem(folder.path, [])).to.equal(undefined)
    sinon.restore()
    withFree(499)
    expect(lowSpaceProblem(folder.path, [])).to.contain('almost full')
    sinon.restore()
    expect(lowSpaceProblem('/no/such/folder', [])).to.equal(undefined)
  })
})
