import {execFileSync} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import type {Sink} from '../../src/autopilot/core/drivers/payload.js'
import {patternsBelow} from '../../src/autopilot/core/programs/exclude-patterns.js'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {Component} from '../../src/autopilot/core/settings/component.js'
import {isUnreachableFailure} from '../../src/autopilot/core/settings/run.js'
import type {ServiceSettings} from '../../src/autopilot/core/settings/settings.js'
import {removeLeftovers} from '../../src/autopilot/platforms/files/temporary.js'
import {captureFiles, capturerOf, fileService, RUN, type ListedCapture} from '../helpers/autopilot/file-capture.js'
import {plain} from '../helpers/cli/plain.js'
import {expectErr, expectOk} from '../helpers/result.js'

const LAB = {destination: 'lab'}
const LOCAL_SSH = 'for line; do :; done; exec sh -c "$line"'
const CONTEXT = {run: RUN, earlier: []}

describe('capturing the files of a service', () => {
  let folder: string
  let source: string
  const at = (name: string): string => path.join(folder, name)
  const relative = (name: string): string => path.relative(folder, name)

  beforeEach(() => {
    folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-capture-')))
    source = at('source')
    fs.mkdirSync(source)
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  function write(...names: readonly string[]): void {
    for (const name of names) {
      fs.mkdirSync(path.dirname(at(name)), {recursive: true})
      fs.writeFileSync(at(name), name)
    }
  }

  /** Puts scripts before the real programs. */
  function stubs(scripts: Readonly<Record<string, string>>): Programs {
    fs.mkdirSync(at('bin'), {recursive: true})
    for (const [name, script] of Object.entries(scripts)) {
      fs.writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    }

    return new Programs({...process.env, PATH: `${at('bin')}:${process.env['PATH']}`})
  }

  const filesIn = ({entries}: ListedCapture): string[] => entries.map((entry) => relative(entry.path))
  const namesWith = (key: keyof Component, {components}: ListedCapture): string[] =>
    components.filter((component) => key in component).map(({name}) => relative(name))
  const componentOf = ({components}: ListedCapture, name: string): Component | undefined =>
    components.find((component) => component.name === at(name))
  const readInto = (sink: Sink, service: ServiceSettings, programs = new Programs(process.env)) =>
    capturerOf(service, {programs}).capture(CONTEXT, ({stream}) => stream!.read(sink))
  const drain: Sink = async (bytes) => {
    for await (const _ of bytes);
  }

  describe('the payload', () => {
    it('lists absolute paths with their modification times', async () => {
      write('source/photo')
      fs.utimesSync(at('source/photo'), 1e9, 1e9 + 0.75)
      const {entries} = await captureFiles(fileService([source]))
      expect(entries[0]).to.include({path: at('source/photo'), modifiedAt: 1e9, sizeBytes: 12})
    })

    it('offers the file tree only for local files without database copies', async () => {
      const treeOf = async (more: Partial<ServiceSettings>) =>
        (await captureFiles(fileService([source], more), {programs: stubs({ssh: LOCAL_SSH})})).payload.tree
      expect(await treeOf({exclude: ['*.tmp']})).to.deep.include({
        paths: [source],
        exclude: ['*.tmp', '.homelab-displaced'],
        excludedPaths: [],
      })
      expect(await treeOf({host: LAB})).to.equal(undefined)
      execFileSync('sqlite3', [at('source/app.db'), 'create table a (b)'])
      expect(await treeOf({})).to.equal(undefined)
    })

    it('can be read twice, also by a sink that starts after tar has ended', async () => {
      write('source/photo')
      const lateSink: Sink = async (bytes) => {
        await setTimeout(200)
        await drain(bytes)
      }

      const captured = await capturerOf(fileService([source])).capture(CONTEXT, ({stream}) =>
        stream!.read(drain).andThen(() => stream!.read(lateSink)),
      )
      expect(expectOk(captured).value).to.deep.equal([])
    })

    it('fails for a path that is missing before, or after, the tree is read', async () => {
      const missing = await readInto(drain, fileService([source, at('nowhere')]))
      expect(expectErr(missing).message).to.equal(`cannot back up photos: ${at('nowhere')} not found`)
      const vanished = await capturerOf(fileService([source])).capture(CONTEXT, () => okAsync(fs.rmdirSync(source)))
      expect(expectErr(vanished).kind).to.equal('not-found')
    })

    it('fails if the archive is cut off between two files, although tar succeeds', async () => {
      write('a', 'b')
      const tar = execFileSync('sh', ['-c', 'command -v tar'], {encoding: 'utf8'}).trim()
      const programs = stubs({tar: `${tar} "$@" | head -c 2048`, ssh: LOCAL_SSH})
      const read = await readInto(drain, fileService([at('a'), at('b')], {host: LAB}), programs)
      expect(expectErr(read).message).to.contain('incomplete')
    })

    it('returns the warnings of tar, and fails with its errors', async () => {
      const exitingWith = (code: number) =>
        readInto(
          drain,
          fileService([source]),
          stubs({tar: `echo entry; head -c 1024 /dev/zero; echo 'a: busy' >&2; exit ${code}`}),
        )
      expect(expectOk(await exitingWith(1)).value).to.deep.equal(['files changed while they were read: a: busy'])
      expect(expectErr(await exitingWith(2)).message).to.equal('tar failed with exit code 2: a: busy')
    })

    for (const host of [undefined, LAB]) {
      it(`reports a full disk instead of the broken pipe of a ${host ? 'remote' : 'local'} tar`, async () => {
        fs.writeFileSync(at('source/film'), Buffer.alloc(2 ** 23, 'x'))
        const fullDisk: Sink = async (bytes) => {
          for await (const chunk of bytes) fs.writeFileSync('/dev/full', chunk)
        }

        const read = await readInto(fullDisk, fileService([source], host && {host}), stubs({ssh: LOCAL_SSH}))
        expect(expectErr(read).kind).to.equal('no-capacity')
      })
    }

    it('counts as offline whichever SSH connection fails', async () => {
      write('source/photo')
      const service = fileService([source], {host: LAB, pre: `echo data >${source}/app.sql`, exclude: ['*.tmp']})
      const failingAt = (call: number): Programs => {
        fs.writeFileSync(at('calls'), '')
        return stubs({ssh: `echo >>${at('calls')}; [ $(wc -l <${at('calls')}) = ${call} ] && exit 255; ${LOCAL_SSH}`})
      }

      expectOk(await readInto(drain, service, failingAt(0)))
      const calls = fs.statSync(at('calls')).size
      expect(calls).to.be.within(2, 13)
      for (let call = 1; call <= calls; call++) {
        expect(isUnreachableFailure(expectErr(await readInto(drain, service, failingAt(call)))), `${call}`).to.equal(
          true,
        )
      }
    })
  })

  describe('hooks', () => {
    it('the backup is kept if the post hook fails', async () => {
      const captured = await readInto(drain, fileService([source], {post: 'echo cannot start >&2; false'}))
      expect(expectOk(captured).cleanupFailure?.message).to.equal('post: sh failed with exit code 1: cannot start')
    })

    it('the post hook runs after the pre hook has failed', async () => {
      const captured = await readInto(drain, fileService([source], {pre: 'false', post: `touch ${at('started')}`}))
      expect(expectErr(captured).message).to.equal('pre: sh failed with exit code 1')
      expect(fs.existsSync(at('started'))).to.equal(true)
    })
  })

  describe('exclusions', () => {
    it('exclusions match only their patterns', async () => {
      const files = ['a.log', 'b/a.log', '.git', 'b/c/d/cache', 'photo']
      write(...files.map((name) => `source/${name}`))
      const excludedBy = async (pattern: string) => {
        const found = filesIn(await captureFiles(fileService([source], {exclude: [pattern]})))
        return files.filter((name) => !found.includes(`source/${name}`))
      }

      expect(await excludedBy(`${source}/*.log`)).to.deep.equal(['a.log'])
      expect(await excludedBy('*.log')).to.deep.equal(['a.log', 'b/a.log'])
      // The folders above the source do not count.
      expect(await excludedBy('source')).to.deep.equal([])
      expect(await excludedBy('source/**/*.log')).to.deep.equal([])
      expect(await excludedBy('source/b')).to.deep.equal([])
      expect(await excludedBy('**/s*.log')).to.deep.equal([])
      expect(await excludedBy('**/a.log')).to.deep.equal(['a.log', 'b/a.log'])
      expect(await excludedBy('*/a.log')).to.deep.equal(['b/a.log'])
      expect(await excludedBy('*/c/*e')).to.deep.equal([])
      expect(await excludedBy('b/**/cache')).to.deep.equal(['b/c/d/cache'])
      expect(await excludedBy('[cs][ao][cu]?*e')).to.deep.equal(['b/c/d/cache'])
      expect(await excludedBy('.*')).to.deep.equal(['.git'])
      expect(await excludedBy(`${source}/**/cache`)).to.deep.equal(['b/c/d/cache'])
      // A trailing slash matches only folders.
      expect(await excludedBy('[a-b.]*/')).to.deep.equal(['b/a.log', 'b/c/d/cache'])
      expect(await excludedBy('sour?e/')).to.deep.equal([])
      expect(await excludedBy(`${source}/*/`)).to.deep.equal(['b/a.log', 'b/c/d/cache'])
    })

    it('restic applies a name pattern only below the source, at every depth', () => {
      const files = ['a.jpg', 'b/a.jpg', 'source/a.jpg', 'b/source/a.jpg', 'b/source/kept/a.jpg']
      write(...files.map((name) => `source/${name}`))
      const env = {...process.env, RESTIC_PASSWORD: 'test', RESTIC_REPOSITORY: at('repository')}
      const restic = (...args: string[]) => execFileSync('restic', ['--no-cache', ...args], {encoding: 'utf8', env})
      const keptWith = (pattern: string) => {
        const options = patternsBelow([source], [pattern]).map((below) => `--exclude=${below}`)
        const listed = restic('backup', '--dry-run', '-vv', ...options, source)
        return files.filter((name) => listed.includes(` ${source}/${name},`))
      }

      restic('init')
      expect(keptWith('source/**/*.jpg')).to.deep.equal(['a.jpg', 'b/a.jpg'])
      expect(keptWith('source/*.jpg')).to.deep.equal(['a.jpg', 'b/a.jpg', 'b/source/kept/a.jpg'])
    })

    it('a backup folder that is reached through symbolic links is excluded', async () => {
      write('disk/photo', 'disk/backups/photos/archive')
      fs.symlinkSync(at('disk'), at('link'))
      fs.symlinkSync(at('disk/backups'), at('alias'))
      const captured = await captureFiles(fileService([at('link')]), {root: at('alias')})
      expect(filesIn(captured)).to.have.members(['link', 'disk/photo'])
    })

    it('the backup folder is excluded, but not the files of a service inside it', async () => {
      const root = at('source/usb [1]')
      write('source/note', 'source/usb [1]/photos/archive', 'source/usb [1]/films/film')
      const all = await captureFiles(fileService([source]), {root})
      expect(filesIn(all)).to.deep.equal(['source/note'])
      expect(namesWith('leftOut', all)).to.deep.equal(['source/usb [1]/films'])
      expect(filesIn(await captureFiles(fileService([`${root}/films`]), {root}))).to.have.length(1)
      const mixed = await capturerOf(fileService([`${root}/photos`]), {root}).capture(CONTEXT, () => okAsync())
      expect(expectErr(mixed).message).to.equal(
        `cannot back up photos: its backups would be stored among its files, in ${root}/photos`,
      )
    })
  })

  describe('the signing key', () => {
    it('the signing key is excluded under all its names, and the exclusion is reported as intended', async () => {
      write('source/config/secrets/backup-key', 'source/config/secrets/token')
      fs.linkSync(at('source/config/secrets/backup-key'), at('source/hard [link]'))
      fs.symlinkSync(at('source/config'), at('config'))
      fs.symlinkSync(folder, at('alias'))
      const keyFile = at('config/secrets/backup-key')
      const captured = await captureFiles(fileService([at('alias/source')]), {keyFile})
      const names = ['alias/source/config/secrets/backup-key', 'alias/source/hard [link]']
      expect(filesIn(captured)).to.deep.equal(['alias/source/config/secrets/token'])
      expect(namesWith('isIntended', captured)).to.have.members(names)
      expect(captured.payload.tree?.excludedPaths).to.include.members(names.map((name) => at(name)))
    })

    it('the signing key is excluded even if it is created during the backup', async () => {
      const keyFile = at('source/key')
      const captured = await captureFiles(fileService([source]), {keyFile})
      expect(captured.payload.tree?.excludedPaths).to.deep.equal([keyFile])
      expect(namesWith('leftOut', captured)).to.deep.equal([])
    })

    it('the signing key is excluded on a remote host', async () => {
      write('source/.config/secrets/backup-key', 'source/backup-key')
      const captured = await captureFiles(fileService([source], {host: LAB}), {programs: stubs({ssh: LOCAL_SSH})})
      expect(filesIn(captured)).to.deep.equal(['source/backup-key'])
      expect(namesWith('isIntended', captured)).to.deep.equal(['source/.config/secrets/backup-key'])
    })

    it('a link target cannot pose as the signing key to exclude other files', async () => {
      const trap = `trap\nsecret ${source}/photo`
      write('source/photo', trap)
      fs.symlinkSync(at(trap), at('source/link'))
      expect(filesIn(await captureFiles(fileService([source])))).to.include('source/photo')
    })
  })

  describe('paths and disks', () => {
    it('a volume that holds only a socket may be empty', async () => {
      const volume = at('volumes/app/_data')
      fs.mkdirSync(volume, {recursive: true})
      const server = net.createServer().listen(path.join(volume, 's'))
      await once(server, 'listening')
      const captured = await captureFiles(fileService([volume])).finally(() => server.close())
      expect(namesWith('mayBeEmpty', captured)).to.deep.equal(['volumes/app/_data'])
    })

    const withTables = (mounts: string, fstab: string): Programs =>
      stubs({cat: `case $1 in /etc/fstab) echo '${fstab}' ;; *) echo '${mounts}' ;; esac`})

    it("the target of a symbolic link counts as part of the link's component", async () => {
      write('disk/photo')
      fs.symlinkSync(at('disk'), at('link'))
      const captured = await captureFiles(fileService([at('link')]))
      expect(componentOf(captured, 'link')?.paths).to.deep.equal([at('link'), at('disk')])
      expect(namesWith('mayBeEmpty', captured)).to.deep.equal(['disk'])
    })

    it('a directory keeps its identity until it is replaced', async () => {
      const identity = async () => componentOf(await captureFiles(fileService([source])), 'source')?.identity
      const first = await identity()
      write('source/photo')
      expect(await identity()).to.equal(first)
      fs.renameSync(source, at('unmounted'))
      fs.mkdirSync(source)
      expect(await identity()).not.to.equal(first)
    })

    it('link targets that no service backs up are reported', async () => {
      write('source/photo', 'disk/films/film', 'disk/old/film')
      const [films, old] = [at('disk/films'), at('disk/old')]
      const targets = [films, old, '/usr/bin/env', 'photo', 'nowhere', `${source}/photo`]
      for (const [index, target] of targets.entries()) fs.symlinkSync(target, `${source}/link-${index}`)

      const leftOut = async (exclude: readonly string[], others: readonly ServiceSettings[] = []) =>
        namesWith('leftOut', await captureFiles(fileService([source], {exclude}), {others}))
      const others = [fileService([old], {name: 'old'}), fileService([films], {name: 'films', backup: false})]
      expect(await leftOut([], others)).to.deep.equal(['disk/films'])
      expect(await leftOut([old])).to.deep.equal(['disk/films'])
      expect(await leftOut([at('disk/o*'), 'films'])).to.deep.equal(['disk/films'])

      for (const name of 'abcdef') {
        fs.mkdirSync(`${films}/${name}`)
        fs.symlinkSync(`${films}/${name}`, `${source}/${name}`)
      }

      fs.rmSync(`${source}/link-0`)
      expect(await leftOut([old])).to.deep.equal(['disk/films'])
    })

    it('an unmounted disk from fstab is reported, even in the first backup', async () => {
      write('source/photo')
      const disk = at('source/disk')
      fs.mkdirSync(disk)
      const programs = withTables('', `/dev/sdb1 ${disk} ext4 defaults\n/dev/sdc1 ${source}/usb ext4 noauto`)
      const captured = await captureFiles(fileService([source]), {programs})
      expect(namesWith('problem', captured)).to.deep.equal(['source/disk'])
      expect(plain(componentOf(captured, 'source/disk'))).to.include({
        problem: 'no disk is mounted there, although /etc/fstab has one',
        remedy: `mount ${disk}`,
      })
      for (const pattern of [disk, `${source}/d*`]) {
        const excluded = await captureFiles(fileService([source], {exclude: [pattern]}), {programs})
        expect(namesWith('problem', excluded), pattern).to.deep.equal([])
      }

      const below = await captureFiles(fileService([source]), {programs: withTables('', `/dev/sdb1 ${folder} ext4 rw`)})
      expect(componentOf(below, 'source')?.problem).to.contain(`no disk is mounted on ${folder}`)
    })

    it('an unmounted inner disk stays a component that must not be empty', async () => {
      write('source/photo', 'source/disk/film')
      const service = fileService([source])
      let last = await captureFiles(service, {programs: withTables(`/dev/sdb1 ${source}/disk ext4 rw`, '')})
      fs.rmSync(at('source/disk/film'))
      for (const night of [1, 2]) {
        last = await captureFiles(service, {programs: withTables('', ''), earlier: [last]})
        expect(componentOf(last, 'source/disk'), `night ${night}`)
          .to.include({files: 0})
          .and.not.have.property('mayBeEmpty')
      }
    })

    it('a Docker volume may be empty only if it was never used', async () => {
      const [used, cache] = ['volumes/db/_data', 'volumes/cache/_data']
      write(`${used}/table`)
      fs.mkdirSync(at(`${cache}/empty`), {recursive: true})
      const earlier: ListedCapture[] = []
      for (const night of [1, 2, 3]) {
        earlier.unshift(await captureFiles(fileService([at(used), at(cache)]), {earlier}))
        expect(namesWith('mayBeEmpty', earlier[0]!), `night ${night}`).to.deep.equal([cache])
        fs.rmSync(at(`${used}/table`), {force: true})
      }
    })
  })

  describe('temporary files', () => {
    const leftovers = ['19700101-000000-aaaa-notes', '19700101-000000-aaaa-others', '19700102-000000-aaaa-notes'].map(
      (name) => `/var/tmp/homelab-${name}`,
    )
    beforeEach(() => {
      for (const leftover of leftovers) fs.mkdirSync(leftover)
    })
    afterEach(() => {
      for (const leftover of leftovers) fs.rmSync(leftover, {recursive: true, force: true})
    })

    it('the copy of a database is archived regardless of exclusions', async () => {
      execFileSync('sqlite3', [at('source/db.sqlite3'), 'create table a (b)'])
      const service = fileService([source], {name: 'vault', sqlite: 'db.sqlite3', exclude: ['var', 'homelab-2*', '1']})
      expect(componentOf(await captureFiles(service), 'source/db.sqlite3')).to.include({files: 1})
      expect(fs.existsSync(`/var/tmp/homelab-${RUN}-vault`)).to.equal(false)
    })

    it('the database copies of a killed backup are deleted after a day', async () => {
      execFileSync('sqlite3', [at('source/notes.db'), 'create table notes (text)'])
      const twoDaysAgo = Date.now() / 1000 - 2 * 86_400
      for (const leftover of leftovers.slice(0, 2)) fs.utimesSync(leftover, twoDaysAgo, twoDaysAgo)

      await captureFiles(fileService([source], {name: 'notes', sqlite: 'notes.db'}))
      expect(leftovers.filter((leftover) => fs.existsSync(leftover))).to.deep.equal(leftovers.slice(1))
    })

    it('the temporary folders of finished runs are deleted, but not those of active runs', async () => {
      const runs = (_limit: number, run: string) => (run.startsWith('1970') ? [{}] : [])
      const state = {runs, activeRuns: () => new Set(['19700102-000000-aaaa'])}
      await removeLeftovers({programs: new Programs(process.env), state, settings: {backup: {}}} as never)
      expect(leftovers.filter((leftover) => fs.existsSync(leftover))).to.deep.equal(leftovers.slice(2))
    })
  })
})
