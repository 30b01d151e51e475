import fs from 'node:fs'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {expect} from 'chai'
import {expectErr, expectOk} from '../result.js'
import {FileLab} from './file-lab.js'
import {contentsOf} from './random-trees.js'

/** Declares the tests of a restore that puts back missing files, for one kind of destination. */
export function missingFilesContract(useDestination: (lab: FileLab) => void): void {
  let lab: FileLab
  const at = (name: string): string => path.join(lab.source, name)
  const remove = (name: string): void => fs.rmSync(at(name), {recursive: true})
  const names = (): string[] => contentsOf(lab.source).map((line) => line.split(':')[0]!)

  beforeEach(async () => {
    lab = await FileLab.create()
    useDestination(lab)
    for (const name of ['cat', 'dog', 'trip/1', 'trip/day/2', 'trip/day/3']) lab.write(name, name)
  })
  afterEach(() => lab.remove())

  it('missing files come back with their attributes, and nothing that exists changes', async () => {
    fs.chmodSync(at('trip/day'), 0o550)
    fs.mkdirSync(at('trip/empty'))
    fs.symlinkSync('1', at('trip/link'))
    expectOk(await lab.backUp())
    const album = contentsOf(at('trip'))
    fs.chmodSync(at('trip/day'), 0o750)
    remove('trip')
    lab.write('cat', 'edited')
    lab.write('new', 'new')
    fs.chmodSync(at('dog'), 0o600)
    fs.chmodSync(lab.source, 0o711)
    const existing = () => ['cat', 'dog', 'new'].map((name) => fs.statSync(at(name), {bigint: true}).ctimeNs)
    const before = existing()

    const folders = [{path: at('trip'), files: 4}]
    expect(expectOk(await lab.putBack())).to.deep.equal({files: 4, folders, differing: 1, problems: []})
    expect([contentsOf(at('trip')), existing()]).to.deep.equal([album, before])
    expect([at('trip/day'), lab.source].map((file) => fs.statSync(file).mode & 0o777)).to.deep.equal([0o550, 0o711])
    expect(fs.existsSync(lab.at('.homelab-displaced'))).to.equal(false)
    fs.chmodSync(at('trip/day'), 0o750)
    expect(expectOk(await lab.putBack()).files).to.equal(0)
  })

  it('only the selected files come back, also into a deleted source folder', async () => {
    expectOk(await lab.backUp())
    remove('.')
    expect(expectOk(await lab.putBack('trip/day/2', 'dog')).files).to.equal(2)
    expect(names()).to.have.members(['/dog', '/trip/day/2'])
    expect(expectErr(await lab.putBack('cat', 'unknown')).kind).to.equal('not-found')
  })

  it('moved files do not come back unless they are named, but those in a trash folder do', async () => {
    fs.mkdirSync(at('trip/empty'))
    lab.write('mail/new/17.M1', 'mail')
    expectOk(await lab.backUp())
    for (const folder of ['mail/cur', '.Trash-1000']) fs.mkdirSync(at(folder))

    fs.renameSync(at('trip'), at('rome'))
    fs.renameSync(at('mail/new/17.M1'), at('mail/cur/17.M1:2,S'))
    fs.renameSync(at('cat'), at('.Trash-1000/cat'))
    expect(expectOk(await lab.putBack())).to.include({files: 1, moved: 4})
    expect(['cat', 'trip', 'mail/new/17.M1'].map((name) => fs.existsSync(at(name)))).to.deep.equal([true, false, false])
    expect(expectOk(await lab.putBack('trip')).files).to.equal(3)
  })

  it('a file that moved out of the folder with the only lost file stays away', async () => {
    expectOk(await lab.backUp())
    for (const name of ['trip/1', 'trip/day/2']) remove(name)

    fs.renameSync(at('trip/day/3'), at('3'))
    expect(expectOk(await lab.putBack())).to.include({files: 2, moved: 1})
    expect(fs.existsSync(at('trip/day/3'))).to.equal(false)
  })

  it('a hard link comes back with the old contents, although its other name was edited', async () => {
    fs.linkSync(at('cat'), at('trip/cat'))
    fs.linkSync(at('dog'), at('trip/dog'))
    expectOk(await lab.backUp())
    for (const name of ['trip/cat', 'dog']) remove(name)

    lab.write('cat', 'edited')
    expectOk(await lab.putBack())
    const contents = ['cat', 'trip/cat', 'dog'].map((name) => fs.readFileSync(at(name), 'utf8'))
    expect(contents).to.deep.equal(['edited', 'cat', 'dog'])
  })

  describe('a deleted library of hard links', () => {
    const isLinked = (name: string): boolean =>
      fs.statSync(at(name)).ino === fs.statSync(at(`library/films/${name}`)).ino
    const routes = {
      'missing files': () => lab.putBack(),
      'missing files of one folder': () => lab.putBack('library'),
      'a restore in place': () => lab.list().andThen(([backup]) => lab.restore(backup!.id)),
      'a restore in place of one folder': () => lab.restorePath(at('library')),
    }

    beforeEach(async () => {
      lab.write('library/films/poster', 'poster')
      for (const name of ['zebra', 'private']) lab.write(name, name)

      for (const name of ['cat', 'dog', 'zebra', 'private']) fs.linkSync(at(name), at(`library/films/${name}`))

      fs.chmodSync(at('library'), 0o750)
      fs.utimesSync(at('dog'), 1000, 1000)
      expectOk(await lab.backUp())
    })

    for (const [route, restore] of Object.entries(routes)) {
      it(`${route}: links to the surviving names whose contents and metadata match`, async () => {
        const library = contentsOf(at('library'))
        const inode = fs.statSync(at('cat')).ino
        remove('library')
        fs.writeFileSync(at('dog'), 'DOG')
        fs.utimesSync(at('dog'), 1000, 1000)
        fs.chmodSync(at('private'), 0o400)
        expectOk<unknown>(await restore())

        expect([isLinked('cat'), isLinked('zebra'), fs.statSync(at('cat')).ino]).to.deep.equal([true, true, inode])
        expect(contentsOf(at('library'))).to.deep.equal(library)
        expect(fs.statSync(at('library')).mode & 0o777).to.equal(0o750)
        const rewindsAll = route === 'a restore in place'
        expect([isLinked('dog'), isLinked('private')]).to.deep.equal([rewindsAll, rewindsAll])
      })
    }
  })

  it('a file or folder that appears during the restore stays as it is', async () => {
    expectOk(await lab.backUp())
    for (const name of ['cat', 'dog', 'trip']) remove(name)

    lab.wrap('mv', `echo mine >${at('cat')}; mkdir -p -m 700 ${at('trip')}; exec $real "$@"`)
    const {files, problems} = expectOk(await lab.putBack())
    expect([files, names(), fs.readFileSync(at('cat'), 'utf8')]).to.deep.equal([1, ['/cat', '/dog'], 'mine\n'])
    expect(fs.statSync(at('trip')).mode & 0o777).to.equal(0o700)
    expect(problems.join()).to.contain(`${at('trip')} appeared`)
  })

  it('nothing is written through a link that has replaced a folder', async () => {
    expectOk(await lab.backUp())
    remove('trip')
    fs.mkdirSync(lab.at('victim'))
    fs.symlinkSync(lab.at('victim'), at('trip'))
    expect(expectOk(await lab.putBack()).problems.join()).to.contain(`cannot put back the files in ${at('trip')}`)
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
  })

  it('a missing SQLite database is reported instead of restored', async () => {
    const database = new DatabaseSync(at('trip/app.db'))
    database.exec('create table photos (name); insert into photos values (1)')
    database.close()
    expectOk(await lab.backUp())
    remove('trip')
    const {files, problems} = expectOk(await lab.putBack())
    expect([files, fs.existsSync(at('trip/app.db'))]).to.deep.equal([3, false])
    expect(problems.join()).to.contain(at('trip/app.db')).and.contain('--in-place')
  })

  // The last file of each store is one that its application deletes when it tidies up.
  for (const [store, ...names] of [
    ['notes/.git', 'HEAD', 'objects/ab/cd', 'refs/tags/one', 'refs/heads/main'],
    ['bare', 'HEAD', 'objects/ab/cd', 'refs/tags/one', 'refs/heads/main'],
    ['level', 'CURRENT', 'MANIFEST-000002', '000005.ldb'],
  ] as const) {
    it(`the store ${store} comes back only as a whole`, async () => {
      const old = `${store}/${names.at(-1)}`
      for (const name of names) lab.write(`${store}/${name}`, name)

      expectOk(await lab.backUp())
      const whole = contentsOf(at(store))
      for (const name of [old, 'cat']) remove(name)

      const damaged = expectOk(await lab.putBack())
      expect(damaged.problems.join()).to.contain(`--path ${at(store)}`)
      expect(expectErr(await lab.putBack(old)).kind).to.equal('refused')
      expect(expectErr(await lab.restorePath(old)).kind).to.equal('refused')
      expect([damaged.files, fs.existsSync(at(old))]).to.deep.equal([1, false])
      expectOk(await lab.restorePath(old, lab.at('single')))

      lab.write(`${store}/newer`, 'newer')
      const {problems, tidied = []} = expectOk(await lab.putBack())
      expect([problems, fs.existsSync(at(old))]).to.deep.equal([[], false])
      expect(tidied.join()).to.contain(`--path ${at(store)}`)

      lab.write(`${old}.locked`, 'encrypted')
      expect(expectOk(await lab.putBack()).problems).to.have.length(1)

      remove(store)
      fs.mkdirSync(at(store))
      expect(expectOk(await lab.putBack()).problems).to.deep.equal([])
      expect(contentsOf(at(store))).to.deep.equal(whole)
    })
  }

  it('a config file in the folder of a store comes back by itself', async () => {
    for (const name of ['meta/meta.db', 'data/1.tsm', 'influxdb.conf']) lab.write(`influx/${name}`, name)

    expectOk(await lab.backUp())
    remove('influx/influxdb.conf')

    expect(expectOk(await lab.putBack('influx/influxdb.conf'))).to.deep.include({files: 1, problems: []})
    remove('influx/influxdb.conf')
    expect(expectOk(await lab.putBack())).to.deep.include({files: 1, problems: []})
  })

  it('a file whose name is not UTF-8 comes back', async () => {
    const file = Buffer.from(at('trip/caf\u00E9'), 'latin1')
    fs.writeFileSync(file, 'old')
    expectOk(await lab.backUp())
    expect(expectOk(await lab.putBack())).to.deep.include({files: 0, problems: []})
    fs.rmSync(file)
    expectOk(await lab.putBack())
    expect(fs.readFileSync(file, 'utf8')).to.equal('old')
  })
}
