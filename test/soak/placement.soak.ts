import {expect} from 'chai'
import {tryPlans} from '../helpers/placement/plan-trials.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const CLUSTERS = soakRounds(200)

describe(`plans over ${CLUSTERS} random clusters (SOAK_SEED=${SEED})`, () => {
  it('placement plans break no rule at any step, and are complete whenever a complete plan exists', () => {
    const faults: string[] = []
    for (let seed = SEED; seed < SEED + CLUSTERS && faults.length < 10; seed++) faults.push(...tryPlans(seed))

    expect(faults).to.deep.equal([])
  })
})
