import {expect} from 'chai'
import * as fc from 'fast-check'
import {
  DAY_MS,
  formatDuration,
  parseAge,
  parseConfigDuration,
  parseDuration,
} from '../../../../src/domain/time/duration.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('duration', () => {
  const valid: [string, number][] = [
    ['90s', 90_000],
    ['5m', 300_000],
    ['1h30m', 5_400_000],
    ['2d', 172_800_000],
    ['90', 90_000],
    ['0.5', 500],
    ['500ms', 500],
    ['1.5h', 5_400_000],
    [' 5MIN ', 300_000],
    ['2w', 14 * DAY_MS],
    ['6mo', 180 * DAY_MS],
    ['1y6Mo', 545 * DAY_MS],
    ['0', 0],
  ]
  for (const [text, ms] of valid) {
    it(`reads ${JSON.stringify(text)} as ${ms} ms`, () => {
      expect(expectOk(parseDuration(text))).to.equal(ms)
    })
  }

  for (const text of [
    '',
    'soon',
    '5x',
    '-5s',
    '5m x',
    '5 m',
    'm5',
    '1h-30m',
    'NaN',
    'Infinity',
    '99999999999999999d',
  ]) {
    it(`refuses ${JSON.stringify(text)} and says how to write it`, () => {
      const failed = expectErr(parseDuration(text))
      expect(failed.kind).to.equal('usage')
      expect(failed.message).to.include(`"${text}"`)
      expect(failed.hint).to.include('5m')
    })
  }

  it('refuses M, which only a config file reads as minutes', () => {
    expect(expectErr(parseDuration('6M')).hint).to.equal('use 6min for minutes, or 6mo for months')
    expect(expectErr(parseDuration('1y6M2d')).hint).to.include('1y6mo2d')
    expect(expectOk(parseConfigDuration('6M'))).to.equal(360_000)
  })

  for (const text of ['6m', '6M', '1.5m', '1y6m', '6m15d']) {
    it(`refuses the age ${text}, which means months in other tools`, () => {
      expect(expectErr(parseAge(text)).message).to.equal(`ambiguous duration "${text}"`)
    })
  }

  it('refuses an age without a unit, except 0', () => {
    expect(expectErr(parseAge('30')).hint).to.equal('use 30d for days, or 30s for seconds')
    expect(expectOk(parseAge('0'))).to.equal(0)
  })

  it('reads an age whose m can only mean minutes', () => {
    const ages = ['6min', '1h30m', '6m30s'].map((text) => expectOk(parseAge(text)))
    expect(ages).to.deep.equal([360_000, 5_400_000, 390_000])
  })

  it('reads back whole seconds, minutes and hours', async () => {
    await fc.assert(
      fc.property(fc.nat(1000), fc.nat(59), fc.nat(59), (h, m, s) => {
        expect(expectOk(parseDuration(`${h}h${m}m${s}s`))).to.equal(((h * 60 + m) * 60 + s) * 1000)
      }),
    )
  })

  const printed: [number, string][] = [
    [0, '0s'],
    [8, '8s'],
    [60, '1m'],
    [312, '5m 12s'],
    [273_600, '3d 4h'],
    [259_200, '3d'],
    [3601, '1h'],
  ]
  for (const [seconds, text] of printed) {
    it(`prints ${seconds} s as ${text}`, () => {
      expect(formatDuration(seconds)).to.equal(text)
    })
  }
})
