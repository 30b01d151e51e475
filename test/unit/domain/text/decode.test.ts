import {expect} from 'chai'
import {decodeText} from '../../../../src/domain/text/decode.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const TEXT = 'Grüße\nzwei\n'
const utf16 = Buffer.from(`\uFEFF${TEXT}`, 'utf16le')

describe('decoding text files', () => {
  for (const [name, bytes] of [
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16 LE', utf16],
    ['UTF-16 BE', Buffer.from(utf16).swap16()],
    ['lines of Windows', Buffer.from(TEXT.replaceAll('\n', '\r\n'))],
  ] as const) {
    it(`text decodes the same in ${name}`, () => {
      expect(expectOk(decodeText(bytes, 'x'))).to.equal(TEXT)
    })
  }

  for (const [name, bytes, why] of [
    ['Latin-1', Buffer.from(TEXT, 'latin1'), 'not valid UTF-8'],
    ['UTF-16 without a mark', utf16.subarray(2), 'UTF-8'],
    ['half a character', utf16.subarray(0, 5), 'not valid UTF-16LE'],
    ['a binary file', Buffer.from('a\0b'), 'zero bytes'],
  ] as const) {
    it(`text in ${name} is refused with the reason`, () => {
      const failed = expectErr(decodeText(bytes, 'the file "x"'))
      expect(failed).to.include({kind: 'usage', hint: 'Save it as UTF-8'})
      expect(failed.message).to.contain('the file "x"').and.contain(why)
    })
  }
})
