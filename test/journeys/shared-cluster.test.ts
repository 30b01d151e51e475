import {expect} from 'chai'
import {pipelineTrials} from '../helpers/guests/pipeline-trials.js'

describe('pipelines that share a cluster', () => {
  for (const seed of [1, 2, 3, 4]) {
    it(`each job has a guest of its own, and a cleanup leaves nothing (seed ${seed})`, async () => {
      const {outcomes, violations} = await pipelineTrials([seed], 6)

      expect(violations).to.deep.equal([])
      expect(outcomes.keys().some((outcome) => outcome.endsWith(': ok'))).to.equal(true)
    })
  }
})
