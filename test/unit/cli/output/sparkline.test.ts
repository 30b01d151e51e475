import {expect} from 'chai'
import {isAsciiOnly, resample, sparkline} from '../../../../src/cli/output/sparkline.js'

const GAP = undefined

describe('sparkline', () => {
  it('a sparkline draws the maximum as a full bar, and zero as the lowest', () => {
    expect(sparkline([0, 1, 2, 4, 8], {width: 10, ascii: false})).to.equal('▁▁▂▄█')
    expect(sparkline([0, 1, 2, 4, 8], {width: 10, ascii: true})).to.equal('__.-#')
    expect(sparkline([0, 0], {width: 10, ascii: false})).to.equal('▁▁')
  })

  it('measures against a limit where there is one', () => {
    expect(sparkline([25, 50, 100, 120], {width: 10, ascii: false, max: 100})).to.equal('▂▄██')
  })

  it('a sparkline draws missing samples as gaps, not as zero', () => {
    expect(sparkline([GAP, 0, GAP, 4], {width: 10, ascii: false})).to.equal(' ▁ █')
    expect(sparkline([GAP, GAP], {width: 10, ascii: true})).to.equal('  ')
    expect(sparkline([], {width: 10, ascii: true})).to.equal('')
  })

  it('a sparkline fits any number of values into its width', () => {
    for (const count of [70, 336, 1440]) {
      for (const width of [8, 33, 60]) {
        const values = Array.from({length: count}, () => 1)
        expect(resample(values, width)).to.deep.equal(Array.from({length: width}, () => 1))
      }
    }

    const singleSpike = Array.from({length: 1440}, (_, index) => (index === 1000 ? 60 : 0))
    expect(resample(singleSpike, 60).filter((value) => value !== 0)).to.have.length(1)
    expect(resample([1, 2, 3], 60)).to.deep.equal([1, 2, 3])
    expect(resample([1, 2, 3], 0)).to.deep.equal([])
  })

  it('a sparkline averages the available samples, and has a gap only without any', () => {
    expect(resample([1, 3, GAP, 5, GAP, GAP], 3)).to.deep.equal([2, 5, GAP])
  })

  it('a sparkline uses ASCII on dumb terminals and without a UTF-8 locale', () => {
    expect(isAsciiOnly({LANG: 'de_DE.UTF-8'})).to.equal(false)
    expect(isAsciiOnly({LANG: 'C.utf8', TERM: 'xterm'})).to.equal(false)
    expect(isAsciiOnly({LANG: 'C.UTF-8', TERM: 'dumb'})).to.equal(true)
    expect(isAsciiOnly({LANG: 'de_DE.ISO-8859-1'})).to.equal(true)
    expect(isAsciiOnly({LANG: 'de_DE.UTF-8', LC_ALL: 'C'})).to.equal(true)
    expect(isAsciiOnly({LANG: 'C', LC_ALL: '', LC_CTYPE: 'en_US.UTF-8'})).to.equal(false)
    expect(isAsciiOnly({})).to.equal(true)
  })
})
