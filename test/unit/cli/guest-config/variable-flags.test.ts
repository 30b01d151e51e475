import {Readable} from 'node:stream'
import {expect} from 'chai'
import {withVariables, type VariableFlags} from '../../../../src/cli/guest-config/variable-flags.js'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {redactVariables} from '../../../../src/domain/text/redact.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

async function read(flags: VariableFlags, stdin = '', pairs: string[] = []) {
  const warnings: string[] = []
  const runtime = {env: {LOCAL: 'local', LINES: 'hunter2\n'}, stdin: Readable.from([stdin])} as unknown as Runtime
  const result = await withVariables({runtime, warning: async (text) => void warnings.push(text)}, pairs, flags)
  return {result, warnings}
}

describe('variable flags', () => {
  it("reads Docker's file format, and puts flags after files", async () => {
    const file = '\uFEFF# comment\r\n\n  A="a b" # c\r\nEMPTY=\nLOCAL\n'
    const {result} = await read({env: ['A=@x=y,z'], 'env-from': ['-']}, file, ['env=B=1', 'cores=2', 'env=C=2'])

    expect(expectOk(result)).to.deep.equal(['cores=2', 'env=A="a b" # c\0EMPTY=\0LOCAL=local\0B=1\0C=2\0A=@x=y,z'])
  })

  it('skips a name that the local environment lacks, with a warning', async () => {
    const {result, warnings} = await read({env: ['MISSING', 'hunter2']})

    expect(expectOk(result)).to.deep.equal([])
    expect(warnings.join()).to.contain('MISSING').and.contain('--env number 2').and.not.contain('hunter2')
  })

  for (const text of [
    'a.b=hunter2',
    '=hunter2',
    'export A=hunter2',
    'A: hunter2',
    'A=hunter2\u007F',
    'A=hunter2ä',
    'A=hunter2€',
    'LINES',
  ]) {
    it(`refuses the variable ${JSON.stringify(text)} without printing its value`, async () => {
      const {result} = await read({'env-from': ['-']}, `\n${text}`)

      expect(JSON.stringify(expectErr(result)))
        .to.contain('line 2 of stdin')
        .and.not.contain('hunter2')
    })
  }

  it('hides the values of variables in a repeated command line', () => {
    const words = redactVariables(['--env', 'A=1', '--env=B=1', 'env=C=1', '--set=env=D=1', '--env', 'E', 'cores=2'])

    expect(words.join(' ')).to.contain('--env E cores=2').and.not.contain('1')
  })
})
