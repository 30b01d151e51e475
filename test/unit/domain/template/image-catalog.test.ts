import {expect} from 'chai'
import {OS_TYPES} from '../../../../src/domain/create/vm-hardware.js'
import {importName} from '../../../../src/domain/file/image.js'
import {checkGuestName} from '../../../../src/domain/guest/name.js'
import {
  endOfLifeWarnings,
  imageCatalog,
  imageNamed,
  officialImages,
  type CloudImage,
} from '../../../../src/domain/template/image-catalog.js'
import {loginUser} from '../../../../src/domain/template/login-user.js'
import {plain} from '../../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const own: CloudImage = {
  name: 'debian-13',
  title: 'Debian of our own',
  url: 'https://mirror.lan/debian.qcow2',
  checksum: {kind: 'list', url: 'https://mirror.lan/SHA512SUMS'},
  osType: 'l26',
}

describe('the catalog of images', () => {
  it('the image catalog gets each distribution from its own server, over TLS, with a checksum', () => {
    const images = officialImages()
    const families = new Set(images.map(({name}) => name.replace(/-.*/, '')))
    expect([...families].sort()).to.deep.equal(['alma', 'debian', 'fedora', 'opensuse', 'rocky', 'ubuntu'])
    for (const {checksum, name, osType, url, user} of images) {
      expect(checkGuestName(name).isOk(), name).to.equal(true)
      expect(url, name).to.match(/^https:\/\/[a-z.-]+\.(?:com|org)\//)
      expect(importName(url), name).to.match(/\.qcow2$/)
      expect(OS_TYPES, name).to.include(osType)
      expect(user, name).to.match(/^[a-z]+$/)
      if (checksum.kind !== 'list') throw new Error(`${name} has a checksum that never changes`)

      expect(new URL(checksum.url).host, name).to.equal(new URL(url).host)
      expect(checksum.url, name).to.match(/^https:/)
    }
  })

  it('configured images are listed, and override built-in ones with the same name', () => {
    const catalog = imageCatalog({'debian-13': own, 'a-1': {...own, name: 'a-1'}})
    expect(catalog).to.have.length(officialImages().length + 1)
    expect(catalog[0]?.name).to.equal('a-1')
    expect(expectOk(imageNamed(catalog, 'debian-13'))).to.equal(own)
  })

  it('an unknown image name gets a suggestion', () => {
    const {details, hint, kind} = expectErr(imageNamed(officialImages(), 'ubuntu-24.40'))
    expect(kind).to.equal('not-found')
    expect(plain(hint)).to.contain('Did you mean "ubuntu-24.04"?')
    expect(details?.['images']).to.include('fedora-45')
  })

  it('an image gets a warning only after its last supported month', () => {
    const image = {...own, endOfLife: '2027-04'}
    expect(endOfLifeWarnings(image, Date.parse('2027-04-30T23:59:59Z'))).to.deep.equal([])
    expect(plain(endOfLifeWarnings(image, Date.parse('2027-05-01T00:00:00Z'))[0])).to.contain('end of life in 2027-04')
    expect(endOfLifeWarnings(own, Date.parse('2099-01-01'))).to.deep.equal([])
  })

  it('a configured image can take the name of a removed one', () => {
    const alpine = {...own, name: 'alpine-3.23'}
    expect(expectOk(imageNamed(imageCatalog({alpine}), alpine.name))).to.equal(alpine)
  })

  it('a VM from a removed image keeps its login user', () => {
    const description = 'homelab-template: image=fedora-43 vmid=9000 built=2026-01-01 checksum=sha256:0 url=https://a'
    expect(loginUser('qemu', {description})).to.equal('fedora')
  })
})
