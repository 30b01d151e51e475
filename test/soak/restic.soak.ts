import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {expect} from 'chai'
import type {Receipt} from '../../src/autopilot/core/state/catalog-records.js'
import {ResticLab} from '../helpers/autopilot/restic-lab.js'
import {expectOk} from '../helpers/result.js'

const MIB = 1024 * 1024

describe('backups with restic', () => {
  it('restic stores unchanged data only once', async function () {
    this.timeout(300_000)
    const lab = new ResticLab()
    try {
      const data = randomBytes(200 * MIB)
      const repository = lab.create('restic')
      const storedBytes = (): number =>
        Number(execFileSync('du', ['-sb', repository], {encoding: 'utf8'}).split('\t')[0])
      let firstBytes = 0
      let parent: Receipt | undefined
      for (let day = 0; day < 10; day++) {
        if (day > 0) randomBytes(2 * MIB).copy(data, Math.floor(Math.random() * (data.length - 2 * MIB)))

        lab.write('data', data)
        const stored = expectOk(await lab.store(await lab.open(repository), lab.tree, parent && {parent}))
        parent = stored.receipt
        if (day === 0) firstBytes = storedBytes()
      }

      expect(storedBytes() / firstBytes).to.be.lessThan(1.25)
    } finally {
      lab.remove()
    }
  })
})
