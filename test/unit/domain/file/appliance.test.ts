import {expect} from 'chai'
import {applianceName, findAppliances, findAppliancesByNode} from '../../../../src/domain/file/appliance.js'
import type {ClusterNode} from '../../../../src/domain/node/node.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const files = (...names: string[]) => names.map((file) => ({file}))
const DEBIAN_12_2 = 'debian-12-standard_12.2-1_amd64.tar.zst'
const DEBIAN_12_10 = 'debian-12-standard_12.10-1_amd64.tar.zst'
const DEBIAN_11 = 'debian-11-standard_11.7-1_amd64.tar.zst'
const TURNKEY = 'debian-12-turnkey-core_18.1-1_amd64.tar.gz'
const DEBIAN_12_ARM = 'debian-12-standard_12.11-1_arm64.tar.zst'
const X86: ClusterNode = {node: 'nuc', status: 'online'}
const ARM: ClusterNode = {node: 'pi', status: 'online', architecture: 'aarch64'}

describe('container templates by name', () => {
  it('parses the file name of a container template', () => {
    expect(applianceName(DEBIAN_12_2)).to.deep.equal({
      file: DEBIAN_12_2,
      package: 'debian-12-standard',
      version: '12.2-1',
    })
    expect(applianceName('mine.tar')).to.deep.equal({file: 'mine.tar', package: 'mine', version: ''})
  })

  const found: readonly (readonly [string, readonly string[], string])[] = [
    ['debian-12', [DEBIAN_11, DEBIAN_12_2], DEBIAN_12_2],
    ['debian-12-standard', [TURNKEY, DEBIAN_12_2], DEBIAN_12_2],
    ['debian-12', [DEBIAN_12_2, DEBIAN_12_10], DEBIAN_12_10],
    [DEBIAN_12_2, [DEBIAN_12_2, DEBIAN_12_10], DEBIAN_12_2],
    ['debian-12-standard_12.2-1_amd64', [DEBIAN_12_2, DEBIAN_12_10], DEBIAN_12_2],
    ['debian-12', [DEBIAN_12_ARM, DEBIAN_12_2], DEBIAN_12_2],
    [DEBIAN_12_ARM, [DEBIAN_12_ARM, DEBIAN_12_2], DEBIAN_12_ARM],
    ['own', ['own_2_aarch64.tar', 'own_1_x86_64.tar'], 'own_1_x86_64.tar'],
    ['mine', ['mine.tar'], 'mine.tar'],
  ]
  for (const [desired, available, file] of found) {
    it(`${desired} among ${available.length} is ${file}`, () => {
      expect(expectOk(findAppliances(files(...available), desired, X86))).to.deep.equal([{file}])
    })
  }

  it('each node gets the container template for its architecture', () => {
    const byNode = (...names: string[]) =>
      Object.fromEntries(expectOk(findAppliancesByNode(files(...names), 'debian-12', [X86, ARM])))
    expect(byNode(DEBIAN_12_ARM, DEBIAN_12_2)).to.deep.equal({nuc: files(DEBIAN_12_2), pi: files(DEBIAN_12_ARM)})
    expect(byNode(DEBIAN_12_2)).to.deep.equal({nuc: files(DEBIAN_12_2)})
  })

  it('a container template for another architecture is named, but not chosen', () => {
    const offered = [{file: 'own_1.tar', architecture: 'arm64'}]
    const failed = expectErr(findAppliancesByNode(offered, 'own', [X86]))
    expect(failed).to.include({kind: 'not-found', hint: 'own_1.tar is for another architecture.'})
  })

  it('returns every copy of the newest container template', () => {
    const copies = files(DEBIAN_12_2, DEBIAN_12_2)
    expect(expectOk(findAppliances(copies, 'debian-12', X86))).to.have.length(2)
  })

  it('an ambiguous container template name is not guessed', () => {
    const failed = expectErr(findAppliances(files(DEBIAN_12_2, TURNKEY), 'debian-12', X86))
    expect(failed.kind).to.equal('ambiguous-name')
    expect(failed.details).to.deep.include({candidates: ['debian-12-standard', 'debian-12-turnkey-core']})
  })

  it('container template names match whole words only', () => {
    const failed = expectErr(findAppliances(files(DEBIAN_12_2), 'debian-1', X86))
    expect(failed.kind).to.equal('not-found')
    expect(expectErr(findAppliances(files(DEBIAN_12_2), 'debian-12-standart', X86)).hint).to.contain(
      '"debian-12-standard"',
    )
  })
})
