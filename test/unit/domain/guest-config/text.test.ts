import {expect} from 'chai'
import * as fc from 'fast-check'
import {formatConfigText, parseConfigText} from '../../../../src/domain/guest-config/text.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('configuration as text', () => {
  it('the config text has a line per key, a block for long values, and comments for read-only keys', () => {
    const text = formatConfigText(
      {cores: 2, onboot: true, description: '# Web\n\nat: home', cipassword: '**********', meta: 'ctime=1'},
      ['Configuration of web'],
    )
    expect(text).to.equal(
      '# Configuration of web\ncores: 2\nonboot: 1\ndescription:\n  # Web\n  \n  at: home\n# cipassword: **********\n# meta: ctime=1\n',
    )
    expect(expectOk(parseConfigText(text))).to.deep.equal({
      cores: '2',
      onboot: '1',
      description: '# Web\n\nat: home',
    })
  })

  it('the config text accepts any line endings, spaces and tabs', () => {
    const text = 'cores:   4  \r\ndescription:\r\n\tone\r\n\r\n\ttwo\r\n\r\n# a comment\r\nname: web\r\n'
    expect(expectOk(parseConfigText(text))).to.deep.equal({cores: '4', description: 'one\n\ntwo', name: 'web'})
  })

  it('the config text round-trips', async () => {
    const line = fc.string({minLength: 1, maxLength: 12}).filter((text) => text.trim() === text && !/[\r\n]/.test(text))
    await fc.assert(
      fc.property(
        fc.dictionary(fc.stringMatching(/^[a-z]{2,6}x$/), fc.array(line, {minLength: 1, maxLength: 4})),
        (lines) => {
          const values = Object.fromEntries(Object.entries(lines).map(([key, parts]) => [key, parts.join('\n')]))
          expect(expectOk(parseConfigText(formatConfigText(values, ['one', ''])))).to.deep.equal(values)
        },
      ),
    )
  })

  for (const [text, said] of [
    ['cores 4\n', 'line 1'],
    ['cores: 4\ncores: 5\n', 'repeats the key'],
    ['cores: 4\n  more\n', 'line 2'],
    ['description:\n\nname: web\n', 'description has no value'],
  ] as const) {
    it(`refuses ${JSON.stringify(text)}`, () => {
      const {kind, message} = expectErr(parseConfigText(text))
      expect(kind).to.equal('usage')
      expect(message).to.contain(said)
    })
  }
})
