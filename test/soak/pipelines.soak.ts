import {expect} from 'chai'
import {pipelineTrials} from '../helpers/guests/pipeline-trials.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

const ROUNDS = soakRounds(60)

describe(`${ROUNDS} rounds of 12 pipelines on one cluster (SOAK_SEED=${SEED})`, () => {
  it('each job has a guest of its own, and a cleanup leaves nothing', async () => {
    const seeds = Array.from({length: ROUNDS}, (_, round) => SEED + round)
    const {outcomes, violations} = await pipelineTrials(seeds, 12)
    for (const outcome of [...outcomes.keys()].sort()) process.stdout.write(`${outcome}: ${outcomes.get(outcome)}\n`)

    expect(violations).to.deep.equal([])
    expect([...outcomes.keys()]).to.include.members([
      'create: ok',
      'create: interrupted',
      'create --if-not-exists: ok',
      'cleanup: deleted',
      'cleanup: nothing to do',
    ])
  })
})
