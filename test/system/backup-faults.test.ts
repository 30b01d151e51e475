import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {expect} from 'chai'
import {repairRepository} from '../helpers/autopilot/restic-repair.js'
import {changeByte} from '../helpers/fault-trials/faults.js'
import {TrialHome} from '../helpers/fault-trials/home.js'
import {filesOf, type TrialService} from '../helpers/fault-trials/services.js'
import {faultTrials, retentionTrials} from '../helpers/fault-trials/trials.js'
import {runVerdictTrial, verdictTrials} from '../helpers/fault-trials/verdicts.js'
import {dice} from '../helpers/placement/random-clusters.js'

const SAMPLE = {seed: 1, trials: 8}
const NOTHING = {differences: [], silent: [], falseAlarms: []}

describe('backups with injected faults', () => {
  it('a backup that is reported as ok restores every file, and each fault is reported', async () => {
    const report = await faultTrials({backend: 'files', seed: 2, services: 5, withFaults: true})
    expect(report, JSON.stringify(report)).to.deep.equal(NOTHING)
  })

  it('the backups that retention keeps can be restored after it has deleted others', async () => {
    expect(await retentionTrials(1, 1, 'files')).to.deep.equal([])
  })

  it('status reports a changed byte in a repository, and a later file loss is still noticed', async () => {
    const home = new TrialHome('restic')
    try {
      const folder = home.at('data', 'photos')
      const service: TrialService = {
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
      expect(home.alertsOf(service).join('\n')).to.contain('restic check --read-data')
      repairRepository(home.at('backups/restic'))
      home.now += 3_600_000
      // The only backup is damaged, but its receipt still has the number of files.
      fs.renameSync(folder, `${folder}.kept`)
      fs.mkdirSync(folder)
      fs.writeFileSync(photos[0]!, 'a')
      expect(String(await backUp())).to.contain('is a new directory with other contents')
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
      fs.renameSync(`${folder}.kept`, folder)
      home.now += 3_600_000
      const outcome = [await backUp(), await state(), await home.lies(service)]
      expect(outcome, JSON.stringify(outcome)).to.deep.equal([[], 'ok', []])
    } finally {
      home.remove()
    }
  })
})

// test/soak/backup-verdicts.soak.ts runs all combinations.
describe('a fault gives the same verdict for a first replica and for a copy', () => {
  for (const trial of verdictTrials(SAMPLE.seed, SAMPLE.trials)) {
    it(trial.title, async () => {
      const deviations = await runVerdictTrial(trial)
      expect(deviations, deviations.join('\n')).to.deep.equal([])
    })
  }
})
