import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {SshConfigFile} from '../../../../src/cli/guest/ssh-config-file.js'

describe('the file of ssh-config --to', () => {
  let home: string
  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ssh-config-'))
  })
  afterEach(() => fs.rmSync(home, {recursive: true}))

  const inHome = (name: string) => path.join(home, name)
  const read = (name: string) => fs.readFileSync(inHome(name), 'utf8')
  function write(typed: string, text: string, isComplete = true): string {
    const environment = {home, cwd: home, configDir: home, dataDir: home, env: {}, version: '1', unique: () => 'x'}
    return SshConfigFile.at(typed, environment)
      .andThen((file) => file.write(text, isComplete))
      .match(
        () => 'written',
        ({kind}) => kind,
      )
  }

  it('a private file is created with its folder, and replaced through a link', () => {
    expect(write('.ssh/lab.conf', 'Host old\n')).to.equal('written')
    fs.symlinkSync(inHome('.ssh/lab.conf'), inHome('link'))
    expect(write('link', 'Host new\n')).to.equal('written')
    expect(read('.ssh/lab.conf')).to.match(/^# .*\n\nHost new\n$/)
    expect(fs.statSync(inHome('.ssh/lab.conf')).mode & 0o777).to.equal(0o600)
  })

  it("the user's own file, a folder and a broken link are never replaced", () => {
    fs.writeFileSync(inHome('config'), 'Host mine\n')
    fs.symlinkSync(inHome('missing'), inHome('link'))
    for (const name of ['config', '.', 'link']) expect(write(name, 'Host new\n'), name).to.equal('conflict')

    expect(read('config')).to.equal('Host mine\n')
  })

  it('an incomplete list creates a file, but does not replace one', () => {
    expect(write('lab.conf', 'Host old\n', false)).to.equal('written')
    expect(write('lab.conf', 'Host new\n', false)).to.equal('partial')
    expect(read('lab.conf')).to.include('Host old')
  })
})
