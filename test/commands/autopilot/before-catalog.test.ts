import {expect} from 'chai'
import {filesIn, OldInstallation} from '../../helpers/before-catalog.js'

for (const hasDatabase of [true, false]) {
  describe(`archives from before the catalog, ${hasDatabase ? 'with' : 'without'} the old state database`, function () {
    this.timeout(60_000)
    let old: OldInstallation
    beforeEach(async () => {
      old = await OldInstallation.unpack('archives', hasDatabase)
    })
    afterEach(() => old.remove())

    it('lists and verifies old archives and their copies', async () => {
      const [, ...complete] = await old.list('photos')
      expect(complete).to.have.length(2)
      await old.run('backup', 'verify', '--all')
      await old.run('backup', 'verify', '--all', '--from', 'usb')

      const [rejected, ...backups] = await old.list('photos')
      const copies = await old.list('photos', 'usb')
      expect(rejected?.state).to.equal('unverified')
      expect(backups.map(({state}) => state)).to.deep.equal(['verified', 'verified'])
      expect(copies.map(({id}) => id)).to.deep.equal(complete.map(({id}) => id))
      expect(copies[0]?.state).to.equal('verified')
    })

    it('restores the newest complete old archive, not the rejected one after it', async () => {
      expect(filesIn(await old.restore('photos'))).to.deep.equal(old.originalPhotos())
    })

    it('restores an earlier old archive from its copy', async () => {
      const [, first] = await old.list('photos', 'usb')
      const {'new.jpg': _, ...before} = old.originalPhotos()
      expect(filesIn(await old.restore('photos', '--from', 'usb', '--backup', first!.id))).to.deep.equal(before)
    })

    it('adds a backup to old archives without a false alarm', async () => {
      const before = (await old.list('photos')).map(({id}) => id)
      await old.backUp()
      expect(await old.findings()).to.deep.equal([])

      const [newest, ...earlier] = await old.list('photos')
      expect(newest?.state).to.equal('verified')
      expect(earlier.map(({id}) => id)).to.deep.equal(before)
      expect(await old.list('photos', 'usb')).to.have.length(3)
    })
  })
}
