import {expect} from 'chai'
import {testOfStep} from '../../../../../src/autopilot/backup/catalog/test-outcome.js'
import type {StepFailure} from '../../../../../src/autopilot/core/runs/step-data.js'
import {isAboutHiddenFiles} from '../../../../../src/autopilot/core/settings/stored-messages.js'

describe('sentences in stored records', () => {
  function testOf(failed: StepFailure) {
    const result = {kind: 'check-failed', reason: 'not-testable', ...failed} as const
    const step = {run: 'run', service: 'db', kind: 'restore-test', state: 'done', outcome: 'failed', result}
    return testOfStep(step as Parameters<typeof testOfStep>[0])
  }

  it('a restore test that 0.12.0 has recorded keeps its verdict', () => {
    expect(testOf({message: 'unconfirmed: boot: no answer'})).to.include({
      result: 'unconfirmed',
      reason: 'boot: no answer',
    })
    expect(testOf({message: 'skipped: no memory'})).to.include({result: 'skipped', reason: 'no memory'})
  })

  it('the verdict of a new restore test does not depend on its message', () => {
    const details = {verdict: 'unconfirmed', obstacle: 'no answer'} as const
    expect(testOf({message: 'not proven: no answer', details})).to.include({result: 'unconfirmed', reason: 'no answer'})
  })

  it('a finding about hidden files is recognized in a receipt of 0.12.0', () => {
    const message = '/srv is not protected: app writes to a hidden folder, because it started before /srv was mounted'
    expect(isAboutHiddenFiles({message})).to.equal(true)
  })
})
