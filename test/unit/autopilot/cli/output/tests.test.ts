import {expect} from 'chai'
import {testsReport} from '../../../../../src/autopilot/cli/output/tests.js'
import {EXIT_CODES} from '../../../../../src/domain/failure.js'

describe('the report of restore tests', () => {
  const passed = {
    service: 'app',
    result: 'restored' as const,
    run: 'r',
    backup: 'b',
    seconds: 1,
    phases: {},
    checks: [],
  }

  it('a complete restore test exits with 0', () => {
    expect(testsReport([{target: 'app', ok: true, value: passed}]).exitCode).to.equal(0)
  })

  it('a partly run restore test is unconfirmed', () => {
    const {exitCode, value} = testsReport([{target: 'app', ok: true, value: {...passed, partial: true}}])
    expect(exitCode).to.equal(EXIT_CODES.partial)
    expect(value.summary).to.include({ok: 0, unconfirmed: 1})
  })
})
