import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {CloudInitService} from '../../../../src/services/guest-config/cloud-init.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'

describe('CloudInitService', () => {
  const serviceOn = (version: string) =>
    new StubPve().with(AccessRepository, {version: () => okAsync(version)}).service(CloudInitService)

  it('refuses what the release does not have', async () => {
    const refused = await serviceOn('7.4-3').check({upgrade: false}, undefined)
    expect(expectErr(refused)).to.include({kind: 'not-supported'})
    expect((await serviceOn('7.4-3').check({user: 'admin'}, undefined)).isOk()).to.equal(true)
    expect((await serviceOn('8.4.1').check({upgrade: false}, undefined)).isOk()).to.equal(true)
  })
})
