import {expect} from 'chai'
import {splitCommand} from '../../../../src/domain/text/split-command.js'

describe('splitting a command line', () => {
  const cases: [string, string[] | undefined][] = [
    ['pass show pve/homelab', ['pass', 'show', 'pve/homelab']],
    ['  a   b  ', ['a', 'b']],
    [`a 'b c' "d e"`, ['a', 'b c', 'd e']],
    [`a"b c"d`, ['ab cd']],
    [`a '' ""`, ['a', '', '']],
    [String.raw`a\ b "c\"d" 'e\f'`, ['a b', 'c"d', String.raw`e\f`]],
    ['echo $HOME; rm -rf * | cat', ['echo', '$HOME;', 'rm', '-rf', '*', '|', 'cat']],
    [String.raw`C:\Tools\op.exe "D:\My Files\" a\ b`, [String.raw`C:\Tools\op.exe`, 'D:\\My Files\\', 'a b']],
    ['', []],
    [`a 'b`, undefined],
  ]
  for (const [text, words] of cases) {
    it(`${text || 'nothing'} -> ${JSON.stringify(words)}`, () => {
      expect(splitCommand(text)).to.deep.equal(words)
    })
  }
})
