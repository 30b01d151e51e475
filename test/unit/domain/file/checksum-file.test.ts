import {expect} from 'chai'
import {checksumIn} from '../../../../src/domain/file/checksum-file.js'

const SHA256 = 'a'.repeat(64)
const OTHER = 'b'.repeat(64)
const SHA512 = 'c'.repeat(128)

function read(text: string, name: string, ofOne = false): string {
  return checksumIn(text, [name], 'https://example.com/SUMS', ofOne).match(
    ({algorithm, value}) => `${algorithm}:${value.slice(0, 4)}`,
    ({message}) => message,
  )
}

describe('a file of checksums', () => {
  it('parses the text and binary formats of sha256sum and sha512sum', () => {
    const list = `${OTHER} *ubuntu-24.04-server-cloudimg-amd64.vmdk\n${SHA256} *ubuntu-24.04-server-cloudimg-amd64.img\n`
    expect(read(list, 'ubuntu-24.04-server-cloudimg-amd64.img')).to.equal('sha256:aaaa')
    expect(read(`${SHA512}  debian-13-generic-amd64.qcow2\r\n`, 'debian-13-generic-amd64.qcow2')).to.equal(
      'sha512:cccc',
    )
  })

  it('parses the BSD checksum format, with comments and a signature', () => {
    const list = `-----BEGIN PGP SIGNED MESSAGE-----
Hash: SHA256

# Fedora-Cloud-Base-Generic-44-1.7.x86_64.qcow2: 583532544 bytes
SHA256 (Fedora-Cloud-Base-Generic-44-1.7.x86_64.qcow2) = ${SHA256}
# Fedora-Cloud-Base-UEFI-UKI-44-1.7.x86_64.qcow2: 558563328 bytes
SHA256 (Fedora-Cloud-Base-UEFI-UKI-44-1.7.x86_64.qcow2) = ${OTHER}
-----BEGIN PGP SIGNATURE-----

iQIzBAEBCAAdFiEExxPfTqZ3B9lYdSM0
=abcd
-----END PGP SIGNATURE-----
`
    expect(read(list, 'Fedora-Cloud-Base-Generic-44-1.7.x86_64.qcow2')).to.equal('sha256:aaaa')
  })

  it('parses a bare digest', () => {
    expect(read(`${SHA512}\n`, 'nocloud_alpine-3.23.4-x86_64-bios-cloudinit-r0.qcow2')).to.equal('sha512:cccc')
  })

  it('a single checksum may have another file name, but a list entry may not', () => {
    const line = `${SHA256}  openSUSE-Leap-15.6-Minimal-VM.x86_64-15.6.0-Cloud-Build16.2.qcow2\n`
    const name = 'openSUSE-Leap-15.6-Minimal-VM.x86_64-Cloud.qcow2'
    expect(read(line, name, true)).to.equal('sha256:aaaa')
    expect(read(line, name)).to.equal(`no checksum of ${name} in https://example.com/SUMS`)
    expect(read(`${line}${OTHER}  another.qcow2\n`, name, true)).to.contain('no checksum of')
  })

  it('refuses a checksum file without the file, or in an unknown format', () => {
    expect(read(`${SHA256}  a.img\n`, 'b.img')).to.contain('no checksum of b.img')
    expect(read('<html>Moved</html>', 'b.img')).to.contain('no checksum of')
    expect(read('', 'b.img')).to.contain('no checksum of')
  })
})
