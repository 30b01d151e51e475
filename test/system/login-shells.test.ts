import {execFileSync} from 'node:child_process'
import {expect} from 'chai'
import {shellLine} from '../../src/domain/text/shell-words.js'

const WORDS = ['\\', '\\\\', "\\'", "'\\\\\\'", 'a\\nb', 'two\nlines\\', '$HOME', '{a,b}', '(x)', '~', '']

describe('remote command lines', () => {
  for (const shell of ['dash', 'bash', 'zsh', 'fish']) {
    it(`${shell} passes every word on unchanged @smoke`, () => {
      const line = shellLine(['env', 'printf', String.raw`%s\0`, ...WORDS])
      expect(execFileSync(shell, ['-c', line], {encoding: 'utf8'}).split('\0')).to.deep.equal([...WORDS, ''])
    })
  }
})
