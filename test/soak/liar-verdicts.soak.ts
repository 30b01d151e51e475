import {expect} from 'chai'
import {runVerdictTrial, verdictTrials} from '../helpers/liar-verdicts.js'

const SEED = Number(process.env['SOAK_SEED'] ?? Date.now() % 1e9)
/** The default covers every combination of fault, destination and observer once. */
const TRIALS = Number(process.env['SOAK_ROUNDS'] ?? 102)

describe(`a fault gives the same verdict for a first replica and for a copy (seed ${SEED})`, () => {
  for (const trial of verdictTrials(SEED, TRIALS)) {
    it(trial.title, async () => {
      const deviations = await runVerdictTrial(trial)
      expect(deviations, deviations.join('\n')).to.deep.equal([])
    })
  }
})
