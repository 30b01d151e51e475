import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {Shell} from '../../../../../src/autopilot/platforms/databases/shell.js'
import {expectOk} from '../../../../helpers/result.js'

describe('a script in a container', () => {
  const through = (...prefix: string[]) => new Shell(new Programs(process.env), undefined, undefined, prefix)

  it('does not read from docker exec if it has no input', async () => {
    const shell = through('sh', '-c', 'echo stray | "$@"', 'sh')
    expect(expectOk(await shell.run('cat'))).to.equal('')
  })

  it('gets its input', async () => {
    expect(expectOk(await through('env').run('cat', {input: 'secret'}))).to.equal('secret')
  })
})
