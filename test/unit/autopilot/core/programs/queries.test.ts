import {expect} from 'chai'
import sinon from 'sinon'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {queryPaths, type PathQuery} from '../../../../../src/autopilot/core/programs/queries.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const recordsOf = (script: string): PathQuery<readonly string[]> => ({script, parse: (records) => records})
const PRINT = recordsOf(String.raw`printf '%s\0' "$@"`)

describe('queries about the same paths', () => {
  const programs = new Programs({PATH: process.env['PATH']})
  afterEach(() => sinon.restore())

  it('share one program, and each gets its own answer', async () => {
    const run = sinon.spy(programs, 'run')
    const paths = ['/a b', '/line\nbreak']
    const answers = await queryPaths([PRINT, recordsOf('shift; exit 0'), PRINT], paths, undefined, programs)
    expect(expectOk(answers)).to.deep.equal([paths, [], paths])
    expect(run.callCount).to.equal(1)
  })

  it('fail if any of their scripts does', async () => {
    const answers = await queryPaths([recordsOf('echo broken >&2; exit 3'), PRINT], ['/a'], undefined, programs)
    expect(expectErr(answers).details).to.include({exitCode: 3, stderr: 'broken'})
  })

  it('fail if an answer breaks off', async () => {
    const answers = await queryPaths([recordsOf('printf half'), PRINT], ['/a'], undefined, programs)
    expect(expectErr(answers).message).to.equal('this machine gave an incomplete answer about its files')
  })
})
