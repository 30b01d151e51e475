import {expect} from 'chai'
import type {FileEntry} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {InspectedService} from '../../../../helpers/autopilot/inspected-service.js'

for (const hasChecksums of [true, false]) {
  describe(`files that come back, ${hasChecksums ? 'with' : 'without'} checksums`, () => {
    const LOG = '/srv/app.log'
    let service: InspectedService
    let originals: FileEntry[]
    let photos: FileEntry[]
    const held = () => service.open.flatMap(({holds = []}) => holds.map(({run}) => run))
    const overwrite = (files: FileEntry[]) => files.forEach(({path}) => service.write(path))
    const putBack = (files: FileEntry[]) => files.forEach((file) => service.files.set(file.path, file))

    beforeEach(() => {
      service = new InspectedService({hasChecksums})
      service.fill('/srv', 40)
      photos = [...service.files.values()]
      service.nights(1, () => service.write(LOG))
      originals = [...service.files.values()]
    })

    it('a copy with new modification times ends the notice with its last file, and opens no other', () => {
      const copies = originals.map((file) => ({...file, modifiedAt: file.modifiedAt! + 60}))
      service.nights(1, () => overwrite(originals))
      service.nights(1, () => putBack(copies.slice(1)))
      expect(held()).to.deep.equal(['run0'])
      service.nights(1, () => putBack(copies))
      expect([service.opened.length, service.open.length]).to.deep.equal([1, 0])
    })

    it('files with the old size and time but other contents are not back', () => {
      service.nights(1, () => service.remove(service.below('/srv')))
      putBack(originals)
      service.nights(1, () => service.corrupt('/srv/img1.jpg'))
      expect(held()).to.deep.equal(['run0'])
    })

    it('a corrupted file is back when it is repaired, but not when it is moved', () => {
      service.nights(2, () => service.corrupt('/srv/img1.jpg'))
      service.nights(1, () => service.move('/srv/img1.jpg', '/srv/moved.jpg'))
      expect(held()).to.deep.equal(['run0'])
      service.nights(1, () => putBack(originals))
      expect(service.open).to.deep.equal([])
    })

    it('a corrupted file is not back when it is merely written to', () => {
      service.nights(1, () => [LOG, '/srv/img1.jpg'].forEach((path) => service.corrupt(path)))
      putBack(photos)
      service.nights(1, () => service.write(LOG, 5000))
      expect(held()).to.deep.equal(['run0'])
    })

    it('a log may differ once it grows again, but not while it is damaged or smaller', () => {
      service.nights(1, () => overwrite(originals))
      service.nights(1, () => putBack(photos))
      service.nights(1, () => service.write(LOG, 3000))
      expect(held()).to.deep.equal(['run0'])
      service.nights(1, () => service.write(LOG, 5000))
      expect(service.open).to.deep.equal([])
    })

    const furtherDamage: [string, () => void][] = [
      ['overwritten on two more nights', () => service.nights(2, () => overwrite(originals))],
      ['deleted', () => service.nights(1, () => service.remove(originals.map(({path}) => path)))],
    ]
    for (const [name, damage] of furtherDamage) {
      for (const restored of ['run0', '']) {
        it(`${restored ? 'a restore' : 'a copy'} also ends the notices about damaged versions that were ${name}`, () => {
          service.write('/srv/ransom-note.txt')
          service.nights(1, () => overwrite(originals))
          damage()
          expect(held()).to.include('run1')
          service.files.clear()
          putBack(originals)
          service.backUp({restored})
          expect(service.open).to.deep.equal([])
        })
      }
    }

    const laterWork: [string, (night: number) => void][] = [
      ['added', (night) => service.fill('/srv', 4, 100 + night * 4)],
      ['edited', (night) => overwrite(photos.slice(night * 4, night * 4 + 4))],
    ]
    for (const [name, work] of laterWork) {
      it(`a restore keeps the notice about files that were ${name} between two losses`, () => {
        service.nights(1, () => overwrite(originals))
        service.nights(3, work)
        service.nights(1, () => overwrite([...service.files.values()]))
        service.files.clear()
        putBack(originals)
        service.backUp({restored: 'run0'})
        expect(held()).to.deep.equal(['run4'])
      })
    }

    const afterRestore: [string, () => void, string[]][] = [
      ['no change ends', () => {}, []],
      ['an edit ends', () => service.write('/srv/img1.jpg', 3000), []],
      ['a second attack keeps', () => overwrite(originals), ['run0']],
      ['a second deletion keeps', () => service.remove(service.below('/srv')), ['run0']],
      ['corruption keeps', () => service.corrupt('/srv/img1.jpg'), ['run0']],
    ]
    for (const [name, change, holds] of afterRestore) {
      it(`after a restore in place, ${name} the notice`, () => {
        service.nights(1, () => overwrite(originals))
        putBack(originals)
        change()
        service.backUp({restored: 'run0'})
        expect(held()).to.deep.equal(holds)
        expect(service.open.filter(({isCritical}) => isCritical)).to.have.length(holds.length)
      })
    }
  })
}
