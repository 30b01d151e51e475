import {expect} from 'chai'

import {drainTrial, explainTrial} from '../helpers/cluster-trials.js'

const ROUNDS = 200
const seed = Number(process.env['SOAK_SEED'] ?? Math.floor(Math.random() * 2 ** 30))

describe(`${ROUNDS} random clusters over the real commands (SOAK_SEED=${seed})`, () => {
  it('the explanation of allowed nodes agrees with an independent model', async () => {
    for (let round = 0; round < ROUNDS; round++) expect(await explainTrial(seed + round)).to.deep.equal([])
  })

  it('a drain empties a node and a return moves its guests back, within every limit', async () => {
    for (let round = 0; round < ROUNDS; round++)
      expect(await drainTrial(seed + round, round % 3 !== 0)).to.deep.equal([])
  })
})
