import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {previewRestore} from '../../../../../../src/autopilot/backup/restore-preview.js'
import {excludedBy} from '../../../../../../src/autopilot/platforms/files/in-place/exclusions.js'
import type {RestoredFiles} from '../../../../../../src/autopilot/platforms/files/restore-files.js'
import {suspendAtBoot, systemd} from '../../../../../../src/autopilot/platforms/files/systemd-service.js'
import {FileLab} from '../../../../../helpers/autopilot/file-lab.js'
import {contentsOf, displacedContents} from '../../../../../helpers/autopilot/random-trees.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

describe('restores in place', () => {
  let lab: FileLab
  const backUp = async (): Promise<string> => expectOk(await lab.backUp()).backup
  const names = (folder = lab.source): string[] => contentsOf(folder).map((line) => line.split(':')[0]!)

  /** Replaces a program that the machine may not have. */
  function fake(program: string, script: string): void {
    lab.wrap('gzip', 'exec $real "$@"')
    fs.writeFileSync(lab.at('bin', program), `#!/bin/sh\n${script}\n`, {mode: 0o755})
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {compression: 'gzip'}
    lab.write('cat.jpg', 'cat')
    lab.write('dog.jpg', 'dog')
  })
  afterEach(() => lab.remove())

  it('a restore moves only changed files aside, and says where they are and how to undo it', async () => {
    const backup = await backUp()
    const inode = () => fs.statSync(path.join(lab.source, 'dog.jpg')).ino
    const before = inode()
    lab.write('cat.jpg', 'CAT')
    lab.write('new/1.jpg', 'new')
    fs.chmodSync(path.join(lab.source, 'dog.jpg'), 0o600)
    const restored = expectOk(await lab.restore(backup))
    const [store] = fs.readdirSync(lab.at('.homelab-displaced'))
    const folder = lab.at('.homelab-displaced', store!)
    expect(restored).to.deep.include({displaced: [{folder, files: 2}]})
    expect(JSON.stringify(restored)).not.to.contain('rm -rf')
    expect(String(restored.summary))
      .to.contain(`moved 2 files aside to ${folder}`)
      .and.to.contain('restore photos --undo')
    expect([inode(), fs.statSync(lab.at('.homelab-displaced')).mode & 0o777]).to.deep.equal([before, 0o700])

    fs.rmSync(folder, {recursive: true})
    expect(expectErr(await lab.undo()).message).to.contain(`${folder} no longer exists`)
  })

  it('the plan counts and names the files that would be replaced or moved aside', async () => {
    lab.service = {...lab.service, exclude: ['*.tmp']}
    await backUp()
    for (const name of ['cat.jpg', 'new/1.jpg', 'new/2.jpg', 'a.tmp']) lab.write(name, 'edited')

    const [from] = expectOk(await lab.list())
    const {text} = expectOk(await previewRestore(lab.open(), lab.service, {from: from!, inPlace: true}, false, true))
    expect(String(text).replaceAll(lab.source, '').split('\n').slice(1)).to.deep.equal([
      '1 changed file would be replaced:',
      '  /cat.jpg',
      '2 files that the backup lacks would be moved aside:',
      '  /new/1.jpg',
      '  /new/2.jpg',
    ])
  })

  it('excluded files stay even in a new directory, but the journal of a database does not', async () => {
    lab.service = {...lab.service, exclude: ['*.tmp', '*-wal']}
    const backup = await backUp()
    for (const name of ['new/deep/a.tmp', 'new/deep/b', 'new/c', 'cat.jpg-wal', 'other-wal']) lab.write(name, 'new')

    expectOk(await lab.restore(backup))
    expect(names()).to.have.members(['/cat.jpg', '/dog.jpg', '/new/deep/a.tmp', '/other-wal'])
  })

  it('backups, the key, the state and displaced files stay, and displaced files are never backed up', async () => {
    const inner = await backUp()
    lab.write('cat.jpg', 'today')
    expectOk(await lab.restore(inner))
    lab.service = {...lab.service, paths: [lab.home], exclude: [lab.at('state')]}
    const outer = await backUp()
    lab.service = {...lab.service, exclude: []}
    const before = contentsOf(lab.home)
    expect(expectOk(await lab.restore(outer))).not.to.have.property('displaced')
    expect(contentsOf(lab.home)).to.deep.equal(before)
    const copy = expectOk(await lab.extract(outer))
    expect(names(copy + lab.home)).to.deep.equal(['/source/cat.jpg', '/source/dog.jpg'])
  })

  describe('destinations among the files, under a path that the config file does not name', () => {
    const ARCHIVE = 'films/2026-01-31T03-30-00Z-20260131-033000-k3f9.json'
    const stored = async (backup: string) => names(expectOk(await lab.extract(backup)) + lab.source)

    it('a destination on the host of a service is neither backed up nor moved aside', async () => {
      fake('ssh', 'for line; do :; done; exec sh -c "$line"')
      lab.service = {...lab.service, host: {destination: 'nas'}}
      lab.backup = {...lab.backup, root: path.join(lab.source, 'share [1]')}
      const first = await backUp()
      const second = expectOk(await lab.backUp())
      expect(second).not.to.have.any.keys('leftOut', 'warnings')
      expect(expectOk(await lab.restore(first))).not.to.have.property('displaced')
      expect(await stored(second.backup)).to.deep.equal(['/cat.jpg', '/dog.jpg'])
    })

    it('a destination that is newer than the backup survives a restore and its undo', async () => {
      const backup = await backUp()
      for (const name of ['.homelab-backups', ARCHIVE, '../other']) lab.write(`new/first/${name}`, 'x')

      expectOk(await lab.restore(backup))
      for (const name of ['.homelab-backups', ARCHIVE]) lab.write(`second/${name}`, 'x')

      expect(names()).to.include(`/new/first/${ARCHIVE}`).and.not.include('/new/other')
      expectOk(await lab.undo())
      expect(names()).to.include.members([`/new/first/${ARCHIVE}`, `/second/${ARCHIVE}`, '/new/other'])
    })

    it('a marker cannot hide other files: they are reported, or backed up if the source itself is marked', async () => {
      for (const name of ['.homelab-backups', ARCHIVE]) {
        for (const folder of ['.', 'usb']) lab.write(`${folder}/${name}`, 'x')
      }

      lab.write('usb/letter', 'x')
      const {backup, leftOut} = expectOk(await lab.backUp())
      expect(leftOut?.map(({name}) => name)).to.deep.equal([path.join(lab.source, 'usb/letter')])
      expect(await stored(backup)).to.deep.equal(['/cat.jpg', '/dog.jpg'])
      expect(expectOk(await lab.restore(backup))).not.to.have.property('displaced')

      lab.service = {...lab.service, exclude: ['us?']}
      expect(expectOk(await lab.backUp())).not.to.have.property('leftOut')
    })
  })

  it('folders that were added to the service after the backup stay untouched', async () => {
    lab.write('trip/1.jpg', 'photo')
    lab.service = {...lab.service, paths: [path.join(lab.source, 'trip')]}
    const backup = await backUp()
    lab.write('trip/2.jpg', 'new')
    fs.mkdirSync(lab.at('added'))
    fs.writeFileSync(lab.at('added/file'), 'new')
    lab.service = {...lab.service, paths: [lab.source, lab.at('added')]}
    expectOk(await lab.restore(backup))
    expect([...names(), ...names(lab.at('added'))]).to.deep.equal(['/cat.jpg', '/dog.jpg', '/trip/1.jpg', '/file'])
  })

  it('a link in place of the folder for displaced files is not followed', async () => {
    const backup = await backUp()
    fs.mkdirSync(lab.at('victim'))
    fs.symlinkSync(lab.at('victim'), lab.at('.homelab-displaced'))
    lab.write('cat.jpg', 'today')
    const {displaced} = expectOk(await lab.restore(backup)) as unknown as RestoredFiles
    expect(path.dirname(displaced![0]!.folder)).to.equal(path.join(lab.source, '.homelab-displaced'))
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
  })

  it('a systemd unit is stopped for a restore and its undo, but not if the files do not fit', async () => {
    lab.service = {...lab.service, type: 'systemd', unit: 'photos'}
    const backup = await backUp()
    lab.write('cat.jpg', 'today')
    fake('systemctl', `echo "$1 $(cat ${lab.source}/cat.jpg)" >>${lab.at('log')}`)
    lab.wrap('stat', '[ "$1" = -f ] && echo 100 0 0 4096 || exec $real "$@"')
    expect(expectErr(await lab.restore(backup)).kind).to.equal('no-capacity')
    fs.rmSync(lab.at('bin/stat'))
    expectOk(await lab.restore(backup))
    expectOk(await lab.undo())
    expect(fs.readFileSync(lab.at('log'), 'utf8')).to.equal('stop today\nstart cat\nstop cat\nstart today\n')
    expect(displacedContents(lab.home, 'source')).to.deep.equal(['/cat.jpg: file with cat'])
    expect(expectErr(await lab.undo()).kind).to.equal('not-found')
  })

  it('a systemd unit that a recovery has disabled is enabled again by its next start, and only once', async () => {
    const service = {...lab.service, type: 'systemd', unit: 'photos'}
    fake('systemctl', `echo "$1" >>${lab.at('log')}; echo enabled`)
    lab.wrap(
      'sh',
      `[ "$3" = /var/lib/homelab/disabled-units ] && exec $real -c "$2" ${lab.at('units')} "$4"; exec $real "$@"`,
    )
    expect(expectOk(await suspendAtBoot(service, lab.programs))).to.equal(true)
    expectOk(await systemd.power!('start', service, lab.open()))
    expectOk(await systemd.power!('start', service, lab.open()))
    expect(fs.readFileSync(lab.at('log'), 'utf8')).to.equal('is-enabled\ndisable\nstart\nenable\nstart\n')
  })

  it('patterns keep the same files during a restore that they exclude from a backup', () => {
    const root = {stored: '/srv/cache', name: '/srv/cache', path: '/disk/x', top: '/disk/x', hasUsableParent: true}
    const patterns = ['cache', '*.tmp', '.*/', '/srv/cache/a/*/b', 'logs/**/*.gz', 'v[0-9]', 'v[!a-z]x', '(?)']
    const isExcluded = excludedBy(patterns, [root])
    const excluded = [
      'cache/1',
      'd/cache',
      'a.tmp/1',
      '.git/1',
      'a/1/b/c',
      'logs/1.gz',
      'logs/1/2/3.gz',
      'v1',
      'v1x',
      '(a)',
    ]
    const included = ['1', 'caches', 'a.tmpl', '.env', 'a/1/2/b', 'logs/1', 'va', 'vax', 'a']
    expect([...excluded, ...included].filter((name) => isExcluded(`/disk/x/${name}`))).to.deep.equal(excluded)
  })
})
