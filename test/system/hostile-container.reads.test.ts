import {expect} from 'chai'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {withAmbush} from './ambush.js'
import {HostileSite, SECRET, type Setup} from './hostile-site.js'

/** The backup does not watch a folder for changes if it is named like a photo. So it does not notice the exchange. */
const FOLDER = 'data/library/albums.jpg'
/** No container mounts this folder. It is on the data disk, so that the ambush sees its files being opened. */
const VICTIM = 'data/victim'
const ALBUMS = ['one', 'two']
const OWN = 'of-the-container'
/** A file that keeps changing makes the backup pause the container, copy some files, and read the rest from a list. */
const BUSY = 'while :; do echo >>data/library/state; /busybox usleep 50000; done'

type Reader = Pick<Setup, 'backend' | 'isRemote'>

const READERS: readonly Reader[] = [
  {backend: 'files'},
  {backend: 'files', isRemote: true},
  {backend: 'restic'},
  {backend: 'restic', isRemote: true},
]
const COPIERS = [
  {backend: 'files', consistency: 'pause'},
  {backend: 'restic', isRemote: true, consistency: 'stop'},
] as const

const nameOf = ({backend, isRemote}: Reader) => `${backend} backend, ${isRemote ? 'over SSH' : 'local'}`

describeAsRoot('A container that exchanges a folder with a link during a backup', () => {
  const site = new HostileSite()

  /** The victim has the names of the folder, for programs that read from a list, and more for those that walk. */
  function createAlbums(folder: string, extension: string): void {
    for (const album of ALBUMS) {
      for (const name of ['1', '2', '3']) {
        site.write(`${folder}/${album}/${name}.${extension}`, OWN)
        site.write(`${VICTIM}/${album}/${name}.${extension}`, `contents-${SECRET}`)
      }

      site.write(`${VICTIM}/${album}/name-${SECRET}`, '')
    }
  }

  /** These databases cannot be dumped, so a backup copies them. */
  function imitateDatabases(): void {
    for (const album of ALBUMS) {
      site.write(`${FOLDER}/${album}/PG_VERSION`, '15\n')
      site.write(`${FOLDER}/${album}/global/pg_control`, 'x')
      site.write(`${FOLDER}/${album}/postmaster.pid`, '1\n')
      site.write(`${FOLDER}/${album}/base/1`, OWN)
    }
  }

  /** The genuine folder gets the name of a photo too, because a backup starts again if it sees that a folder has moved. */
  const exchange = (folder: string) => `mv ${folder} ${folder}.jpg; ln -s ${site.at(VICTIM)} ${folder}`

  /** Runs a backup, and each script as soon as the backup opens a file below its folder. */
  async function expectConfined(mount: string, scripts: Readonly<Record<string, string>>): Promise<void> {
    const intruder = site.startIntruder('intruder', mount, site.hidden)
    const steps = Object.entries(scripts).map(([folder, script]) => ({
      folder: site.at(folder),
      command: intruder.command(script),
    }))

    const {output} = await withAmbush({disk: site.at('data'), steps}, () => site.attempt('backup run'))

    expect(site.findInBackups(SECRET), `what is stored after: ${output}`).to.deep.equal([])
  }

  before(() => site.start('tmpfs'))
  after(() => site.stop())
  beforeEach(() => site.clear())

  for (const reader of READERS) {
    describe(nameOf(reader), () => {
      const library = {...reader, mounts: ['data/library']}

      it('an undisturbed backup has the names and contents of the mount, and stores a link as a link', async () => {
        createAlbums(FOLDER, 'jpg')
        site.shell(`ln -s ${site.at(VICTIM)} data/library/link`)
        site.install(library)

        await site.succeed('backup run')

        expect(site.findInBackups(OWN)).to.include(OWN)
        expect(site.findInBackups(`${FOLDER}/two/3.jpg`)).not.to.deep.equal([])
        expect(site.findInBackups(SECRET)).to.deep.equal([])
      })

      it('the backup of a quiet service holds nothing from outside the mount', async () => {
        createAlbums(FOLDER, 'jpg')
        site.install(library)

        await expectConfined('data/library', {[FOLDER]: exchange(FOLDER)})
      })

      it('the files that are read after a pause hold nothing from outside the mount', async () => {
        createAlbums(FOLDER, 'jpg')
        site.install({...library, runs: BUSY})

        await expectConfined('data/library', {[FOLDER]: exchange(FOLDER)})
      })

      it('the copies of changing files hold nothing from outside the mount', async () => {
        const notes = 'data/library/notes'
        createAlbums(notes, 'txt')
        site.install({...library, runs: BUSY})

        await expectConfined('data/library', {[notes]: exchange(notes)})
      })

      it('a backup holds nothing from outside if another project exchanges the parent of a mount meanwhile', async () => {
        const parent = 'data/shared/media'
        createAlbums(parent, 'jpg')
        site.install({...reader, mounts: ALBUMS.map((album) => `${parent}/${album}`)})
        site.startIntruder('neighbor', 'data/shared')

        // The folder comes back as soon as a file of the victim is open, so no later check of the paths finds a link.
        const putBack = `rm ${parent}; mv ${parent}.jpg ${parent}`
        await expectConfined('data/shared', {[parent]: exchange(parent), [VICTIM]: putBack})
      })
    })
  }

  // All backends get the same copies, so a sample is enough.
  for (const {consistency, ...reader} of COPIERS) {
    it(`the database copies of consistency: ${consistency} hold nothing from outside, ${nameOf(reader)}`, async () => {
      createAlbums(FOLDER, 'jpg')
      imitateDatabases()
      site.install({...reader, mounts: ['data/library'], settings: {consistency}})

      await expectConfined('data/library', {[`${FOLDER}/one/base`]: exchange(FOLDER)})
    })
  }
})
