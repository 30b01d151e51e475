import {expect} from 'chai'
import {execFileSync, spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {once} from 'node:events'
import {ok, okAsync, ResultAsync} from 'neverthrow'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {lossesOf} from '../../src/autopilot/settings/parts.js'
import type {ServiceBackup} from '../../src/autopilot/settings/run.js'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import type {FileStore} from '../../src/autopilot/settings/store.js'
import {defined} from '../../src/domain/defined.js'
import {fail} from '../../src/domain/failure.js'
import {Secret} from '../../src/domain/text/secret.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {ArchiveStore} from '../../src/autopilot/backup/archives.js'
import {hostFiles, removeFolder, unlockFiles} from '../../src/autopilot/backup/host-files.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import {SigningKey} from '../../src/autopilot/backup/signing.js'
import {ResticStore} from '../../src/autopilot/backup/restic/store.js'
import {TarListing} from '../../src/autopilot/programs/tar.js'

const programs = new Programs(process.env)
const RUN = '20260131-033000-aaaa'
const KEY = new SigningKey(Buffer.alloc(32, 'a'))
const MIB = 1024 * 1024

/** Everything about a tree that a restore has to bring back; sizes on disk only where holes are kept. */
function describeTree(root: string, {holes}: {readonly holes: boolean}): string {
  const script = `
    cd "$0" && find . -print0 | sort -z | while IFS= read -r -d '' file; do
      stat -c "%N %F %a %u:%g %s %Y ${holes ? '%b' : ''}" "$file"
      getfacl -nch "$file" 2>/dev/null; getfattr -hd -m 'user\\.' -- "$file" 2>/dev/null
      [ -f "$file" ] && [ ! -L "$file" ] && sha256sum < "$file"
    done
    find . -links +1 -type f -printf '%i\\n' | sort | uniq -c | awk '{print "links", $1}'`
  return execFileSync('bash', ['-c', script, root], {encoding: 'utf8'})
}

function makeTree(folder: string): void {
  const at = (name: string): string => path.join(folder, name)
  fs.mkdirSync(at('secret'), {mode: 0o750})
  fs.writeFileSync(at('secret/key'), 'key\n', {mode: 0o400})
  fs.writeFileSync(at('empty'), '')
  fs.linkSync(at('secret/key'), at('hard link'))
  fs.symlinkSync('secret/nowhere', at('dangling'))
  for (const name of ['-rf', 'new\nline', 'tab\there', 'ünïcode ☃', 'quote\'"`$(id)', ' blank ', '*', 'back\\slash'])
    fs.writeFileSync(at(name), name)
  fs.writeFileSync(Buffer.concat([Buffer.from(at('latin-')), Buffer.from([0xe9])]), 'not UTF-8')
  fs.writeFileSync(at(`long-${'x'.repeat(240)}`), 'long')
  const sparse = fs.openSync(at('sparse'), 'w')
  fs.writeSync(sparse, 'start', 0)
  fs.writeSync(sparse, 'middle', 20 * MIB)
  fs.ftruncateSync(sparse, 64 * MIB)
  fs.closeSync(sparse)
  execFileSync('mkfifo', [at('pipe')])
  execFileSync('setfacl', ['-m', 'u:12345:rx,g:54321:r', at('secret')])
  execFileSync('setfattr', ['-n', 'user.comment', '-v', 'a\nb', at('empty')])
  if (process.getuid?.() === 0) fs.chownSync(at('empty'), 1234, 5678)
  fs.chmodSync(at('*'), 0o4711)
  fs.utimesSync(at('secret'), 1_000_000_000, 1_000_000_000)
}

const service = (paths: readonly string[], more: Partial<ServiceSettings> = {}): ServiceSettings => ({
  ...{name: 'photos', type: 'generic', backup: true, paths, exclude: []},
  ...more,
})

for (const backend of ['files', 'restic'] as const) {
  describe(`backups of files with ${backend}`, () => {
    let folder: string
    let store: FileStore
    let source: string

    /** As another process sees it. */
    function open(): FileStore {
      const root = path.join(folder, 'backups')
      return backend === 'files'
        ? new ArchiveStore(root, {compression: 'zstd'}, programs, Date.now, KEY)
        : new ResticStore(
            ...([path.join(root, 'restic'), undefined, programs, () => 'secret'] as const),
            ...([systemClock, undefined, undefined, KEY] as const),
          )
    }

    beforeEach(() => {
      folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
      source = path.join(folder, 'source')
      fs.mkdirSync(source)
      store = open()
    })
    afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

    const make = async (paths = [source], run = RUN) =>
      (await store.make(service(paths), {run, accept: false}))._unsafeUnwrap()

    it('restore owners, modes, ACLs, attributes, links, holes and odd names', async () => {
      makeTree(source)
      const backup = await make()
      const target = path.join(folder, 'restored')
      fs.mkdirSync(target)
      ;(await store.restore(service([source]), backup, target))._unsafeUnwrap()
      const version = backend === 'restic' ? execFileSync('restic', ['version'], {encoding: 'utf8'}) : ''
      const holes = !/ 0\.(?:\d|1[0-4])\./.test(version)
      expect(describeTree(path.join(target, source), {holes})).to.equal(describeTree(source, {holes}))
    })

    it('say what each part had, with what links lead to, also when they are listed on another computer', async () => {
      const [link, ...disks] = ['photos', 'disk-1', 'disk-2'].map((name) => path.join(folder, name))
      for (const disk of disks) fs.mkdirSync(disk)
      for (const name of 'abc') fs.writeFileSync(path.join(disks[0]!, name), 'photo')
      fs.writeFileSync(path.join(disks[1]!, 'README'), 'new')
      fs.symlinkSync(disks[0]!, link!)
      await make([link!])
      const [listed] = (await open().list(service([link!])))._unsafeUnwrap()
      expect(listed?.parts).to.deep.equal([
        {name: link, files: 4, sizeBytes: 15},
        {name: disks[0], files: 3, sizeBytes: 15},
      ])
      fs.rmSync(link!)
      fs.symlinkSync(disks[1]!, link!)
      expect(lossesOf(await make([link!], 'next'), [listed!])).to.deep.equal([
        `${link} has only 2 files with 3 B; before, it had 4 files with 15 B`,
      ])
    })

    it('contain what a symbolic link leads to, but never their own folder', async () => {
      const [disk, link, alias] = ['disk', 'link', 'alias'].map((name) => path.join(folder, name)) as [
        string,
        string,
        string,
      ]
      fs.mkdirSync(path.join(disk, 'backups'), {recursive: true})
      fs.writeFileSync(path.join(disk, 'a'), 'a')
      fs.symlinkSync(disk, link)
      fs.symlinkSync(path.join(disk, 'backups'), alias)
      fs.symlinkSync(alias, path.join(folder, 'backups'))
      const sizes = []
      for (const run of [RUN, '20260131-033000-bbbb']) sizes.push((await make([link], run)).sizeBytes)
      const backup = await make([link])
      const target = path.join(folder, 'restored')
      fs.mkdirSync(target)
      ;(await store.restore(service([link]), backup, target))._unsafeUnwrap()
      expect(fs.readlinkSync(path.join(target, link))).to.equal(disk)
      expect(fs.readFileSync(path.join(target, disk, 'a'), 'utf8')).to.equal('a')
      expect(sizes[1]).to.equal(sizes[0])
      fs.rmSync(link)
      fs.symlinkSync('nowhere', link)
      expect((await store.make(service([link]), {run: 'c', accept: false})).isErr()).to.equal(true)
    })

    it('leave out all folders with backups, but not what else is in them', async () => {
      const usb = path.join(source, 'usb [1]')
      for (const name of ['photos', 'films', 'photo']) fs.mkdirSync(path.join(usb, name), {recursive: true})
      for (const name of ['photos/copy', 'films/film', 'photo/photo']) fs.writeFileSync(path.join(usb, name), 'x')
      fs.writeFileSync(path.join(source, 'note'), 'xy')
      const backUp = (one: string) =>
        store.make(service([one]), {run: path.basename(one), accept: false, backupFolders: [usb]})
      expect((await backUp(source))._unsafeUnwrap().sizeBytes).to.equal(2)
      expect((await backUp(path.join(usb, 'films')))._unsafeUnwrap().sizeBytes).to.equal(1)
      const {message} = (await backUp(path.join(usb, 'photos')))._unsafeUnwrapErr()
      expect(message).to.equal(
        `cannot back up photos: its backups would be stored among its files, in ${path.join(usb, 'photos')}`,
      )
    })

    it('never write through symbolic links that are new', async () => {
      const victim = path.join(folder, 'victim')
      for (const [name, isFolder] of [
        ['folder', true],
        ['file', false],
      ] as const) {
        fs.rmSync(source, {recursive: true, force: true, maxRetries: 10})
        fs.mkdirSync(path.join(source, 'folder'), {recursive: true})
        fs.writeFileSync(path.join(source, 'folder/a'), 'backup')
        fs.writeFileSync(path.join(source, 'file'), 'backup')
        const backup = await make([source], `20260131-033000-${name}`)
        fs.rmSync(path.join(source, name), {recursive: true, maxRetries: 10})
        fs.mkdirSync(victim, {recursive: true})
        fs.writeFileSync(path.join(victim, 'a'), 'victim')
        fs.symlinkSync(isFolder ? victim : path.join(victim, 'a'), path.join(source, name))
        const restored = await store.restore(service([source]), backup, undefined)
        expect(fs.readFileSync(path.join(victim, 'a'), 'utf8')).to.equal('victim')
        expect(restored.isOk()).to.equal(backend === 'files')
        fs.rmSync(path.join(source, name), {recursive: true, maxRetries: 10})
        ;(await store.restore(service([source]), backup, undefined))._unsafeUnwrap()
        expect(fs.readFileSync(path.join(source, 'folder/a'), 'utf8')).to.equal('backup')
      }
    })

    it('fail if a source is missing, and store nothing', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a')
      const missing = service([source, path.join(folder, 'nowhere')])
      expect((await store.make(missing, {run: RUN, accept: false}))._unsafeUnwrapErr().message).to.contain('nowhere')
      expect((await store.list(service([source])))._unsafeUnwrap()).to.deep.equal([])
    })

    it('are found again by the run that made them', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a')
      const first = await make()
      expect((await make()).id).to.equal(first.id)
      expect((await make([source], '20260131-033000-bbbb')).id).not.to.equal(first.id)
      expect((await store.list(service([source])))._unsafeUnwrap()).to.have.length(2)
    })

    it('name the computer that has stored them', async () => {
      await make()
      expect((await store.list(service([source])))._unsafeUnwrap()).to.have.nested.property(
        '[0].computer',
        os.hostname(),
      )
    })

    it('have the same size if nothing else is known of them, so that one that is too small is noticed', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a'.repeat(1000))
      const {sizeBytes} = await make()
      expect(sizeBytes).to.equal(1000)
      expect((await open().list(service([source])))._unsafeUnwrap()).to.have.nested.property('[0].sizeBytes', 1000)
    })

    it('are made and checked for several services at the same time', async () => {
      execFileSync('sqlite3', [path.join(source, 'notes.db'), 'create table notes (text)'])
      const services = ['a', 'c'].map((name) => service([source], {name, ...(name > 'b' && {sqlite: 'notes.db'})}))
      const problems = await Promise.all(
        services.map(async (one) => {
          const made = await store.make(one, {run: RUN, accept: false})
          const checked = made.isOk() ? await store.verify(one, made.value) : made
          return checked.isErr() ? checked.error.message : undefined
        }),
      )
      expect(problems).to.deep.equal(services.map(() => undefined))
    })

    it('wait for other processes', async () => {
      fs.writeFileSync(path.join(source, 'a'), randomBytes(10 * MIB))
      await make()
      const all = ['a', 'b'].map(async (name) => {
        const [own, process] = [service([source], {name}), open()]
        const made = await process.make(own, {run: RUN, accept: false})
        return (await made.asyncAndThen((backup) => new ResultAsync(process.delete(own, [backup])))).isOk()
      })
      expect(await Promise.all(all)).to.deep.equal([true, true])
    })

    it('are not disturbed by another computer that backs up a service with the same name', async () => {
      const [waits, go] = [path.join(folder, 'waits'), path.join(folder, 'go')]
      const post = `touch ${waits}; until test -e ${go}; do sleep 0.05; done`
      const slow = open().make(service([source], {post}), {run: RUN, accept: false})
      while (!fs.existsSync(waits)) await new Promise(setImmediate)
      const other = await make([source], '20260131-033001-bbbb')
      fs.writeFileSync(go, '')
      const made = (await slow)._unsafeUnwrap()
      const listed = (await store.list(service([source])))._unsafeUnwrap()
      expect(listed.map(({id}) => id)).to.have.members([made.id, other.id])
    })

    it('notice damaged data, and never restore it', async () => {
      fs.writeFileSync(path.join(source, 'a'), randomBytes(3 * MIB))
      const backup = await make()
      expect((await store.verify(service([source]), backup)).isOk()).to.equal(true)
      const files = fs.readdirSync(path.join(folder, 'backups'), {recursive: true, encoding: 'utf8'})
      const largest = files
        .map((name) => path.join(folder, 'backups', name))
        .filter((name) => fs.statSync(name).isFile())
        .sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0]!
      fs.chmodSync(largest, 0o600)
      const descriptor = fs.openSync(largest, 'r+')
      fs.writeSync(descriptor, 'damaged', Math.floor(fs.statSync(largest).size / 2))
      fs.closeSync(descriptor)
      store = open()
      const found = await store.verify(service([source]), backup)
      expect(found._unsafeUnwrapErr().kind).to.equal('check-failed')
      const target = path.join(folder, 'restored')
      fs.mkdirSync(target)
      expect((await store.restore(service([source]), backup, target)).isErr()).to.equal(true)
    })

    /** Changes what describes a backup, as somebody can who writes to the folder and knows the password there. */
    async function forge(change: (text: string) => string): Promise<ServiceBackup> {
      const root = path.join(folder, 'backups')
      if (backend === 'files') {
        const [manifest = ''] = fs.readdirSync(path.join(root, 'photos')).filter((name) => name.endsWith('.json'))
        const file = path.join(root, 'photos', manifest)
        fs.writeFileSync(file, change(fs.readFileSync(file, 'utf8')))
      } else {
        const password = ['--password-file', path.join(root, 'restic.password')]
        const restic = (...words: string[]) =>
          execFileSync('restic', ['--repo', path.join(root, 'restic'), ...password, ...words], {encoding: 'utf8'})
        const [{id, tags}] = JSON.parse(restic('snapshots', '--json')) as [{id: string; tags: string[]}]
        const changed = JSON.parse(change(JSON.stringify(tags))) as string[]
        restic('tag', id, ...changed.flatMap((tag) => ['--set', tag]))
      }

      const [backup] = (await open().list(service([source])))._unsafeUnwrap()
      return backup!
    }

    it('are not what they say if somebody has changed that', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a')
      expect((await make()).trust).to.equal('signed')
      const backup = await forge((text) => text.replace(/(run\W+)20260131/, '$120260201'))
      expect(backup.trust).to.equal('changed')
      for (const found of [
        await store.verify(service([source]), backup, backup.checksum),
        await store.restore(service([source]), backup, undefined),
        await store.restore(service([source]), backup, folder),
      ])
        expect(found._unsafeUnwrapErr().message).to.contain('has changed')
    })

    it('without a signature are signed if this computer knows their contents', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a')
      await make()
      const old = await forge((text) => text.replace(/,\s*"signature[=":][^}\]]*/, ''))
      expect(old.trust).to.equal('unsigned')
      const after = async (recorded?: string) => {
        const read = await open().verify(service([source]), old, recorded)
        return [read.isOk(), (await open().list(service([source])))._unsafeUnwrap()[0]?.trust]
      }
      expect(await after()).to.deep.equal([true, 'unsigned'])
      expect((await after('another'))[1]).to.equal('unsigned')
      expect(await after(old.checksum)).to.deep.equal([true, 'signed'])
    })

    it('are handed over as an archive of tar', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'contents')
      const backup = await make()
      const found: (number | string | undefined)[] = []
      const listing = new TarListing(({path: name, sizeBytes, type}) => {
        if (type === 'file') found.push(path.resolve('/', name), sizeBytes)
      })
      const read = await store.read(service([source]), backup, async (tar) => {
        for await (const _ of listing.through(tar));
        await listing.end()
      })
      expect(read.isOk()).to.equal(true)
      expect(found).to.deep.equal([path.join(source, 'a'), 8])
    })

    it('are deleted one by one', async () => {
      fs.writeFileSync(path.join(source, 'a'), 'a')
      const first = await make()
      const second = await make([source], '20260131-033000-bbbb')
      ;(await store.delete(service([source]), [first]))._unsafeUnwrap()
      const left = (await store.list(service([source])))._unsafeUnwrap()
      expect(left.map(({id}) => id)).to.deep.equal([second.id])
      expect((await store.verify(service([source]), second)).isOk()).to.equal(true)
    })
  })
}

describe('a damaged file in a restic repository', () => {
  const DAY_MS = 24 * 3_600_000
  let folder: string
  let source: string
  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-damage-'))
    source = path.join(folder, 'source')
    fs.mkdirSync(source)
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  const open = (now = Date.now()): FileStore =>
    new ResticStore(path.join(folder, 'restic'), undefined, programs, () => 'secret', {...systemClock, now: () => now})
  const make = async (store: FileStore, run: string): Promise<ServiceBackup> =>
    (await store.make(service([source]), {run: `20260131-033000-${run}`, accept: false}))._unsafeUnwrap()

  /** Changes a byte in each file with data, and returns the time at which the first of them is read again. */
  function damage(): number {
    const data = path.join(folder, 'restic/data')
    const files = fs.readdirSync(data, {recursive: true, encoding: 'utf8'}).map((name) => path.join(data, name))
    const large = files.filter((file) => fs.statSync(file).isFile() && fs.statSync(file).size > MIB)
    for (const file of large) {
      fs.chmodSync(file, 0o600)
      const descriptor = fs.openSync(file, 'r+')
      const byte = Buffer.alloc(1)
      fs.readSync(descriptor, byte, 0, 1, MIB)
      fs.writeSync(descriptor, Buffer.from([byte[0]! ^ 1]), 0, 1, MIB)
      fs.closeSync(descriptor)
    }

    return (28 * 800 + (Number.parseInt(path.basename(large[0]!).slice(0, 2), 16) % 28)) * DAY_MS
  }

  async function isRestored(backup: ServiceBackup): Promise<boolean> {
    const target = path.join(folder, `restored-${backup.run}`)
    fs.mkdirSync(target)
    const restored = await open().restore(service([source]), backup, target)
    return restored.isOk() && fs.readFileSync(path.join(target, source, 'kept')).equals(kept)
  }

  const kept = randomBytes(2 * MIB)

  it('is found by a later backup, which stores its data again, and by those that lack some', async () => {
    fs.writeFileSync(path.join(source, 'kept'), kept)
    fs.writeFileSync(path.join(source, 'gone'), randomBytes(2 * MIB))
    await make(open(), 'aaaa')
    fs.rmSync(path.join(source, 'gone'))
    await make(open(), 'bbbb')
    const last = await make(open(damage()), 'cccc')
    expect(await isRestored(last)).to.equal(true)
    const listed = (await open().list(service([source])))._unsafeUnwrap()
    expect(listed.map(({isDamaged, run}) => [run.slice(-4), isDamaged])).to.deep.equal([
      ['aaaa', true],
      ['bbbb', false],
      ['cccc', false],
    ])
    expect(await isRestored(listed[1]!)).to.equal(true)
    expect(await isRestored(listed[0]!)).to.equal(false)
  })

  it('is noticed at the next look if it is gone', async () => {
    const memory = {isDamaged: false, remember() {}}
    const store = () =>
      new ResticStore(path.join(folder, 'restic'), undefined, programs, () => 'secret', systemClock, memory)
    const isDamaged = async () => {
      ;(await store().readChanged())._unsafeUnwrap()
      return (await store().list(service([source])))._unsafeUnwrap()[0]?.isDamaged
    }
    fs.writeFileSync(path.join(source, 'kept'), kept)
    const backup = await make(store(), 'aaaa')
    // An index can be made again.
    execFileSync('find', [path.join(folder, 'restic/index'), '-type', 'f', '-delete'])
    expect([await isDamaged(), await isRestored(backup)]).to.deep.equal([false, true])
    execFileSync('find', [path.join(folder, 'restic/data'), '-size', '+1M', '-delete'])
    expect(await isDamaged()).to.equal(true)
  })

  it('that is gone does not let somebody who only looks wait for the lock of another backup', async () => {
    const [repository, memory] = [path.join(folder, 'restic'), {isDamaged: false, remember() {}}]
    let pauses = 0
    const sleep = async () => void expect(++pauses).to.equal(1)
    const store = new ResticStore(repository, undefined, programs, () => 'secret', {...systemClock, sleep}, memory)
    fs.writeFileSync(path.join(source, 'kept'), kept)
    await make(store, 'aaaa')
    const env = {PATH: process.env.PATH, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: 'secret'}
    const other = spawn('restic', ['backup', '--no-cache', '--stdin'], {env})
    const ended = once(other, 'close')
    try {
      const isLock = (name: string): boolean => /^[\da-f]{64}$/.test(name)
      while (!fs.readdirSync(path.join(repository, 'locks')).some(isLock)) await systemClock.sleep(20)
      execFileSync('find', [path.join(repository, 'data'), '-size', '+1M', '-delete'])
      expect((await store.readChanged())._unsafeUnwrapErr().message).to.contain('`unlock` command')
    } finally {
      other.kill('SIGKILL')
      await ended
    }
  })

  it('is taken out by a verification, so that the next backup can be restored', async () => {
    fs.writeFileSync(path.join(source, 'kept'), kept)
    const first = await make(open(), 'aaaa')
    damage()
    expect((await open().verify(service([source]), first))._unsafeUnwrapErr().kind).to.equal('check-failed')
    expect((await open().list(service([source])))._unsafeUnwrap()[0]).to.include({isDamaged: true})
    const second = await make(open(), 'bbbb')
    expect((await open().verify(service([source]), second)).isOk()).to.equal(true)
    expect(await isRestored(second)).to.equal(true)
  })
})

describe('archives of files', () => {
  let folder: string
  let store: ArchiveStore
  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
    store = new ArchiveStore(path.join(folder, 'backups'), {compression: 'zstd'}, programs, Date.now, KEY)
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  it('say why a restore fails, also with many dates in the future', async () => {
    const sources = ['a', 'b', 'c', 'd'].map((name) => path.join(folder, name))
    for (const source of sources) {
      fs.writeFileSync(source, '')
      fs.utimesSync(source, 4e9, 4e9)
    }

    const backup = (await store.make(service(sources), {run: RUN, accept: false}))._unsafeUnwrap()
    const target = path.join(folder, 'restored')
    fs.mkdirSync(path.join(target, folder, 'a/in the way'), {recursive: true})
    const failed = (await store.restore(service(sources), backup, target))._unsafeUnwrapErr()
    expect(failed.message).to.contain('/a: Cannot open')
  })

  it('are not made of what tar wrote before it ended early, between two files and without a word', async () => {
    const tar = execFileSync('sh', ['-c', 'command -v tar'], {encoding: 'utf8'}).trim()
    const sources = ['a', 'b'].map((name) => path.join(folder, name))
    for (const source of sources) fs.writeFileSync(source, source)
    // A small file takes two blocks.
    fs.writeFileSync(path.join(folder, 'tar'), `#!/bin/sh\n${tar} "$@" | head -c 2048\n`, {mode: 0o755})
    fs.writeFileSync(path.join(folder, 'ssh'), '#!/bin/bash\nexec sh -c "${!#}"\n', {mode: 0o755})
    const cut = new Programs({...process.env, PATH: `${folder}:${process.env['PATH']}`})
    for (const one of [
      new ArchiveStore(path.join(folder, 'backups'), {compression: 'none'}, cut, Date.now),
      new ResticStore(path.join(folder, 'restic'), undefined, cut, () => 'secret', systemClock),
    ]) {
      const made = await one.make(service(sources, {host: {destination: 'lab'}}), {run: RUN, accept: false})
      expect(made._unsafeUnwrapErr().message).to.contain('incomplete')
    }
  })

  it('never go to the empty folder of a disk that was removed, also during a backup', async () => {
    const [root, mark, source] = ['backups', 'backups/mark', 'source'].map((name) => path.join(folder, name))
    for (const one of [root!, source!]) fs.mkdirSync(one)
    for (const one of [mark!, `${source}/photo`]) fs.writeFileSync(one, '')
    const checkDisk = () => (fs.existsSync(mark!) ? ok(undefined) : fail('refused', 'no disk'))
    const checked = new ArchiveStore(root!, {compression: 'zstd'}, programs, Date.now, KEY, checkDisk)
    const make = (pre?: string) =>
      checked.make(service([source!], defined({pre})), {run: RUN, accept: false, earlier: []})
    expect((await make(`mv ${root} ${root}.away && mkdir ${root}`))._unsafeUnwrapErr().message).to.equal('no disk')
    expect((await make())._unsafeUnwrapErr().message).to.equal('no disk')
    expect(fs.readdirSync(root!)).to.deep.equal([])
  })

  it('name what is elsewhere, and has only a link among the files', async () => {
    for (const name of ['source', 'disk/films', 'disk/old']) fs.mkdirSync(path.join(folder, name), {recursive: true})
    const [source, films, old] = ['source', 'disk/films', 'disk/old'].map((name) => path.join(folder, name))
    fs.writeFileSync(`${source}/photo`, 'photo')
    const links = [films!, old!, '/usr/bin/env', 'photo', 'nowhere', `${source}/photo`]
    for (const [index, to] of links.entries()) fs.symlinkSync(to, `${source}/link-${index}`)
    const leftOut = async (exclude: readonly string[], run: string, others: readonly ServiceSettings[] = []) => {
      const made = await store.make(service([source!], {exclude}), {run, accept: false, others})
      return made._unsafeUnwrap().parts?.flatMap((part) => (part.leftOut === undefined ? [] : part.name))
    }

    expect(await leftOut([], 'others', [service([old!]), service([films!], {backup: false})])).to.deep.equal([films])
    expect(await leftOut([old!], RUN)).to.deep.equal([films])
    expect((await store.list(service([source!])))._unsafeUnwrap()[0]?.parts?.[1]).to.include({name: films})
    for (const name of 'abcdef') {
      fs.mkdirSync(`${films}/${name}`)
      fs.symlinkSync(`${films}/${name}`, `${source}/${name}`)
    }

    fs.rmSync(`${source}/link-0`)
    expect(await leftOut([old!], 'next')).to.deep.equal([films])
  })

  it('leave out no more than the patterns say', async () => {
    const source = path.join(folder, 'source')
    const files = ['a.log', 'b/a.log', '.git', 'b/c/d/cache', 'photo']
    for (const name of files) {
      fs.mkdirSync(path.dirname(path.join(source, name)), {recursive: true})
      fs.writeFileSync(path.join(source, name), name)
    }
    let runs = 0
    const leftOut = async (pattern: string) => {
      const made = await store.make(service([source], {exclude: [pattern]}), {run: `${++runs}${RUN}`, accept: false})
      const found: string[] = []
      const listing = new TarListing(({path: name}) => void found.push(name))
      await store.read(service([source]), made._unsafeUnwrap(), async (tar) => {
        for await (const _ of listing.through(tar));
        await listing.end()
      })
      return files.filter((name) => !found.includes(path.join(source, name)))
    }
    expect(await leftOut(`${source}/*.log`)).to.deep.equal(['a.log'])
    expect(await leftOut('*.log')).to.deep.equal(['a.log', 'b/a.log'])
    // The folders above the source do not count.
    expect(await leftOut('source')).to.deep.equal([])
    expect(await leftOut('[cs][ao][cu]?*e')).to.deep.equal(['b/c/d/cache'])
    expect(await leftOut('.*')).to.deep.equal(['.git'])
    expect(await leftOut(`${source}/**/cache`)).to.deep.equal(['b/c/d/cache'])
    // With a slash at the end, only folders are meant.
    expect(await leftOut('[a-b.]*/')).to.deep.equal(['b/a.log', 'b/c/d/cache'])
    expect(await leftOut('sour?e/')).to.deep.equal([])
    expect(await leftOut(`${source}/*/`)).to.deep.equal(['b/a.log', 'b/c/d/cache'])
  })

  it('name a disk among the files that is not mounted, also in the first backup', async () => {
    const disk = path.join(folder, 'source/disk')
    fs.mkdirSync(disk, {recursive: true})
    fs.writeFileSync(path.join(folder, 'source/photo'), 'photo')
    const table = `/dev/sdb1 ${disk} ext4 defaults 0 2\n/dev/sdc1 ${disk}/usb ext4 noauto 0 2\n/dev/sdd1 / ext4 defaults 0 1`
    const script = `#!/bin/sh\nif [ "$1" = /etc/fstab ]; then echo '${table}'; else exec /bin/cat "$@"; fi\n`
    fs.writeFileSync(path.join(folder, 'cat'), script, {mode: 0o755})
    const using = new Programs({...process.env, PATH: `${folder}:${process.env['PATH']}`})
    const own = new ArchiveStore(path.join(folder, 'backups'), {compression: 'zstd'}, using, Date.now, KEY)
    const made = await own.make(service([path.dirname(disk)]), {run: RUN, accept: false})
    expect(made._unsafeUnwrap().parts?.[1]).to.deep.equal({
      ...{name: disk, leftOut: 'no disk is mounted there, although /etc/fstab has one', remedy: `mount ${disk}`},
    })
  })

  it('name a dump that pre writes to another folder', async () => {
    for (const name of ['source', 'home']) fs.mkdirSync(path.join(folder, name))
    const [source, dump] = [path.join(folder, 'source'), path.join(folder, 'home/app.sql')]
    fs.writeFileSync(`${source}/photo`, 'photo')
    const pre = `cd ~ && echo data >~/app.sql && : >${folder}/lock && echo good >${source}/good.sql`
    const own = new ArchiveStore(
      ...([path.join(folder, 'backups'), {compression: 'zstd'}] as const),
      ...([new Programs({...process.env, HOME: path.dirname(dump)}), Date.now, KEY] as const),
    )
    const {parts = []} = (await own.make(service([source], {pre}), {run: RUN, accept: false}))._unsafeUnwrap()
    expect(parts.flatMap((part) => (part.leftOut === undefined ? [] : part.name))).to.deep.equal([dump])
  })

  it('have each dump that pre writes as a part, and are not made with that of yesterday', async () => {
    const dump = path.join(folder, 'source/app.sql')
    fs.mkdirSync(path.dirname(dump))
    fs.writeFileSync(path.join(folder, 'source/photo'), 'photo')
    const make = (pre: string, earlier: readonly ServiceBackup[] = [], run = RUN) =>
      store.make(service([path.dirname(dump)], {pre}), {run, accept: false, earlier})
    const made = (await make(`echo data >${dump}`))._unsafeUnwrap()
    expect(made.parts).to.deep.equal([
      {name: path.dirname(dump), files: 2, sizeBytes: 10},
      {name: dump, files: 1, sizeBytes: 5},
    ])
    fs.utimesSync(dump, 1e9, 1e9)
    const failed = (await make(`true ${dump}`, [made, made], 'next'))._unsafeUnwrapErr()
    expect(failed.message).to.contain(`${dump} is old`)
    // It may be written once a week. That is said, and does not become a problem later.
    const backups = [made]
    for (const day of ['mon', 'tue', 'wed']) {
      const next = (await make(`true ${dump}`, backups, day))._unsafeUnwrap()
      expect(next.parts!.slice(1).map(({files, leftOut, name}) => [name, files ?? leftOut])).to.deep.equal([
        [dump, 1],
        [dump, 'pre has not written it this time, so there is only the old one'],
      ])
      backups.unshift(next)
    }

    fs.rmSync(dump)
    const gone = (await make(`true ${dump}`, backups, 'thu'))._unsafeUnwrap()
    expect(lossesOf(gone, backups).join('\n')).to.contain(`${dump} is empty`)
  })

  it('may have volumes of Docker that were never used, but none that have lost their data', async () => {
    const [used, cache] = ['app_db', 'app_cache'].map((name) => path.join(folder, 'volumes', name, '_data')) as [
      string,
      string,
    ]
    for (const volume of [used, cache]) fs.mkdirSync(volume, {recursive: true})
    fs.writeFileSync(`${used}/photo`, 'photo')
    const make = async (run: string, earlier: readonly ServiceBackup[]) =>
      (await store.make(service([used, cache]), {run, accept: false, earlier}))._unsafeUnwrap()
    const first = await make(RUN, [])
    expect(first.parts).to.deep.equal([{name: used, files: 1, sizeBytes: 5}])
    fs.rmSync(`${used}/photo`)
    expect(lossesOf(await make('next', [first]), [first]).join()).to.match(/app_db\/_data is empty; before/)
  })

  it('do not take what pre only reads for a dump, nor miss one that has another name now', async () => {
    const source = path.join(folder, 'source')
    const [database, dump] = [path.join(source, 'db.sqlite3'), path.join(source, 'app.sql')]
    fs.mkdirSync(source)
    fs.writeFileSync(database, 'in use')
    const earlier: ServiceBackup[] = []
    const make = async (to: string, run: string) => {
      const pre = `cp ${database} ${source}/copy.bak && echo data >${to}`
      const made = await store.make(service([source], {pre}), {run, accept: false, earlier})
      earlier.unshift(made._unsafeUnwrap())
      return earlier[0]!
    }
    await make(dump, RUN)
    await make(dump, 'next')
    // Nobody has used the database today.
    fs.utimesSync(database, 1e9, 1e9)
    fs.rmSync(dump)
    const last = await make(`${source}/wiki.sql`, 'last')
    expect(last.parts?.map(({name}) => path.basename(name))).to.have.members(['source', 'copy.bak', 'wiki.sql'])
    expect(lossesOf(last, earlier.slice(1))).to.deep.equal([])
  })

  it('do not count with a dump that has nothing in it, and know those that a script writes', async () => {
    const [source, script] = [path.join(folder, 'source'), path.join(folder, 'dump')]
    fs.mkdirSync(source)
    fs.writeFileSync(`${source}/photo`, 'photo')
    const make = async (command: string, run: string, earlier: readonly ServiceBackup[] = []) => {
      fs.writeFileSync(script, `#!/bin/sh\nto=${source}\n${command} >$to/app.sql.gz\n`, {mode: 0o755})
      const made = await store.make(service([source], {pre: `touch ${source}/lock; ${script}`}), {
        ...{run, accept: false, earlier},
      })
      return made._unsafeUnwrap()
    }
    const empty = await make('false | gzip', RUN)
    expect(lossesOf(empty, [])).to.deep.equal([`${source}/app.sql.gz is empty`])
    const good = await make('seq 9999 | gzip', 'next')
    expect(lossesOf(good, [])).to.deep.equal([])
    expect(lossesOf(await make('seq 99 | gzip', 'last', [good]), [good]).join()).to.contain('app.sql.gz has only')
  })

  it('have dumps with a date in their name or folder as one part', async () => {
    const source = path.join(folder, 'source')
    fs.mkdirSync(source)
    const earlier: ServiceBackup[] = []
    const losses = async (day: string, command: string) => {
      const pre = `day=${day}; rm -rf ${source}/*; mkdir ${source}/$day; ${command} | gzip >"${source}/$day/db-$(echo $day).sql.gz"`
      const made = (await store.make(service([source], {pre}), {run: day, accept: false, earlier}))._unsafeUnwrap()
      const found = lossesOf(made, earlier).filter((loss) => loss.includes('*'))
      if (found.length === 0) earlier.unshift(made)
      return found.join()
    }
    expect(await losses('2026-01-01', 'true')).to.equal(`${source}/*/db-*.sql.gz is empty`)
    for (const day of ['2026-01-02', '2026-01-03', '2026-01-04']) expect(await losses(day, 'seq 9999')).to.equal('')
    expect(earlier[0]?.parts?.map(({name}) => name)).to.deep.equal([source, `${source}/*/db-*.sql.gz`])
    expect(await losses('2026-01-05', 'seq 99')).to.contain('db-*.sql.gz has only')
  })

  it('tell dumps with numbers apart, and take no logs or weekly copies for missing dumps', async () => {
    const source = path.join(folder, 'source')
    fs.mkdirSync(path.join(source, 'weekly'), {recursive: true})
    const earlier: ServiceBackup[] = []
    const losses = async (run: string, first: string, isSunday: boolean) => {
      const pre = `cd ${source}; log=a.1; ${first} >pg-5432.sql; seq 9 >pg-5433.sql; seq 9 >db-$$.sql; seq ${isSunday ? 999 : 1} | gzip >$log.gz
        rm -f weekly/*; if ${isSunday}; then seq 9 >weekly/all-$(date +%F).sql; fi; : rm *.gz`
      const made = (await store.make(service([source], {pre}), {run, accept: false, earlier}))._unsafeUnwrap()
      const found = lossesOf(made, earlier).filter((loss) => !/^\S+source[ ,]/.test(loss))
      earlier.unshift(made)
      return found
    }
    for (const run of ['sun', 'again', 'mon']) expect(await losses(run, 'seq 9', run !== 'mon')).to.deep.equal([])
    expect((await losses('tue', 'true', false)).join()).to.contain('pg-5432.sql is empty')
  })

  it('miss one of several dumps for as long as pre does not write it', async () => {
    const source = path.join(folder, 'source')
    fs.mkdirSync(path.join(source, 'pg/16'), {recursive: true})
    const earlier: ServiceBackup[] = []
    const make = async (run: string, stopped = '') => {
      execFileSync('find', [source, '-type', 'f', '-exec', 'touch', '-d', 'yesterday', '{}', '+'])
      const dumps = ['mysql.sql', 'pg/16/all.sql', 'wiki-$(date +%s).sql']
      const pre = dumps
        .map((dump) => `${stopped !== '' && dump.startsWith(stopped) ? ':' : 'seq 9 >'} ${source}/${dump}`)
        .join('; ')
      return (await store.make(service([source], {pre}), {run, accept: false, earlier})).andTee((made) =>
        earlier.unshift(made),
      )
    }
    for (const run of ['mon', 'tue']) await make(run)
    expect((await make('wed', 'pg'))._unsafeUnwrapErr().message).to.contain('pg/16/all.sql is old')
    for (const run of ['thu', 'fri', 'sat']) {
      const {parts = []} = (await make(run, 'wiki'))._unsafeUnwrap()
      expect(parts.flatMap(({leftOut, name}) => (leftOut ? name : []))).to.deep.equal([`${source}/wiki-*.sql`])
    }
  })

  it('do not take the dump of the backup a moment ago for their own', async () => {
    const source = path.join(folder, 'source')
    fs.mkdirSync(source)
    execFileSync('sh', ['-c', 'seq 9 >db-first.sql; touch -d "10 seconds ago" db-first.sql'], {cwd: source})
    const pre = `name=second; seq 9 >${source}/db-$name.sql; touch -d "1 second" ${source}/db-$name.sql`
    const {parts = []} = (await store.make(service([source], {pre}), {run: RUN, accept: false}))._unsafeUnwrap()
    expect(parts[1]).to.include({name: `${source}/db-*.sql`, files: 1})
  })

  it('have the copy of a database whatever is excluded', async () => {
    const source = path.join(folder, 'source')
    fs.mkdirSync(source)
    execFileSync('sqlite3', [`${source}/db.sqlite3`, 'create table a (b)'])
    const vault = service([source], {sqlite: 'db.sqlite3', exclude: ['var', 'homelab-2*', '1']})
    const {parts} = (await store.make(vault, {run: RUN, accept: false}))._unsafeUnwrap()
    expect(parts?.find(({name}) => name === `${source}/db.sqlite3`)).to.include({files: 1})
  })

  it('name what else is in the folder for backups, and a dump that is excluded', async () => {
    for (const name of ['backups/phone', 'scratch']) fs.mkdirSync(path.join(folder, name), {recursive: true})
    fs.writeFileSync(path.join(folder, 'photo'), 'photo')
    const all = service([folder], {pre: `echo data >${folder}/scratch/db.sql`, exclude: ['scratch']})
    for (const run of [RUN, 'next']) {
      const {parts = []} = (await store.make(all, {run, accept: false}))._unsafeUnwrap()
      const leftOut = parts.flatMap((part) => (part.leftOut === undefined ? [] : path.relative(folder, part.name)))
      expect(leftOut).to.deep.equal(['scratch/db.sql', 'backups/phone'])
    }
  })

  it('are found after their service and its folder were renamed, and beside a damaged manifest', async () => {
    const {id} = (await store.make(service(['/etc/hosts']), {run: RUN, accept: false}))._unsafeUnwrap()
    const at = (name: string): string => path.join(folder, 'backups/pictures', name)
    fs.renameSync(path.join(folder, 'backups/photos'), path.join(folder, 'backups/pictures'))
    const manifest = JSON.parse(fs.readFileSync(at(`${id}.json`), 'utf8'))
    fs.writeFileSync(at('other.json'), JSON.stringify({...manifest, archive: 'other.tar.zst', createdAt: 'some day'}))
    execFileSync('mkfifo', [at('pipe.json')])
    const listed = (await store.list(service([], {name: 'pictures'})))._unsafeUnwrap()
    expect(listed.map((one) => [one.id, one.service])).to.deep.equal([[id, 'pictures']])
  })

  it('of last week are not those of today', async () => {
    const file = path.join(folder, 'a')
    const make = async (run: string) => {
      fs.writeFileSync(file, run)
      return (await store.make(service([file]), {run, accept: false}))._unsafeUnwrap()
    }
    const [last, today] = [await make('20260124-033000-aaaa'), await make(RUN)]
    const at = (name: string): string => path.join(folder, 'backups/photos', name)
    fs.copyFileSync(at(`${last.id}.tar.zst`), at(`${today.id}.tar.zst`))
    expect((await store.verify(service([file]), today)).isErr()).to.equal(true)
    fs.writeFileSync(
      at(`${today.id}.json`),
      fs.readFileSync(at(`${last.id}.json`), 'utf8').replaceAll(last.id, today.id),
    )
    expect((await store.verify(service([file]), today)).isErr()).to.equal(true)
  })

  it('that a killed run of this computer has left unfinished are deleted at once, those of others later', async () => {
    const photos = path.join(folder, 'backups/photos')
    const left = ['ours', 'theirs', 'forgotten'].map((run) => `2026-01-31T03-30-00Z-${run}.tar.zst.part`)
    fs.mkdirSync(photos, {recursive: true})
    for (const name of left) fs.writeFileSync(path.join(photos, name), 'half')
    fs.utimesSync(path.join(photos, left[2]!), 1e9, 1e9)
    const options = {run: RUN, accept: false, isOurs: (run: string) => run === 'ours'}
    expect((await store.make(service(['/etc/hosts']), options)).isOk()).to.equal(true)
    expect(fs.readdirSync(photos).filter((name) => name.endsWith('.part'))).to.deep.equal([left[1]])
  })
})

it('restored files can be read and deleted, whatever their modes', async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
  const file = path.join(folder, 'read-only/closed/file')
  fs.mkdirSync(path.dirname(file), {recursive: true})
  fs.writeFileSync(file, 'a', {mode: 0})
  fs.chmodSync(path.dirname(file), 0)
  fs.chmodSync(path.join(folder, 'read-only'), 0o500)
  const isRoot = process.geteuid?.() === 0
  if (isRoot) execFileSync('chown', ['-R', '65534', folder])
  try {
    // Root may do everything.
    if (isRoot) process.seteuid!(65_534)
    await unlockFiles(folder, programs)
    expect(fs.readFileSync(file, 'utf8')).to.equal('a')
    fs.chmodSync(path.dirname(file), 0o500)
    await removeFolder(folder, programs)
  } finally {
    if (isRoot) process.seteuid!(0)
  }

  expect(fs.existsSync(folder)).to.equal(false)
})

it('restic accepts that files are deleted while it reads them, but no others that it cannot read', async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
  const [source, bin] = [path.join(folder, 'source'), path.join(folder, 'bin')]
  const [gone, closed] = ['gone', 'closed'].map((name) => path.join(source, name))
  for (const one of [source, bin]) fs.mkdirSync(one)
  fs.writeFileSync(closed!, '')
  const real = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
  const message = (item = ''): string =>
    JSON.stringify({message_type: 'error', error: {Err: 2}, during: 'archival', item})
  const make = async (run: string, ...items: (string | undefined)[]) => {
    const script = `#!/bin/sh\n${real} "$@" || exit\n[ "$1" != backup ] || { cat >&2 <<'END'\n${items.map(message).join('\n')}\nEND\nexit 3; }\n`
    fs.writeFileSync(path.join(bin, 'restic'), script, {mode: 0o755})
    const faulty = new Programs({...process.env, PATH: `${bin}:${process.env['PATH']}`})
    const store = new ResticStore(path.join(folder, 'restic'), undefined, faulty, () => 'secret', systemClock)
    return store.make(service([source]), {run, accept: false})
  }
  try {
    expect((await make('a', gone))._unsafeUnwrap().warnings).to.have.length(1)
    expect((await make('b', gone, closed))._unsafeUnwrapErr().kind).to.equal('task-failed')
    expect((await make('c'))._unsafeUnwrapErr().kind).to.equal('task-failed')
  } finally {
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  }
})

it('a repository gives its files back to a login that can only read it', async function () {
  this.timeout(120_000)
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
  try {
    const restic = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
    const script = `#!/bin/sh
case "$*" in *--no-lock*|version*) exec ${restic} "$@" ;; esac
echo 'unable to create lock in backend: permission denied' >&2; exit 1\n`
    fs.writeFileSync(path.join(folder, 'restic'), script, {mode: 0o755})
    fs.writeFileSync(path.join(folder, 'photo'), 'photo')
    const open = (using: Programs) =>
      new ResticStore(
        `local:${folder}/repository`,
        () => okAsync(new Secret('x')),
        using,
        () => '',
        systemClock,
      )
    const photos = service([path.join(folder, 'photo')])
    const backup = (await open(programs).make(photos, {run: RUN, accept: false}))._unsafeUnwrap()
    const reader = open(new Programs({...process.env, PATH: `${folder}:${process.env['PATH']}`}))
    ;(await reader.restore(photos, backup, path.join(folder, 'restored')))._unsafeUnwrap()
    expect(fs.readFileSync(path.join(folder, 'restored', folder, 'photo'), 'utf8')).to.equal('photo')
  } finally {
    fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
  }
})

it('a wrong password of a repository has a remedy', async () => {
  const repository = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
  try {
    const open = (password: string, address = repository) =>
      new ResticStore(
        address,
        () => okAsync(new Secret(password)),
        programs,
        () => '',
        systemClock,
      )
    ;(await open('a').open())._unsafeUnwrap()
    const failed = (await open('b').list(service(['/etc/hosts'])))._unsafeUnwrapErr()
    expect(failed.hint).to.contain('password of its first backup').and.to.contain(`${repository}.password`)
    // The address of a server may have a password itself.
    const away = (await open('b', `local:${repository}`).list(service(['/etc/hosts'])))._unsafeUnwrapErr()
    expect(away.hint).to.equal('Use the password of its first backup')
  } finally {
    fs.rmSync(repository, {recursive: true, force: true, maxRetries: 10})
  }
})

it('copies of databases that a killed backup has left are deleted after a day', async () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-'))
  const left = ['19700101-000000-aaaa-notes', '19700101-000000-aaaa-others', '19700102-000000-aaaa-notes']
  const copies = left.map((name) => `/var/tmp/homelab-${name}`)
  try {
    execFileSync('sqlite3', [path.join(folder, 'notes.db'), 'create table notes (text)'])
    for (const one of copies) fs.mkdirSync(one)
    const twoDaysAgo = Date.now() / 1000 - 2 * 86_400
    for (const one of copies.slice(0, 2)) fs.utimesSync(one, twoDaysAgo, twoDaysAgo)
    const files = await hostFiles(service([folder], {name: 'notes', sqlite: 'notes.db'}), RUN, programs)
    await files._unsafeUnwrap().cleanUp()
    expect(copies.filter((one) => fs.existsSync(one))).to.deep.equal(copies.slice(1))
  } finally {
    for (const one of [folder, ...copies]) fs.rmSync(one, {recursive: true, force: true, maxRetries: 10})
  }
})
