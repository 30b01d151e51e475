import {expect} from 'chai'
import {failureOfProgram} from '../../../../../src/autopilot/core/programs/program.js'
import {addressOf, hostOf, hostSetting} from '../../../../../src/autopilot/core/programs/remote-host.js'
import {runOnHost} from '../../../../../src/autopilot/core/programs/sudo.js'

function failureOn(host: string, stderr: string, code = 1) {
  return failureOfProgram({command: 'docker', args: [], host: hostOf(host)}, {code, stderr, notFound: false})!
}

describe('a host with sudo', () => {
  it('has the address of the same host without sudo', () => {
    expect(addressOf(hostOf('sudo://ops@apps:2222'))).to.equal('ops@apps:2222')
    expect(hostSetting(hostOf('sudo://ops@apps:2222'))).to.equal('sudo://ops@apps:2222')
  })

  it('gets sudo before each suggested command, and the home folder of its user for Compose', () => {
    const suggest = (host: string) => String(runOnHost(hostOf(host))`mount /mnt && docker compose up`)
    expect(suggest('sudo://ops@apps')).to.equal(
      'sudo mount /mnt && sudo env HOME="$HOME" USER="$USER" docker compose up',
    )
    expect(suggest('root@apps')).to.equal('mount /mnt && docker compose up')
  })

  for (const stderr of ['sudo: a password is required', 'sudo-rs: interactive authentication is required']) {
    it(`gets the command that allows it after "${stderr}"`, () => {
      const {hint, kind} = failureOn('sudo://ops@apps', stderr)
      expect(kind).to.equal('permission')
      expect(String(hint)).to.contain(`echo "$USER" 'ALL=(ALL) NOPASSWD: ALL' | sudo tee /etc/sudoers.d/`)
    })
  }

  it('does not blame the program if sudo is missing', () => {
    expect(failureOn('sudo://ops@apps', 'sh: 1: sudo: not found', 127).message).to.contain('sudo is not installed')
  })

  it('is suggested if Docker refuses the user', () => {
    const {hint} = failureOn('ops@apps', 'permission denied while trying to connect to the Docker daemon socket')
    expect(String(hint)).to.contain('sudo://ops@apps')
  })
})
