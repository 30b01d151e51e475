import {Parser} from '@oclif/core'
import {expect} from 'chai'
import {serveFlags} from '../../../../src/autopilot/cli/serve.js'

describe('the flags of the dashboard', () => {
  it('spell a host name as browsers and certificates do, and keep addresses', async () => {
    const words = ['büro.lan', 'nas.lan', '192.0.2.7', 'fd00::7'].map((name) => `--host=${name}`)
    const {flags} = await Parser.parse(words, {flags: serveFlags})
    expect(flags.host).to.deep.equal(['xn--bro-hoa.lan', 'nas.lan', '192.0.2.7', 'fd00::7'])
  })
})
