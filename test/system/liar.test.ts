import {expect} from 'chai'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {changeByte} from '../helpers/liar-faults.js'
import {LiarHome} from '../helpers/liar-home.js'
import {filesOf, type LiarService} from '../helpers/liar-services.js'
import {liarTrials, retentionTrials} from '../helpers/liar-trials.js'
import {dice} from '../helpers/random-clusters.js'

const NOTHING = {differences: [], silent: [], falseAlarms: []}

describe('a backup that counts as good', () => {
  it('has all files that were there, and what went wrong is named', async () => {
    expect(await liarTrials({backend: 'files', seed: 2, services: 5, withFaults: true})).to.deep.equal(NOTHING)
  })

  it('is still there after others were deleted by the retention', async () => {
    expect(await retentionTrials(1, 1, 'files')).to.deep.equal([])
  })

  it('is none as soon as somebody looks after a byte of its repository was changed', async () => {
    const home = new LiarHome('restic')
    try {
      const folder = home.at('data', 'photos')
      const service: LiarService = {
        name: 'photos',
        parts: [{kind: 'folder', path: folder}],
        settings: {name: 'photos', type: 'generic', backup_paths: [folder]},
      }
      const backUp = async (): Promise<unknown> => {
        home.remember(service)
        return (await home.backUp([service])).get('photos')
      }
      const state = async (): Promise<unknown> => (await home.status()).get('photos')?.state
      fs.mkdirSync(folder)
      const photos = ['a', 'b', 'c'].map((name) => `${folder}/${name}`)
      for (const photo of photos) fs.writeFileSync(photo, randomBytes(100_000))
      await home.open([service], {})
      expect([await backUp(), await state()]).to.deep.equal([[], 'ok'])
      const [largest] = filesOf(home.at('backups/restic/data')).sort(
        (a, b) => fs.statSync(b).size - fs.statSync(a).size,
      )
      changeByte(dice(1), largest!)
      expect([await state(), await home.lies(service)]).to.deep.equal(['problem', []])
      expect(home.messagesOf(service)).to.contain('1 backup lost data')
      home.now += 3_600_000
      // What it had is still known.
      fs.renameSync(folder, `${folder}.kept`)
      fs.mkdirSync(folder)
      fs.writeFileSync(photos[0]!, 'a')
      expect(String(await backUp())).to.contain('before, it had 3 files')
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
      fs.renameSync(`${folder}.kept`, folder)
      home.now += 3_600_000
      expect([await backUp(), await state(), await home.lies(service)]).to.deep.equal([[], 'ok', []])
    } finally {
      home.remove()
    }
  })
})
