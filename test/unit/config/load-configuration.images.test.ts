import {expect} from 'chai'
import {parseText} from '../../../src/config/format/parse-text.js'
import {loadConfiguration, loadProjectFile} from '../../../src/config/load-configuration.js'
import {approve} from '../../../src/config/project-approval.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const folders = {file: '/etc/homelab/config.yaml', home: '/home/me'}
const SHA = 'a'.repeat(64)

function problems(text: string): string[] {
  return expectErr(parseText(text, folders)).map(
    ({line, message, path, remedy}) => `${line} ${path ?? ''} ${message} | ${remedy}`,
  )
}

describe('images in the configuration', () => {
  it('configured images have a URL and a checksum', () => {
    const text = `images:
  talos: {url: https://factory.lan/talos.raw, checksum: "sha256:${SHA}", title: Talos, osType: l26, cpu: host, firmware: uefi}
  debian-13:
    url: https://mirror.lan/debian-13.qcow2
    checksumUrl: https://mirror.lan/SHA512SUMS
    user: ops
`
    expect(expectOk(parseText(text, folders)).images).to.deep.equal({
      talos: {
        name: 'talos',
        title: 'Talos',
        url: 'https://factory.lan/talos.raw',
        checksum: {kind: 'value', checksum: {algorithm: 'sha256', value: SHA}},
        osType: 'l26',
        cpu: 'host',
        firmware: 'uefi',
      },
      'debian-13': {
        name: 'debian-13',
        title: 'debian-13',
        url: 'https://mirror.lan/debian-13.qcow2',
        checksum: {kind: 'list', url: 'https://mirror.lan/SHA512SUMS'},
        osType: 'l26',
        user: 'ops',
      },
    })
  })

  it('image settings are validated strictly, and all errors are reported at once', () => {
    const text = `images:
  a: {url: https://m.lan/a.iso, checksum: "sha256:${SHA}"}
  b: {url: ftp://m.lan/b.raw, checksumUrl: https://m.lan/S, checksum: "sha256:${SHA}"}
  c: {url: https://m.lan/c.qcow2}
  d: {url: "https://me:secret@m.lan/d.raw", checksum: md4, osTyp: l26}
  e_f: {checksum: "sha256:${SHA}", osType: linux}
`
    expect(problems(text)).to.deep.equal([
      '2 images.a.url is not a supported disk image | use a .qcow2, .img, .raw or .vmdk file; unpack archives first',
      '3 images.b.url is not a valid URL | use e.g. https://mirror.lan/debian-13.qcow2, without a password',
      '3 images.b.checksumUrl cannot be used with checksum | keep one of them',
      '4 images.c has no checksum | add one of checksum, checksumUrl',
      '5 images.d.url is not a valid URL | use e.g. https://mirror.lan/debian-13.qcow2, without a password',
      '5 images.d.checksum is not a valid checksum | use e.g. sha256:9f86d0…',
      '5 images.d.osTyp is not a known key | did you mean osType?',
      '6 images.e_f.url is missing | add it',
      '6 images.e_f is not a valid image name | use letters, digits, dots and inner hyphens, as for guest names',
      '6 images.e_f.osType is not valid | use an OS type of Proxmox VE, e.g. l26 for Linux',
    ])
    expect(problems('image: {}\n')).to.deep.equal(['1 image is not a known key | did you mean images?'])
  })

  it("an approved project's images override the user's by name", async () => {
    const folder = new ConfigFolder()
    const image = (host: string) => `{url: https://${host}/a.raw, checksum: "sha256:${SHA}"}`
    folder.write('config.yaml', `images: {a: ${image('user.lan')}, b: ${image('user.lan')}}\n`)
    folder.write('project/homelab.yaml', `images: {a: ${image('project.lan')}}\n`)
    const environment = {...folder.environment(), cwd: `${folder.path}/project`}
    const {file, settings} = expectOk(await loadProjectFile(environment))!
    expectOk(await approve(file, settings.digest, environment))
    const {images} = expectOk(await loadConfiguration(environment))
    folder.remove()
    expect(images?.['a']?.url).to.equal('https://project.lan/a.raw')
    expect(images?.['b']?.url).to.equal('https://user.lan/a.raw')
  })
})
