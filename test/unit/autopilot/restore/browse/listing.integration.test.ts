import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {previewRestore} from '../../../../../src/autopilot/backup/restore-preview.js'
import {FolderBrowser} from '../../../../../src/autopilot/restore/browse/folders.js'
import {findPart} from '../../../../../src/autopilot/restore/browse/listing.js'
import {FileLab} from '../../../../helpers/autopilot/file-lab.js'
import {displacedContents} from '../../../../helpers/autopilot/random-trees.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

describe('single files and folders of an archive', () => {
  let lab: FileLab
  const newest = async () => expectOk(await lab.list())[0]!

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {compression: 'gzip'}
    for (const name of ['cat.jpg', 'trip/1.jpg', 'trip/day/2.jpg']) lab.write(name, 'photo')

    expectOk(await lab.backUp())
  })
  afterEach(() => lab.remove())

  it('a restore of one file in place reads the archive once', async () => {
    lab.wrap('gzip', `echo read >> ${lab.at('reads')}; exec $real "$@"`)
    lab.write('cat.jpg', 'today')
    const file = path.join(lab.source, 'cat.jpg')
    expect(expectOk(await lab.restorePath('cat.jpg'))).to.include({path: file, target: file, files: 1, sizeBytes: 5})
    expect([fs.readFileSync(file, 'utf8'), fs.readFileSync(lab.at('reads'), 'utf8')]).to.deep.equal(['photo', 'read\n'])
  })

  it('a path outside of the current folders of the service is not restored in place', async () => {
    lab.service = {...lab.service, paths: [path.join(lab.source, 'trip')]}
    lab.write('cat.jpg', 'today')
    const {message} = expectErr(await lab.restorePath(path.join(lab.source, 'cat.jpg')))
    expect(message).to.contain('outside of the folders of photos')
    expect(expectOk(await lab.restorePath(lab.source))).to.have.property('problems')
    expect(fs.readFileSync(path.join(lab.source, 'cat.jpg'), 'utf8')).to.equal('today')
  })

  it('a database that is restored in place takes its journals aside with it', async () => {
    for (const name of ['trip-journal', 'cat.jpg-wal', 'cat.jpg-shm', 'dog.jpg']) lab.write(name, 'new')

    expectOk(await lab.restorePath('trip'))
    expectOk(await lab.restorePath('cat.jpg'))
    expect(fs.readdirSync(lab.source)).to.have.members(['cat.jpg', 'dog.jpg', 'trip', 'trip-journal'])
    expect(displacedContents(lab.home, 'source')).to.have.members([
      '/cat.jpg: file with photo',
      '/cat.jpg-shm: file with new',
      '/cat.jpg-wal: file with new',
    ])
  })

  it('an interrupted restore of a folder blocks backups until that folder is restored', async () => {
    const {programs} = lab
    lab.write('trip/day/2.jpg', 'today')
    lab.wrap('mv', 'exit 2')
    expectErr(await lab.restorePath('trip/day'))
    lab.programs = programs
    expectOk(await lab.restorePath('cat.jpg'))
    expect(expectErr(await lab.backUp()).details).to.include({reason: 'restore-open'})
    expectOk(await lab.restorePath('trip'))
    expectOk(await lab.backUp())
  })

  it('guests refuse to restore one file in place', async () => {
    const [autopilot, from] = [lab.open(), await newest()]
    const part = expectOk(await findPart(autopilot, lab.service, from, {wanted: 'cat.jpg'}))
    for (const type of ['lxc', 'libvirt']) {
      const planned = previewRestore(autopilot, {...lab.service, type}, {from, inPlace: true, part}, true)
      expect(expectErr(await planned).message).to.contain('cannot restore single files of photos in place')
    }
  })

  it('the file browser starts at the folder of the service, and lists only its direct entries', async () => {
    const folder = expectOk(await new FolderBrowser().open(lab.open(), lab.service, await newest(), undefined))
    expect(folder).to.deep.equal({
      path: lab.source,
      entries: [
        {name: 'trip', isFolder: true, sizeBytes: 10},
        {name: 'cat.jpg', isFolder: false, sizeBytes: 5},
      ],
    })
  })
})
