import {spawnSync} from 'node:child_process'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import {IMPORT_SOURCES} from '../../helpers/cli/sources.js'

const PROGRAM = fileURLToPath(new URL('./uncaught-error.ts', import.meta.url))

function run(...args: string[]) {
  const {status, stderr, stdout} = spawnSync(process.execPath, [IMPORT_SOURCES, PROGRAM, ...args], {
    encoding: 'utf8',
  })
  return {status, stderr, stdout}
}

describe('an uncaught error', () => {
  it('an uncaught error prints one line and a hint, without a stack trace', () => {
    const stderr = 'error: unexpected: the cat\nhint: run the command again with --debug for details\n'
    expect(run('exception', 'proxmox', 'vm', 'list')).to.deep.equal({status: 1, stdout: '', stderr})
  })

  it('an uncaught error or rejection is a JSON document with --json, and has its stack trace with --debug', () => {
    const {status, stderr, stdout} = run('rejection', '--json', '--debug')
    expect(status).to.equal(1)
    expect(stderr).to.match(/^\s+at /m)
    expect(JSON.parse(stdout)).to.have.property('error').that.includes({code: 'unexpected', exitCode: 1})
  })
})
