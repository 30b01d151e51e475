import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import {AccessRepository} from '../../../../src/repositories/access/access.js'
import {compareReleases} from '../../../../src/services/access/release.js'
import {Visibility} from '../../../../src/services/access/visibility.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr} from '../../../helpers/result.js'

describe('the visibility of a login', () => {
  const missing = failure('not-found', 'VM "db" not found')
  const explained = async (permissions: object | undefined, kind: 'not-found' | 'timeout' = 'not-found', seen = 0) => {
    const pve = new StubPve()
    const answer = permissions === undefined ? errAsync(failure('unreachable', 'no')) : okAsync(permissions as never)
    pve.stub(AccessRepository).permissions.returns(answer)
    const visibility = pve.service(Visibility)
    const failed = expectErr(await visibility.explain({...missing, kind}, seen))
    return [failed.kind, (await visibility.remark()) !== undefined]
  }

  it('a login without permissions sees nothing, which explains missing resources', async () => {
    expect(await explained({})).to.deep.equal(['permission', true])
    expect(await explained({'/': {}})).to.deep.equal(['not-found', false])
    expect(await explained(undefined)).to.deep.equal(['not-found', false])
    expect(await explained({}, 'not-found', 1)).to.deep.equal(['not-found', true])
    expect(await explained({}, 'timeout')).to.deep.equal(['timeout', true])
  })

  it('visibility depends on the release, compared numerically', () => {
    const order = (a: string, b: string): number => Math.sign(compareReleases(a, b))
    const orders = [
      order('8.4', '9.0'),
      order('9.10', '9.2'),
      order('9', '9.0'),
      order('9.0', '9'),
      order('9.1.4', '9.1'),
    ]
    expect(orders).to.deep.equal([-1, 1, 0, 0, 0])
  })
})
