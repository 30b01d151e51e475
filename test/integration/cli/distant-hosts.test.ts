import {expect} from 'chai'
import {runProcess} from '../../helpers/cli/run-process.js'

const PRINT_LIMIT = `
  import net from 'node:net'
  process.on('exit', () => console.error(net.getDefaultAutoSelectFamilyAttemptTimeout()))`

async function attemptLimitMs(nodeOptions = ''): Promise<number> {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PRINT_LIMIT)}`
  const {stderr} = await runProcess(['--version'], {NODE_OPTIONS: `${preload} ${nodeOptions}`})
  return Number.parseInt(stderr, 10)
}

describe('the time limit for each address of a host', () => {
  it('allows the round trip of a satellite link', async () => {
    expect(await attemptLimitMs()).to.be.above(700)
  })

  it('can be raised with the option of Node', async () => {
    expect(await attemptLimitMs('--network-family-autoselection-attempt-timeout=2500')).to.equal(2500)
  })
})
