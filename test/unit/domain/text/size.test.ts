import {expect} from 'chai'
import * as fc from 'fast-check'
import {formatSize, parseRate, parseSize} from '../../../../src/domain/text/size.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('size', () => {
  it('refuses a rate that looks like bits', () => {
    for (const text of ['20Mb', '20mb', '20 Mib']) {
      expect(expectErr(parseRate(text)).hint).to.equal('use 20MiB for bytes, or 2.5MiB for about 20 Mbit/s')
    }

    for (const text of ['20MB', '20M', '20MiB']) expect(expectOk(parseRate(text))).to.equal(20 * 2 ** 20)
  })

  const valid: [string, number][] = [
    ['4GiB', 4 * 2 ** 30],
    ['4G', 4 * 2 ** 30],
    ['4gb', 4 * 2 ** 30],
    ['512M', 512 * 2 ** 20],
    ['40 GiB', 40 * 2 ** 30],
    ['1.5T', 1.5 * 2 ** 40],
    ['1024', 1024],
    ['10B', 10],
    ['0', 0],
  ]
  for (const [text, bytes] of valid) {
    it(`reads ${text} as ${bytes} bytes`, () => {
      expect(expectOk(parseSize(text))).to.equal(bytes)
    })
  }

  it('a bare number uses the default unit of its quantity', () => {
    expect(expectOk(parseSize('4', {unit: 'GiB'}))).to.equal(4 * 2 ** 30)
    expect(expectOk(parseSize('1.5', {unit: 'MiB'}))).to.equal(1.5 * 2 ** 20)
    expect(expectOk(parseSize('4M', {unit: 'GiB'}))).to.equal(4 * 2 ** 20)
    expect(expectOk(parseSize('4B', {unit: 'GiB'}))).to.equal(4)
    expect(expectErr(parseSize('four', {unit: 'GiB'})).hint).to.include('a number alone is GiB')
  })

  for (const text of ['', 'big', '4X', '-4G', '4Gi B', 'G', '1e9', '9999999P']) {
    it(`refuses ${JSON.stringify(text)} and says how to write it`, () => {
      const failed = expectErr(parseSize(text))
      expect(failed.kind).to.equal('usage')
      expect(failed.message).to.include(`"${text}"`)
      expect(failed.hint).to.include('4GiB')
    })
  }

  it('a size round-trips unless it was rounded', async () => {
    await fc.assert(
      fc.property(fc.integer({min: 1, max: 1023}), fc.constantFrom(0, 1, 2, 3, 4), (count, power) => {
        const bytes = count * 1024 ** power
        expect(expectOk(parseSize(formatSize(bytes)))).to.equal(bytes)
      }),
    )
  })

  const printed: [number, string][] = [
    [0, '0 B'],
    [1023, '1023 B'],
    [1536, '1.5 KiB'],
    [4 * 2 ** 30, '4 GiB'],
    [123.4 * 2 ** 30, '123 GiB'],
  ]
  for (const [bytes, text] of printed) {
    it(`prints ${bytes} as ${text}`, () => {
      expect(formatSize(bytes)).to.equal(text)
    })
  }
})
