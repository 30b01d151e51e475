import fs from 'node:fs'
import {expect} from 'chai'
import {editText} from '../../../../src/cli/process/editor.js'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('editing text in an editor', () => {
  const edit = (env: Record<string, string>, [stdin, stderr] = [false, false], platform = 'linux') =>
    editText('cores: 2\n', 'db.yaml', {
      env: {PATH: '/usr/bin:/bin', ...env},
      platform,
      stdin: {isTTY: stdin},
      stdout: {isTTY: false},
      stderr: {isTTY: stderr},
    } as unknown as Runtime)

  it('the editor returns the saved text, from a private file', async () => {
    const {discard, file, text} = expectOk(await edit({VISUAL: 'sed -i s/2/3/', EDITOR: 'false'}))
    expect(text).to.equal('cores: 3\n')
    expect(fs.statSync(file).mode & 0o077).to.equal(0)
    await discard()
    expect(fs.existsSync(file)).to.equal(false)
  })

  const failures: readonly [editor: string, message: string][] = [
    ['false', 'editor false exited with code 1; nothing was changed'],
    ['no-such-editor', 'editor no-such-editor not found'],
    ['/', 'editor / cannot be started (EACCES)'],
    [`sh -c 'kill -9 $$'`, 'editor sh was killed by SIGKILL'],
    ['"vi', 'unclosed quote in editor command ""vi"'],
    ['', 'cannot open an editor: not a terminal'],
  ]
  for (const [editor, message] of failures) {
    it(`the text is unchanged with ${editor || 'none'}`, async () => {
      expect(expectErr(await edit({EDITOR: editor})).message).to.equal(message)
    })
  }

  it('the default editor on Windows is Notepad, started by the shell', async () => {
    const folder = new ConfigFolder()
    const shell = folder.write('cmd.exe', '#!/bin/sh\necho "$5" >"$0.log"\n', 0o755)
    const {discard, file} = expectOk(await edit({ComSpec: shell}, [true, true], 'win32'))
    const line = folder.read('cmd.exe.log')
    await discard()
    folder.remove()
    expect(line).to.equal(`"notepad "${file}""\n`)
  })

  it('the default editor needs a terminal on stdin and stdout', async () => {
    for (const terminal of [[true, false] as const, [false, true] as const]) {
      expect(expectErr(await edit({}, [...terminal])).kind).to.equal('usage')
    }
  })
})
