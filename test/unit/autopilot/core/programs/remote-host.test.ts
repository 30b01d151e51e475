import {expect} from 'chai'
import {addressOf, hostOf} from '../../../../../src/autopilot/core/programs/remote-host.js'
import {namedHosts} from '../../../../../src/autopilot/setup/deploy/needs.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'

describe('SSH addresses', () => {
  for (const [text, host, address] of [
    ['root@fd00::10', {destination: 'root@fd00::10'}, 'root@fd00::10'],
    ['::1', {destination: '::1'}, '::1'],
    ['root@[fd00::10]', {destination: 'root@fd00::10'}, 'root@fd00::10'],
    ['ssh://root@[fd00::10]:2222', {destination: 'root@fd00::10', port: 2222}, 'root@[fd00::10]:2222'],
    ['sudo://ops@fe80::1%eth0', {destination: 'ops@fe80::1%eth0', sudo: true}, 'ops@fe80::1%eth0'],
    ['ann@corp@nas:2222', {destination: 'ann@corp@nas', port: 2222}, 'ann@corp@nas:2222'],
    // Without its brackets, ssh would read this as an option.
    ['[-oProxyCommand=id]', {destination: '[-oProxyCommand=id]'}, '[-oProxyCommand=id]'],
  ] as const) {
    it(`the host ${text} is reached as ${host.destination}, and recorded as ${address}`, () => {
      expect(hostOf(text)).to.deep.equal(host)
      expect(addressOf(hostOf(text))).to.equal(address)
    })
  }

  it('deploy logs in to an SFTP server with an IPv6 address without brackets', () => {
    const backup = {...DEFAULTS.backup, repository: 'sftp://ann@[fd00::10]:23//lab'}
    expect(namedHosts({...DEFAULTS, backup}).sftpHosts).to.deep.equal([{destination: 'ann@fd00::10', port: 23}])
  })
})
