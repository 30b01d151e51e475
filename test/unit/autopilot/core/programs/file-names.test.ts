import {expect} from 'chai'
import * as fc from 'fast-check'
import {
  encodeUtf8,
  isLossy,
  lossyForms,
  plainPart,
  toBytes,
  toText,
} from '../../../../../src/autopilot/core/programs/file-names.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

describe('the spelling of file names', () => {
  it('any bytes are spelled as valid text, which gives them back', async () => {
    const tricky = fc.constantFrom(encodeUtf8('\uFFFD'), encodeUtf8('é😀'), 'xE9', '\u00ED\u00A0\u0080', '\u00E2\u0082')
    const piece = fc.oneof(
      tricky,
      fc.integer({min: 1, max: 255}).map((byte) => String.fromCodePoint(byte)),
    )
    await fc.assert(
      fc.asyncProperty(fc.array(piece), async (pieces) => {
        const text = toText(pieces.join(''))
        expect([text.isWellFormed(), toBytes(text)]).to.deep.equal([true, pieces.join('')])
      }),
      {numRuns: scaled({small: 500, full: 50_000})},
    )
  })

  it('only the invalid bytes of a name are spelled', () => {
    expect(toText(`${encodeUtf8('/é\\xE9/')}caf\u00E9.txt`)).to.equal('/é\\xE9/caf\uFFFDxE9.txt')
  })

  it('a name has the lossy forms of restic and of version 0.15.0', () => {
    const name = toText('/srv/\u00E2\u0082z/a')
    expect(lossyForms(name)).to.deep.equal(['/srv/\uFFFD\uFFFDz/a', '/srv/\uFFFDz/a'])
    expect([name, ...lossyForms(name)].map(isLossy)).to.deep.equal([false, true, true])
    expect(plainPart(name)).to.equal('/srv')
  })
})
