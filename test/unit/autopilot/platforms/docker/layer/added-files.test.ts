import {expect} from 'chai'
import {oversizedData, personalData} from '../../../../../../src/autopilot/platforms/docker/layer/added-files.js'
import {isWorthSaving, pathsToRead} from '../../../../../../src/autopilot/platforms/docker/layer/changes.js'

const MIB = 2 ** 20
const file = (path: string, bytes = MIB, head = 'text') => ({path, bytes, head})
const mountsFor = (...files: ReturnType<typeof file>[]) =>
  personalData(files.filter(({path}) => isWorthSaving(path))).map(({mountPoint}) => mountPoint)

describe('the files that a container has added', () => {
  for (const [paths, mountPoint] of [
    [['/app/uploads/2027/01/a.jpg', '/app/uploads/b.PDF'], '/app/uploads'],
    [['/var/www/index.php', '/var/www/static/user_uploads/a.png'], '/var/www/static/user_uploads'],
    [['/srv/films/a.mkv', '/srv/films/old/b.mp4'], '/srv/films'],
    [['/usr/share/nginx/html/IMG_2031.jpg'], '/usr/share/nginx/html'],
    [['/letter.docx'], '/letter.docx'],
  ] as const) {
    it(`${paths.at(-1)} needs a mount at ${mountPoint}`, () =>
      expect(mountsFor(...paths.map((path) => file(path)))).to.deep.equal([mountPoint]))
  }

  it('a photo or a video without an extension is recognized by its first bytes', () => {
    const files = [file('/a/3f9c', MIB, '\u00FF\u00D8\u00FF\u00E0'), file('/b/77', MIB, '\0\0\0\nftypheic')]
    expect(mountsFor(...files, file('/c/77'))).to.deep.equal(['/a', '/b'])
  })

  for (const paths of [
    ['/etc/nginx/conf.d/default.conf', '/app/__pycache__/a.pyc', '/app/settings.json'],
    ['/app/staticfiles/admin/img/photo.jpg', '/app/static/media/hero.jpg'],
    ['/var/www/html/index.html', '/var/www/html/images/hero.jpg'],
    ['/usr/share/ghostscript/manual.pdf', '/app/node_modules/x/uploads/a.jpg'],
    ['/tmp/uploads/a.jpg', '/app/cache/photos/a.jpg'],
  ]) {
    it(`${paths[0]} and its like need no mount`, () =>
      expect(mountsFor(...paths.map((path) => file(path)), file('/app/favicon.png', 900))).to.deep.equal([]))
  }

  it('everything is saved, except in temporary, cache, log and package folders', () => {
    const saved = ['/app/notes.txt', '/app/blog/a', '/wiki/.git/HEAD', '/usr/lib/unifi/data/a', '/app/log']
    const skipped = ['/tmp/a', '/a/.cache/b', '/var/log/a', '/app/logs/a', '/var/lib/apt/a', '/a/site-packages/b']
    expect([...saved, ...skipped].filter((path) => isWorthSaving(path))).to.deep.equal(saved)
  })

  it('files that are too large to save need a mount at the folder that holds most of them', () => {
    const files = [file('/etc/a'), file('/app/x/1/a', 120 * MIB), file('/app/x/2/a', 120 * MIB)]
    expect(oversizedData(files)).to.deep.equal([])
    expect(oversizedData([...files, file('/app/y', 20 * MIB)])).to.deep.equal([
      {path: '/app/x', mountPoint: '/app/x', title: 'more than 256 MiB of files'},
    ])
  })

  it('a file whose name is not UTF-8 is read through its folder', () => {
    expect(pathsToRead(['/app/M\uFFFDrz/a', '/app/\uFFFD'], [])).to.deep.equal(['/app'])
  })
})
