import {expect} from 'chai'
import {lastLines, maskScriptLine} from '../../../../src/domain/create/script-output.js'
import {parseUserScript, type UserData} from '../../../../src/domain/guest-config/user-data.js'
import {expectOk} from '../../../helpers/result.js'

describe('the output of a container script', () => {
  const script = `#!/bin/sh
PASSWORD="hunter2"
PHRASE=battery staple
TOKEN=abc&tr0ub4dor;xyzzy
KEY=$(curl example.com)
command -v curl || echo not found: Unable to locate package
sudo apt-get install nginx-fulll https://user:swordfish@example.com/a.deb`
  let userData: UserData
  before(async () => {
    userData = expectOk(await parseUserScript(script, 'setup.sh'))
  })

  for (const line of [
    '/proc/7/fd/4: line 5: curl: command not found',
    '/proc/7/fd/4: 5: sudo: not found',
    'E: Unable to locate package nginx-fulll',
    "E: Package 'nginx-fulll' has no installation candidate",
    'No match for argument: nginx-fulll',
    'nginx-fulll (no such package):',
  ]) {
    it(`leaves "${line}" readable`, () => expect(maskScriptLine(line, userData)).to.equal(line))
  }

  for (const line of [
    'login with hunter2 failed',
    'sh: 5: hunter2: not found',
    'hunter2: curl: not found',
    'sh: 3: staple: not found',
    'sh: 4: tr0ub4dor: not found',
    'sh: 4: xyzzy: not found',
    'E: Unable to locate package https://user:swordfish@example.com/a.deb',
  ]) {
    it(`masks the secret in "${line}"`, () =>
      expect(maskScriptLine(line, userData)).not.to.match(/hunter2|staple|swordfish|tr0ub4dor|xyzzy/))
  }

  it('drops a word that the length limit cuts in two', () => {
    expect(lastLines(`hunter2${' '.repeat(4090)}end`)).to.deep.equal(['end'])
  })

  it('treats each redraw of a progress bar as a line', () => {
    expect(lastLines('10%\r\u001B[32m20%\u001B[0m\r')).to.deep.equal(['10%', '20%'])
  })
})
