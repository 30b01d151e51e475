import {expect} from 'chai'
import {sftpOptions} from '../../../../../src/autopilot/destinations/restic/sftp.js'

describe("the options for restic's ssh", () => {
  for (const [address, server] of [
    ['sftp:attic:lab', 'attic'],
    ['sftp:ann@home@attic:/lab', 'ann@home@attic'],
    ['sftp://ann@[::1]:2222//lab', 'ann@::1 -p 2222'],
  ] as const) {
    it(`an old restic reaches ${address} without forwarding the agent`, () => {
      expect(sftpOptions([address], false)).to.deep.equal([
        `--option=sftp.command=ssh ${server} -oForwardAgent=no -s sftp`,
      ])
    })
  }

  it('a copy between two servers never uses the command of one for both', () => {
    const addresses = ['sftp:attic:/lab', 'sftp:cellar:/lab']
    expect(sftpOptions(addresses, false)).to.deep.equal([])
    expect(sftpOptions(addresses, true)).to.deep.equal(['--option=sftp.args=-oForwardAgent=no'])
  })
})
