import {execFileSync, spawn} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {BackupRuns} from '../../src/autopilot/backup/backup.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {isUnreachableFailure} from '../../src/autopilot/core/settings/run.js'
import {removeFolder, unlockFiles} from '../../src/autopilot/platforms/files/temporary.js'
import {FolderBrowser} from '../../src/autopilot/restore/browse/folders.js'
import {Secret} from '../../src/domain/text/secret.js'
import {systemClock} from '../../src/domain/time/clock.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {memoryDatabase} from '../helpers/autopilot/memory-database.js'
import {missingFilesContract} from '../helpers/autopilot/missing-files.js'
import {repairRepository} from '../helpers/autopilot/restic-repair.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

const MIB = 1024 * 1024
const DAY_MS = 86_400_000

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
  for (const name of ['-rf', 'new\nline', 'tab\there', 'ünïcode ☃', 'quote\'"`$(id)', ' blank ', '*', 'back\\slash']) {
    fs.writeFileSync(at(name), name)
  }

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

function filesLargerThan(bytes: number, folder: string): string[] {
  const files = fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}).map((name) => path.join(folder, name))
  return files.filter((file) => fs.statSync(file).isFile() && fs.statSync(file).size > bytes)
}

function flipBit(file: string): void {
  const data = fs.readFileSync(file)
  data[MIB] = data[MIB]! ^ 1
  fs.chmodSync(file, 0o600)
  fs.writeFileSync(file, data)
}

function useRestic(lab: FileLab): void {
  lab.backup = {backend: 'restic'}
  putQuickRepository(lab.at('backups/restic'))
  fs.writeFileSync(lab.at('backups/restic.password'), QUICK_PASSWORD)
}

describe('restores of missing files from a restic repository', () => {
  missingFilesContract(useRestic)
})

describe('file backups', () => {
  let lab: FileLab
  beforeEach(async () => {
    lab = await FileLab.create()
  })
  afterEach(() => lab.remove())

  const backUp = async (): Promise<string> => expectOk(await lab.backUp()).backup
  const list = async () => expectOk(await lab.list())
  const usePaths = (...paths: readonly string[]): void => void (lab.service = {...lab.service, paths})
  const resticEnv = () => ({
    PATH: process.env['PATH'],
    HOME: lab.home,
    RESTIC_REPOSITORY: lab.at('backups/restic'),
    RESTIC_PASSWORD: QUICK_PASSWORD,
  })

  for (const backend of ['files', 'restic'] as const) {
    describe(`with the backend ${backend}`, () => {
      beforeEach(() => {
        if (backend === 'restic') useRestic(lab)
      })

      it('a restore brings back owners, modes, ACLs, attributes, links, holes and odd names', async () => {
        makeTree(lab.source)
        const restored = expectOk(await lab.extract(await backUp()))
        const version = backend === 'restic' ? execFileSync('restic', ['version'], {encoding: 'utf8'}) : ''
        const holes = !/ 0\.(?:\d|1[0-4])\./.test(version)
        expect(describeTree(path.join(restored, lab.source), {holes})).to.equal(describeTree(lab.source, {holes}))
      })

      it('one folder comes back with all of its attributes, to another folder and in place', async () => {
        const folder = path.join(lab.source, 'year/trip [1]*')
        fs.mkdirSync(folder, {recursive: true})
        makeTree(folder)
        execFileSync('setfattr', ['-n', 'user.a=b', '-v', '1', path.join(folder, 'ünïcode ☃')])
        fs.linkSync(path.join(folder, 'secret/key'), path.join(lab.source, 'a link'))
        lab.write('year/trip 1', 'matches the name as a pattern')
        await backUp()
        const describeFolder = (root: string): string =>
          describeTree(root, {holes: false}) + fs.statSync(path.join(root, '-rf'), {bigint: true}).mtimeNs
        fs.rmSync(path.join(lab.source, 'a link'))
        const original = describeFolder(folder)
        expectOk(await lab.restorePath('year/trip [1]*', lab.at('out')))
        expect(describeFolder(lab.at('out/trip [1]*'))).to.equal(original)

        for (const name of ['year/trip 1', 'year/trip [1]*/-rf']) lab.write(name, 'today')

        fs.rmSync(path.join(folder, 'secret'), {recursive: true})
        fs.chmodSync(path.dirname(folder), 0o711)
        const link = fs.lstatSync(path.join(folder, 'dangling'), {bigint: true})
        expectOk(await lab.restorePath('year/trip [1]*'))
        expect(describeFolder(folder)).to.equal(original)
        expect(fs.readdirSync(lab.source)).to.deep.equal(['year'])
        expect(fs.readFileSync(path.join(lab.source, 'year/trip 1'), 'utf8')).to.equal('today')
        expect(fs.statSync(path.dirname(folder)).mode & 0o777).to.equal(0o711)
        // restic itself may need a link, such as /etc/resolv.conf.
        if (backend === 'restic') {
          expect(fs.lstatSync(path.join(folder, 'dangling'), {bigint: true}).ctimeNs).to.equal(link.ctimeNs)
        }
      })

      it('one file comes back in place with its deleted parent, but not through a link or from damaged data', async () => {
        const [file, trip] = [path.join(lab.source, 'trip/cat.jpg'), path.join(lab.source, 'trip')]
        const photo = randomBytes(3 * MIB)
        lab.write('trip/cat.jpg', photo)
        fs.chmodSync(trip, 0o710)
        await backUp()
        const parent = expectOk(await new FolderBrowser().open(lab.open(), lab.service, (await list())[0]!, lab.home))
        expect(parent.entries.map(({isFolder, name}) => [name, isFolder])).to.deep.equal([['source', true]])
        fs.renameSync(trip, lab.at('elsewhere'))
        fs.symlinkSync(lab.at('elsewhere'), trip)
        expect(expectErr(await lab.restorePath('trip/cat.jpg')).message).to.contain('is now a symbolic link')
        fs.rmSync(trip)
        expectOk(await lab.restorePath('trip/cat.jpg'))
        expect([fs.readFileSync(file).equals(photo), fs.statSync(trip).mode & 0o777]).to.deep.equal([true, 0o710])

        lab.write('trip/cat.jpg', 'today')
        flipBit(filesLargerThan(MIB, lab.root)[0]!)
        expectErr(await lab.restorePath('trip/cat.jpg'))
        expect(fs.readFileSync(file, 'utf8')).to.equal('today')
      })

      it('the size, components and machine of a backup are known after the state is lost', async () => {
        const link = lab.at('link')
        for (const name of 'abc') lab.write(name, 'photo')

        fs.symlinkSync(lab.source, link)
        usePaths(link)
        expect(expectOk(await lab.backUp())).to.include({sizeBytes: 15})
        await lab.loseState()
        const [listed] = await list()
        expect(listed).to.include({sizeBytes: 15, computer: os.hostname()})
        expect(listed?.components?.map(({files, name, sizeBytes}) => [name, files, sizeBytes])).to.deep.equal([
          [link, 3, 15],
          [lab.source, 3, 15],
        ])
      })

      it('a symbolic link that leads to another, almost empty disk holds the previous backup', async () => {
        const [link, newDisk] = [lab.at('link'), lab.at('new-disk')]
        for (const name of 'abc') lab.write(name, 'photo')

        fs.symlinkSync(lab.source, link)
        usePaths(link)
        const {run} = expectOk(await lab.backUp())
        await lab.loseState()
        fs.mkdirSync(newDisk)
        fs.writeFileSync(path.join(newDisk, 'README'), 'new')
        fs.rmSync(link)
        fs.symlinkSync(newDisk, link)
        const {findings = []} = expectOk(await lab.backUp())
        expect(findings.flatMap(({heldRuns = []}) => heldRuns)).to.include(run)
      })

      it('a backup contains the target of a symbolic link, but never the backup folder', async () => {
        const [link, alias, inner] = [lab.at('link'), lab.at('alias'), path.join(lab.source, 'backups')]
        lab.write('a', 'a')
        fs.mkdirSync(lab.root, {recursive: true})
        fs.renameSync(lab.root, inner)
        fs.symlinkSync(lab.source, link)
        fs.symlinkSync(inner, alias)
        fs.symlinkSync(alias, lab.root)
        usePaths(link)
        const first = expectOk(await lab.backUp())
        const second = expectOk(await lab.backUp())
        expect(second.sizeBytes).to.equal(first.sizeBytes)
        const restored = expectOk(await lab.extract(second.backup))
        expect(fs.readlinkSync(path.join(restored, link))).to.equal(lab.source)
        expect(fs.readFileSync(path.join(restored, lab.source, 'a'), 'utf8')).to.equal('a')
        fs.rmSync(link)
        fs.symlinkSync('nowhere', link)
        expectErr(await lab.backUp())
      })

      it('a backup excludes a backup folder whose name looks like a pattern', async () => {
        const usb = path.join(lab.source, 'usb [1]')
        lab.write(`usb [1]/${backend === 'files' ? 'photos' : 'restic'}/stored`, 'stored')
        lab.write('usb 1/note', 'note')
        if (backend === 'restic') fs.cpSync(lab.root, usb, {recursive: true})

        lab.backup = {...lab.backup, root: usb}
        const restored = expectOk(await lab.extract(await backUp()))
        const names = fs.readdirSync(restored, {recursive: true, encoding: 'utf8'}).map((name) => path.basename(name))
        expect(names).to.include('note').and.not.to.include('stored')
      })

      it('a restore in place gives unchanged files their ACLs and extended attributes back, without replacing them', async () => {
        lab.write('shared/cat.jpg', 'photo')
        const shell = (script: string) => execFileSync('sh', ['-ec', script], {cwd: lab.source})
        shell('setfacl -R -m u:12345:r,g:54321:r shared; setfattr -n user.tag -v cat shared shared/cat.jpg')
        const original = describeTree(lab.source, {holes: false})
        const backup = await backUp()
        shell('setfacl -b shared; setfattr -x user.tag shared/cat.jpg')
        expect(expectOk(await lab.restore(backup))).not.to.have.any.keys('displaced', 'warnings')
        expect(describeTree(lab.source, {holes: false})).to.equal(original)
      })

      for (const name of ['folder', 'file']) {
        it(`a restore in place never writes through a symbolic link that has replaced a ${name}`, async () => {
          const [victim, replaced] = [lab.at('victim'), path.join(lab.source, name)]
          lab.write('folder/a', 'backup')
          lab.write('file', 'backup')
          const backup = await backUp()
          fs.rmSync(replaced, {recursive: true})
          fs.mkdirSync(victim)
          fs.writeFileSync(path.join(victim, 'a'), 'victim')
          fs.symlinkSync(name === 'folder' ? victim : path.join(victim, 'a'), replaced)
          expectOk(await lab.restore(backup))
          expect(fs.readFileSync(path.join(victim, 'a'), 'utf8')).to.equal('victim')
          for (const file of ['folder/a', 'file']) {
            expect(fs.readFileSync(path.join(lab.source, file), 'utf8')).to.equal('backup')
          }
        })
      }

      it('a backup with a missing path fails, and stores nothing', async () => {
        lab.write('a', 'a')
        usePaths(lab.source, lab.at('nowhere'))
        expect(expectErr(await lab.backUp()).message).to.contain('nowhere')
        expect(await list()).to.deep.equal([])
      })

      it('a resumed run finds the backup that it has stored but not recorded', async () => {
        lab.write('a', 'a')
        const {backup, run} = expectOk(await lab.backUp())
        await lab.loseState()
        const autopilot = lab.open()
        autopilot.state.addRun(run, 'backup', ['photos'])
        const options = {parallel: 1, signal: autopilot.signal}
        const {results} = expectOk(await autopilot.part(BackupRuns).resume(run, options))
        expect(results).to.have.nested.property('[0].value.backup', backup)
        expect((await list()).map(({id}) => id)).to.deep.equal([backup])
      })

      it('one run backs up several services in parallel', async () => {
        execFileSync('sqlite3', [path.join(lab.source, 'notes.db'), 'create table notes (text)'])
        const services = [lab.service, {...lab.service, name: 'notes', sqlite: 'notes.db'}]
        const autopilot = lab.open(services)
        const options = {parallel: 2, signal: autopilot.signal}
        const {results} = await autopilot.part(BackupRuns).start(services, options)
        const problems = results.map((result) => (result.ok ? result.value.warnings : result.error.message))
        expect(problems).to.deep.equal([undefined, undefined])
      })

      it('separate runs store and delete backups at the same time', async () => {
        lab.write('a', randomBytes(10 * MIB))
        lab.backup = {...lab.backup, retention: {last: 1}}
        const services = ['a', 'b'].map((name) => ({...lab.service, name}))
        const expired: string[][] = []
        for (const service of services) expired.push([expectOk(await lab.backUp(service)).backup])

        const results = await Promise.all(services.map(async (service) => expectOk(await lab.backUp(service))))
        expect(results.map(({deleted, warnings}) => warnings ?? deleted)).to.deep.equal(expired)
      })

      it('a backup survives another machine that backs up a service with the same name', async () => {
        lab.write('a', 'a')
        const [waiting, go] = [lab.at('waiting'), lab.at('go')]
        const service = {...lab.service, post: `touch ${waiting}; until test -e ${go}; do sleep 0.05; done`}
        const otherState = await memoryDatabase()
        const slow = lab.backUp(service, lab.open([service], otherState))
        while (!fs.existsSync(waiting)) await systemClock.sleep(20)
        const quick = await backUp().finally(() => fs.writeFileSync(go, ''))
        const {backup} = expectOk(await slow)
        otherState.close()
        expect((await list()).map(({id}) => id)).to.have.members([backup, quick])
      })

      it('a damaged backup fails verification, and is never restored', async () => {
        lab.write('a', randomBytes(3 * MIB))
        const backup = await backUp()
        expectOk(await lab.verify())
        for (const file of filesLargerThan(MIB, lab.root)) flipBit(file)

        expect(expectErr(await lab.verify()).kind).to.equal('check-failed')
        expectErr(await lab.extract(backup))
      })

      /** Edits the manifest or the tags, as anyone can who has write access to the backup folder. Returns the backup's ID. */
      async function forge(change: (text: string) => string): Promise<string> {
        if (backend === 'files') {
          const file = lab.at('backups/photos', `${(await list())[0]!.id}.json`)
          fs.writeFileSync(file, change(fs.readFileSync(file, 'utf8')))
          return path.basename(file, '.json')
        }

        const restic = (...args: string[]) => execFileSync('restic', args, {env: resticEnv(), encoding: 'utf8'})
        const snapshot = () => (JSON.parse(restic('snapshots', '--json')) as [{id: string; tags: string[]}])[0]
        const {id, tags} = snapshot()
        const changed = JSON.parse(change(JSON.stringify(tags))) as string[]
        restic('tag', id, ...changed.flatMap((tag) => ['--set', tag]))
        return snapshot().id
      }

      it('a backup whose signed manifest was edited is neither verified nor restored', async () => {
        lab.write('a', 'a')
        const {run} = expectOk(await lab.backUp())
        const id = await forge((text) => text.replace(new RegExp(`(run\\W+)${run.slice(0, 8)}`), '$120200101'))
        expectErr(await lab.verify())
        expect(expectErr(await lab.restore(id)).message).to.contain('has changed')
        expect(expectErr(await lab.extract(id)).message).to.contain('has changed')
      })

      it('a backup without a signature never becomes verified', async () => {
        lab.write('a', 'a')
        await backUp()
        await forge((text) => text.replace(/,\s*"signature(?:=[^"]*|":\s*"[^"]*)"/, ''))
        await lab.loseState()
        expect(expectErr(await lab.verify()).message).to.contain('is not signed')
        expect((await list()).map(({state}) => state)).to.deep.equal(['unverified'])
        expect((await list())[0])
          .to.have.property('reason')
          .that.contains('is not signed')
      })
    })
  }

  describe('in a restic repository', () => {
    const kept = randomBytes(2 * MIB)
    beforeEach(() => {
      useRestic(lab)
      lab.write('kept', kept)
    })

    const largePacks = (): string[] => filesLargerThan(MIB, lab.at('backups/restic/data'))
    const isRestorable = (id: string): Promise<boolean> =>
      lab.extract(id).match(
        (folder) => fs.readFileSync(path.join(folder, lab.source, 'kept')).equals(kept),
        () => false,
      )

    it('a backup finds old damage, and after a repair only backups that still lack data stay damaged', async () => {
      lab.write('gone', randomBytes(2 * MIB))
      const first = await backUp()
      fs.rmSync(path.join(lab.source, 'gone'))
      const second = await backUp()
      for (const pack of largePacks()) flipBit(pack)

      // Bit rot changes no ctime. Without the record of the last scan, only the daily slice can find it.
      await lab.loseState()
      const slice = Number.parseInt(path.basename(largePacks()[0]!).slice(0, 2), 16) % 28
      const day = 28 * Math.ceil((Date.now() / DAY_MS + 1) / 28) + slice
      lab.timing = {...lab.timing, now: () => day * DAY_MS}
      expect(expectErr(await lab.backUp()).kind).to.equal('check-failed')
      repairRepository(lab.at('backups/restic'))
      // The failed backup was stored too. With the same time, retention could keep it instead of the next one.
      lab.timing = {...lab.timing, now: () => day * DAY_MS + 60_000}
      const third = await backUp()
      expect(await isRestorable(third)).to.equal(true)
      const damaged = (await list()).filter(({state}) => state === 'damaged')
      expect(damaged.map(({id}) => id)).to.deep.equal([first])
      expect([await isRestorable(first), await isRestorable(second)]).to.deep.equal([false, true])
    })

    it('a listing that notices a deleted pack does not wait for the lock of another backup', async () => {
      await backUp()
      let pauses = 0
      lab.timing = {...lab.timing, sleep: async () => void expect(++pauses).to.equal(1)}
      const other = spawn('restic', ['backup', '--no-cache', '--stdin'], {env: resticEnv()})
      const ended = once(other, 'close')
      try {
        const isLock = (name: string): boolean => /^[\da-f]{64}$/.test(name)
        while (!fs.readdirSync(lab.at('backups/restic/locks')).some(isLock)) await systemClock.sleep(20)
        for (const pack of largePacks()) fs.rmSync(pack)

        expect(expectErr(await lab.list()).message).to.contain('`unlock` command')
      } finally {
        other.kill('SIGKILL')
        await ended
      }
    })

    it('files deleted during a backup cause no warning, even if they exist again, but an unexplained error fails it', async () => {
      const backUpWithErrors = (...names: readonly string[]) => {
        const errors = names.map((name) =>
          JSON.stringify({message_type: 'error', error: {Err: 2}, during: 'archival', item: `${lab.source}/${name}`}),
        )
        const report = `cat >&2 <<'END'\n${errors.join('\n')}\nEND\nexit 3`
        lab.wrap('restic', `$real "$@" || exit\n[ "$1" = backup ] || exit 0\ntouch ${lab.source}/again\n${report}`)
        return lab.backUp()
      }

      expect(expectOk(await backUpWithErrors('gone', 'again'))).not.to.have.any.keys('warnings', 'leftOut')
      expect(expectErr(await backUpWithErrors()).kind).to.equal('task-failed')
    })

    function useRepository(repository: string, password: string): void {
      lab.backup = {backend: 'restic', repository, repositoryPassword: () => okAsync(new Secret(password))}
    }

    it('a read-only login can restore files', async () => {
      useRepository(`local:${lab.at('backups/restic')}`, QUICK_PASSWORD)
      const backup = await backUp()
      const refuse = `echo 'unable to create lock in backend: permission denied' >&2; exit 1`
      lab.wrap('restic', `case "$*" in *--no-lock*|version*) exec $real "$@" ;; esac\n${refuse}`)
      expect(await isRestorable(backup)).to.equal(true)
    })

    it('the hint for a wrong password names no generated password that was not used, nor a server', async () => {
      const repository = lab.at('backups/restic')
      useRepository(repository, 'wrong')
      const {hint} = expectErr(await lab.list())
      expect(hint).to.equal('Use the current password of the repository')
      // The address of a server may contain a password.
      useRepository(`local:${repository}`, 'wrong')
      expect(expectErr(await lab.list()).hint).to.equal('Use the current password of the repository')
    })
  })

  describe('in archives', () => {
    it('a failed restore names its cause, even after many warnings about dates in the future', async () => {
      const names = ['a', 'b', 'c', 'd']
      for (const name of names) {
        lab.write(name, name)
        fs.utimesSync(path.join(lab.source, name), 4e9, 4e9)
      }

      usePaths(...names.map((name) => path.join(lab.source, name)))
      const backup = await backUp()
      lab.wrap('tar', `mkdir -p "${lab.at('out')}${lab.source}/a/in the way"; exec $real "$@"`)
      expect(expectErr(await lab.restore(backup, lab.at('out'))).message).to.contain('/a: Cannot open')
    })

    it('nothing is written to the mount point of a disk that is removed during or before a backup', async () => {
      lab.write('photo', 'photo')
      await backUp()
      const pre = `mv ${lab.root} ${lab.root}.unplugged && mkdir ${lab.root}`
      for (const service of [{...lab.service, pre}, lab.service]) {
        expect(isUnreachableFailure(expectErr(await lab.backUp(service)))).to.equal(true)
      }

      expect(fs.readdirSync(lab.root)).to.deep.equal([])
    })

    it('backups are listed after their service and folder were renamed, and next to damaged manifests', async () => {
      lab.write('photo', 'photo')
      const id = await backUp()
      const at = (name: string): string => lab.at('backups/pictures', name)
      fs.renameSync(lab.at('backups/photos'), at(''))
      const manifest = JSON.parse(fs.readFileSync(at(`${id}.json`), 'utf8'))
      fs.writeFileSync(at('other.json'), JSON.stringify({...manifest, archive: 'other.tar.zst', createdAt: 'some day'}))
      execFileSync('mkfifo', [at('pipe.json')])
      lab.service = {...lab.service, name: 'pictures'}
      expect((await list()).map((backup) => [backup.id, backup.service])).to.deep.equal([[id, 'pictures']])
    })

    it("last week's archive does not pass for today's, even together with its manifest", async () => {
      lab.write('a', 'old')
      const old = await backUp()
      lab.timing = {...lab.timing, now: () => Date.now() + 7 * DAY_MS}
      lab.write('a', 'new')
      const today = await backUp()
      const at = (name: string): string => lab.at('backups/photos', name)
      fs.copyFileSync(at(`${old}.tar.zst`), at(`${today}.tar.zst`))
      expectErr(await lab.verify())
      fs.writeFileSync(at(`${today}.json`), fs.readFileSync(at(`${old}.json`), 'utf8').replaceAll(old, today))
      expectErr(await lab.verify())
      expectErr(await lab.extract(today))
    })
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

    const programs = new Programs(process.env)
    await unlockFiles(folder, programs)
    expect(fs.readFileSync(file, 'utf8')).to.equal('a')
    fs.chmodSync(path.dirname(file), 0o500)
    await removeFolder(folder, programs)
  } finally {
    if (isRoot) process.seteuid!(0)
  }

  expect(fs.existsSync(folder)).to.equal(false)
})
