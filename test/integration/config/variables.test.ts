import {expect} from 'chai'
import {runProcess} from '../../helpers/cli/run-process.js'

describe('environment variables with Windows line endings', () => {
  it('a trailing carriage return in a variable is ignored', async () => {
    const {exitCode, stdout} = await runProcess(['context', 'list'], {HOMELAB_OUTPUT: '\uFEFFjson\r\n'})
    expect([exitCode, stdout]).to.deep.equal([0, '[]\n'])
  })
})
