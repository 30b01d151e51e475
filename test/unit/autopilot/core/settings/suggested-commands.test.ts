import {expect} from 'chai'
import {forConfigFile, withLocalFlag} from '../../../../../src/autopilot/core/settings/suggested-commands.js'
import {homelab, prose} from '../../../../../src/domain/text/advice.js'

describe('suggested commands', () => {
  it('each autopilot command gets --file once, at its end', () => {
    const text = prose`Run: ${homelab`autopilot resume 1 && homelab autopilot logs | less`}. Or: ${homelab`doctor`}`
    expect(String(forConfigFile(forConfigFile(text, 'a b'), 'a b'))).to.equal(
      "Run: homelab autopilot resume 1 --file 'a b' && homelab autopilot logs --file 'a b' | less. Or: homelab doctor",
    )
    expect(String(forConfigFile(homelab`autopilot logs --file=a`, 'a'))).to.equal('homelab autopilot logs --file=a')
    expect(forConfigFile(text, undefined)).to.deep.equal(text)
  })

  it('a suggestion to start the daemon does not get --local, which would allow a second daemon', () => {
    expect(withLocalFlag(['homelab', 'autopilot', 'status'])).to.include('--local')
    expect(withLocalFlag(['homelab', 'autopilot', 'install', '--start'])).not.to.include('--local')
  })

  it('only suggested commands that use a config file get --file', () => {
    const getsFile = (command: string): boolean =>
      String(forConfigFile(homelab`autopilot ${command}`, 'lab.yaml')).includes('--file')
    const using = ['dashboard', 'init', 'logs', 'recovery-kit']
    expect([...using, 'recover', 'schema'].filter(getsFile)).to.deep.equal(using)
  })
})
