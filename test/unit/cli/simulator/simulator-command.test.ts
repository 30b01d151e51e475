import {Parser} from '@oclif/core'
import {expect} from 'chai'
import {speedFlag} from '../../../../src/cli/simulator/simulator-command.js'

describe('the speed of a simulator', () => {
  const speed = (text: string) =>
    Parser.parse(['--speed', text], {flags: {speed: speedFlag()}}).then(
      ({flags}) => flags.speed,
      () => 'refused',
    )

  it('the simulator speed is a keyword, or a factor up to 100 000', async () => {
    const accepted = {instant: 'instant', stepped: 'stepped', '0.5': 0.5, '20': 20, '100000': 100_000}
    for (const [text, expected] of Object.entries(accepted)) expect(await speed(text), text).to.equal(expected)

    for (const text of ['', ' ', '0', '-1', '100001', 'fast']) expect(await speed(text), text).to.equal('refused')
  })
})
