import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import path from 'node:path'
import {filesIn, OldInstallation} from '../helpers/before-catalog.js'

for (const hasDatabase of [true, false]) {
  describe(`restic backups from before the catalog, ${hasDatabase ? 'with' : 'without'} the old state database`, function () {
    this.timeout(300_000)
    let old: OldInstallation
    beforeEach(async () => {
      old = await OldInstallation.unpack('restic', hasDatabase)
    })
    afterEach(() => old.remove())

    async function states(): Promise<string[]> {
      const listed = (await old.run('backup', 'list')).json<{place?: string; service: string; state: string}[]>()
      return listed.map(({place, service, state}) => `${service} ${place ?? 'backup'} ${state}`)
    }
    const VERIFIED = ['photos backup verified', 'vault backup verified', 'photos usb verified', 'vault usb verified']

    it('lists and verifies old snapshots and their copies', async () => {
      await old.run('backup', 'verify')
      await old.run('backup', 'verify', '--from', 'usb')
      expect(await states()).to.have.members(VERIFIED)
    })

    it('restores old tree and tar-stream snapshots from both repositories', async () => {
      for (const flags of [[], ['--from', 'usb']]) {
        expect(filesIn(await old.restore('photos', ...flags))).to.deep.equal(old.originalPhotos())
        const vault = await old.restore('vault', ...flags)
        expect(filesIn(vault)['config.json']).to.equal('{}\n')
        const notes = execFileSync('sqlite3', [path.join(vault, 'db.sqlite3'), 'select text from notes'])
        expect(String(notes)).to.equal('hello\n')
      }
    })

    it('adds a backup to old repositories without a false alarm', async () => {
      await old.backUp()
      expect(await old.findings()).to.deep.equal([])
      expect(await states()).to.have.members([...VERIFIED, ...VERIFIED])
    })
  })
}
