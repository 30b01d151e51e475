import {expect} from 'chai'
import {parseChecksum, parseImage} from '../../../../src/domain/file/image.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const SHA = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'

describe('cloud images', () => {
  it('a cloud image is a volume, a URL or a file on the node', () => {
    const read = (text: string) => expectOk(parseImage(text, undefined))
    expect(read('local:import/debian.qcow2')).to.deep.equal({kind: 'volume', volume: 'local:import/debian.qcow2'})
    expect(read('/root/a.raw')).to.deep.equal({kind: 'path', path: '/root/a.raw'})
    expect(read('https://example.com/x/debian%2B1.qcow2?a=b')).to.include({
      file: 'debian_2B1-url-5aaa2d10053063b4.qcow2',
    })
  })

  it('a cloud image is stored with its real format and its checksum in its name', () => {
    const url = 'https://example.com/noble-server-cloudimg-amd64.img'
    expect(expectOk(parseImage(url, undefined))).to.include({
      file: 'noble-server-cloudimg-amd64-url-4e7af0fbb876aeb9.qcow2',
    })
    const checksum = expectOk(parseChecksum(`sha256:${SHA.toUpperCase()}`))
    expect(expectOk(parseImage(url, checksum))).to.deep.equal({
      kind: 'url',
      url,
      file: 'noble-server-cloudimg-amd64-sha256-9f86d081884c7d65.qcow2',
      checksum: {algorithm: 'sha256', value: SHA},
    })
  })

  it('a cloud image that cannot be imported is refused', () => {
    const wrong = (text: string) => expectErr(parseImage(text, undefined)).message
    expect(wrong('https://example.com/a.qcow2.xz')).to.contain('cannot import a file "a.qcow2.xz"')
    expect(wrong('https://example.com/')).to.contain('cannot import a file')
    expect(wrong('https://me:pw@example.com/a.qcow2')).to.equal('--image: the address contains a password')
    expect(wrong('local:import/appliance.ova')).to.contain('contains a whole VM')
    expect(parseImage('local:import/appliance.ova/disk-1.vmdk', undefined).isOk()).to.equal(true)
    expect(wrong('debian.qcow2')).to.contain('invalid volume or address')
  })

  it('only a downloaded cloud image has a checksum', () => {
    const checksum = expectOk(parseChecksum(SHA))
    expect(checksum.algorithm).to.equal('sha256')
    expect(parseImage('local:import/a.raw', checksum).isErr()).to.equal(true)
    for (const text of ['sha256:12', 'crc:12345678', 'sha256', `sha512:${SHA}`]) {
      expect(expectErr(parseChecksum(text)).kind).to.equal('usage')
    }
  })
})
