import {expect} from 'chai'
import {signatureOf} from '../../../../../../src/autopilot/platforms/docker/layer/contents.js'
import {mountingSteps} from '../../../../../../src/autopilot/platforms/docker/layer/mounting-steps.js'
import {
  added,
  chowned,
  copied,
  CREATED,
  DAY,
  edited,
  ELF,
  judge,
  late,
  many,
  MIB,
  SQLITE,
  unpacked,
  type Situation,
  type TestFile,
} from './layers.js'

/** The paths to mount or waive. Those in a program's folder end with `!`. */
function needed(files: readonly TestFile[], situation?: Situation): string[] {
  const {data, oversized} = judge(files, situation)
  return [
    ...new Set(
      [...data, ...oversized].map(({isAmongPrograms, mountPoint}) => mountPoint + (isAmongPrograms ? '!' : '')),
    ),
  ]
}

const saved = (files: readonly TestFile[]) => judge(files).own.map(({path}) => path)
const photo = (path: string) => added(path, {bytes: MIB})
const notes = (folder: string, more?: Partial<TestFile>) => many(300, (n) => late(`${folder}/note-${n}.md`, more))
const TEMPLATE = '/usr/lib/plexmediaserver/Resources/com.plexapp.plugins.library.db'
const INSTALLED = CREATED + 30 * DAY
/** A file of a package that is newer than the container. */
const NEWER = {modifiedAt: INSTALLED - DAY, installedAt: INSTALLED}

describe("the data in a container's own layer", () => {
  it('a file that was written during use stays data if a start writes it again', () => {
    const {used} = judge([late('/app/notes/all.json')], {hasOnlyEmptyMounts: true})
    const restarted = {hasOnlyEmptyMounts: true, setups: [CREATED + DAY]}
    expect(needed([late('/app/notes/all.json')], restarted)).to.deep.equal([])
    expect(needed([late('/app/notes/all.json')], {...restarted, used})).to.deep.equal(['/app/notes'])
  })

  const rows: [string, TestFile[], string[], Situation?][] = [
    [
      'a copy of its code with sample photos, as in Nextcloud',
      [
        ...many(300, (n) => copied(`/app/public/${n}.php`, {bytes: MIB})),
        copied('/app/public/skeleton/Photos/Lake.jpg'),
      ],
      [],
    ],
    [
      'a program with an SQLite template, as in Plex',
      [unpacked(TEMPLATE, {head: SQLITE}), added('/usr/lib/plexmediaserver/server', {head: ELF, bytes: 300 * MIB})],
      [],
    ],
    [
      "programs that were added later, such as Uptime Kuma's Chromium and Collabora's jails",
      [
        late('/usr/lib/chromium/chromium', {head: ELF, bytes: 260 * MIB}),
        ...many(50, (n) => late(`/usr/lib/chromium/locales/${n}.pak`)),
        ...many(300, (n) => copied(`/opt/cool/child-roots/1-x7Kq/lo/${n}.dat`, {bytes: MIB, modifiedAt: INSTALLED})),
      ],
      [],
    ],
    ['300 notes in plain text', notes('/space'), ['/space']],
    ['all data as JSON beside an empty mount', [late('/app/data/db.json')], ['/app/data'], {hasOnlyEmptyMounts: true}],
    ['one late file beside a used mount', [late('/app/data/db.json')], []],
    [
      'start-up files beside an empty mount',
      [added('/etc/a.conf'), late('/root/.ash_history')],
      [],
      {hasOnlyEmptyMounts: true},
    ],
    [
      'a late change of a shipped file beside an empty mount',
      [late('/data/flows.json', {isChanged: true})],
      ['/data'],
      {hasOnlyEmptyMounts: true},
    ],
    ['many files from a later start', notes('/space'), [], {setups: [CREATED + DAY - 60_000]}],
    ['many files from just before a start', notes('/space'), ['/space'], {setups: [CREATED + DAY + 60_000]}],
    [
      'many sessions, logs and cached files',
      ['/var/lib/php/sessions', '/app/logs', '/app/cache'].flatMap((folder) => notes(folder)),
      [],
    ],
    ['many notes in folders of their own', many(30, (n) => late(`/opt/wiki/pages/${n}/text`)), ['/opt/wiki/pages']],
    ['many notes beside a stray file', [...notes('/var/lib/notes'), late('/var/lib/misc/state')], ['/var/lib/notes']],
    [
      'packages that are newer than the container, and the files that their scripts generate',
      [
        added(TEMPLATE, {head: SQLITE, ...NEWER}),
        ...notes('/usr/share/icons', NEWER),
        ...notes('/usr/share/mime', {modifiedAt: INSTALLED + 9000}),
      ],
      [],
      {setups: [INSTALLED]},
    ],
    [
      "a package's database that was written",
      [added(TEMPLATE, {head: SQLITE, ...NEWER, modifiedAt: INSTALLED + DAY})],
      ['/usr/lib/plexmediaserver/Resources'],
    ],
    ['an old database with a new log', [unpacked('/opt/a/db', {head: SQLITE}), late('/opt/a/db-wal')], ['/opt/a']],
    ['a database that was only opened', [chowned('/a/db', {head: SQLITE}), late('/a/db-wal', {bytes: 0})], []],
    ["an owner's old database in place of the image's", [chowned('/a/db', {head: SQLITE, digest: 'new'})], ['/a']],
    ['an upload that has the date of its photo', [unpacked('/usr/src/app/upload/a/b.jpg')], ['/usr/src/app/upload']],
    ['SQLite at the root', [added('/cache.db', {head: SQLITE})], ['/cache.db']],
    [
      'SQLite in a folder that only sounds temporary',
      [added('/opt/geocache/templates/a', {head: SQLITE})],
      ['/opt/geocache/templates'],
    ],
    ['PostgreSQL', [added('/pg/PG_VERSION'), added('/pg/global/pg_control')], ['/pg']],
    ['MySQL', [added('/my/mysql.ibd'), added('/my/mysql/a')], ['/my']],
    ['Prometheus', [added('/prom/queries.active'), added('/prom/wal/0')], ['/prom']],
    [
      'Git repositories',
      ['/a/.git/HEAD', '/a/.git/refs/a', '/bare/HEAD', '/bare/refs/a'].map((path) => added(path)),
      [],
    ],
    [
      'the databases of package managers, browsers and caches',
      ['/var/lib/rpm/a', '/root/.pki/nssdb/cert9.db', '/app/Temp/a', '/app/.mypy_cache/a', '/p/Code Cache/a'].map(
        (path) => added(path, {head: SQLITE}),
      ),
      [],
    ],
    ['uploads', [photo('/app/uploads/2027/01/a.jpg'), photo('/app/uploads/b.PDF')], ['/app/uploads']],
    [
      'uploads in a web root',
      [added('/www/index.php'), photo('/www/static/user_uploads/a.png')],
      ['/www/static/user_uploads'],
    ],
    ['photos below a copied web root', [copied('/www/index.php'), photo('/www/files/a.jpg')], ['/www/files']],
    ['videos', [photo('/srv/films/a.mkv'), photo('/srv/films/old/b.mp4')], ['/srv/films']],
    ["a camera's photo among web pages", [added('/html/index.html'), photo('/html/IMG_2031.jpg')], ['/html']],
    ['a document at the root', [photo('/letter.docx')], ['/letter.docx']],
    [
      'a photo and a video without extensions',
      [added('/a/x', {head: '\u00FF\u00D8\u00FF'}), added('/b/x', {head: '\0\0\0\nftyp'}), added('/c/x')],
      ['/a', '/b'],
    ],
    [
      'downloaded web assets and icons',
      [
        added('/www/index.html'),
        photo('/www/images/hero.jpg'),
        photo('/app/themes/a/bg.jpg'),
        added('/app/favicon.png'),
      ],
      [],
    ],
    ['too much to save', [added('/etc/a'), ...many(3, (n) => added(`/app/x/${n}/a`, {bytes: 100 * MIB}))], ['/app/x']],
    [
      'a database beside the program',
      [added('/app/db', {head: SQLITE}), photo('/app/media/a.jpg')],
      ['/app/db!', '/app/media'],
      {programFolders: ['/app/lib']},
    ],
    ['notes beside a copied program', [copied('/www/index.php'), ...notes('/www')], ['/www!']],
    ["notes beside a copy of Node-RED's settings", [copied('/data/settings.js'), ...notes('/data')], ['/data']],
    ['photos in a folder whose name changes at each start', [photo('/work/jobs/run-81f2/out/a.jpg')], ['/work/jobs']],
    [
      'too much in a folder whose name changes at each start',
      [added('/opt/jails/qWeRty/lo/a', {bytes: 300 * MIB})],
      ['/opt/jails'],
    ],
    ['a database in a folder with a digit', [added('/home/n8n/db', {head: SQLITE})], ['/home/n8n']],
  ]
  for (const [what, files, paths, situation] of rows) {
    it(`a layer with ${what} ${paths.length === 0 ? 'needs no mount' : `has data in ${paths.join(' and ')}`}`, () =>
      expect(needed(files, situation)).to.deep.equal(paths))
  }

  it("an owner's flows in a file that the image ships are saved, as in Node-RED", () => {
    const files = [edited('/data/flows.json'), copied('/data/settings.js'), chowned('/data/package.json')]
    expect([saved(files), needed(files)]).to.deep.equal([['/data/flows.json'], []])
  })

  it('an update saves everything else, except in temporary, cache, log and package folders', () => {
    const kept = ['/app/blog/a', '/app/log', '/usr/lib/unifi/data/a', '/wiki/.git/HEAD']
    const skipped = ['/tmp/a', '/a/.cache/b', '/var/log/a', '/app/logs/a', '/var/lib/apt/a', '/a/site-packages/b']
    expect(saved([...kept, ...skipped].map((path) => added(path)))).to.deep.equal(kept)
    expect(saved([unpacked('/srv/old'), added('/srv/tool', {head: ELF})])).to.deep.equal(['/srv/old', '/srv/tool'])
  })

  it("many folders with photos never share a mount over the program's folder", () => {
    const albums = many(26, (n) => photo(`/app/${'abcdefghijklmnopqrstuvwxyz'[n]}/a.jpg`))
    expect(needed(albums)).to.deep.equal(['/app'])
    expect(needed(albums, {programFolders: ['/app']})).to.have.length(26)
  })

  it("the steps for data in a program's folder advise no mount", () => {
    const {data} = judge([added('/app/db', {head: SQLITE})], {programFolders: ['/app']})
    expect(String(mountingSteps({id: 'abc', name: 'web'}, data, undefined)))
      .to.contain('A mount cannot keep /app/db')
      .and.not.contain('add the mount')
  })

  it('only the signature of a file is remembered, because its first bytes may be a secret', () => {
    const heads = ['hunter2', '#!hunter2', `${SQLITE}\0`].map((head) => signatureOf(head))
    expect(heads).to.deep.equal(['', '#!', SQLITE])
  })
})
