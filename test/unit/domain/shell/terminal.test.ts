import {expect} from 'chai'
import {beforeKey, nameOfEscapeKey, parseEscapeKey} from '../../../../src/domain/shell/terminal.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('the key that leaves a console', () => {
  it('the escape key is a control key, or none', () => {
    for (const [text, byte, name] of [
      ['ctrl-]', 0x1d, 'Ctrl-]'],
      ['^]', 0x1d, 'Ctrl-]'],
      ['Ctrl-a', 1, 'Ctrl-A'],
      ['ctrl+\\', 0x1c, 'Ctrl-\\'],
      ['^_', 0x1f, 'Ctrl-_'],
    ] as const) {
      expect(expectOk(parseEscapeKey(text)), text).to.equal(byte)
      expect(nameOfEscapeKey(byte)).to.equal(name)
    }

    expect(expectOk(parseEscapeKey('none'))).to.equal(undefined)
    for (const text of ['', 'a', 'ctrl-', 'ctrl-1', 'ctrl-ab', ']']) {
      expect(expectErr(parseEscapeKey(text)).kind, text).to.equal('usage')
    }
  })

  it('the escape key ends the input where it is pressed', () => {
    const text = ({before, found}: ReturnType<typeof beforeKey>) => [Buffer.from(before).toString(), found]
    expect(text(beforeKey(Buffer.from('ab\u001Dcd'), 0x1d))).to.deep.equal(['ab', true])
    expect(text(beforeKey(Buffer.from('abcd'), 0x1d))).to.deep.equal(['abcd', false])
    expect(text(beforeKey(Buffer.from('ab\u001Dcd'), undefined))).to.deep.equal(['ab\u001Dcd', false])
  })
})
