import {expect} from 'chai'
import {withConfigFile} from '../../../src/autopilot/settings/suggested-commands.js'

describe('suggested commands', () => {
  it('each suggested command gets --file once, at its end', () => {
    const text = (flag: string): string =>
      [
        `To complete it: homelab autopilot resume 1${flag}. To keep it: homelab autopilot backup run a.b${flag}`,
        `If this is expected: homelab autopilot ack 3fa91c${flag}`,
        'To see more: homelab doctor',
      ].join('\n')
    const expected = text(" --file 'my lab.yaml'")
    expect(withConfigFile(text(''), 'my lab.yaml')).to.equal(expected)
    expect(withConfigFile(expected, 'my lab.yaml')).to.equal(expected)
    expect(withConfigFile(text(''), undefined)).to.equal(text(''))
  })
})
