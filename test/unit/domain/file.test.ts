import {expect} from 'chai'
import {checksumIn} from '../../../src/domain/file/checksum-file.js'
import {downloadedName, nameInUrl, readDownloadUrl} from '../../../src/domain/file/download-url.js'
import {normalFileName, readFileVolume, storedName, type FileContent} from '../../../src/domain/file/file.js'
import {ociFileName, readOciReference, requireTag} from '../../../src/domain/file/oci-reference.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const SHA256 = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'

describe('files on storages', () => {
  it('file names are normalized as Proxmox VE does', () => {
    expect(normalFileName('my file (1).iso')).to.equal('my_file__1_.iso')
    expect(normalFileName(String.raw`C:\isos\a+b.iso`)).to.equal('a_b.iso')
    expect(normalFileName('/tmp/Grüße "x"🦊.iso')).to.equal('Gr__e__x__.iso')
  })

  it('a file needs the extension of its content type', () => {
    const good: [FileContent, string][] = [
      ['iso', 'a.iso'],
      ['iso', 'a.IMG'],
      ['import', 'a.qcow2'],
      ['import', 'a.ova'],
      ['vztmpl', 'a.tar'],
      ['vztmpl', 'a.tar.zst'],
    ]
    for (const [content, name] of good) expect(expectOk(storedName(content, name))).to.equal(name)

    const bad: [FileContent, string, RegExp][] = [
      ['iso', 'a.iso.xz', /Unpack the file first/],
      ['iso', '.iso', /another name/],
      ['import', 'jammy.img', /--name NAME\.qcow2/],
      ['import', 'a.QCOW2', /another name/],
      ['vztmpl', 'a.tgz', /another name/],
    ]
    for (const [content, name, hint] of bad) {
      const failed = expectErr(storedName(content, name))
      expect(failed.kind, name).to.equal('usage')
      expect(failed.hint, name).to.match(hint)
    }

    expect(expectErr(storedName('vztmpl', 'a.zip')).message).to.contain('for container templates')
    expect(expectErr(storedName('iso', `${'a'.repeat(252)}.iso`)).message).to.contain('256 characters')
  })

  it('file names are parsed from volume IDs', () => {
    expect(readFileVolume('nas:iso/a.iso')).to.deep.equal({storage: 'nas', content: 'iso', name: 'a.iso'})
    for (const text of ['a.iso', 'local-lvm:vm-100-disk-0', 'nas:backup/x.vma']) {
      expect(readFileVolume(text)).to.equal(undefined)
    }
  })

  it('checksums are found in several list formats', () => {
    const expected = {algorithm: 'sha256', value: SHA256}
    const other = '0'.repeat(64)
    for (const text of [
      `${other}  b.iso\n${SHA256}  a.iso\n`,
      `${other} *b.iso\r\n${SHA256.toUpperCase()} *./x/a.iso\r\n`,
      `# Fedora\nSHA256 (b.iso) = ${other}\nSHA256 (a.iso) = ${SHA256}\n`,
      `-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n${SHA256}  a.iso\n`,
      `${SHA256}\n`,
    ]) {
      expect(expectOk(checksumIn(text, ['x.iso', 'a.iso'], 'LIST')), text).to.deep.equal(expected)
    }

    const failed = expectErr(checksumIn(`${other}  b.iso\n`, ['a.iso'], 'LIST'))
    expect(failed).to.include({kind: 'usage', message: 'no checksum of a.iso in LIST'})
    expect(failed.hint).to.contain('b.iso')
    // A digest of another file that stands alone is not taken for this one's.
    expect(checksumIn(`${other}\n${SHA256}\n`, ['a.iso'], 'LIST').isErr()).to.equal(true)
  })

  it('a file name is derived from its URL', () => {
    const name = (text: string) => nameInUrl(expectOk(readDownloadUrl(text)))
    expect(name('https://lab.example/x/a%20b.iso?token=1')).to.equal('a b.iso')
    expect(name('https://lab.example/')).to.equal(undefined)
    expect(downloadedName('iso', 'a.iso.gz')).to.deep.equal({name: 'a.iso', compression: 'gz'})
    expect(downloadedName('import', 'noble.img')).to.deep.equal({name: 'noble.qcow2'})
    expect(downloadedName('vztmpl', 'a.tar.zst')).to.deep.equal({name: 'a.tar.zst'})
    for (const bad of ['ftp://x/a.iso', 'a.iso', 'https://me:secret@x/a.iso', 'http://']) {
      const failed = expectErr(readDownloadUrl(bad))
      expect(failed.kind).to.equal('usage')
      expect(JSON.stringify(failed)).not.to.contain('secret@')
    }
  })

  it('files from registries are named after image and tag', () => {
    expect(readOciReference('debian-12')).to.equal(undefined)
    expect(readOciReference('oci:ghcr.io:5000/a/b')).to.deep.equal({repository: 'ghcr.io:5000/a/b'})
    const image = readOciReference('oci:docker.io/library/nginx:1.27')!
    expect(image).to.deep.equal({repository: 'docker.io/library/nginx', tag: '1.27'})
    expect(ociFileName({repository: 'docker.io/library/nginx', tag: '1.27'})).to.equal('nginx_1.27.tar')
    expect(ociFileName({repository: 'ghcr.io/eve/nginx', tag: '1.27'})).to.equal('url-70592c8ebf9ea32b-nginx_1.27.tar')
    expect(expectOk(requireTag(image, ['1.27']))).to.equal('1.27')
    expect(expectErr(requireTag(image, ['1.28'])).kind).to.equal('not-found')
    expect(expectErr(requireTag({repository: 'x'}, ['1.28'])).kind).to.equal('usage')
  })
})
