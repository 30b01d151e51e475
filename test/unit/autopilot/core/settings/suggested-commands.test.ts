import {expect} from 'chai'
import {withConfigFile, withLocalFlag} from '../../../../../src/autopilot/core/settings/suggested-commands.js'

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

  it('both commands of a sequence get --file', () => {
    expect(withConfigFile('Run: homelab autopilot backup run; homelab autopilot status', 'lab.yaml')).to.equal(
      'Run: homelab autopilot backup run --file lab.yaml; homelab autopilot status --file lab.yaml',
    )
  })

  it('a suggestion to start the daemon gets --file, but not --local, which would allow a second daemon', () => {
    const hint = 'To start the daemon: homelab autopilot install --start'
    expect(withConfigFile(withLocalFlag(hint), 'lab.yaml')).to.equal(`${hint} --file lab.yaml`)
  })

  it('only suggested commands that read an existing config file get --file', () => {
    const getsFile = (command: string): boolean =>
      withConfigFile(`Run: homelab autopilot ${command}`, 'lab.yaml').includes('--file')
    const reading = ['dashboard', 'logs', 'recovery-kit', 'start db', 'token list']
    expect([...reading, 'init', 'recover --from /mnt'].filter(getsFile)).to.deep.equal(reading)
  })
})
