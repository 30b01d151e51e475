import {spawnSync} from 'node:child_process'
import {readdirSync} from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const EXAMPLES = fileURLToPath(new URL('../../docs/examples', import.meta.url))

describe('ShellCheck', () => {
  it('ShellCheck accepts every example script @smoke', () => {
    const scripts = readdirSync(EXAMPLES, {recursive: true, encoding: 'utf8'}).filter((file) => file.endsWith('.sh'))
    const {error, status, stderr, stdout} = spawnSync('shellcheck', ['--norc', ...scripts], {
      cwd: EXAMPLES,
      encoding: 'utf8',
    })
    expect(status, error?.message ?? stdout + stderr).to.equal(0)
  })
})
