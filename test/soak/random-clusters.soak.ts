import {expect} from 'chai'
import {drainTrial, explainTrial} from '../helpers/placement/cluster-trials.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(20)

describe(`${ROUNDS} random clusters over the real commands (SOAK_SEED=${SEED})`, () => {
  it('the explanation of allowed nodes agrees with an independent model', async () => {
    for (let round = 0; round < ROUNDS; round++) expect(await explainTrial(SEED + round)).to.deep.equal([])
  })

  it('a drain empties a node and a return moves its guests back, within every limit', async () => {
    for (let round = 0; round < ROUNDS; round++) {
      expect(await drainTrial(SEED + round, round % 3 !== 0)).to.deep.equal([])
    }
  })
})
