import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {checkSshKeys} from '../../../../../src/autopilot/destinations/restic/copy.js'
import type {Restic} from '../../../../../src/autopilot/destinations/restic/restic.js'
import {sftpOptions} from '../../../../../src/autopilot/destinations/restic/sftp.js'
import {failAsync} from '../../../../../src/domain/failure.js'

const OPTIONS =
  '-oBatchMode=yes -oForwardAgent=no -oForwardX11=no -oRemoteCommand=none -oRequestTTY=no -oPermitLocalCommand=no -oClearAllForwardings=yes'

describe("the options for restic's ssh", () => {
  for (const [address, server] of [
    ['sftp:attic:lab', 'attic'],
    ['sftp:ann@home@attic:/lab', 'ann@home@attic'],
    ['sftp://ann@[::1]:2222//lab', 'ann@::1 -p 2222'],
  ] as const) {
    it(`an old restic reaches ${address} without a password or a forwarded agent`, () => {
      expect(sftpOptions([address], false)).to.deep.equal([`--option=sftp.command=ssh ${server} ${OPTIONS} -s sftp`])
    })
  }

  it('a copy between two servers never uses the command of one for both', () => {
    const addresses = ['sftp:attic:/lab', 'sftp:cellar:/lab']
    expect(sftpOptions(addresses, false)).to.deep.equal([])
    expect(sftpOptions(addresses, true)).to.deep.equal([`--option=sftp.args=${OPTIONS}`])
  })

  it('an old restic starts no copy between two servers if one of them refuses the key', async () => {
    const resticOn = (server: string, version: number) =>
      ({
        login: {RESTIC_REPOSITORY: `sftp:${server}:/lab`},
        isAtLeast: async (wanted: number) => version >= wanted,
        run: () => (server === 'refusing' ? failAsync('task-failed', 'Permission denied (publickey)') : okAsync('')),
      }) as unknown as Restic
    const mayCopy = async (from: string, to: string, version = 14) =>
      (await checkSshKeys(resticOn(from, version), resticOn(to, version))).isOk()

    expect(await mayCopy('attic', 'cellar')).to.equal(true)
    expect(await mayCopy('refusing', 'cellar')).to.equal(false)
    expect(await mayCopy('attic', 'refusing')).to.equal(false)
    expect(await mayCopy('attic', 'refusing', 17)).to.equal(true)
  })
})
