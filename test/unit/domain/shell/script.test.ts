import {execFileSync} from 'node:child_process'
import {expect} from 'chai'
import {shellScript} from '../../../../src/domain/shell/script.js'

describe('shellScript', () => {
  it('puts the variables and the shared functions in front, and drops comment lines', () => {
    const functions = '# Greets.\n\ngreet() {\n  # Politely.\n  echo "${1#x} $NAME"\n}\n'
    expect(shellScript([functions, 'greet hello'], {NAME: 'a b', COUNT: 2})).to.equal(
      `NAME='a b'\nCOUNT=2\ngreet() {\n  echo "\${1#x} $NAME"\n}\ngreet hello`,
    )
  })

  it('keeps every character of a value', () => {
    for (const value of ['', "it's", '$(echo no) `echo no`', 'one\n# two\n', '\\', '~', '=ls', '*']) {
      const script = shellScript(['printf %s "$VALUE"'], {VALUE: value})
      expect(execFileSync('sh', ['-c', script], {encoding: 'utf8'})).to.equal(value)
    }
  })

  it('throws if a variable that a part lists is missing', () => {
    const part = '# Variables: FOLDER\n# Variables: EMPTY, NAME\nrm -rf "$FOLDER/$NAME"\n'
    expect(() => shellScript(['true', part], {FOLDER: '/a', EMPTY: ''})).to.throw('needs the variable NAME')
  })
})
