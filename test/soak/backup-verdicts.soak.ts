import {expect} from 'chai'
import {runVerdictTrial, verdictTrials} from '../helpers/fault-trials/verdicts.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

/** 102 trials cover every combination of fault, destination and observer once. */
const TRIALS = soakRounds(11)

describe(`a fault gives the same verdict for a first replica and for a copy (seed ${SEED})`, () => {
  for (const trial of verdictTrials(SEED, TRIALS)) {
    it(trial.title, async () => {
      const deviations = await runVerdictTrial(trial)
      expect(deviations, deviations.join('\n')).to.deep.equal([])
    })
  }
})
