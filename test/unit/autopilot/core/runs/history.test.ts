import {expect} from 'chai'
import {stepRow} from '../../../../../src/autopilot/core/runs/history.js'
import type {Step} from '../../../../../src/autopilot/core/state/state.js'

describe('the summary of an update that installed nothing', () => {
  const summaryOf = (result: object) => stepRow({service: 'dns', state: 'done', outcome: 'ok', result} as Step).summary

  it('says so if there was nothing to install', () => {
    expect(summaryOf({updates: []})).to.equal('nothing to install')
  })

  it('gives the reason if the service was skipped', () => {
    const warnings = ['dns was skipped, because it is stopped']
    expect(summaryOf({updates: [], warnings})).to.equal('nothing installed: dns was skipped, because it is stopped')
  })
})
